"""Run asyncio on Qt's event loop with qasync, and shut down cleanly on signals and logout."""

import asyncio
import contextlib
import signal
import sys
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from types import TracebackType
from typing import Any, Final

from PySide6.QtCore import (
    QCoreApplication,
    QEvent,
    QObject,
)
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.system.dns import isolate_lookups
from helios_desktop.core.system.process import start_exit_deadline
from helios_desktop.qt.compat.pyside import gc_in_this_thread
from helios_desktop.qt.compat.qasync import QtEventLoop, process_events_until
from helios_system.compat import IS_WINDOWS
from helios_system.timeouts import wait_at_most

INTERRUPTED: Final = 130
"""Exit code for SIGINT (Ctrl-C)."""
STOPPED_BY_QT: Final = 1
"""Exit code when Qt stops its event loop, usually because the display was lost."""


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
    """Wait until `widget` is next painted, or return silently after `within_s` seconds."""
    watcher = _PaintWatcher(widget)
    await wait_at_most(within_s, watcher.painted.wait())
    widget.removeEventFilter(watcher)
    watcher.deleteLater()


def run(
    main: Callable[[], Coroutine[Any, Any, int]],
    app: QApplication,
    exit_signals: Sequence[signal.Signals] = (signal.SIGINT, signal.SIGTERM),
) -> int:
    """Run `main` on an asyncio loop that also processes Qt's events.

    Never call a dialog's `exec()` on this loop, as other tasks would hang forever. Use `dialogs.show_dialog`.

    Args:
        main: The main coroutine function, which returns the exit code. Cancelled if the display is lost.
        app: The Qt application. This function stops it from quitting when its last window closes.
        exit_signals: The signals that cancel `main`, which then has `EXIT_DEADLINE_S` to clean up.

    Returns:
        The result of `main`. If it was cancelled: 130 after SIGINT, 0 after another signal, and 1 if the display was
        lost.
    """
    # qasync raises an error if Qt quits because the last window was closed.
    app.setQuitOnLastWindowClosed(False)

    # `qasync.run` accepts no custom loop class.
    with asyncio.Runner(loop_factory=lambda: new_loop(app)) as runner, gc_in_this_thread():
        return runner.run(_run(main, app, exit_signals))


def new_loop(app: QCoreApplication) -> asyncio.AbstractEventLoop:
    """Create an asyncio loop that runs on the application's event loop. Prefer `run`."""
    loop: asyncio.AbstractEventLoop = QtEventLoop(app)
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
        # `timeout` and closing terminals send the signal twice. Ignore repeats: an interrupted shutdown crashes Qt.
        nonlocal signal_code
        if signal_code is None:
            signal_code = INTERRUPTED if number is signal.SIGINT else 0
            stack.callback(start_exit_deadline(signal_code).cancel)
            task.cancel()

    def end_with_qt() -> None:
        nonlocal is_stopped_by_qt
        # On logout or Quit from the Dock, macOS and Windows may kill the process as soon as this function returns, so
        # finish shutting down here. Closed windows distinguish this case from a lost display. Windows does not close
        # them first, but it cannot lose its display.
        if (IS_WINDOWS or windows_closed.is_set()) and asyncio.current_task(loop) is None:
            end(signal.SIGTERM)
            process_events_until(app, task.done)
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
