"""The leaders and the graphs on one time axis. Graphs are braille patterns: two samples per cell, four dots per row."""

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import groupby
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt
from textual.content import Content

from helios_desktop.cli.terminal import cells
from helios_desktop.cli.terminal.cells import ACCENT, CRITICAL, FAINT, MUTED, WARNING, left, line, right
from helios_desktop.cli.terminal.members import name_width
from helios_desktop.cli.terminal.view_state import ViewState
from helios_desktop.core.cluster.history.series import Array, Sampled
from helios_desktop.core.graphs.bands import bands
from helios_desktop.core.graphs.definitions import COMMIT_RATE, TERM, WAL_FSYNC, source_graphs
from helios_desktop.core.graphs.lanes import leader_lane
from helios_desktop.core.graphs.periods import GraphPeriod, sender_at, senders_of
from helios_desktop.core.graphs.samples import Samples, value_at, values_at
from helios_desktop.core.graphs.time_axis import time_ticks
from helios_desktop.core.model.formatting import amount_text, rate_text
from helios_desktop.core.model.member_colours import member_colours
from helios_protocol.timestamps import NS

FIXED_ROWS: Final = 3
"""The time axis, the leaders, and the title of the members' graph each take a row."""
_VALUE_WIDTH: Final = 10
_HEADROOM: Final = 4 / 3
"""This room above the peak keeps the graphs of the members apart."""
_MIN_TOP_MS: Final = 10
"""The scale reaches at least this far, so that a good latency does not fill its graph."""
_LOG_RATIO: Final = 20
"""The scale is logarithmic if the peak is this many times the median."""
_DOTS: Final = ((0, 0x40, 0x44, 0x46, 0x47), (0, 0x80, 0xA0, 0xB0, 0xB8))
"""These bits draw a column that is zero to four dots high, in the left and in the right half of a cell."""


class MemberGraph(NamedTuple):
    """A graph with a series per member, or per statistic if `is_range`. A value above `threshold` is a warning."""

    title: str
    unit: str
    series: Mapping[str, Sampled]
    threshold: float = math.inf
    value_text: Callable[[float], str] = rate_text
    is_range: bool = False
    states: Collection[str] = ()
    """The names of the series whose values hold until they change."""

    def names(self, view: ViewState) -> list[str]:
        """Return the names of its rows."""
        if self.is_range:
            return list(self.series)
        return [member.id for member in view.members if member.id in self.series]

    def value_cell(self, value: float | None, style: str = "") -> Content:
        """Return a value with its unit, as a warning if it is above the threshold."""
        if value is None:
            return right((amount_text(None), style), _VALUE_WIDTH)
        return right((self.value_text(value), WARNING if value > self.threshold else style), _VALUE_WIDTH)


class TimeAxis(NamedTuple):
    """`columns` columns of dots, each `step_s` long. The last one contains `now_s`."""

    now_s: float
    step_s: float
    columns: int

    @property
    def start_s(self) -> float:
        """The beginning of the first column. It moves in whole steps, so that a graph keeps its shape."""
        return (self.now_s // self.step_s + 1 - self.columns) * self.step_s

    def cell(self, at_ns: int) -> int:
        """Return the cell of a time; a negative one before the start."""
        return int((at_ns / NS - self.start_s) // (2 * self.step_s))


class Trace(NamedTuple):
    """The value of each column of dots, NaN without data. `now` is None if the last sample is old."""

    values: Array
    now: float | None
    peak: float | None


def member_graphs(view: ViewState, range_s: int) -> list[MemberGraph]:
    """Return the graphs that have data in the range, the latency of the disks or the network first."""
    since_s = view.now_ns / NS - range_s
    recent = {key: series for key, series in view.series.items() if series.is_lasting or series.last_s >= since_s}

    graphs = []
    for definition in sorted(source_graphs(recent), key=lambda graph: graph.key != WAL_FSYNC):
        curves = [curve for curve in definition.lines(recent, view.state) if curve.key in recent]
        if not curves or definition.key in (TERM, COMMIT_RATE):  # the commits are below every graph
            continue

        parts_by_name: dict[str, list[Sampled]] = {}
        for curve in curves:
            parts_by_name.setdefault(curve.name, []).append(recent[curve.key])

        sender = sender_at(senders_of([view.series]), view.now_ns / NS) if curves[0].has_sender else ""
        graphs.append(
            MemberGraph(
                title=f"{definition.title} from {sender}" if sender else definition.title,
                unit=definition.quantity.unit,
                series={name: _merged(parts) for name, parts in parts_by_name.items()},
                threshold=definition.threshold,
                value_text=definition.value_text,
                is_range=not curves[0].is_member,
                states={curve.name for curve in curves if curve.key.is_state},
            )
        )
    return graphs


def _merged(parts: Sequence[Sampled]) -> Sampled:
    """A member has several series if its address changed, or what is known about its RPCs."""
    if len(parts) == 1:
        return parts[0]
    times_s, values = np.concatenate([np.stack((part.times_s, part.values)) for part in parts], axis=1)
    order = times_s.argsort(kind="stable")
    breaks_s = np.concatenate([np.append(part.times_s[:1], part.breaks_s) for part in parts])
    ends_s = {at_s: end_s for part in parts for at_s, end_s in part.ends_s.items()}
    return Samples(times_s[order], values[order], np.sort(breaks_s), ends_s)


def trace(series: Sampled | None, axis: TimeAxis, *, is_mean: bool = False, is_state: bool = False) -> Trace:
    """Return the highest sample of each column, or their mean.

    A sample also fills the columns since the previous one, unless there is a gap. If the series `is_state`, it fills
    those in which it holds instead.
    """
    columns = np.full(axis.columns, np.nan)
    if series is None:
        return Trace(columns, None, None)

    first = int(np.searchsorted(series.times_s, axis.start_s))
    end = int(np.searchsorted(series.times_s, axis.now_s, side="right"))
    times_s = series.times_s[first:end]
    values = series.values[first:end]
    places = np.minimum((times_s - axis.start_s) // axis.step_s, axis.columns - 1).astype(np.intp)

    if is_state:
        columns = values_at(series, axis.start_s + axis.step_s * np.arange(axis.columns))
    elif len(places):
        is_joined = ~np.isin(times_s, series.breaks_s)
        is_joined[0] &= first > 0
        following = np.searchsorted(places, np.arange(places[-1]))
        columns[: places[-1]] = np.where(is_joined[following], values[following], np.nan)
    filled, begins, counts = np.unique(places, return_index=True, return_counts=True)
    columns[filled] = np.add.reduceat(values, begins) / counts if is_mean else np.maximum.reduceat(values, begins)

    last_sample = value_at(series, axis.now_s)
    now = None if last_sample is None else last_sample[1]
    all_values = np.append(values, columns[~np.isnan(columns)])
    peak = float(all_values.max()) if len(all_values) else None
    return Trace(columns, now, peak)


def graph_rows(view: ViewState, graph: MemberGraph, range_s: int, width: int, height: int) -> list[Content]:
    """Return at most `height` rows, which is at least `FIXED_ROWS` + 2: the leaders, one graph, and the commits."""
    label_width = max(name_width(view, width) + 2, len("Commits")) + 1
    plot_width = width - label_width - 2 * _VALUE_WIDTH
    axis = TimeAxis(view.now_ns / NS, range_s / (2 * plot_width), 2 * plot_width)
    periods = [GraphPeriod(since_ns=0, until_ns=view.state.now_ns, state=view.state, series=view.series)]
    shades = _shades(periods, axis)

    all_names = graph.names(view)
    names = all_names[: height - FIXED_ROWS - 1]
    rows_each = (height - FIXED_ROWS) // (len(names) + 1)
    traces = [trace(graph.series[name], axis, is_state=name in graph.states) for name in names]
    scale, is_log = _scale(traces, graph.unit)
    # The series of the leader comes first.
    rates = next((series for key, series in view.series.items() if key.kind == "commit_rate"), None)

    def plot(
        graph: MemberGraph, curve: Trace, shares: Array, *, label: str, colour: str, is_live: bool
    ) -> list[Content]:
        *upper_rows, last_row = _braille(shares, curve.values > graph.threshold, colour, rows_each, shades)
        now = graph.value_cell(curve.now if is_live else None)
        peak = graph.value_cell(curve.peak, FAINT)
        indented_rows = [line(" " * label_width, row) for row in upper_rows]
        return [*indented_rows, line(left((label, colour), label_width), last_row, now, peak)]

    words = ("NOW", "PEAK")
    if view.is_recording:
        words = ("END", "PEAK" if names or rates else "")
    headings = [right((word, FAINT), _VALUE_WIDTH) for word in words]
    notes = ["log scale"] if is_log else []
    if len(names) < len(all_names):
        notes.append(f"{len(names)} of {len(all_names)} shown")
    rows = [
        line(" " * label_width, (_tick_labels(axis), FAINT), *headings),
        line(left(("Leader", MUTED), label_width), _leader_lane(view, periods, axis), _leader_now(view)),
        line((graph.title, MUTED), (f"  {', '.join(notes)}", FAINT)),
    ]

    colours = member_colours([*view.state.nodes, *view.state.role_spans])
    lost_names = {member.id for member in view.members if member.is_lost}
    for name, curve in zip(names, traces, strict=True):
        label = f"  {view.name_of(name, label_width - 3)}"
        colour = colours[name].dark if name in colours else MUTED
        is_live = view.is_live and name not in lost_names
        rows += plot(graph, curve, scale(curve.values), label=label, colour=colour, is_live=is_live)

    if rates is not None or not view.is_recording:
        commits = trace(rates, axis, is_mean=True)  # the highest rate of a column would hide that writes stopped
        shares = commits.values / (commits.peak or 1)
        rows += plot(MemberGraph("", "/s", {}), commits, shares, label="Commits", colour=MUTED, is_live=view.is_live)
    return rows


def _scale(traces: Sequence[Trace], unit: str) -> tuple[Callable[[Array], Array], bool]:
    """Return the function from values to shares of the height, the same for all members, and whether it is a log."""
    values = np.concatenate([np.empty(0), *(curve.values for curve in traces)])
    values = values[values > 0]
    peak = float(values.max()) if len(values) else 1

    if unit == "ms" and len(values):
        median = float(np.median(values))
        if peak > _LOG_RATIO * median:
            floor = median / 2
            return lambda plotted: np.log(np.maximum(plotted, floor) / floor) / math.log(peak / floor), True

    if unit == "%":
        top = max(peak, 100)
    elif unit == "ms":
        top = max(_HEADROOM * peak, _MIN_TOP_MS)
    else:
        top = _HEADROOM * peak
    return lambda plotted: plotted / top, False


def _shades(periods: Sequence[GraphPeriod], axis: TimeAxis) -> dict[int, tuple[str, str]]:
    """Return the character and the style of each cell that is in a band."""
    visible_bands = bands(periods, round(axis.start_s * NS), periods[-1].until_ns)
    gaps = [((band.since_ns, band.until_ns), ("╱", cells.BORDER)) for band in visible_bands if band.outage is None]
    outages = [(band.proved_ns, ("✕", CRITICAL)) for band in visible_bands if band.proved_ns]
    return {
        cell: shade
        for (since_ns, until_ns), shade in gaps + outages
        for cell in range(max(0, axis.cell(since_ns)), axis.cell(until_ns) + 1)
    }


def _braille(
    shares: Array, is_high: npt.NDArray[np.bool_], colour: str, rows: int, shades: Mapping[int, tuple[str, str]]
) -> list[Content]:
    """Return the rows of a graph from the top. Any value has at least one dot, so that only a gap is empty."""
    dots = np.nan_to_num(np.clip(np.rint(shares * 4 * rows), 1, 4 * rows)).astype(np.intp).reshape(-1, 2)
    styles = [WARNING if high else colour for high in is_high[::2] | is_high[1::2]]

    lines = []
    for row in reversed(range(rows)):
        patterns = (_DOTS[0][first] | _DOTS[1][second] for first, second in np.clip(dots - 4 * row, 0, 4).tolist())
        characters = (
            (chr(cells.BRAILLE + pattern), style) if pattern else shades.get(cell, (" ", style))
            for cell, (pattern, style) in enumerate(zip(patterns, styles, strict=True))
        )
        lines.append(_runs(characters))
    return lines


def _runs(characters: Iterable[tuple[str, str]]) -> Content:
    runs = groupby(characters, key=lambda cell: cell[1])
    return line(*(("".join(character for character, _style in run), style) for style, run in runs))


def _tick_labels(axis: TimeAxis) -> str:
    cell_s = 2 * axis.step_s
    width = axis.columns // 2
    text = ""
    for at_s, label in time_ticks(axis.start_s, axis.now_s, max(10, cell_s * len(" 00:00:00 ")), None).items():
        start = axis.cell(round(at_s) * NS) - len(label) // 2
        first_free = len(text) + 1 if text else 0
        if first_free <= start <= width - len(label):
            text = text.ljust(start) + label
    return text.ljust(width)


def _leader_lane(view: ViewState, periods: Sequence[GraphPeriod], axis: TimeAxis) -> Content:
    """Return a line for each leader, with its name if that fits; crosses without a leader; nothing if it is unknown."""
    width = axis.columns // 2
    lane = [(" ", "")] * width
    intervals = [lead for lead in leader_lane(periods, round(axis.start_s * NS)) if lead.is_known]
    elections_ns = {leadership.since_ns for leadership in view.state.leaderships if leadership.elected_ns is not None}

    # An outage is drawn last, so that it shows even if it is shorter than a cell.
    for interval in sorted(intervals, key=lambda interval: interval.leader is None):
        first = max(0, axis.cell(interval.since_ns))
        end = min(width, axis.cell(interval.until_ns) + 1)
        symbol = ("✕", CRITICAL) if interval.leader is None else ("━", ACCENT)
        characters = [symbol] * (end - first)
        if interval.leader is not None and characters:
            name = f" {view.name_of(interval.leader, 2 * _VALUE_WIDTH)} "
            if axis.cell(interval.since_ns) >= 0 and interval.since_ns in elections_ns:
                characters[0] = "┃", ACCENT
            has_wide_characters = cells.widest([name]) != len(name)
            if not has_wide_characters and len(name) <= len(characters) - 3:
                characters[2 : len(name) + 2] = [(character, MUTED) for character in name]
        lane[first : first + len(characters)] = characters
    return _runs(lane)


def _leader_now(view: ViewState) -> Content:
    health = view.health
    if health.leader is None:
        return right(("None", CRITICAL) if health.has_leader is False else ("Unknown", FAINT), _VALUE_WIDTH)
    name = f" {view.name_of(health.leader, 2 * _VALUE_WIDTH - 1)}"
    return right(name, max(_VALUE_WIDTH, cells.widest([name])))
