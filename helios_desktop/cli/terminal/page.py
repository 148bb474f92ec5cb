"""The whole screen as lines: the headline, the panels, and the keys."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal

from textual.content import Content

from helios_desktop.cli.terminal import cells
from helios_desktop.cli.terminal.cells import BOLD, FAINT, MUTED, RAISED, WARNING, box, left, line, spread, wrapped
from helios_desktop.cli.terminal.graphs import FIXED_ROWS, MemberGraph, graph_rows, member_graphs
from helios_desktop.cli.terminal.incidents import incident_line, timeline_line, why_rows
from helios_desktop.cli.terminal.members import member_rows
from helios_desktop.cli.terminal.view_state import ViewState
from helios_desktop.core.cluster.headline import headline_since_ns
from helios_desktop.core.config.cluster_config import DemoAccess
from helios_desktop.core.model.formatting import age_text, date_text, length_text, time_text
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.timeline.hindsight import doubts
from helios_protocol.timestamps import NS

RANGES: Final = ((600, "10 minutes"), (3600, "hour"), (60, "minute"), (300, "5 minutes"))
_WIDE: Final = 100
_TALL: Final = 30
"""From this height on, the headline has a margin."""
_MIN_GRAPH_WIDTH: Final = 60
_MIN_GRAPH_HEIGHT: Final = FIXED_ROWS + 4
_MIN_LIST_HEIGHT: Final = 4
_MAX_ROWS_PER_GRAPH: Final = 5
_MAX_TEXT_WIDTH: Final = 120
_MAX_NOTICES: Final = 3
_MIN_NAME_WIDTH: Final = 8
_BANDS: Final = {
    Health.HEALTHY: ("●", "", MUTED, ""),
    Health.UNKNOWN: ("?", "", MUTED, RAISED),
    Health.DEGRADED: ("▲", WARNING, "#e3cfa6", "on #35280c"),
    Health.CRITICAL: ("✕", "#ffffff", "#ffe3e0", "on #b92f28"),
}
"""The symbol, the colours of the headline and of the lesser text, and the background."""
_HELP: Final = (
    ("↑ ↓", "Select an incident, or scroll. Page Up, Page Down, Home and End work too."),
    ("Enter", "Why? Show the cause of the incident, its impact on writes, and what to do."),
    ("e", "Show the timeline of events, without periodic messages like status and latency."),
    ("g", "Show the next graph."),
    ("r", "Change the time range of the graphs."),
    ("p", "Pause the view, or go live again. Monitoring continues."),
    ("Esc", "Go back."),
    ("q", "Quit."),
    ("★ ● ▲ ✕", "Leader, follower, needs attention, unreachable or partitioned."),
    ("━ ┃ ✕", "In the leader row: a leader, a new leader, no leader. Periods without data are blank."),
)

Mode = Literal["overview", "why", "events", "help"]


@dataclass
class Choices:
    """What the user has chosen.

    Attributes:
        selected: The key of an incident; None for the first row.
        scroll: The first visible row of a panel other than the overview's.
        graph: How often the next graph was chosen.
        range: A position in `RANGES`.
        paused: What is shown while the view is paused.
        demo: Injects faults; None unless this program runs the demo.
    """

    mode: Mode = "overview"
    selected: tuple[str, int] | None = None
    scroll: int = 0
    graph: int = 0
    range: int = 0
    paused: ViewState | None = None
    demo: DemoAccess | None = None


def listed(view: ViewState) -> list[Incident | None]:
    """Return the rows of the list. None stands for the present, if no incident can explain it."""
    return (
        [None, *view.incidents]
        if (view.health.level is Health.UNKNOWN and view.first_ns is None) or not view.incidents
        else [*view.incidents]
    )


def selected_row(view: ViewState, choices: Choices) -> int:
    """Return the position of the selection in `listed`."""
    chosen = (row for row, incident in enumerate(listed(view)) if incident and incident.key == choices.selected)
    return next(chosen, present_row(view))


def present_row(view: ViewState) -> int:
    """Return the row that is selected until the user chooses one: the worst problem that lasts, or else the first."""
    rows = listed(view)
    open_incidents = view.state.open_incidents
    lasting = {
        row: incident
        for row, incident in enumerate(rows)
        if incident and incident in open_incidents and incident.over_ns is None
    }
    return max(lasting, key=lambda row: lasting[row].severity) if lasting and rows[0] is not None else 0


def next_fault(view: ViewState, choices: Choices) -> tuple[str, dict[str, str]] | None:
    """Return the name of the demo's key and the fault that it injects; None if it does nothing."""
    if choices.demo is None or choices.paused is not None:
        return None
    if lost := [member.id for member in view.members if member.is_lost]:
        return f"Start {lost[0]}", {"fault": "start", "node": lost[0]}
    leader = view.health.leader
    return None if leader is None else ("Stop the leader", {"fault": "stop", "node": leader})


def page(present: ViewState, choices: Choices, notices: Sequence[str], width: int, height: int) -> list[Content]:
    """Return at most `height` lines. `choices.scroll` is limited to what there is to scroll."""
    view = choices.paused or present
    inner = width - cells.BOX_MARGIN
    top = _headline(view, width, is_paused=choices.paused is not None, is_tall=height >= _TALL)
    if choices.paused is not None:
        _symbol, colour, _muted, band = _BANDS[present.health.level]
        now = line((f"  Now: {present.names.shorten(present.health.headline)}", f"{BOLD} {colour}"))
        top.insert(0, left(now, width).stylize_before(band))
    for notice in (*notices[:_MAX_NOTICES], *filter(None, [view.health.blind_spot])):
        # The sentence about an outage at the start begins like the headline's detail.
        text = view.names.shorten(notice.removeprefix(f"{view.health.detail} "))
        top += [left(row, width) for row in _at_most(2, line((text, WARNING)), width - 4, " ! ")]
    if view.members:
        room = height - len(top) - _MIN_GRAPH_HEIGHT - _MIN_LIST_HEIGHT - 4
        members = member_rows(view, inner, max(3, room))
        top += box(
            title=f"{view.state.noun.capitalize()}s{'' if view.first_ns is None else ' at the end'}",
            note=view.names.label,
            rows=members,
            width=width,
            height=len(members) + 2,
        )
    room = max(3, height - len(top) - 1)
    keys = [("Esc", "Back")]
    if choices.mode == "overview":
        graphs = _graphs(view, choices, width, room)
        panels = graphs + _incidents(view, choices, width, room - len(graphs))
        keys = [("↑↓", "Select")] if len(listed(view)) > 1 else []
        keys += [("Enter", "Why?"), ("e", "Events")]
        if graphs:
            if len(member_graphs(view, _range(view, choices)[0])) > 1:
                keys.append(("g", "Graph"))
            keys.append(("r", "Range"))
    else:
        title, rows = _text_panel(view, choices, inner)
        hidden = max(0, len(rows) - room + 2)
        first = choices.scroll = max(0, min(choices.scroll, hidden))
        note = f"lines {first + 1} to {first + room - 2} of {len(rows)}" if hidden else ""
        # Without sides, which would be copied with a command.
        panels = box(title, note, rows[first:], width, room, sides=" ")
        if hidden:
            keys.append(("↑↓", "Scroll"))
    if fault := next_fault(view, choices):
        keys.append(("s", fault[0]))
    if view.first_ns is None:
        keys.append(("p", "Pause" if choices.paused is None else "Go live"))
    keys += [("?", "Help"), ("q", "Quit")]
    return [*(top + panels)[: max(0, height - 1)], _key_bar(keys, width, "rpe" if choices.paused is None else "re")]


def _headline(view: ViewState, width: int, *, is_paused: bool, is_tall: bool) -> list[Content]:
    health = view.health if view.first_ns is None else _whole_recording(view)
    symbol, colour, muted, band = _BANDS[health.level]
    symbol = symbol if view.first_ns is None and not health.is_partial else "●"
    since_ns = headline_since_ns(view.state, health) if health.level in (Health.DEGRADED, Health.CRITICAL) else None
    age = "" if since_ns is None or view.now_ns - since_ns < NS else f"  {length_text(since_ns, view.now_ns)}"
    title = line((f"{symbol} {view.names.shorten(health.headline)}", f"{BOLD} {colour}"), (age, muted))
    inner = width - 4
    label = line((f" {view.environment} ", "bold reverse"), " ") if view.environment else line()
    # The headline matters more than the name of the cluster.
    room = max(_MIN_NAME_WIDTH, inner - title.cell_length - label.cell_length - 2)
    cluster = line(label, left((view.name, BOLD), min(cells.widest([view.name]), room)))
    live = "● Live" + (", not recorded here" if width >= _WIDE else "")
    status = ("Paused", "bold reverse") if is_paused else (live if view.is_live else "No data", muted)
    if view.first_ns is not None:
        status = f"Until {date_text(view.now_ns, None)}", muted
    clock = line(status, (f"  {time_text(view.now_ns, None, with_zone=is_tall)}", muted))
    unread = view.state.not_understood_text
    detail = line(view.names.shorten(health.detail), f" {unread}." if unread else "")
    first = wrapped(detail, inner - clock.cell_length - 4)[0]
    rest = _at_most(2, line(detail.plain[len(first) :].lstrip()), inner, "  ")
    rows = [spread(title, cluster, inner), spread(line("  ", first), clock, inner), *rest]
    if is_tall:
        rows.insert(0, line())
    return [left(line("  ", row), width).stylize_before(band) for row in rows]


def _whole_recording(view: ViewState) -> ClusterHealth:
    """Return the headline of a recording. The health at its end says nothing about the time before."""
    headline = (
        plural(len(view.incidents), "incident") if view.incidents else next(iter(doubts(view.rows)), "No incidents")
    )
    return ClusterHealth(headline=headline, detail=f"At the end: {view.health.headline}.")


def _at_most(count: int, text: Content, width: int, indent: str) -> list[Content]:
    """Break a text into lines, and cut the last one if they are too many."""
    rows = wrapped(text, width, indent)
    if len(rows) > count:
        rows[count - 1 :] = [left(line(rows[count - 1], " ", rows[count][len(indent) :]), width)]
    return rows


def _range(view: ViewState, choices: Choices) -> tuple[int, str]:
    """Return the seconds that the graphs show, and their title. For a recording, the first choice is all of it."""
    if view.first_ns is not None and not choices.range:
        length_ns = view.now_ns - view.first_ns
        return length_ns // NS + 1, f"All {age_text(length_ns)}"
    range_s, name = RANGES[choices.range]
    return range_s, f"Last {name}"


def _graphs(view: ViewState, choices: Choices, width: int, room: int) -> list[Content]:
    """Return the panel of the graphs, with room left for the incidents; nothing if it does not fit."""
    if width < _MIN_GRAPH_WIDTH or room < _MIN_GRAPH_HEIGHT + _MIN_LIST_HEIGHT - 1:
        return []
    range_s, range_name = _range(view, choices)
    graphs = member_graphs(view, range_s) or [MemberGraph(SOURCES[view.state.source].wording.no_graphs, "", {})]
    graph = graphs[choices.graph % len(graphs)]
    count = len(graph.names(view)) + 1
    fixed = FIXED_ROWS + 2
    rows_each = max(1, min(_MAX_ROWS_PER_GRAPH, (room - fixed - 2 * _MIN_LIST_HEIGHT) // max(count, 4)))
    height = max(FIXED_ROWS + 2, min(FIXED_ROWS + count * rows_each, room - _MIN_LIST_HEIGHT - 2))
    rows = graph_rows(view, graph, range_s, width - cells.BOX_MARGIN, height)
    return box(title=range_name, note="", rows=rows, width=width, height=len(rows) + 2)


def _incidents(view: ViewState, choices: Choices, width: int, height: int) -> list[Content]:
    selected = selected_row(view, choices)
    inner = width - cells.BOX_MARGIN - 2
    rows = []
    first = max(0, selected - height + 3)
    present = (
        "The health is unknown. Enter shows why."
        if view.health.level is Health.UNKNOWN and not view.health.is_partial
        else "No incidents seen so far."
    )
    present = present if view.first_ns is None else "No incidents."
    for number, incident in enumerate(listed(view)[first : first + height - 2], first):
        row = left((present, MUTED), inner) if incident is None else incident_line(view, incident, inner)
        rows.append(line("› ", row).stylize_before(RAISED) if number == selected else line("  ", row))
    return box("Incidents", str(len(view.incidents) or ""), rows, width, height)


def _text_panel(view: ViewState, choices: Choices, width: int) -> tuple[str, list[Content]]:
    if choices.mode == "why":
        incident = next((incident for incident in view.incidents if incident.key == choices.selected), None)
        return "Why?", why_rows(view, incident, min(width, _MAX_TEXT_WIDTH))
    if choices.mode == "events":
        rows = [timeline_line(view, row, width) for row in view.rows]
        return "Timeline, without periodic messages", rows or [line(("No events so far.", FAINT))]
    return "Help", [row for keys, text in _HELP for row in wrapped(line(text), width, left((keys, BOLD), 9))]


def _key_bar(keys: Sequence[tuple[str, str]], width: int, spare_keys: str) -> Content:
    """Return the keys. Those of `spare_keys` for which there is no room are only in the help."""
    roomy = line(*(line(" ", (f" {key} ", f"{BOLD} {RAISED}"), (f" {what} ", MUTED)) for key, what in keys))
    for spare in spare_keys:
        if sum(len(f" {key} {what} ") for key, what in keys) > width:
            keys = [(key, what) for key, what in keys if key != spare]
    tight = line(*(line(" ", (key, BOLD), (f" {what} ", MUTED)) for key, what in keys))
    return left(roomy if roomy.cell_length <= width else tight, width)
