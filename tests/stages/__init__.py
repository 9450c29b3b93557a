"""Runs the tests of ``make test``, ``make ci`` and ``make longer``. CONTRIBUTING.md says what each of them has."""
