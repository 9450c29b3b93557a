"""``make demo``, and the picture of it in the README. Like the benchmarks, it uses the helpers of the tests."""
