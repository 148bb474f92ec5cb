"""Hand-made journals, shown as a replay or as a live cluster with its latest events in memory."""

from collections.abc import Callable, Iterable
from pathlib import Path

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.projection import Listener
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.event import Event, RecordedObservation

START_NS = 1_700_000_000_000_000_000


class Recorded:
    """A `ClusterSource` of a file: a live one with a `log`, or a replay."""

    def __init__(self, config: ClusterConfig, recording_path: Path | None, log: EventLog | None = None) -> None:
        self.config = config
        self.state = ClusterState()
        self.log = log or EventLog(1)
        self.series = SeriesStore()
        self.recording_path = recording_path
        self.recording = None if log is None else RecordingStatus(is_recording=True)

    def now_ns(self) -> int:
        """The start of all."""
        return START_NS

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Nothing comes by itself."""
        return lambda: None


class Recording:
    """A journal that grows by `add`."""

    def __init__(self, path: Path, first_event: int = 1) -> None:
        self.path = path
        self._connection = open_journal(path)
        self._writer = Writer(self._connection)
        self._writer.begin_run(START_NS, first_event, "test", 1)
        self._next = first_event

    @property
    def status(self) -> RecordingStatus:
        """How far it is written."""
        writer = self._writer
        return RecordingStatus(is_recording=True, last_event=writer.last_event)

    def add(self, events: Iterable[Event]) -> None:
        """Write these, with the numbers that follow."""
        seen: list[RecordedObservation] = []
        for event in events:
            seen.append(RecordedObservation(event.observation, (event,), (self._next,)))
            self._next += 1
        self._writer.write(seen)

    def begin_run(self, started_ns: int) -> None:
        """Reset the fold."""
        self._writer.begin_run(started_ns, self._next, "test", 1)

    def close(self) -> None:
        """End."""
        self._connection.close()
