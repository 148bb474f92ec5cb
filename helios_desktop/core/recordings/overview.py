"""An overview of a whole recording: leaders, missing periods, number of events, and critical events."""

import json
import time
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from itertools import pairwise
from pathlib import Path
from typing import Final

import numpy as np
import numpy.typing as npt

from helios_desktop.core.cluster.history.roles import LeadershipInterval, kept_since_ns, leadership_intervals
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.chunk import ChunkHeader
from helios_desktop.core.journal.database import select_integers
from helios_desktop.core.journal.manifest import GapCoverage
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import LAST, JournalReader, RunRow
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.recordings.state_at import EmptyError, state_at

Ints = npt.NDArray[np.int64]

BINS: Final = 1_500
"""Number of bins in the visible range: more than the strip has pixels."""
COUNTED_EVENTS: Final = 50_000
"""Up to this number, events are counted one by one; otherwise those of each chunk are spread evenly over it."""
MAX_CRITICAL_EVENTS: Final = 10_000
MAX_SCAN_S: Final = 0.3
"""Time limit of one call for finished runs. The next call continues with the rest."""
_MIN_WIDTH_NS: Final = 100_000_000
_CRITICAL_TYPES: Final = json.dumps(
    [name for name, known in EVENT_TYPES.items() if known.severity is Severity.CRITICAL]
)


class Missing(StrEnum):
    """Why a period has no data."""

    NOT_RECORDED = "not_recorded"  # observations were received, but not written
    NOT_RUNNING = "not_running"  # between two runs of the program
    NO_DATA = "not_heard"  # no server reported anything


@dataclass(frozen=True)
class MissingPeriod:
    """A period without complete data. `reason` is a clause for the user, which may be empty."""

    since_ns: int
    until_ns: int
    why: Missing
    reason: str = ""


@dataclass(frozen=True)
class EventDensity:
    """Number of events and critical events in bins of `width_ns`. The first bin begins at `since_ns`."""

    since_ns: int
    width_ns: int
    counts: Ints
    problems: Ints


@dataclass(frozen=True)
class RecordingOverview:
    """The contents of a recording from `first_ns` to `last_ns`.

    leads:    leaders and their terms, oldest first; unknown periods are in `missing_periods`
    missing_periods: periods with missing data, oldest first; they can overlap
    density:  of the visible range
    problems: times of the latest critical events, at most `MAX_CRITICAL_EVENTS`, oldest first
    is_whole: False until all finished runs were read
    """

    first_ns: int
    last_ns: int
    leads: tuple[LeadershipInterval, ...]
    missing_periods: tuple[MissingPeriod, ...]
    density: EventDensity
    problems: Ints
    is_whole: bool


@dataclass(frozen=True)
class _RunSummary:
    """The leaders of one run, and when its last observation was received, None if it has none."""

    leads: tuple[LeadershipInterval, ...]
    end_ns: int | None


class OverviewReader:
    """Reads the overview of one recording, again and again while it grows. Use it in one thread at a time."""

    def __init__(self, path: Path) -> None:
        """Raises the same errors as `JournalReader`."""
        self._reader = JournalReader(path)
        self._finished_runs: dict[int, _RunSummary] = {}
        self._latest: tuple[int, ClusterState, int] | None = None
        self._event_times: dict[ChunkHeader, Ints] = {}

    def close(self) -> None:
        """Close the file."""
        self._reader.close()

    def read(self, view: tuple[int, int] | None = None, state: ClusterState | None = None) -> RecordingOverview:
        """Return the current overview, with the density of `view` or of the whole recording.

        If the monitor that records it passes its `state`, the latest run is not folded again.
        Raises `EmptyError` and `sqlite3.Error`.
        """
        reader = self._reader
        span_ns, runs = reader.span_ns(), reader.runs()
        if span_ns is None or not runs:
            raise EmptyError
        first_ns, last_ns = span_ns[0], max(span_ns)
        self._read_finished_runs(runs[:-1], [run.first_seq - 1 for run in runs[1:]])
        latest = leadership_intervals(state) if state is not None else self._leads_of_active_run(runs[-1])
        known = [self._finished_runs[run.id] for run in runs[:-1] if run.id in self._finished_runs]
        intervals = [lead for run in known for lead in run.leads] + list(latest)
        since_ns, until_ns = (first_ns, last_ns + 1) if view is None else view
        problems = self._critical_times(first_ns)
        missing = self._missing_periods(runs, intervals, first_ns)
        return RecordingOverview(
            first_ns,
            last_ns,
            tuple(lead for lead in intervals if lead.is_known and lead.until_ns > first_ns),
            tuple(sorted(missing, key=lambda period: (period.since_ns, period.until_ns))),
            self._density(since_ns, until_ns, problems),
            problems,
            is_whole=len(known) == len(runs) - 1,
        )

    def notes(self) -> list[Note]:
        """Return bookmarks and notes in order of their time. Raises `sqlite3.Error`."""
        return self._reader.notes()

    # Leaders

    def _read_finished_runs(self, runs: list[RunRow], last_seqs: list[int]) -> None:
        """Read the runs that are finished, the latest first."""
        started = time.monotonic()
        for run, last_seq in reversed(list(zip(runs, last_seqs, strict=True))):
            if run.id in self._finished_runs:
                continue
            if time.monotonic() - started > MAX_SCAN_S:
                return
            last = self._reader.observation(last_seq) if last_seq >= run.first_seq else None
            if last is None:
                self._finished_runs[run.id] = _RunSummary((), None)
                continue
            intervals = self._all_leads(run, state_at(self._reader, run, last_seq))
            self._finished_runs[run.id] = _RunSummary(intervals, last.received_ns)

    def _leads_of_active_run(self, run: RunRow) -> tuple[LeadershipInterval, ...]:
        last_seq = self._reader.seq_at(LAST)
        previous = self._latest
        known = (previous[1], previous[2]) if previous is not None and previous[0] == run.id else None
        state = state_at(self._reader, run, last_seq, known)
        self._latest = run.id, state, last_seq
        return self._all_leads(run, state)

    def _all_leads(self, run: RunRow, state: ClusterState) -> tuple[LeadershipInterval, ...]:
        """Return the leaders of a whole run. A state has only the latest `MAX_SPANS`, so read earlier states, too."""
        intervals = leadership_intervals(state)
        while (first_ns := kept_since_ns(state)) is not None:
            seq = self._reader.seq_at(first_ns)
            if seq < run.first_seq:
                break
            state = state_at(self._reader, run, seq)
            earlier = tuple(lead for lead in leadership_intervals(state) if lead.since_ns < first_ns)
            if not earlier:
                break
            intervals = earlier + intervals
        return intervals

    # Missing data

    def _missing_periods(
        self, runs: list[RunRow], intervals: list[LeadershipInterval], first_ns: int
    ) -> Iterator[MissingPeriod]:
        gaps = self._reader.gaps()
        coverage = GapCoverage(gaps)
        for gap in gaps:
            yield MissingPeriod(gap.since_ns, gap.until_ns, Missing.NOT_RECORDED, gap.reason)
        for run, following in pairwise(runs):
            seen = self._finished_runs.get(run.id)
            if seen is None or seen.end_ns is None or following.started_ns <= seen.end_ns:
                continue
            if following.clock_change_ns is not None:
                continue  # the clock was set, so no time is missing
            # If the run was killed, a gap already covers this time.
            if not coverage.covers(seen.end_ns, following.started_ns):
                yield MissingPeriod(seen.end_ns, following.started_ns, Missing.NOT_RUNNING)
        for lead in intervals:
            if lead.is_blind and lead.until_ns > first_ns:
                yield MissingPeriod(lead.since_ns, lead.until_ns, Missing.NO_DATA)

    # Number of events

    def _density(self, since_ns: int, until_ns: int, problems: Ints) -> EventDensity:
        # A view can have a margin around absurd times, which are 64-bit numbers.
        since_ns = min(max(since_ns, -LAST - 1), LAST)
        until_ns = max(min(until_ns, LAST + 1), since_ns + 1)
        width_ns = max(_MIN_WIDTH_NS, (until_ns - since_ns) // BINS)
        bins = -(-(until_ns - since_ns) // width_ns)

        def binned(times: Ints) -> Ints:
            # The differences are below 2**64, so absurd ones look negative.
            after_ns = (times[(times >= since_ns) & (times <= until_ns - 1)] - since_ns).view(np.uint64)
            return np.bincount((after_ns // width_ns).astype(np.int64), minlength=bins)

        with self._reader.snapshot():
            chunks = self._reader.chunks(
                "end_event > first_event AND last_ns >= ? AND first_ns <= ?", since_ns, until_ns - 1
            )
            if sum(chunk.end_event - chunk.first_event for chunk in chunks) > COUNTED_EVENTS:
                counts = _spread(chunks, since_ns, width_ns, bins)
            else:
                self._event_times = {chunk: self._times_of(chunk) for chunk in chunks}
                counts = binned(np.concatenate([np.zeros(0, dtype=np.int64), *self._event_times.values()]))
        critical = binned(problems)
        return EventDensity(since_ns, width_ns, np.maximum(counts, critical), critical)

    def _times_of(self, chunk: ChunkHeader) -> Ints:
        """Return when each event of a chunk was reported."""
        if chunk in self._event_times:
            return self._event_times[chunk]
        lines = self._reader.lines(chunk)
        return np.repeat(
            np.array([line.received_ns for line in lines], dtype=np.int64), [line.events for line in lines]
        )

    def _critical_times(self, first_ns: int) -> Ints:
        select = "SELECT at_ns FROM event WHERE type IN (SELECT value FROM json_each(?)) ORDER BY id DESC LIMIT ?"
        rows = select_integers(self._reader.connection, select, 1, _CRITICAL_TYPES, MAX_CRITICAL_EVENTS)
        return np.array(sorted(at_ns for (at_ns,) in rows if at_ns >= first_ns), dtype=np.int64)


def _spread(chunks: list[ChunkHeader], since_ns: int, width_ns: int, bins: int) -> Ints:
    """Return the number of events per bin, as if those of each chunk had come at regular intervals."""
    counts = np.zeros(bins)
    for chunk in chunks:
        begin, duration_ns = chunk.first_ns - since_ns, max(1, chunk.last_ns - chunk.first_ns)
        per_ns = min(chunk.end_event - chunk.first_event, 2**31) / duration_ns
        for at in range(max(0, begin // width_ns), min(bins, (begin + duration_ns) // width_ns + 1)):
            counts[at] += per_ns * (min(begin + duration_ns, (at + 1) * width_ns) - max(begin, at * width_ns))
    # Rounding the running total keeps the sum.
    return np.diff(np.rint(np.cumsum(counts)), prepend=0).astype(np.int64)
