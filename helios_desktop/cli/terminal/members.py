"""The table of the members. It has only the columns for which the source reports values."""

from collections.abc import Callable
from typing import Final, NamedTuple

from msgspec.structs import replace
from textual.content import Content

from helios_desktop.cli.terminal import cells
from helios_desktop.cli.terminal.cells import ACCENT, BOLD, CRITICAL, FAINT, MUTED, WARNING, Part, left, line, right
from helios_desktop.cli.terminal.view_state import ViewState
from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.cluster.state import NodeState, observers_by_node
from helios_desktop.core.graphs.definitions import WAL_FSYNC
from helios_desktop.core.model.formatting import (
    UNKNOWN,
    age_text,
    count_text,
    latency_text,
    rough_age_text,
    share_text,
    size_text,
    time_text,
)
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.report import MemberReport, Role
from helios_protocol.timestamps import NS

WIDE: Final = 110
"""From this width on, there is room for all columns."""
FRESH_NS: Final = 20 * NS
"""A measurement is current for this long: the slowest source reports one every 15 s."""
_BAR_WIDTH: Final = 16
_ROLE_WIDTH: Final = 11
_MAX_GAP: Final = 5
_SYMBOLS: Final = {Role.LEADER: "★", Role.CANDIDATE: "▲", Role.UNKNOWN: "?"}


class _Figures(NamedTuple):
    """What is known about a member. What is no longer current is left out."""

    node: NodeState
    report: MemberReport
    now_ns: int


def _measured(key: str, figures: _Figures) -> tuple[float | None, bool]:
    """Return the last value of a graph, and whether it is high. Only a plugin declares such graphs."""
    graph = GRAPHS.get(key)
    if graph is None or not figures.report.measurements:
        return None, False
    value = graph.value(figures.report)
    return value, value is not None and value > graph.threshold


def _fsync(figures: _Figures) -> Part:
    value_ms, is_high = _measured(WAL_FSYNC, figures)
    text = latency_text(None) if value_ms is None else f"≈{latency_text(value_ms)}"
    return text, f"{BOLD} {WARNING}" if is_high else ""


def _latency(figures: _Figures) -> Part:
    return latency_text(None if figures.node.latency is None else figures.node.latency.p99_value_ms)


def _database(figures: _Figures) -> Part:
    size = figures.report.measurements[-1].size_bytes if figures.report.measurements else None
    if size is None:
        return UNKNOWN
    percent, is_high = _measured("quota", figures)
    text = "" if percent is None else share_text(round(percent))
    return line((text, WARNING if is_high else ""), right((size_text(size), MUTED), 9))


def _quota_bar(figures: _Figures) -> Part:
    percent, _is_high = _measured("quota", figures)
    if percent is None:
        return UNKNOWN
    filled = round(min(percent / 100, 1) * _BAR_WIDTH)
    return line(("━" * filled, MUTED), ("─" * (_BAR_WIDTH - filled), cells.BORDER))


def _uptime(figures: _Figures) -> Part:
    started = figures.report.started_ns
    if started is None or figures.node.uptime_ns is None or figures.node.is_stale:
        return UNKNOWN
    return rough_age_text(figures.now_ns - started.value)


def _snapshot(figures: _Figures) -> Part:
    snapshot = figures.node.snapshot
    if snapshot is None or not snapshot.value.index:
        return UNKNOWN
    return count_text(snapshot.value.index)


def _version(figures: _Figures) -> Part:
    status = figures.report.status
    version = "" if status is None else status.value.version[:12]
    return version or UNKNOWN, MUTED


class _Column(NamedTuple):
    heading: str
    value: Callable[[_Figures], Part]
    min_table_width: int = 0


_COLUMNS: Final = (
    _Column("TERM", lambda figures: count_text(figures.node.term), WIDE),
    _Column("LAG", lambda figures: count_text(figures.node.lag)),
    _Column("APPLIED", lambda figures: count_text(figures.node.last_applied), WIDE),
    _Column("FSYNC P99", _fsync),
    _Column("LATENCY P99", _latency),
    _Column("QUOTA", _quota_bar, WIDE),
    _Column("DATABASE", _database),
    _Column("UPTIME", _uptime),
    _Column("SNAPSHOT", _snapshot),
    _Column("VERSION", _version, WIDE),
)


def name_width(view: ViewState, width: int) -> int:
    """Return the number of cells for the name of a member, in a panel with this width."""
    return min(max(cells.widest(map(view.names.of, view.state.nodes)), len("NAME")), width // 4)


def member_rows(view: ViewState, width: int, max_rows: int) -> list[Content]:
    """Return the headings, and a row per member. If these are more than `max_rows`, the last one counts the rest."""
    members = view.members
    if len(members) > max_rows:  # trouble and the leader are the last to be left out
        ranked = sorted(
            members,
            key=lambda member: (not member.is_lost, not view.has_problem(member), member.role is not Role.LEADER),
        )
        members = [member for member in members if member in ranked[: max_rows - 1]]

    name_cells = name_width(view, width)
    heading = line("  ", left(("NAME", FAINT), name_cells), "  ", left(("ROLE", FAINT), _ROLE_WIDTH))
    # A problem that is not in the headline matters more than the last columns.
    in_headline = view.health.findings[0].nodes if view.health.findings else ()
    others = [member for member in members if not member.is_lost and member.id not in in_headline]
    label_width = cells.widest(f"  {member.label}" for member in others if member.label)
    room = width - heading.cell_length - label_width
    value_headings, *value_rows = _value_rows(_figures(view, members), room, width)

    rows = [line(heading, value_headings)]
    for member, values in zip(members, value_rows, strict=True):
        start = _name_and_role(view, member, name_cells)
        if absence := _absence(view, member):
            rows.append(line(start, "  ", (absence, CRITICAL if member.is_lost else FAINT)))
        elif member.label and line(start, values, "  ", member.label).cell_length <= width:
            rows.append(line(start, values, "  ", (member.label, WARNING if view.has_problem(member) else MUTED)))
        else:
            rows.append(line(start, values))

    if hidden_count := len(view.members) - len(members):
        rows.append(line((f"  and {hidden_count} more", FAINT)))
    return rows


def _value_rows(figures: list[_Figures], room: int, table_width: int) -> list[Content]:
    """Return the headings and a row per member, with the columns that have values and fit into `room` cells."""
    columns: list[list[Part]] = []
    for heading, value_of, min_table_width in _COLUMNS:
        values = [value_of(member) for member in figures]
        has_values = any(line(value).plain != UNKNOWN for value in values)
        column: list[Part] = [(heading, FAINT), *values]
        column_width = cells.widest(column) + 2
        if has_values and table_width >= min_table_width and column_width <= room:
            columns.append(column)
            room -= column_width

    gap = min(_MAX_GAP, 2 + room // max(1, len(columns)))
    rows = [line()] * (len(figures) + 1)
    for column in columns:
        column_width = cells.widest(column) + gap
        rows = [line(row, right(cell, column_width)) for row, cell in zip(rows, column, strict=True)]
    return rows


def _figures(view: ViewState, members: list[MemberHealth]) -> list[_Figures]:
    def is_current(at_ns: int | None) -> bool:
        return view.is_live and at_ns is not None and view.now_ns - at_ns <= FRESH_NS

    observers = observers_by_node(view.state.observers.values())
    figures = []
    for member in members:
        node = view.state.nodes[member.id]
        if not is_current(node.latency_ns):
            node = replace(node, latency=None)

        if node.is_stale or not view.is_live or member.id not in observers:
            # The leader can still report on a member whose own server does not.
            node = NodeState(node.id, lag=node.lag if is_current(node.lag_ns) else None, latency=node.latency)
            report = MemberReport()
        else:
            report = observers[member.id].report

        if report.measurements and not is_current(report.measurements[-1].at_ns):
            report = replace(report, measurements=())
        figures.append(_Figures(node, report, view.now_ns))
    return figures


def _name_and_role(view: ViewState, member: MemberHealth, width: int) -> Content:
    if member.is_lost:
        symbol = ("✕", CRITICAL)
        role = (_lost_word(member), CRITICAL)
    else:
        colour = ACCENT if member.role is Role.LEADER else MUTED
        symbol = ("▲", WARNING) if view.has_problem(member) else (_SYMBOLS.get(member.role, "●"), colour)
        role = (view.state.role_word(member), colour)

    name = left((view.name_of(member.id, width), BOLD), width)
    return line(symbol, " ", name, "  ", left(role, _ROLE_WIDTH))


def _lost_word(member: MemberHealth) -> str:
    return "Unreachable" if member.silence else member.lost_text  # “Not responding” does not fit into the column


def _absence(view: ViewState, member: MemberHealth) -> str:
    """Return what replaces the values of a member that is lost, or about which nothing is known; otherwise ""."""
    node = view.state.nodes[member.id]
    if member.is_lost:
        cause = "Not taking part" if member.label in ("", _lost_word(member)) else member.label
        return cause if member.took_part_ns is None else f"{cause} since {time_text(member.took_part_ns, None)}"
    if member.role is Role.UNKNOWN and (node.is_stale or not view.is_live):
        return "No data" if node.reported_ns is None else f"No data for {age_text(view.now_ns - node.reported_ns)}"
    return ""
