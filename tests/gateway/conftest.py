"""Fixtures for the tests of the gateway."""

from collections.abc import AsyncIterator

import pytest

from tests.support.gateway import Served, serving


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    """A gateway that sends no periodic messages."""
    async with serving() as item:
        yield item
