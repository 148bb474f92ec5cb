"""Runs asyncio on Qt's event loop with qasync, and schedules Python's garbage collection.

Cyclic garbage is collected in the window's thread only. Otherwise any thread that allocates memory could do it, and a
Qt object that is destroyed outside its own thread crashes the process: its timers stay registered in the thread in
which it was created (Qt, "Threads and QObjects").
"""

import asyncio
import contextlib
import gc
import signal
import sys
from collections import deque
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from contextvars import Context
from functools import partial
from types import TracebackType
from typing import Any, Final

import qasync
from PySide6.QtCore import (
    QAbstractEventDispatcher,
    QCoreApplication,
    QEvent,
    QEventLoop,
    QObject,
    QTimer,
    qInstallMessageHandler,
)
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.system.lookups import isolate_lookups
from helios_desktop.core.system.process import start_exit_deadline
from helios_system.portable import IS_WINDOWS
from helios_system.timeouts import wait_at_most

_GC_BUSY_MS: Final = 200
"""This is the interval of the garbage collection after a check that found work."""
_GC_IDLE_MS: Final = 1_000
"""This is the interval while there is little garbage."""
_GROWTH: Final = 1.25
"""As in Python itself, a full collection takes long, so it waits until there are a quarter more objects."""
INTERRUPTED: Final = 130
"""This is the exit code after Ctrl-C."""
STOPPED_BY_QT: Final = 1
"""This is the exit code after Qt has stopped its event loop, mostly because the display is gone."""


@contextmanager
def gc_in_this_thread() -> Iterator[None]:
    """Within the `with` block, replace automatic garbage collection with a `Collector` in the current thread.

    No other thread then collects Qt objects. Qt's event loop must run in this thread.
    """
    # WORKAROUND(PySide6 6.12): it destroys a Qt object in whichever thread collects it.
    # Remove this, and `Collector`, when PySide6 leaves that to the object's own thread.
    was_enabled = gc.isenabled()
    gc.disable()
    collector = Collector()
    try:
        yield
    finally:
        collector.stop()
        if was_enabled:
            gc.enable()


class Collector:
    """Runs Python's garbage collection from a Qt timer in the current thread, from construction until `stop`.

    Call `gc.disable()` first, so that no other thread collects Qt objects.
    """

    def __init__(self) -> None:
        self._survivors = len(gc.get_objects())
        self._timer = QTimer(interval=_GC_BUSY_MS)
        self._timer.timeout.connect(self._on_timer)
        self._timer.start()

    def stop(self) -> None:
        """Stop collecting. Call it once, before automatic garbage collection is enabled again.

        Qt holds a lock while it disconnects the timer, so collecting a widget at that moment would deadlock.
        """
        self._timer.timeout.disconnect()
        del self._timer

    def _on_timer(self) -> None:
        self._timer.setInterval(_GC_BUSY_MS if self.collect_due() else _GC_IDLE_MS)

    def collect_due(self) -> bool:
        """Run a garbage collection if Python's thresholds are exceeded, and return whether a collection ran."""
        counts = gc.get_count()
        thresholds = gc.get_threshold()
        if counts[0] <= thresholds[0]:
            return False
        if counts[1] <= thresholds[1]:
            gc.collect(0)
        elif counts[2] <= thresholds[2] or len(gc.get_objects()) < _GROWTH * self._survivors:
            gc.collect(1)
        else:
            gc.collect(2)
            self._survivors = len(gc.get_objects())
        return True


class _PaintWatcher(QObject):
    def __init__(self, widget: QWidget) -> None:
        super().__init__(widget)
        self.painted = asyncio.Event()
        widget.installEventFilter(self)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() is QEvent.Type.Paint:
            self.painted.set()
        return False


async def first_paint(widget: QWidget, within_s: float = 1.0) -> None:
    """Wait until `widget` is next painted, for at most `within_s` seconds. A timeout raises no error."""
    watcher = _PaintWatcher(widget)
    await wait_at_most(within_s, watcher.painted.wait())
    widget.removeEventFilter(watcher)
    watcher.deleteLater()


def _process_events_until(app: QCoreApplication, is_done: Callable[[], bool]) -> None:
    """Keep processing events although Qt is quitting."""
    while not is_done():
        qInstallMessageHandler(lambda *_message: None)  # without a display, Qt would repeat its message at each step
        app.eventDispatcher().processEvents(QEventLoop.ProcessEventsFlag.WaitForMoreEvents)


# WORKAROUND(qasync 0.28): its loop ends with Qt's, even if tasks still run. Remove this when qasync lets them finish.
class _Application:
    """The part of the application that qasync uses.

    If the X server exits, Qt stops its event loop. This one continues, so that `main` can still finish its files.
    """

    def __init__(self, app: QCoreApplication) -> None:
        self._app = app
        self._is_stopped = False

    def exec(self) -> int:
        """Process events until `exit`."""
        self._is_stopped = False
        code = self._app.exec()
        _process_events_until(self._app, lambda: self._is_stopped)
        return code

    def exit(self) -> None:
        """Let `exec` return."""
        self._is_stopped = True
        self._app.exit()

    def eventDispatcher(self) -> QAbstractEventDispatcher:
        """Return the event dispatcher of the main thread."""
        return self._app.eventDispatcher()


def run(
    main: Callable[[], Coroutine[Any, Any, int]],
    app: QApplication,
    exit_signals: Sequence[signal.Signals] = (signal.SIGINT, signal.SIGTERM),
) -> int:
    """Run `main` on an asyncio loop that also processes Qt's events.

    Inside, never call `exec()` of a dialog: other tasks would hang forever. Use `dialogs.show_dialog`.

    Args:
        main: The program, which returns its exit code. The loss of the display cancels it.
        app: The application. Closing its last window no longer quits it.
        exit_signals: The signals that cancel `main`, which then has `EXIT_DEADLINE_S` to clean up.

    Returns:
        The result of `main`. If it was cancelled: 130 after SIGINT, 0 after another signal, and 1 after the loss of the
        display.
    """
    # qasync raises an error if Qt quits because the last window was closed.
    app.setQuitOnLastWindowClosed(False)

    # WORKAROUND(qasync 0.28): `qasync.run` installs a policy that gives every thread a Qt loop, which breaks
    # `asyncio.run` there. Use it when it installs none, and accepts a class of loop.
    with asyncio.Runner(loop_factory=lambda: new_loop(app)) as runner, gc_in_this_thread():
        return runner.run(_run(main, app, exit_signals))


class _Loop(qasync.QEventLoop):  # type: ignore[misc]  # qasync has no types
    """qasync's loop, with one QTimer for all callbacks that are ready, and with support for newer Pythons."""

    def __init__(self, app: _Application) -> None:
        self._ready: deque[asyncio.Handle] = deque()
        self._ready_timer = QTimer(singleShot=True)
        self._ready_timer.timeout.connect(self._run_ready)
        super().__init__(app)

    def run_forever(self) -> object:
        """Run until `stop`, beginning with the callbacks that have waited."""
        self._ready_timer.start(0)
        return super().run_forever()

    def close(self) -> None:
        """Run no more callbacks."""
        self._ready_timer.stop()
        super().close()

    # WORKAROUND(qasync 0.28): it starts a timer per callback, which costs more than most callbacks.
    # Remove this queue when qasync has one.

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Context | None = None) -> asyncio.Handle:
        """Run the callback in the next iteration of the loop."""
        handle = asyncio.Handle(callback, args, self, context)
        self._ready.append(handle)
        if not self._ready_timer.isActive():
            self._ready_timer.start(0)
        return handle

    def _run_ready(self) -> None:
        """Run the ready callbacks. Those that they schedule run in the next iteration, after Qt's events."""
        # Qt can process events while this loop does not run. Since Python 3.14, a task that is resumed then is lost.
        # So is one that is resumed while another task lets Qt process events.
        if not self.is_running() or asyncio.current_task(self) is not None:
            return

        remaining = len(self._ready)
        while remaining and self._ready:  # a callback can run Qt's loop, which then runs the others
            remaining -= 1
            handle = self._ready.popleft()
            if not handle.cancelled():
                handle._run()
        if self._ready and not self._ready_timer.isActive():
            self._ready_timer.start(0)

    def call_later(
        self, delay: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        """Schedule the callback. `call_at` uses this too."""
        # WORKAROUND(qasync 0.28): it rounds the delay down, and calls `asyncio.iscoroutinefunction`, which is
        # deprecated since Python 3.14. Remove this method when it does neither.
        # Qt counts whole milliseconds, and a callback must not run before its deadline.
        delay = delay + 0.001 if delay > 0 else 0.0
        handle: asyncio.Handle = self._add_callback(asyncio.Handle(callback, args, self, context), delay)
        return handle

    # WORKAROUND(qasync 0.28): since Python 3.15, asyncio passes `context` to these two methods.
    # Remove them when qasync accepts it.

    def _add_reader(self, fd: int, callback: Callable[..., object], *args: Any, context: Context | None = None) -> None:
        if context is not None:
            callback = partial(context.run, callback)
        super()._add_reader(fd, callback, *args)

    def _add_writer(self, fd: int, callback: Callable[..., object], *args: Any, context: Context | None = None) -> None:
        if context is not None:
            callback = partial(context.run, callback)
        super()._add_writer(fd, callback, *args)


def new_loop(app: QCoreApplication) -> asyncio.AbstractEventLoop:
    """Make an asyncio loop that runs on the application's event loop. Prefer `run`."""
    loop: asyncio.AbstractEventLoop = _Loop(_Application(app))
    isolate_lookups(loop)
    return loop


async def _run(
    main: Callable[[], Coroutine[Any, Any, int]], app: QApplication, exit_signals: Sequence[signal.Signals]
) -> int:
    loop = asyncio.get_running_loop()
    task = loop.create_task(main())
    signal_code: int | None = None
    is_stopped_by_qt = False
    windows_closed = asyncio.Event()

    def end(number: signal.Signals) -> None:
        # `timeout` and closing terminals send their signal twice. If that cut the shutdown short, Qt would crash.
        nonlocal signal_code
        if signal_code is None:
            signal_code = INTERRUPTED if number is signal.SIGINT else 0
            stack.callback(start_exit_deadline(signal_code).cancel)
            task.cancel()

    def end_with_qt() -> None:
        nonlocal is_stopped_by_qt
        # A logout, or Quit in the Dock: macOS and Windows can end the process as soon as this function returns.
        # Windows closes no window before that, but has no display that could be lost either.
        if (IS_WINDOWS or windows_closed.is_set()) and asyncio.current_task(loop) is None:
            end(signal.SIGTERM)
            _process_events_until(app, task.done)
        else:
            is_stopped_by_qt = task.cancel()

    app.lastWindowClosed.connect(windows_closed.set)
    app.aboutToQuit.connect(end_with_qt)
    with _report_slot_errors(loop), contextlib.ExitStack() as stack:
        stack.callback(app.aboutToQuit.disconnect, end_with_qt)
        for number in exit_signals:
            # Windows has no signal handlers on the loop; there, Ctrl-C arrives through `asyncio.Runner`.
            with contextlib.suppress(NotImplementedError):
                loop.add_signal_handler(number, end, number)
                stack.callback(loop.remove_signal_handler, number)
        try:
            return await task
        except asyncio.CancelledError:
            if signal_code is not None:
                return signal_code
            if is_stopped_by_qt:
                return STOPPED_BY_QT
            raise


@contextmanager
def _report_slot_errors(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Pass exceptions in Qt slots to the loop's exception handler, so that all errors are handled in one place."""
    before = sys.excepthook

    def report(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
        if isinstance(error, Exception):
            loop.call_exception_handler({"message": "an error in a Qt slot", "exception": error})
        else:
            before(kind, error, trace)

    sys.excepthook = report
    try:
        yield
    finally:
        sys.excepthook = before
