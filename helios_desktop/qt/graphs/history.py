"""Data from before the start of this program: read from the recording, in the background."""

import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.history.series import CAPACITY, Sampled, SeriesKey, SeriesStore
from helios_desktop.core.graphs.periods import IncidentMark, Period
from helios_desktop.core.graphs.samples import downsampled
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import latest_events
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import INCIDENT_TYPES
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.state_at import position_at
from helios_desktop.qt.event_rows import JournalWorker, Priority
from helios_desktop.qt.view import ViewContext

COLUMNS: Final = 4_000
"""The resolution of a loaded time range, which is twice as long as the one on the screen."""
_MAX_ZOOM: Final = 8
"""If the user zooms in further, the range is read again with a higher resolution."""
_PARTS: Final = 50
"""A growing file is read again when one of this many parts of the time range is missing at its end."""
_NO_END: Final = 2**62
_MAX_INCIDENTS: Final = 500
_INCIDENTS: Final = EventFilter(types=INCIDENT_TYPES)


def incidents_of(events: Iterable[tuple[int, Event]]) -> tuple[IncidentMark, ...]:
    """Return the incidents that these numbered events report, each in its last known form."""
    found: dict[tuple[str, int], IncidentMark] = {}
    for number, event in events:
        if isinstance(event.body, Incident):
            key = event.body.key
            found[key] = IncidentMark(event.body, found[key].number if key in found else number)
    return tuple(found.values())


def start_of(series: SeriesStore, default_ns: int) -> int:
    """Return since when these series are complete. They keep only their latest samples."""
    found = [line for _key, line in series.items() if len(line)]
    full = [float(series.times_s[0]) for series in found if len(series) >= CAPACITY]
    first_s = max(full) if full else min((float(series.times_s[0]) for series in found), default=math.inf)
    # A float of this size is up to 0.1 µs off. The observation of the first sample must not count as an earlier one.
    return default_ns if math.isinf(first_s) else int(math.nextafter(first_s, 0) * NS)


class History:
    """Loads periods from one recording on demand, and calls `changed` when one has arrived.

    Use it in the window's thread, and `close` it. If the file cannot be read, it stays empty; the timeline shows why.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._worker: JournalWorker | None = None
        self._path: Path | None = None
        self._range = (0, 0)
        self._loading: list[Period] = []
        self.periods: tuple[Period, ...] = ()
        self.is_loading = False
        self._is_reading_span = False
        self.first_ns: int | None = None
        """When the recording begins, as soon as that is known."""

    def open(self, path: Path | None) -> None:
        """Read this file; None for none."""
        if path != self._path:
            self.close()
            self._path = path
            if path is not None:
                self._worker = JournalWorker(path, self._fail)
                self._read_span()

    def close(self) -> None:
        """Close the file, and forget what was read."""
        worker, self._worker, self._path = self._worker, None, None
        self._range, self.periods, self.first_ns = (0, 0), (), None
        self.is_loading = self._is_reading_span = False
        if worker is not None:
            worker.close()

    def known(self, view: ViewContext, source: ClusterSource, scale: TimeScale) -> Sequence[Period]:
        """Return what is known about the visible range, oldest first. What is missing is being loaded."""
        now_ns = view.now_ns
        since_ns = start_of(source.series, now_ns)
        state, log = view.state, source.log
        if self.first_ns is None:
            begun = [spans[0].since_ns for spans in state.role_spans.values() if spans]
            since_ns = min((since_ns, *begun))
        # The state has the latest version of each open incident.
        latest = {incident.key: incident for incident in state.open_incidents}
        incidents = tuple(
            mark._replace(incident=latest.get(mark.incident.key, mark.incident))
            for mark in incidents_of((number, log[number]) for number in log.select(_INCIDENTS, log.first))
        )
        current = Period(since_ns, max(now_ns, since_ns + 1), state, source.series, incidents)
        live = view.live
        end_ns = _NO_END if live is None else live.now_ns()
        if view.is_replay:
            # The recording also has what came after the time that is shown.
            self._load(scale.since_ns, scale.until_ns, end_ns)
            periods = self.periods
            is_complete = any(period.since_ns <= now_ns < period.until_ns for period in periods)
            return periods if is_complete else (current,)
        if scale.since_ns >= since_ns:
            return (current,)
        self._load(scale.since_ns, since_ns, end_ns)
        # Until the visible range is loaded, the time after an older one is not known to be without data.
        earlier = (
            period
            for period in self.periods
            if period.since_ns < since_ns and (period.until_ns > scale.since_ns or not self.is_loading)
        )
        return (*(period._replace(until_ns=min(period.until_ns, since_ns)) for period in earlier), current)

    def _load(self, since_ns: int, until_ns: int, end_ns: int) -> None:
        """Load this time range, unless it is known or being loaded.

        end_ns: the present, if the file still grows. What is recorded later cannot be loaded yet
        """
        until_ns = min(until_ns, end_ns)
        length_ns = until_ns - since_ns
        known_since_ns, known_until_ns = self._range
        # While the file grows, a little at its end is always missing. The clock has moved on since `until_ns` was read.
        max_missing_ns = length_ns // _PARTS if end_ns - until_ns < NS else 0
        is_known = known_since_ns <= since_ns and until_ns - known_until_ns <= max_missing_ns
        if self.first_ns is None and not self._is_reading_span:
            self._read_span()  # the file of a new cluster was still empty
        if self.first_ns is None or length_ns <= 0 or until_ns <= self.first_ns:
            return
        if is_known and known_until_ns - known_since_ns <= _MAX_ZOOM * length_ns:
            return
        self._range = since_ns - length_ns // 2, min(until_ns + length_ns // 2, end_ns)
        if self._worker is not None and self.is_loading:
            self._worker.forget()
        self._loading, self.is_loading = [], True
        self._load_before(self._range[1])

    def _load_before(self, until_ns: int) -> None:
        if self._worker is not None:
            since_ns, end_ns = self._range
            query = partial(_read_period, since_ns=since_ns, until_ns=until_ns, length_ns=end_ns - since_ns)
            self._worker.ask(Priority.COUNTS, query, partial(self._add_period, until_ns))

    def _add_period(self, until_ns: int, period: Period | None) -> None:
        if period is not None:
            self._loading.insert(0, period)
        self.is_loading = period is not None and self._range[0] < period.since_ns < until_ns
        if not self.is_loading or len(self._loading) > len(self.periods):
            self.periods = tuple(self._loading)
        if self.is_loading and period is not None:
            self._load_before(period.since_ns)
        self._changed()

    def _read_span(self) -> None:
        if self._worker is not None:
            self._is_reading_span = True
            self._worker.ask(Priority.ROWS, JournalReader.span_ns, self._set_span)

    def _set_span(self, span_ns: tuple[int, int] | None) -> None:
        self._is_reading_span = False
        if span_ns is not None:
            self.first_ns = span_ns[0]
            self._changed()

    def _fail(self, _error: Exception) -> None:
        self.is_loading = False


def _read_period(reader: JournalReader, since_ns: int, until_ns: int, length_ns: int) -> Period | None:
    """Return the last period before `until_ns`. It is within one run, and begins where its series do."""
    seq = reader.seq_at(until_ns - 1)
    if not seq:
        return None
    position = position_at(reader, seq)
    state, store = position.projection.state, position.projection.series
    first_ns = max(position.run.started_ns, start_of(store, position.run.started_ns))
    end_ns = min(until_ns, state.now_ns + 1)
    if end_ns <= since_ns:
        return None
    series: dict[SeriesKey, Sampled] = {}
    columns = max(1, COLUMNS * (end_ns - max(first_ns, since_ns)) // length_ns)
    for key, line in store.items():
        few = downsampled(line, max(first_ns, since_ns) / NS, end_ns / NS, columns, is_counter=key.kind == "counter")
        if len(few.times_s):
            series[key] = few
    within = EventFilter(types=_INCIDENTS.types, since_ns=max(first_ns, since_ns), until_ns=end_ns)
    numbers = latest_events(reader, within, _MAX_INCIDENTS)
    events = ((number, reader.event(number)) for number in reversed(numbers))
    incidents = incidents_of((number, event) for number, event in events if event is not None)
    return Period(first_ns, end_ns, state, series, incidents)
