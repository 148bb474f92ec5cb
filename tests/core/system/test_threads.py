"""A call in a thread finds out that its task was cancelled."""

import asyncio
import threading

from helios_desktop.core.system.threads import in_thread, is_cancelled


async def test_cancelled_task_interrupts_its_thread_and_waits_for_it() -> None:
    started, may_check, seen = threading.Event(), threading.Event(), list[bool]()

    def work() -> None:
        seen.append(is_cancelled.get()())
        started.set()
        may_check.wait()
        seen.append(is_cancelled.get()())

    task = asyncio.create_task(in_thread(work))
    await asyncio.to_thread(started.wait)
    task.cancel()
    asyncio.get_running_loop().call_soon(may_check.set)
    await asyncio.wait({task})
    assert task.cancelled()
    assert seen == [False, True]
