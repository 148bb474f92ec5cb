"""Reads the overview of a recording for the history bar, in a thread."""

from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from PySide6.QtCore import QObject, Signal

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.errors import FAILURES, reason_of
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.recordings.overview import OverviewReader, RecordingOverview
from helios_desktop.core.recordings.state_at import EmptyError
from helios_desktop.core.system.files import inode_of


class OverviewRequest(NamedTuple):
    """The recording, the visible range (None for all of it), and the present state if it is being recorded."""

    path: Path
    view: tuple[int, int] | None
    state: ClusterState | None


class OverviewResult(NamedTuple):
    """An overview with the notes, or the reason why there is none."""

    request: OverviewRequest
    overview: RecordingOverview | None
    notes: Sequence[Note] = ()
    reason: str = ""


class OverviewLoader(QObject):
    """Reads one overview at a time. `close` it."""

    loaded = Signal(object)
    """Emitted with the `OverviewResult`."""

    _done = Signal(object)
    """Passes the result from the thread to the window's."""

    def __init__(self, parent: QObject) -> None:
        super().__init__(parent)
        # Not a task: a timer starts the load, and it may fire while the asyncio loop is not running.
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="overview")
        self._request: OverviewRequest | None = None
        self._is_loading = self._is_closed = False
        self._file: tuple[Path, tuple[int, int] | None] | None = None
        self._overview_reader: OverviewReader | None = None
        self._done.connect(self._finish)

    def load(self, request: OverviewRequest) -> None:
        """Read this soon. If several requests come in the meantime, only the last one is used."""
        self._request = request
        self._load_next()

    def close(self) -> None:
        """Wait for the running request, and close the file. Its result and later requests are dropped."""
        self._is_closed = True
        self._thread.shutdown()
        self._close_file()

    def _load_next(self) -> None:
        request = self._request
        if request is not None and not self._is_loading and not self._is_closed:
            self._request = None
            self._is_loading = True
            self._thread.submit(self._load, request).add_done_callback(self._done.emit)

    def _finish(self, load: Future[OverviewResult]) -> None:
        self._is_loading = False
        self._load_next()
        if not self._is_closed:
            self.loaded.emit(load.result())

    def _load(self, request: OverviewRequest) -> OverviewResult:
        """Read the overview. Runs in the thread."""
        try:
            # The file may have been replaced since the last request.
            file = (request.path, inode_of(request.path))
            if self._overview_reader is None or file != self._file:
                self._close_file()
                self._overview_reader, self._file = OverviewReader(request.path), file
            overview = self._overview_reader.read(request.view, request.state)
            return OverviewResult(request, overview, self._overview_reader.notes())
        except (EmptyError, FileNotFoundError):
            self._close_file()
            return OverviewResult(request, None, reason="Nothing is recorded yet.")
        except FAILURES as error:
            self._close_file()
            reason = f"Cannot show the history of {request.path.name}: {reason_of(error)}."
            return OverviewResult(request, None, reason=reason)

    def _close_file(self) -> None:
        """Close the file. The next request opens it again, since it may have been replaced."""
        overview_reader, self._overview_reader = self._overview_reader, None
        if overview_reader is not None:
            overview_reader.close()
