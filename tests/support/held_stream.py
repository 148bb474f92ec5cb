"""An output stream that can be held, like a terminal after Ctrl-S."""

import io
import threading

from tests.support.waiting import DEADLINE_S


class HeldStream(io.StringIO):
    """Stream whose writes block until `released` is set."""

    def __init__(self) -> None:
        super().__init__()
        self.released = threading.Event()
        self.is_waiting = threading.Event()

    def isatty(self) -> bool:
        """Return True, so that progress is shown."""
        return True

    def write(self, text: str) -> int:
        """Wait, and then write. The time limit turns a blocked event loop into a failure."""
        self.is_waiting.set()
        assert self.released.wait(DEADLINE_S)
        return super().write(text)
