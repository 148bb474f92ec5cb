"""Log unhandled exceptions with their tracebacks, and show the user a short notification."""

import asyncio
import faulthandler
import logging
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

from helios_desktop.core.system.log_file import log_path
from helios_desktop.core.system.tracebacks import error_identity, error_kind

_log = logging.getLogger(__name__)


class ErrorReporter:
    """Handler that logs unexpected exceptions and notifies the user, once per distinct error.

    Use the `installed` context manager to report uncaught exceptions, and set `handle_loop_error` as the event loop's
    exception handler.

    Args:
        notify: Shows a message to the user. It is called in the thread that reports the error.
    """

    def __init__(self, notify: Callable[[str], None]) -> None:
        self._notify = notify
        self._reported: set[str] = set()

    @property
    def has_reported(self) -> bool:
        """Whether any error has been reported."""
        return bool(self._reported)

    def report(self, error: BaseException | None) -> None:
        """Log an error with its traceback and notify the user, once per error type and source line.

        Without deduplication, an error in painting code would recur on every frame and flood the log.
        None, `SystemExit` and `KeyboardInterrupt` are ignored.
        """
        if error is None or isinstance(error, (SystemExit, KeyboardInterrupt)):
            return
        identity = error_identity(error)
        if identity not in self._reported:
            self._reported.add(identity)
            _log.error("unhandled error", exc_info=error)
            self._notify(f"Internal error ({error_kind(error)}): the details are in {log_path()}.")

    def handle_loop_error(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Report an exception raised by a callback or Qt slot. Use this as the event loop's exception handler."""
        if "exception" in context:
            self.report(context["exception"])
        else:
            loop.default_exception_handler(context)

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Temporarily install hooks that report uncaught exceptions in all threads and log native crashes."""
        before = sys.excepthook, threading.excepthook
        sys.excepthook = lambda _kind, error, _traceback: self.report(error)
        threading.excepthook = lambda details: self.report(details.exc_value)
        try:
            with ExitStack() as stack:
                # The file must be open before the crash.
                with suppress(OSError):
                    faulthandler.enable(stack.enter_context(log_path().open("ab")))
                    stack.callback(faulthandler.disable)
                yield
        finally:
            sys.excepthook, threading.excepthook = before
