"""Hold the code that the tests of several folders share."""
