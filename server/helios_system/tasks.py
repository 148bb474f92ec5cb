"""Supervision helpers that keep asyncio background tasks from failing silently. Shared by the app and the gateway.

- `asyncio.TaskGroup`, `in_background` and `run_until_first_completed`: the failure propagates to the owner.
- `keep_running`: the failure is logged, and the task is restarted.
- `Tasks`: the failure is reported, and the other tasks continue.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any, Final

FIRST_PAUSE_S: Final = 1.0
MAX_PAUSE_S: Final = 30.0


_log = logging.getLogger(__name__)


def report_error(error: BaseException, name: str = "a background task") -> None:
    """Pass an unexpected error to the running loop's exception handler, with the message "<name> failed"."""
    asyncio.get_running_loop().call_exception_handler({"message": f"{name} failed", "exception": error})


def error_name(error: BaseException) -> str:
    """Return an exception's type name. The message is omitted because it may contain secrets."""
    return error_name(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else type(error).__name__


async def shielded[T](future: asyncio.Future[T]) -> T:
    """Await a future without cancelling it if the current task is cancelled.

    Use this instead of `asyncio.shield`. `shield` logs an error if the future fails after the
    waiting task was cancelled, even if another task handles the exception.
    """
    if not future.done():
        await asyncio.wait({future})
    return future.result()


async def uninterrupted(work: Awaitable[object]) -> None:
    """Await `work` to completion, deferring any cancellation of the current task until afterwards."""
    task = asyncio.ensure_future(work)
    is_cancelled = False
    while not task.done():
        try:
            await asyncio.wait({task})
        except asyncio.CancelledError:
            is_cancelled = True
    task.result()
    if is_cancelled:
        raise asyncio.CancelledError


class Tasks:
    """A set of independent background tasks. If one fails, the others continue. Call `close` when done.

    Args:
        failed: Called with the exception of each task that fails. Cancellation does not count as a failure. By default,
            the exception is passed to the loop's exception handler.
    """

    def __init__(self, failed: Callable[[BaseException], None] = report_error) -> None:
        self._failed = failed
        self._loop: asyncio.AbstractEventLoop | None = None
        self._running: set[asyncio.Task[Any]] = set()
        self._cancelled: set[asyncio.Task[Any]] = set()

    def start(self, coroutine: Coroutine[Any, Any, Any], name: str | None = None) -> asyncio.Task[None]:
        """Start a coroutine as a task with the optional `name`. The caller does not have to keep the returned task.

        If the coroutine raises, the `failed` callback gets the exception, and the other tasks continue.
        """
        if self._loop is None or self._loop.is_closed():
            self._loop = asyncio.get_running_loop()  # cached, because Qt may call a slot while the loop is paused
        task = self._loop.create_task(coroutine, name=name)
        self._running.add(task)
        task.add_done_callback(self._end)
        return task

    async def wait(self) -> None:
        """Wait for all tasks to finish, including any started while waiting."""
        while self._running:
            await asyncio.wait(self._running)

    def cancel(self, task: asyncio.Task[None]) -> None:
        """Cancel a task.

        Repeated calls for the same task are ignored, because a second cancellation would interrupt its clean-up.
        """
        if task not in self._cancelled and task.cancel():
            self._cancelled.add(task)

    async def close(self) -> None:
        """Cancel all tasks and wait for them to finish."""
        running = tuple(self._running)
        for task in running:
            self.cancel(task)
        await asyncio.gather(*running, return_exceptions=True)

    def _end(self, task: asyncio.Task[Any]) -> None:
        self._running.discard(task)
        self._cancelled.discard(task)
        error = None if task.cancelled() else task.exception()
        if error is not None:
            self._failed(error)


class LatestTask:
    """Task runner that cancels the previous coroutine when a new one supersedes it.

    Args:
        tasks: The owner of the started tasks, which reports their failures and cancels them on close.
    """

    def __init__(self, tasks: Tasks) -> None:
        self._tasks = tasks
        self._task: asyncio.Task[None] | None = None

    @property
    def is_running(self) -> bool:
        """Whether the latest coroutine is still running and has not been cancelled."""
        return self._task is not None and not self._task.done()

    def start(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        """Start a coroutine, cancelling the previous one."""
        self.cancel()
        self._task = self._tasks.start(coroutine)

    def cancel(self) -> None:
        """Cancel the running coroutine, if there is one."""
        if self._task is not None:
            self._tasks.cancel(self._task)
        self._task = None


@asynccontextmanager
async def in_background(coroutine: Coroutine[Any, Any, Any], name: str) -> AsyncIterator[asyncio.Task[None]]:
    """Run a coroutine for the duration of the block. If it fails, cancel the block and propagate the exception.

    Unlike a task group, this does not wrap exceptions in an `ExceptionGroup`, and never swallows a cancellation.

    Args:
        coroutine: The background work. At the end of the block, it is cancelled and awaited.
        name: The name of the task, for the log.

    Yields:
        The running task. If it returns early, the block continues.
    """
    owner = asyncio.current_task()
    cancellations = 0 if owner is None else owner.cancelling()
    errors: list[BaseException] = []
    is_inside = True

    def fail(error: BaseException) -> None:
        if is_inside and owner is not None and owner.cancel():
            errors.append(error)
        else:
            report_error(error, name)

    tasks = Tasks(fail)
    task = tasks.start(coroutine, name)
    try:
        yield task
    finally:
        is_inside = False
        if errors and owner is not None:
            if owner.uncancel() <= cancellations:
                raise errors[0]
            report_error(errors[0], name)  # the owner was also cancelled from outside, which takes precedence
        await tasks.close()


async def run_until_first_completed(*coroutines: Coroutine[Any, Any, Any]) -> None:
    """Run coroutines concurrently until one finishes, then cancel the rest. The first failure is propagated."""
    errors: list[BaseException] = []
    tasks = Tasks(errors.append)
    try:
        await asyncio.wait([tasks.start(coroutine) for coroutine in coroutines], return_when=asyncio.FIRST_COMPLETED)
        if errors:
            raise errors.pop(0)
    finally:
        await tasks.close()
        for error in errors:
            report_error(error)


async def keep_running(
    run: Callable[[], Coroutine[Any, Any, None]],
    name: str,
    on_failure: Callable[[Exception, float], None] = lambda _error, _pause_s: None,
) -> None:
    """Call `run` until it returns normally, logging exceptions and retrying with exponential backoff.

    The delay doubles with each consecutive failure, up to `MAX_PAUSE_S`. Every failure is logged in one line. The first
    failure in a series is also passed to the loop's exception handler.

    Args:
        run: Creates the coroutine for each attempt.
        name: A description for the log, such as "accepting connections".
        on_failure: Called after each failure, with the exception and the delay in seconds.
    """
    loop = asyncio.get_running_loop()
    owner = asyncio.current_task()
    pause_s = 0.0
    while True:
        started_s = loop.time()
        try:
            await run()
        except Exception as error:  # noqa: BLE001 - it is reported
            if owner is not None and owner.cancelling():
                report_error(error, name)
                raise asyncio.CancelledError from None
            if not pause_s or loop.time() - started_s > MAX_PAUSE_S:
                report_error(error, name)
                pause_s = FIRST_PAUSE_S
            else:
                pause_s = min(2 * pause_s, MAX_PAUSE_S)
            _log.error("%s failed (%s); restarting in %.0f s", name, error_name(error), pause_s)
            loop.call_soon(on_failure, error, pause_s)  # as a callback, so its errors are reported instead of raised
        else:
            return
        await asyncio.sleep(pause_s)
