"""Fixtures for a command's stdout and stderr."""

import pytest

from tests.support.scripted_monitor import OutputStream


@pytest.fixture
def out() -> OutputStream:
    """The standard output."""
    return OutputStream()


@pytest.fixture
def err() -> OutputStream:
    """The standard error."""
    return OutputStream()
