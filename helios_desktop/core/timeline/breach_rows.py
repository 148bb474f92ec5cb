"""Build one timeline row for each breach of a user's threshold, and the line that names the open ones."""

from collections.abc import Callable, Collection, Iterator, Sequence
from operator import attrgetter
from typing import Final

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import sanitize_line
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.model.threshold import Breach
from helios_desktop.core.text.formatting import age_text, length_text, minimum_text
from helios_desktop.core.text.sentences import names_text
from helios_desktop.core.timeline.breach_evidence import worst_range
from helios_desktop.core.timeline.fault_rows import END_UNKNOWN
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import EpochNs

BREACH_TYPE: Final = "threshold_crossed"
"""Type of a breach's row, which replaces the row of the event that opens the breach."""
BREACH_EVENT_TYPES: Final = frozenset({BREACH_TYPE, "threshold_ended"})
_MAX_NAMED: Final = 3


class BreachRowBuilder:
    """Builder for the rows of breaches.

    Events only open and close a breach. While it is open, its worst value and its end are in the cluster's state.
    """

    def __init__(self) -> None:
        self._events: dict[int, tuple[Breach, EpochNs]] = {}
        self._opened_earlier: list[tuple[Breach, EpochNs]] = []
        self._at_run_ends: dict[tuple[str, EpochNs], tuple[Breach, EpochNs]] = {}
        self._last_run_end: ClusterState | None = None

        # The rows of the past breaches, and the graphs that had an open breach when those rows were built.
        self._past_rows: list[Row] = []
        self._open_graphs: frozenset[str] | None = None

    def add(self, number: int, breach: Breach, at_ns: EpochNs) -> None:
        """Add the event that opened or closed a breach."""
        self._events[number] = breach, at_ns
        self._open_graphs = None

    def set_start(self, state: ClusterState) -> None:
        """Set the state before the first event, whose breaches were opened by events that the file lacks."""
        self._opened_earlier = [(breach, state.now_ns) for breach in state.breaches.values()]
        self._open_graphs = None

    def add_run_end(self, state: ClusterState) -> None:
        """Add the last state of a finished run. Runs must be added oldest first."""
        for breach in state.breaches.values():
            self._at_run_ends[breach.graph, breach.since_ns] = breach, state.now_ns
        self._last_run_end = state
        self._open_graphs = None

    def keep(self, is_kept: Callable[[int], bool]) -> None:
        """Discard the events whose numbers `is_kept` rejects."""
        for number in [number for number in self._events if not is_kept(number)]:
            del self._events[number]
            self._open_graphs = None

    def rows(self, live: ClusterState | None, now_ns: EpochNs) -> list[Row]:
        """Return the rows, unsorted. Only those of open breaches are built anew. `live` is None for a recording."""
        state = live or self._last_run_end or ClusterState()
        if frozenset(state.breaches) != self._open_graphs:
            self._open_graphs = frozenset(state.breaches)
            self._past_rows = list(self._build_past_rows(self._open_graphs))

        is_monitored = live is not None and not live.is_disconnected
        last_ns = now_ns if is_monitored else state.now_ns
        return self._past_rows + [
            _row(breach, last_ns, is_monitored=is_monitored) for breach in state.breaches.values()
        ]

    def _build_past_rows(self, open_graphs: Collection[str]) -> Iterator[Row]:
        # An opening is paired with its closing by their order, because a clock correction changes `since_ns`.
        events = [*self._opened_earlier, *(self._events[number] for number in sorted(self._events))]
        continued_graphs = set(open_graphs)
        keys = set[tuple[str, EpochNs]]()
        for breach, at_ns in reversed(events):
            key = breach.graph, breach.since_ns
            if breach.is_closed:
                continued_graphs.add(breach.graph)
                if key not in keys:
                    yield _row(breach, at_ns)
            elif breach.graph in continued_graphs:
                continued_graphs.remove(breach.graph)
            elif key not in keys:  # monitoring stopped, and the next run started without this state
                yield _row(*self._at_run_ends.get(key, (breach, at_ns)))
            keys.add(key)


def alerting_rows(state: ClusterState, now_ns: EpochNs) -> list[Row]:
    """Return the rows of the open breaches that notify: those that are beyond their limit first, then the newest."""
    rows = [_row(breach, now_ns, is_monitored=True) for breach in state.breaches.values() if breach.threshold.notify]
    return sorted(rows, key=lambda row: (not row.is_lasting, -row.at_ns))


def alerting_text(rows: Sequence[Row], max_named: int = _MAX_NAMED) -> str:
    """Return a phrase like `Commits below 5/s (recovering) and Lag above 100` for `alerting_rows`, or "" for none."""
    named_rows = sorted(rows[:max_named], key=attrgetter("is_lasting"))  # at the end, a remark seems to cover all
    titles = [_title_now(row.breach) for row in named_rows if row.breach is not None]
    if len(rows) <= max_named:
        return names_text(titles)
    count = f"{len(rows)} thresholds crossed"
    return count if max_named == 1 else f"{count}, including {names_text(titles)}"


def _title_now(breach: Breach) -> str:
    title = sanitize_line(breach.title)
    if breach.until_ns is None:
        return title
    return f"{title} (recovering)" if breach.is_end_seen else f"{title} (not confirmed)"


def _row(breach: Breach, last_ns: EpochNs, *, is_monitored: bool = False) -> Row:
    """Convert a breach to a row. `last_ns` is the latest time at which it is known to have been open."""
    until_ns = max(breach.since_ns, breach.until_ns or last_ns)
    is_lasting = is_monitored and breach.until_ns is None
    is_end_missed = not (is_lasting or breach.is_end_seen)

    if is_end_missed or breach.unobserved_ns:
        minimum = minimum_text(until_ns - breach.since_ns - breach.unobserved_ns)
        duration = f"> {minimum}" if minimum else ""
    else:
        duration = length_text(breach.since_ns, until_ns) if until_ns > breach.since_ns else ""

    if breach.reason is not None:
        rest = breach.reason.sentence
    elif is_end_missed:
        rest = END_UNKNOWN
    else:
        rest = ""
    if breach.unobserved_ns:
        rest = f"No data for {age_text(breach.unobserved_ns)} of this period. {rest}".rstrip()

    return Row(
        key=f"breach {breach.graph} {breach.since_ns}",
        at_ns=breach.since_ns,
        kind=RowKind.THRESHOLDS,
        type=BREACH_TYPE,
        severity=EVENT_TYPES[BREACH_TYPE].severity,
        nodes=(breach.node,) if breach.node else (),
        subject=f"{sanitize_line(breach.summary())}.",
        rest=rest,
        duration=duration,
        duration_ns=until_ns - breach.since_ns,
        is_lasting=is_lasting,
        end_ns=until_ns if breach.is_end_seen else None,
        is_end_missed=is_end_missed,
        breach=breach,
        focus_ns=None if is_lasting or not breach.worst_ns else worst_range(breach)[1],  # never before the message
    )
