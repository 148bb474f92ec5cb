"""The charts of a report: leader lanes, graphs and numbered marks on one time axis.

Horizontal positions are percentages of the time range, so that a chart fits any width while its text keeps its
size. The memory that it uses does not grow with the length of the recording.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from helios_desktop.core.cluster.history.roles import role_intervals
from helios_desktop.core.cluster.history.series import SUMMED_UP_S, SeriesKey, SeriesStore, longest_gap_s, range_rpcs
from helios_desktop.core.cluster.incidents.story import IncidentStory
from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.report_summary import RangeSummary, RecordedPart, ReportedIncident
from helios_desktop.core.model.formatting import Clock, amount_text, bytes_text, duration_text, latency_text
from helios_desktop.core.model.health import LOST
from helios_desktop.core.model.member_colours import MemberColour, member_colours
from helios_desktop.core.model.observation import STATUS_PERIOD_S
from helios_desktop.core.model.timestamps import NS

COLUMNS: Final = 600
MAX_LANES: Final = 20
GRAPH_WIDTH: Final = 1_000
GRAPH_HEIGHT: Final = 100
"""The units of a path, which is stretched to the width and height of its graph."""
MAX_CURVES: Final = 60
_MAX_GAP_S: Final = 9 * STATUS_PERIOD_S
"""No line connects samples that are further apart, also if their series has no break there."""
_LOG_RATIO: Final = 20
"""The scale is logarithmic if the peak is this many times the median."""
_NAME_GAP: Final = 16
_MARK_GAP: Final = 3.2
"""The least distance of the names of lines, and of numbered marks, in percent."""
_MAX_LINES: Final = 9
_BOUND_COLOUR: Final = MemberColour(dark="#838a93", light="#838a93", stroke="solid")
_TICKS_S: Final = (
    *(1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200),
    *(86_400, 172_800, 604_800, 2_592_000, 31_536_000),
)
_MAX_TICKS: Final = 8
_AXIS_MAXIMA: Final = (1, 1.6, 2, 3, 4, 5, 6, 8, 10)
"""Maximum values for an axis. Half of each is a round number too."""
_MIN_WIDTH: Final = 0.15
"""In percent. A shorter part of a lane gets this width, or joins the one before if that looks the same."""
_NAMED_WIDTH: Final = 2
"""In percent. A time without a leader gets a label from this width on, even if the label is wider."""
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
    """A part of a lane, or a shade of the graphs. `kind` is a role, "lost", "affected", "stop" or "unrecorded"."""

    kind: str
    x: float
    width: float
    text: str
    title: str
    since_ns: int
    length: str


def lane(
    node: str, sessions: Iterable[RecordedPart], incidents: Iterable[ReportedIncident], span: Range, clock: Clock
) -> list[Bar]:
    """Return the roles of a node, and the times in which it took no part in the cluster, with their cause."""
    bars: list[Bar] = []
    own = [row for row in incidents if node in row.incident.nodes and row.is_disturbance]
    for session in sessions:
        for role in role_intervals(tuple(session.roles.get(node, ())), session.until_ns):
            since_ns, until_ns = max(role.since_ns, session.since_ns), role.until_ns
            kind, name = role.role.value, session.end.role_text(role.role)
            if role.reachability in LOST:
                during = (reported.incident for reported in own if reported.end_ns > since_ns)
                causes = [
                    fault.cause_text for incident in during for fault in incident.faults_of(node, since_ns, until_ns)
                ]
                kind, name = "lost", next(reversed(causes), role.reachability.value)
            elif kind == "leader" and role.term is not None:
                name = f"leader, term {role.term}"
            if min(until_ns, span[1]) > max(since_ns, span[0]):
                add_bar(bars, kind, (max(since_ns, span[0]), min(until_ns, span[1])), span, clock, name)
    return bars


def add_bar(
    bars: list[Bar], kind: str, times: Range, span: Range, clock: Clock, name: str, *, length: str = ""
) -> None:
    """Add a part of a lane, or extend the last one if it looks the same. `length` is for one with uncertain ends."""
    x, end = percent(times[0], span), percent(times[1], span)
    since_ns, last = times[0], bars[-1] if bars else None
    if last is not None and last.kind == kind and abs(x - last.x - last.width) < _MIN_WIDTH:
        x, since_ns, length = last.x, bars.pop().since_ns, ""
    is_named = kind in ("leader", "lost", "affected") or (kind == "candidate" and end - x >= _NAMED_WIDTH)
    text = name if is_named else ""
    length = length or duration_text(times[1] - since_ns)
    title = f"{name}, {clock.time(since_ns)} to {clock.time(times[1])}, {length}"
    width = round(max(end - x, _MIN_WIDTH), 2)
    bars.append(Bar(kind, round(min(x, 100 - _MIN_WIDTH), 2), width, text, title, since_ns, length))


# --- Graphs -----------------------------------------------------------------------------------------------------------


class Curve:
    """A line with its minimum and maximum per column, so that it shows every peak."""

    def __init__(self, span: Range) -> None:
        self._span = span
        self._last_s = -math.inf
        self.samples = 0
        self.low, self.high = np.full(COLUMNS, np.inf), np.full(COLUMNS, -np.inf)
        self._is_connected = np.zeros(COLUMNS, dtype=np.bool_)

    @property
    def columns(self) -> list[int]:
        """The columns that have a value."""
        return list(map(int, np.flatnonzero(np.isfinite(self.low))))

    def add(self, times_s: Array, values: Array, breaks_s: Array) -> None:
        """Add samples, oldest first. A new line begins at each time in `breaks_s`, and after a long gap."""
        since_s, until_s = self._span[0] / NS, self._span[1] / NS
        is_within = (times_s >= since_s) & (times_s < until_s)
        times_s, values = times_s[is_within], values[is_within]
        if not len(times_s):
            return
        self.samples += len(times_s)
        is_connected = np.diff(times_s, prepend=self._last_s) <= _MAX_GAP_S
        is_connected &= ~np.isin(times_s, breaks_s)
        self._last_s = float(times_s[-1])
        columns = ((times_s - since_s) / (until_s - since_s) * COLUMNS).astype(np.int64)
        is_first = np.isinf(self.low[columns]) & (np.diff(columns, prepend=-1) > 0)
        self._is_connected[columns[is_first]] = is_connected[is_first]
        np.minimum.at(self.low, columns, values)
        np.maximum.at(self.high, columns, values)

    def path(self, y_of: Callable[[float], float], *, is_stepped: bool = False) -> str:
        """Return the SVG path. `y_of` returns the position of a value, from 0 at the top to `GRAPH_HEIGHT`."""
        points: list[str] = []
        for column in self.columns:
            x = (column + 0.5) / COLUMNS * GRAPH_WIDTH
            joint = "L" if points and self._is_connected[column] else "M"
            if is_stepped and joint == "L":
                points.append(f"H{x:.1f}")
            low, high = y_of(self.low[column]), y_of(self.high[column])
            points.append(f"{joint}{x:.1f} {low:.1f}" + (f"V{high:.1f}" if high < low - 0.05 else "h0.1"))
        return "".join(points)


Lines = list[tuple[SeriesKey, Curve]]


class GraphKind(NamedTuple):
    """What a graph shows: the series of the first of `kinds` that has any."""

    title: str
    unit: str
    kinds: tuple[str, ...]
    high: float = math.inf
    is_low_bad: bool = False
    explanation: str = ""
    is_estimate: bool = False
    is_stepped: bool = False

    def extreme_text(self, value: float) -> str:
        """Return a peak or a lowest value with its unit."""
        return "≈" * self.is_estimate + self.text(value)

    def text(self, value: float) -> str:
        """Return a value with its unit."""
        if self.unit in ("B", "B/s"):
            return bytes_text(value, self.unit)
        return latency_text(value) if self.unit == "ms" else amount_text(value, self.unit)


GRAPH_KINDS: Final = {
    "latency": GraphKind(
        "Latency p99", "ms", ("peer", "rpc", "rpc_range"), explanation="How long the leader waits for responses."
    ),
    "round_trip": GraphKind("Average round trip", "ms", ("round_trip",), explanation="From the leader to a member."),
    "commit_rate": GraphKind("Commits", "/s", ("commit_rate",), is_low_bad=True),
    "lag": GraphKind("Lag", "", ("lag",), explanation="Committed entries that a member has not applied yet."),
    "term": GraphKind("Term", "", ("term",), is_stepped=True),
} | {
    key: GraphKind(
        other_graph.title,
        other_graph.unit,
        ("measured",),
        other_graph.high,
        other_graph.is_low_bad,
        other_graph.explanation,
        other_graph.is_estimate,
    )
    for key, other_graph in GRAPHS.items()
}


class Curves:
    """The lines of the graphs with these keys, within a time range."""

    def __init__(self, span: Range, keys: Sequence[str]) -> None:
        self.span = span
        self.keys = [key for key in keys if key in GRAPH_KINDS]
        self._curves: dict[SeriesKey, Curve] = {}

    def add(self, store: SeriesStore) -> None:
        """Add the samples of these series."""
        for key, series in store.items():
            is_wanted = any(
                key.kind in GRAPH_KINDS[graph_key].kinds and (key.kind != "measured" or key.name == graph_key)
                for graph_key in self.keys
            )
            if not is_wanted or key.rpc or (key.stat not in ("p99", "value") and key.kind != "rpc_range"):
                continue
            if key not in self._curves and len(self._curves) < MAX_CURVES:
                self._curves[key] = Curve(self.span)
            if key in self._curves:
                self._curves[key].add(series.times_s, series.values, series.breaks_s)

    def of(self, graph_key: str) -> Lines:
        """Return the lines of a graph. Latencies are those that the leader reported, if it did."""
        for kind in GRAPH_KINDS[graph_key].kinds:
            found = [(key, curve) for key, curve in self._curves.items() if key.kind == kind and curve.columns]
            if kind == "measured":
                found = [(key, curve) for key, curve in found if key.name == graph_key]
            elif kind != "commit_rate":
                found = [(key, curve) for key, curve in found if key.observer == min(key.observer for key, _ in found)]
            if found:
                return found
        return []

    def graphs(self) -> Iterator[tuple[GraphKind, Lines]]:
        """Yield the graphs that have data. Latency without percentiles has a graph per kind of RPC."""
        for graph_key in self.keys:
            shown, lines = GRAPH_KINDS[graph_key], self.of(graph_key)
            rpcs = range_rpcs(key for key, _curve in lines)
            for rpc in rpcs:
                yield shown._replace(title=f"Latency of {rpc}"), [line for line in lines if line[0].name == rpc]
            if lines and not rpcs:
                yield shown, lines[:_MAX_LINES]


class Scale(NamedTuple):
    """A vertical axis. It is logarithmic unless it begins at 0."""

    bottom: float
    top: float

    @classmethod
    def of(cls, values: Array, *, can_be_log: bool) -> "Scale":
        """Return an axis that includes all values."""
        peak, median = float(values.max()), float(np.median(values))
        if can_be_log and values.min() > 0 and peak > _LOG_RATIO * median:
            return cls(10.0 ** math.floor(math.log10(values.min())), 10.0 ** math.ceil(math.log10(peak)))
        return cls(0, _round_up(1.05 * peak))

    def y(self, value: float) -> float:
        """Return the position of a value, from 0 at the top to `GRAPH_HEIGHT`."""
        share = math.log(value / self.bottom, self.top / self.bottom) if self.bottom else value / self.top
        return round(GRAPH_HEIGHT * (1 - share), 2)

    @property
    def ticks(self) -> list[float]:
        """The values with a label, from top to bottom."""
        if not self.bottom:
            return [self.top, self.top / 2, 0]
        decades = round(math.log10(self.top / self.bottom))
        return [self.top / 10**decade for decade in range(0, decades + 1, math.ceil(decades / 4))]


def _round_up(highest: float) -> float:
    if not (highest > 0 and math.isfinite(highest)):
        return 1.0
    magnitude = 10.0 ** math.floor(math.log10(highest))
    return next(step * magnitude for step in _AXIS_MAXIMA if step * magnitude >= highest * 0.999_999)


@dataclass(slots=True)
class DrawnLine:
    """A line, and its name at the height `y`. `colour` is None unless it is that of a member."""

    name: str
    path: str
    y: float
    colour: MemberColour | None


class ReportGraph(NamedTuple):
    """One graph.

    extreme, word, usual: the texts beside it, such as `1.8 s`, `peak` and `usually 4.6 ms`
    ticks:     the positions and labels of the axis
    threshold: the position and label of the value above which lines are a warning; None unless one gets there
    """

    title: str
    extreme: str
    word: str
    usual: str
    lines: Sequence[DrawnLine]
    ticks: Sequence[tuple[float, str]]
    threshold: tuple[float, str] | None
    is_log: bool


def graph(
    shown: GraphKind,
    found: Lines,
    span: Range,
    state: ClusterState,
    colours: Mapping[str, MemberColour],
    during: Range | None,
) -> ReportGraph:
    """Draw a graph of the time range `span`.

    during: the time of an incident. The extreme is that within it, as in the window, and the usual value that before it
    """
    lows, highs = np.array([curve.low for _, curve in found]), np.array([curve.high for _, curve in found])
    scale = Scale.of(
        np.concatenate([lows[np.isfinite(lows)], highs[np.isfinite(highs)]]), can_be_log=shown.unit == "ms"
    )
    ends_ns = span if during is None else (during[0], during[1] + round(SUMMED_UP_S * NS))
    first, last = (min(COLUMNS - 1, int(percent(at_ns, span) / 100 * COLUMNS)) for at_ns in ends_ns)
    is_low = shown.is_low_bad and during is not None
    # The numbers beside the graph are those of the average, and not of its minimum and maximum.
    lows, highs = (values[[not series.is_bound for series, _curve in found]] for values in (lows, highs))
    since, before = (lows if is_low else highs)[:, first : last + 1], highs[:, : first if during else COLUMNS]
    since, before = since[np.isfinite(since)], before[np.isfinite(before)]
    lines: list[DrawnLine] = []
    for series, curve in found:
        name = line_name(series, state)
        y = scale.y(curve.high[curve.columns[-1]])
        is_named = all(line.name != (name or "cluster") for line in lines)
        path = curve.path(scale.y, is_stepped=shown.is_stepped)
        colour = _BOUND_COLOUR if series.is_bound else colours.get(name)
        lines.append(DrawnLine((name or "cluster") * is_named, path, y, colour))
    named = sorted((line for line in lines if line.name), key=lambda line: line.y)
    for line, y in zip(named, spread([line.y for line in named], _NAME_GAP), strict=True):
        line.y = y
    is_high = highs.max() > shown.high > scale.bottom
    word, usual = ("highest", "{} before") if shown.is_stepped else ("peak", "usually {}")
    if is_low and during is not None:
        times_s = np.linspace(span[0] / NS, span[1] / NS, COLUMNS, endpoint=False)
        has_gap = any(longest_gap_s(times_s[curve.columns], during[0] / NS, during[1] / NS) for _, curve in found)
        word = "lowest seen" if has_gap else "lowest"
    ticks = [value for value in scale.ticks if not (shown.is_stepped and value % 1)]
    return ReportGraph(
        shown.title,
        shown.extreme_text(float(since.min() if is_low else since.max())) if len(since) else "",
        word,
        usual.format(shown.text(float(np.median(before)))) if len(before) else "",
        lines,
        [(scale.y(value), shown.text(value) if value else "0") for value in ticks],
        (scale.y(shown.high), f"{'slow' if shown.unit == 'ms' else 'high'} above {shown.text(shown.high)}")
        if is_high
        else None,
        bool(scale.bottom),
    )


def line_name(series: SeriesKey, state: ClusterState) -> str:
    """Return the member that a series is about, or the statistic of a latency range; "" for the cluster."""
    if series.kind == "rpc_range":
        return series.stat
    if series.kind != "measured":
        return series.name
    observer = state.observers.get(series.observer)
    return (observer and observer.node) or series.observer


def spread(positions: Sequence[float], gap: float) -> list[float]:
    """Return rising positions in percent, moved so that they are `gap` apart and at most 100."""
    moved = list(accumulate(positions, lambda before, position: max(position, before + gap)))
    return [round(min(position, 100 - gap * (len(moved) - 1 - number)), 2) for number, position in enumerate(moved)]


# --- Charts -----------------------------------------------------------------------------------------------------------


class Chart(NamedTuple):
    """Lanes and graphs. `marks` has the position of each moment, and that of its number."""

    lanes: Sequence[tuple[str, Sequence[Bar]]]
    more_lanes: int
    graphs: Sequence[ReportGraph]
    shades: Sequence[Bar]
    ticks: Sequence[Tick]
    marks: Sequence[tuple[float, float]]


def chart(summary: RangeSummary, curves: Curves, clock: Clock, story: IncidentStory | None) -> Chart:
    """Draw the range of `curves`, with the marks of an incident if it is about one."""
    span = curves.span
    nodes = sorted({node for session in summary.sessions for node in session.end.members})
    lanes = [(node, lane(node, summary.sessions, summary.incidents, span, clock)) for node in nodes[:MAX_LANES]]
    for node, bars in lanes:
        if story is not None and all(bar.kind != "lost" for bar in bars):
            for fault in story.incident.faults_of(node, *span):
                during_ns = fault.since_ns, fault.until_ns or story.span_ns[1]
                add_bar(bars, "affected", during_ns, span, clock, fault.cause_text)
    colours, during = member_colours(nodes), None if story is None else story.span_ns
    if not summary.end.reports_replication:  # without graphs, nothing else would show the outages
        stops = [bar for bar in _shades(summary, span, clock) if bar.kind == "stop"]
        for bar in stops:
            bar.kind, bar.text = "lost", bar.length
        lanes += [("No writes", stops)] * bool(stops)
    graphs = [graph(*found, span, summary.end, colours, during) for found in curves.graphs()]
    marks = [round(percent(mark.at_ns, span), 2) for mark in (() if story is None else story.marks)]
    return Chart(
        lanes,
        max(0, len(nodes) - MAX_LANES),
        graphs,
        _shades(summary, span, clock),
        time_ticks(span, clock),
        list(zip(marks, spread(marks, _MARK_GAP), strict=True)),
    )


def _shades(summary: RangeSummary, span: Range, clock: Clock) -> list[Bar]:
    """Return the outages, and the times that were not recorded, as backgrounds of the graphs."""
    bars: list[Bar] = []
    for gap in summary.missing:
        if gap.since_ns < span[1] and gap.until_ns > span[0]:
            add_bar(bars, "unrecorded", (gap.since_ns, gap.until_ns), span, clock, "not recorded")
    for outage in (outage for session in summary.sessions for outage in session.end.outages):
        times = outage.began_ns[0], outage.ended_ns or outage.lasted_ns
        if times[0] < span[1] and times[1] >= span[0]:
            add_bar(bars, "stop", times, span, clock, "outage", length=outage.text)
    return bars
