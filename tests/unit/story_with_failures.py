"""Provide a story with failing tests, which test_stages.py runs.

The lab of this story is only a number, and the fourth lab does not start.
"""

from collections.abc import Iterator
from itertools import count

import pytest

NUMBERS = count(1)


@pytest.fixture(scope="session")
def lab() -> Iterator[int]:
    """Yield the next number as a simulated lab, and print when it starts and ends.

    The teardown always fails, and so does the start of the fourth lab.
    """
    number = next(NUMBERS)
    print(f"<up {number}>")
    assert number < 4
    yield number
    print(f"<down {number}>")
    pytest.fail("a broken lab may not end well, which must not fail the next test")


@pytest.fixture
def bad_end() -> Iterator[None]:
    """Fail in the teardown of the test."""
    yield
    pytest.fail("in the teardown")


def test_passes(lab: int) -> None:
    print(f"<passes on {lab}>")


def test_fails(lab: int) -> None:
    print(f"<fails on {lab}>")
    pytest.fail("in the test")


def test_ends_badly(lab: int, bad_end: None) -> None:
    print(f"<ends badly on {lab}>")


def test_fails_again(lab: int) -> None:
    test_fails(lab)


@pytest.mark.parametrize("_number", range(2))
def test_has_no_lab(lab: int, _number: int) -> None:
    test_passes(lab)
