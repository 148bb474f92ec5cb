"""Background jobs in threads: progress, errors and cancellation."""

import asyncio
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

from helios_desktop.core.system import threads
from helios_desktop.core.system.threads import in_thread, is_cancelled, run_with_progress


async def test_progress_is_reported_while_the_event_loop_runs() -> None:
    fractions: list[float] = []
    is_reported = threading.Event()

    def on_progress(fraction: float) -> None:
        fractions.append(fraction)
        is_reported.set()

    def work(progress: Callable[[float], None]) -> int:
        progress(0.5)
        assert is_reported.wait(60)  # so the event loop is not blocked
        progress(1.0)
        return 7

    assert await run_with_progress(work, progress=on_progress) == 7
    await asyncio.sleep(0)
    assert fractions == [0.5, 1.0]


async def test_error_in_the_thread_is_raised() -> None:
    def work(_progress: Callable[[float], None]) -> int:
        raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        await run_with_progress(work, progress=lambda _fraction: None)


async def test_cancelled_task_waits_for_its_thread() -> None:
    has_begun = asyncio.Event()
    loop = asyncio.get_running_loop()
    ended = threading.Event()

    def work(progress: Callable[[float], None]) -> None:
        loop.call_soon_threadsafe(has_begun.set)
        while not is_cancelled.get()():
            progress(0.0)
        ended.set()

    task = asyncio.create_task(run_with_progress(work, progress=lambda _fraction: None))
    await has_begun.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert ended.is_set()


async def test_cancelled_task_interrupts_its_thread_and_waits_for_it() -> None:
    started = threading.Event()
    may_check = threading.Event()
    interrupt_flags = list[bool]()

    def work() -> None:
        interrupt_flags.append(is_cancelled.get()())
        started.set()
        may_check.wait()
        interrupt_flags.append(is_cancelled.get()())

    task = asyncio.create_task(in_thread(work))
    await asyncio.to_thread(started.wait)
    task.cancel()
    asyncio.get_running_loop().call_soon(may_check.set)
    await asyncio.wait({task})
    assert task.cancelled()
    assert interrupt_flags == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize(("max_yield_s", "turn_s", "continues"), [(600.0, 0.1, False), (0.01, 600.0, True)])
async def test_job_pauses_for_busy_loop_with_timeout(
    monkeypatch: pytest.MonkeyPatch, max_yield_s: float, turn_s: float, *, continues: bool
) -> None:
    monkeypatch.setattr(threads, "SLICE_S", 0.0)
    monkeypatch.setattr(threads, "MAX_YIELD_S", max_yield_s)
    has_begun = threading.Event()
    may_check = threading.Event()
    has_checked = threading.Event()

    def work() -> None:
        has_begun.set()
        may_check.wait()
        is_cancelled.get()()
        has_checked.set()

    task = asyncio.create_task(in_thread(work))
    await asyncio.to_thread(has_begun.wait)
    may_check.set()
    assert has_checked.wait(turn_s) is continues
    await task
    assert has_checked.is_set()


async def test_worker_keeps_no_reference_to_a_finished_job() -> None:
    """If a worker dropped the last reference to a dialog, PySide could delete the dialog twice."""
    submitted: list[object] = []

    class LingeringExecutor(ThreadPoolExecutor):
        def submit(self, call: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
            submitted.append(call)
            return super().submit(call, *arguments, **keywords)

    asyncio.get_running_loop().set_default_executor(LingeringExecutor())
    owner = threading.Event()
    owner_ref = weakref.ref(owner)

    await in_thread(owner.is_set, should_stop=owner.is_set)
    del owner

    assert submitted
    assert owner_ref() is None
