"""A text stream whose writes never block."""

import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Final, TextIO

MAX_WAITING_WRITES: Final = 10_000
BLOCKED_AFTER_S: Final = 0.5


class BackgroundStream:
    """Wrapper that writes from a thread, so that a paused terminal or a full pipe cannot stop the event loop.

    A write error is raised by a later call. Call `drain` when done.

    Args:
        stream: The destination. Other attributes are read from it.
        on_dropped: Called with the number of writes that exceeded `MAX_WAITING_WRITES`, once output flows again.
    """

    def __init__(self, stream: TextIO, on_dropped: Callable[[int], None] = lambda _count: None) -> None:
        self._stream = stream
        self._on_dropped = on_dropped
        self._executor = ThreadPoolExecutor(1, "output")
        self._waiting = deque[Future[None]]()
        self._dropped_count = 0
        self._writing_since_s: float | None = None

    @property
    def is_blocked(self) -> bool:
        """Whether the destination has not accepted earlier text for `BLOCKED_AFTER_S`."""
        since_s = self._writing_since_s
        return since_s is not None and time.monotonic() - since_s >= BLOCKED_AFTER_S

    def write(self, text: str) -> int:
        """Queue the text, and return its length."""
        self.flush()
        if self._dropped_count and not self._waiting:
            count = self._dropped_count
            self._dropped_count = 0
            self._on_dropped(count)

        if self._dropped_count or len(self._waiting) >= MAX_WAITING_WRITES:
            self._dropped_count += 1
        elif text:
            self._waiting.append(self._executor.submit(self._write, text))
        return len(text)

    def flush(self) -> None:
        """Raise the error of a finished write, if any. Does not wait."""
        while self._waiting and self._waiting[0].done():
            self._waiting.popleft().result()

    def drain(self) -> None:
        """Wait until all text is written, and stop the thread."""
        self._executor.shutdown()

    def _write(self, text: str) -> None:
        self._writing_since_s = time.monotonic()
        try:
            self._stream.write(text)
            self._stream.flush()
        finally:
            self._writing_since_s = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)
