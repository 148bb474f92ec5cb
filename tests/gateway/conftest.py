"""Shared fixtures for gateway tests."""

from collections.abc import AsyncIterator

import pytest

from tests.support.gateway import Served, serving


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    """Yield a gateway that sends no periodic messages, with a logged-in client."""
    async with serving() as item:
        yield item
