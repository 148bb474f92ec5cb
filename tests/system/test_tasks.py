"""A failed background task is either logged and restarted, or its error propagates to its owner."""

import asyncio

import pytest

from helios_system import tasks
from helios_system.tasks import Tasks, in_background, keep_running, run_until_first_completed


async def fail() -> None:
    raise ValueError("a bug")


async def forever() -> None:
    await asyncio.Event().wait()


async def test_failed_task_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    running = Tasks()
    running.start(fail())
    await running.wait()
    assert "a bug" in caplog.text


async def test_failed_background_task_interrupts_its_block() -> None:
    with pytest.raises(ValueError, match="a bug"):
        async with asyncio.timeout(60), in_background(fail(), "test"):
            await forever()


async def test_background_task_ends_with_its_block() -> None:
    with pytest.raises(KeyError):
        async with in_background(forever(), "test") as task:
            raise KeyError
    assert task.cancelled()


async def test_first_failure_is_raised_and_ends_the_other_tasks() -> None:
    before = asyncio.all_tasks()
    with pytest.raises(ValueError, match="a bug"):
        await run_until_first_completed(forever(), fail())
    assert asyncio.all_tasks() == before


async def test_task_starts_again_with_backoff(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tasks, "FIRST_PAUSE_S", 0.001)
    pauses_s: list[float] = []

    async def run() -> None:
        async with asyncio.TaskGroup() as group:
            if len(pauses_s) < 3:
                group.create_task(fail())

    await keep_running(run, "test", lambda _error, pause_s: pauses_s.append(pause_s))
    assert pauses_s == [0.001, 0.002, 0.004]


async def test_failure_during_cancellation_does_not_restart() -> None:
    has_started = asyncio.Event()

    async def run() -> None:
        has_started.set()
        try:
            await forever()
        finally:
            await fail()

    running = asyncio.create_task(keep_running(run, "test"))
    await has_started.wait()
    running.cancel()
    await asyncio.wait({running}, timeout=60)
    assert running.cancelled()
