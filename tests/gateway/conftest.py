"""Fixtures for the tests of the gateway."""

from collections.abc import AsyncIterator

import pytest

from tests.gateway.served import Served, serving


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    """A gateway that sends no periodic messages."""
    async with serving() as one:
        yield one
