"""Shared fixtures for gateway tests."""

from collections.abc import AsyncIterator

import pytest

from tests.support.gateway import RunningGateway, serving


@pytest.fixture
async def served() -> AsyncIterator[RunningGateway]:
    """Yield a gateway that sends no periodic messages, with a logged-in client."""
    async with serving() as item:
        yield item
