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
    return value, (value or 0) > graph.threshold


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
    return (
        UNKNOWN
        if started is None or figures.node.uptime_ns is None or figures.node.is_stale
        else rough_age_text(figures.now_ns - started.value)
    )


def _snapshot(figures: _Figures) -> Part:
    return count_text((figures.node.snapshot and figures.node.snapshot.value.index) or None)


def _version(figures: _Figures) -> Part:
    return (figures.report.status and figures.report.status.value.version[:12]) or UNKNOWN, MUTED


_COLUMNS: Final[tuple[tuple[str, Callable[[_Figures], Part], bool], ...]] = (
    ("TERM", lambda figures: count_text(figures.node.term), False),
    ("LAG", lambda figures: count_text(figures.node.lag), True),
    ("APPLIED", lambda figures: count_text(figures.node.last_applied), False),
    ("FSYNC P99", _fsync, True),
    ("LATENCY P99", _latency, True),
    ("QUOTA", _quota_bar, False),
    ("DATABASE", _database, True),
    ("UPTIME", _uptime, True),
    ("SNAPSHOT", _snapshot, True),
    ("VERSION", _version, False),
)
"""The heading, the value, and whether a narrow terminal has the column."""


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
    names = name_width(view, width)
    starts = [line("  ", left(("NAME", FAINT), names), "  ", left(("ROLE", FAINT), 11))]
    starts += (_name_and_role(view, member, names) for member in members)
    figures = _figures(view, members)
    columns: list[list[Part]] = []
    # A problem that is not in the headline matters more than the last columns.
    in_headline = view.health.findings[0].nodes if view.health.findings else ()
    labels = (
        f"  {member.label}"
        for member in members
        if member.label and not member.is_lost and member.id not in in_headline
    )
    room = width - starts[0].cell_length - cells.widest(labels)
    for heading, value, is_essential in _COLUMNS:
        column: list[Part] = [(heading, FAINT), *map(value, figures)]
        has_values = any(line(cell).plain != UNKNOWN for cell in column[1:])
        if has_values and (is_essential or width >= WIDE) and cells.widest(column) + 2 <= room:
            columns.append(column)
            room -= cells.widest(column) + 2
    gap = min(_MAX_GAP, 2 + room // max(1, len(columns)))
    widths = [cells.widest(column) + gap for column in columns]
    values = [line(*map(right, (column[row] for column in columns), widths)) for row in range(len(starts))]
    for row, member in enumerate(members, 1):
        if absence := _absence(view, member):
            values[row] = line("  ", (absence, CRITICAL if member.is_lost else FAINT))
        elif member.label and cells.widest([member.label]) + 2 <= width - starts[0].cell_length - sum(widths):
            values[row] = line(values[row], "  ", (member.label, WARNING if view.has_problem(member) else MUTED))
    rest = len(view.members) - len(members)
    return [*map(line, starts, values), *([line((f"  and {rest} more", FAINT))] if rest else [])]


def _figures(view: ViewState, members: list[MemberHealth]) -> list[_Figures]:
    observers = observers_by_node(view.state.observers.values())
    found = []
    for member in members:
        node = view.state.nodes[member.id]
        report = MemberReport()
        is_measured = view.is_live and view.now_ns - (node.latency_ns or 0) <= FRESH_NS
        if node.is_stale or not view.is_live or member.id not in observers:
            # The leader can still report on a member whose own server does not.
            lag = node.lag if view.is_live and view.now_ns - (node.lag_ns or 0) <= FRESH_NS else None
            node = NodeState(node.id, lag=lag, latency=node.latency)
        else:
            report = observers[member.id].report
        if report.measurements and view.now_ns - report.measurements[-1].at_ns > FRESH_NS:
            report = replace(report, measurements=())
        found.append(_Figures(node if is_measured else replace(node, latency=None), report, view.now_ns))
    return found


def _name_and_role(view: ViewState, member: MemberHealth, width: int) -> Content:
    symbol = _SYMBOLS.get(member.role, "●")
    word = view.state.role_word(member)
    colour = symbol_colour = ACCENT if member.role is Role.LEADER else MUTED
    if member.is_lost:
        symbol = "✕"
        word = _lost_word(member)
        colour = CRITICAL
        symbol_colour = CRITICAL
    elif view.has_problem(member):
        symbol = "▲"
        symbol_colour = WARNING
    name = left((view.name_of(member.id, width), BOLD), width)
    return line((symbol, symbol_colour), " ", name, "  ", left((word, colour), 11))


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
