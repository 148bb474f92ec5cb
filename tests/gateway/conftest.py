"""What the tests of the gateway are given."""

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
    """A gateway whose cadences never come, so that only what the test does is sent."""
    async with serving() as one:
        yield one
