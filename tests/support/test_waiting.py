"""Tests for the wait helpers. Many tests use them as assertions, so a false condition must time out."""

import asyncio
from functools import partial

import pytest

from tests.support import waiting


async def test_false_condition_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(waiting, "DEADLINE_S", 0.01)
    for wait in (
        partial(waiting.until, bool),
        partial(waiting.until, bool, asyncio.Event()),
        partial(waiting.until, partial(asyncio.sleep, 0, result=False)),
        partial(asyncio.to_thread, waiting.wait_until, bool),
    ):
        with pytest.raises(TimeoutError, match="did not become true"):
            await wait()
