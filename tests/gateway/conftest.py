"""Fixtures for the tests of the gateway."""

from collections.abc import AsyncIterator

import pytest

from tests.gateway.served import Serve, Served, Until, serving
from tests.gateway.served import until as waiting


@pytest.fixture
def serve() -> Serve:
    """Gives a context manager that serves a simulation."""
    return serving


@pytest.fixture
def until() -> Until:
    """Waits for a condition."""
    return waiting


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    """A gateway that sends no periodic messages."""
    async with serving() as one:
        yield one
