"""Run ``make demo``, and draw the picture of it for the README.

Like the benchmarks, the demo uses the package ``helpers`` of the tests.
"""
