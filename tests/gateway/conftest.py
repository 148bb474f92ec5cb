"""Fixtures for the tests of the gateway."""

from collections.abc import AsyncIterator

import pytest

from tests.gateway.served import Serve, Served, serving


@pytest.fixture
def serve() -> Serve:
    """Gives a context manager that serves a simulation."""
    return serving


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    """A gateway that sends no periodic messages."""
    async with serving() as one:
        yield one
