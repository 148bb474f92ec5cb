"""The timeline of an incident report: leader lanes and graphs on one time axis.

Horizontal positions are percentages of the time range, so that the timeline fits any width while its text keeps its
size. The memory that it uses does not grow with the length of the recording.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from helios_desktop.core.cluster.health import LOST
from helios_desktop.core.cluster.role_history import role_intervals
from helios_desktop.core.cluster.series import SeriesKey, SeriesStore
from helios_desktop.core.export.incident_story import RecordedPart, ReportedIncident
from helios_desktop.core.model.formatting import Clock, duration_text, split_unit
from helios_desktop.core.model.observation import STATUS_PERIOD_S
from helios_desktop.core.model.timestamps import NS

COLUMNS: Final = 600
GRAPH_WIDTH: Final = 1_000
GRAPH_HEIGHT: Final = 100
"""The units of a path, which is stretched to the width and height of its graph."""
MAX_CURVES: Final = 200
_MAX_GAP_S: Final = 3 * STATUS_PERIOD_S
"""No line connects samples that are further apart."""
_TICKS_S: Final = (
    *(1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200),
    *(86_400, 172_800, 604_800, 2_592_000, 31_536_000),
)
_MAX_TICKS: Final = 8
_AXIS_MAXIMA: Final = (1, 1.6, 2, 3, 4, 5, 6, 8, 10)
"""Maximum values for an axis. Half of each is a round number too."""
_MIN_WIDTH: Final = 0.15
"""In percent. A shorter part of a lane gets this width, or joins the one before if that looks the same."""
Array = npt.NDArray[np.float64]
Range = tuple[int, int]
"""The start, and the end, which is not included."""


def percent(at_ns: int, span: Range) -> float:
    """Return the horizontal position of a time, from 0 to 100."""
    return min(100.0, max(0.0, (at_ns - span[0]) / (span[1] - span[0]) * 100))


class Tick(NamedTuple):
    """A label of the time axis."""

    x: float
    text: str


def time_ticks(span: Range, clock: Clock) -> list[Tick]:
    """Return the labels of the time axis, at round times of the report's zone."""
    since_s, until_s = span[0] / NS, span[1] / NS
    step_s = next((step for step in _TICKS_S if (until_s - since_s) / step <= _MAX_TICKS), _TICKS_S[-1])
    offset = clock.moment(span[0]).utcoffset()
    shift_s = 0 if offset is None else int(offset.total_seconds())
    first = math.ceil((since_s + shift_s) / step_s)
    times = ((number * step_s - shift_s) * NS for number in range(first, first + _MAX_TICKS + 1))
    found = [Tick(round(percent(at_ns, span), 2), clock.tick(at_ns, step_s)) for at_ns in times if at_ns <= span[1]]
    return [tick for tick in found if 3 <= tick.x <= 97]


# --- Lanes ------------------------------------------------------------------------------------------------------------


@dataclass(slots=True)
class Bar:
    """A part of a lane, or a shade of the graphs. `kind` is a role, "lost" or "unrecorded"."""

    kind: str
    x: float
    width: float
    text: str
    title: str
    since_ns: int


def lane(
    node: str, sessions: Iterable[RecordedPart], incidents: Iterable[ReportedIncident], span: Range, clock: Clock
) -> list[Bar]:
    """Return the roles of a node, and the times in which it took no part in the cluster, with their cause."""
    bars: list[Bar] = []
    own = [one for one in incidents if node in one.incident.nodes and one.is_disturbance]
    for session in sessions:
        for role in role_intervals(tuple(session.roles.get(node, ())), session.until_ns):
            since_ns, until_ns = max(role.since_ns, session.since_ns), role.until_ns
            kind = name = role.role.value
            if role.reachability in LOST:
                causes = (one.incident for one in own if one.incident.since_ns < until_ns and one.end_ns > since_ns)
                kind, name = "lost", next((one.cause_text for one in causes), role.reachability.value)
            if until_ns > since_ns:
                add_bar(bars, kind, (since_ns, until_ns), span, clock, name)
    return bars


def add_bar(
    bars: list[Bar], kind: str, times: Range, span: Range, clock: Clock, name: str, *, length: str = ""
) -> None:
    """Add a part of a lane, or extend the last one if it looks the same. `length` is for one with uncertain ends."""
    x, end = percent(times[0], span), percent(times[1], span)
    since_ns, last = times[0], bars[-1] if bars else None
    if last is not None and last.kind == kind and abs(x - last.x - last.width) < _MIN_WIDTH:
        x, since_ns, length = last.x, bars.pop().since_ns, ""
    text = name if kind in ("leader", "lost") else ""
    title = f"{name}, {clock.time(since_ns)} to {clock.time(times[1])}, {length or duration_text(times[1] - since_ns)}"
    width = round(max(end - x, _MIN_WIDTH), 2)
    bars.append(Bar(kind, round(min(x, 100 - _MIN_WIDTH), 2), width, text, title, since_ns))


# --- Graphs -----------------------------------------------------------------------------------------------------------


@dataclass
class Curve:
    """A graph with its minimum and maximum per column, so that it shows every peak.

    times_s: the times at which the exact value is needed; `values` has those that are known
    """

    span: Range
    times_s: Sequence[float] = ()
    values: dict[float, float] = field(default_factory=dict)
    lowest: float = math.inf
    highest: float = -math.inf
    highest_at_ns: int = 0
    _last_s: float = -math.inf

    def __post_init__(self) -> None:
        self._low, self._high = np.full(COLUMNS, np.inf), np.full(COLUMNS, -np.inf)
        self._is_connected = np.zeros(COLUMNS, dtype=np.bool_)

    def add(self, times_s: Array, values: Array, breaks_s: Array) -> None:
        """Add samples, oldest first. A new line begins at each time in `breaks_s`, and after a long gap."""
        since_s, until_s = self.span[0] / NS, self.span[1] / NS
        is_within = (times_s >= since_s) & (times_s < until_s)
        times_s, values = times_s[is_within], values[is_within]
        if not len(times_s):
            return
        is_connected = np.diff(times_s, prepend=self._last_s) <= _MAX_GAP_S
        is_connected &= ~np.isin(times_s, breaks_s)
        self._last_s = float(times_s[-1])
        columns = ((times_s - since_s) / (until_s - since_s) * COLUMNS).astype(np.int64)
        is_first = np.isinf(self._low[columns]) & (np.diff(columns, prepend=-1) > 0)
        self._is_connected[columns[is_first]] = is_connected[is_first]
        np.minimum.at(self._low, columns, values)
        np.maximum.at(self._high, columns, values)
        self.lowest = min(self.lowest, float(values.min()))
        peak = int(values.argmax())
        if values[peak] > self.highest:
            self.highest, self.highest_at_ns = float(values[peak]), int(times_s[peak] * NS)
        for at_s in self.times_s:
            last = int(np.searchsorted(times_s, at_s, side="right")) - 1
            if last >= 0 and at_s - times_s[last] <= STATUS_PERIOD_S + 1:
                self.values[at_s] = float(values[last])

    def add_highest(self, other: "Curve") -> None:
        """Show the higher value of both graphs in each column."""
        self._is_connected &= other._is_connected | np.isinf(other._high)
        self._is_connected |= np.isinf(self._high) & other._is_connected
        self._low = self._high = np.maximum(self._high, other._high)
        if other.highest > self.highest:
            self.highest, self.highest_at_ns = other.highest, other.highest_at_ns

    def path(self, top: float) -> str:
        """Return the SVG path below this maximum."""
        points, is_after_point = [], False
        for column in np.flatnonzero(np.isfinite(self._low)).tolist():
            x = (column + 0.5) / COLUMNS * GRAPH_WIDTH
            joint = "L" if is_after_point and self._is_connected[column] else "M"
            low, high = (GRAPH_HEIGHT * (1 - float(ends[column]) / top) for ends in (self._low, self._high))
            points.append(f"{joint}{x:.1f} {low:.1f}" + (f"V{high:.1f}" if high < low - 0.05 else "h0.1"))
            is_after_point = True
        return "".join(points)


class Curves:
    """All graphs of a report. `times_s` are those for which the exact values are needed."""

    def __init__(self, span: Range, times_s: Sequence[float]) -> None:
        self._span = span
        self._times_s = times_s
        self._curves: dict[SeriesKey, Curve] = {}

    def add(self, book: SeriesStore) -> None:
        """Add the samples of these series."""
        for key, series in book.items():
            if key.kind not in ("rpc", "peer", "commit_rate") or key.stat not in ("p50", "p99", "value") or key.rpc:
                continue
            if key in self._curves or len(self._curves) < MAX_CURVES:
                curve = self._curves.setdefault(key, Curve(self._span, self._times_s))
                curve.add(series.times_s, series.values, series.breaks_s)

    def of(self, kind: str) -> Iterator[tuple[SeriesKey, Curve]]:
        """Yield the graphs of one kind as the leader reported them, or another gateway if no leader did."""
        found = sorted((key.observer, key, curve) for key, curve in self._curves.items() if key.kind == kind)
        return ((key, curve) for observer, key, curve in found if observer == found[0][0] and curve.highest >= 0)


class ReportGraph(NamedTuple):
    """One graph: its name, notes about it, its path, and the labels of its axis from top to bottom."""

    name: str
    notes: Sequence[str]
    path: str
    labels: Sequence[str]


def graph(name: str, notes: Sequence[str], curve: Curve, text: Callable[[float], str]) -> ReportGraph:
    """Draw a curve and its axis."""
    top = _round_up(1.2 * curve.highest)
    highest, middle = text(top), text(top / 2)
    value, unit = split_unit(middle)
    return ReportGraph(name, notes, curve.path(top), [highest, value if highest.endswith(unit) else middle, "0"])


def _round_up(highest: float) -> float:
    if not (highest > 0 and math.isfinite(highest)):
        return 1.0
    magnitude = 10.0 ** math.floor(math.log10(highest))
    return next(step * magnitude for step in _AXIS_MAXIMA if step * magnitude >= highest * 0.999_999)
