"""Run the tests of ``make test``, ``make ci`` and ``make longer``.

CONTRIBUTING.md says which tests each of these commands has.
"""
