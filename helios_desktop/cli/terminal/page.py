"""The whole screen as lines: the headline, the panels, and the keys."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple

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


class _HeadlineStyle(NamedTuple):
    symbol: str
    colour: str
    muted: str
    background: str


_HEADLINE_STYLES: Final = {
    Health.HEALTHY: _HeadlineStyle("●", "", MUTED, ""),
    Health.UNKNOWN: _HeadlineStyle("?", "", MUTED, RAISED),
    Health.DEGRADED: _HeadlineStyle("▲", WARNING, "#e3cfa6", "on #35280c"),
    Health.CRITICAL: _HeadlineStyle("✕", "#ffffff", "#ffe3e0", "on #b92f28"),
}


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
    is_unknown = view.health.level is Health.UNKNOWN and not view.is_recording
    if is_unknown or not view.incidents:
        return [None, *view.incidents]
    return list(view.incidents)


def selected_row(view: ViewState, choices: Choices) -> int:
    """Return the position of the selection in `listed`."""
    for row, incident in enumerate(listed(view)):
        if incident is not None and incident.key == choices.selected:
            return row
    return present_row(view)


def present_row(view: ViewState) -> int:
    """Return the row that is selected until the user chooses one: the worst problem that lasts, or else the first."""
    rows = listed(view)
    open_incidents = [incident for incident in view.incidents if incident in view.state.open_incidents]
    lasting = [incident for incident in open_incidents if incident.over_ns is None]
    if rows[0] is None or not lasting:
        return 0
    return rows.index(max(lasting, key=lambda incident: incident.severity))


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
    is_paused = choices.paused is not None

    top = [_present_line(present, width)] if is_paused else []
    top += _headline(view, width, is_paused=is_paused, is_tall=height >= _TALL)
    top += _notice_rows(view, notices, width)
    if view.members:
        top += _members(view, width, height - len(top))

    room = max(3, height - len(top) - 1)
    if choices.mode == "overview":
        panels, keys = _overview(view, choices, width, room)
    else:
        panels, keys = _scrolling_panel(view, choices, width, room)

    if fault := next_fault(view, choices):
        keys["s"] = fault[0]
    if not view.is_recording:
        keys["p"] = "Go live" if is_paused else "Pause"
    keys |= {"?": "Help", "q": "Quit"}

    rows = (top + panels)[: max(0, height - 1)]
    return [*rows, _key_bar(keys, width, spare_keys="re" if is_paused else "rpe")]


def _present_line(present: ViewState, width: int) -> Content:
    style = _HEADLINE_STYLES[present.health.level]
    text = f"  Now: {present.names.shorten(present.health.headline)}"
    return left((text, f"{BOLD} {style.colour}"), width).stylize_before(style.background)


def _headline(view: ViewState, width: int, *, is_paused: bool, is_tall: bool) -> list[Content]:
    health = _whole_recording(view) if view.is_recording else view.health
    style = _HEADLINE_STYLES[health.level]
    inner = width - 4

    symbol = "●" if view.is_recording or health.is_partial else style.symbol
    title = line((f"{symbol} {view.names.shorten(health.headline)}", f"{BOLD} {style.colour}"))
    if health.level in (Health.DEGRADED, Health.CRITICAL):
        since_ns = headline_since_ns(view.state, health)
        if since_ns is not None and view.now_ns - since_ns >= NS:
            title = line(title, (f"  {length_text(since_ns, view.now_ns)}", style.muted))

    # The headline matters more than the name of the cluster.
    label = line((f" {view.environment} ", "bold reverse"), " ") if view.environment else line()
    room = max(_MIN_NAME_WIDTH, inner - title.cell_length - label.cell_length - 2)
    cluster = line(label, left((view.name, BOLD), min(cells.widest([view.name]), room)))

    if view.is_recording:
        status = (f"Until {date_text(view.now_ns, None)}", style.muted)
    elif is_paused:
        status = ("Paused", "bold reverse")
    elif view.is_live:
        status = ("● Live, not recorded here" if width >= _WIDE else "● Live", style.muted)
    else:
        status = ("No data", style.muted)
    clock = line(status, (f"  {time_text(view.now_ns, None, with_zone=is_tall)}", style.muted))

    warning = view.state.not_understood_text
    detail = line(view.names.shorten(health.detail), f" {warning}." if warning else "")
    beside_clock = wrapped(detail, inner - clock.cell_length - 4)[0]
    below_clock = _at_most(2, line(detail.plain[len(beside_clock) :].lstrip()), inner, "  ")

    rows = [spread(title, cluster, inner), spread(line("  ", beside_clock), clock, inner), *below_clock]
    if is_tall:
        rows.insert(0, line())
    return [left(line("  ", row), width).stylize_before(style.background) for row in rows]


def _whole_recording(view: ViewState) -> ClusterHealth:
    """Return the headline of a recording. The health at its end says nothing about the time before."""
    if view.incidents:
        headline = plural(len(view.incidents), "incident")
    elif doubt_texts := doubts(view.rows):
        headline = doubt_texts[0]
    else:
        headline = "No incidents"
    return ClusterHealth(headline=headline, detail=f"At the end: {view.health.headline}.")


def _notice_rows(view: ViewState, notices: Sequence[str], width: int) -> list[Content]:
    sentences = list(notices[:_MAX_NOTICES])
    if view.health.blind_spot:
        sentences.append(view.health.blind_spot)

    rows = []
    for sentence in sentences:
        # The sentence about an outage at the start begins like the headline's detail.
        text = view.names.shorten(sentence.removeprefix(f"{view.health.detail} "))
        rows += _at_most(2, line((text, WARNING)), width - 4, " ! ")
    return [left(row, width) for row in rows]


def _at_most(count: int, text: Content, width: int, indent: str) -> list[Content]:
    """Break a text into lines, and cut the last one if they are too many."""
    rows = wrapped(text, width, indent)
    if len(rows) > count:
        rows[count - 1 :] = [left(line(rows[count - 1], " ", rows[count][len(indent) :]), width)]
    return rows


def _members(view: ViewState, width: int, room: int) -> list[Content]:
    """Return the panel of the members, with room left for the graphs and the incidents."""
    max_rows = max(3, room - _MIN_GRAPH_HEIGHT - _MIN_LIST_HEIGHT - 4)
    rows = member_rows(view, width - cells.BOX_MARGIN, max_rows)
    title = f"{view.state.noun.capitalize()}s"
    if view.is_recording:
        title += " at the end"
    return box(title, view.names.label, rows, width, height=len(rows) + 2)


def _overview(view: ViewState, choices: Choices, width: int, height: int) -> tuple[list[Content], dict[str, str]]:
    """Return the graphs and the incidents, and the labels of their keys."""
    graphs = _graphs(view, choices, width, height)
    incidents = _incidents(view, choices, width, height - len(graphs))

    keys = {"↑↓": "Select"} if len(listed(view)) > 1 else {}
    keys |= {"Enter": "Why?", "e": "Events"}
    if graphs:
        range_s, _title = _range(view, choices)
        if len(member_graphs(view, range_s)) > 1:
            keys["g"] = "Graph"
        keys["r"] = "Range"
    return graphs + incidents, keys


def _range(view: ViewState, choices: Choices) -> tuple[int, str]:
    """Return the seconds that the graphs show, and their title. For a recording, the first choice is all of it."""
    if view.first_ns is not None and choices.range == 0:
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

    plot_count = len(graph.names(view)) + 1  # with the commits
    room_for_plots = room - FIXED_ROWS - 2 - 2 * _MIN_LIST_HEIGHT
    rows_each = max(1, min(_MAX_ROWS_PER_GRAPH, room_for_plots // max(plot_count, 4)))
    height = max(FIXED_ROWS + 2, min(FIXED_ROWS + plot_count * rows_each, room - _MIN_LIST_HEIGHT - 2))
    rows = graph_rows(view, graph, range_s, width - cells.BOX_MARGIN, height)
    return box(title=range_name, note="", rows=rows, width=width, height=len(rows) + 2)


def _incidents(view: ViewState, choices: Choices, width: int, height: int) -> list[Content]:
    if view.is_recording:
        present = "No incidents."
    elif view.health.level is Health.UNKNOWN and not view.health.is_partial:
        present = "The health is unknown. Enter shows why."
    else:
        present = "No incidents seen so far."

    selected = selected_row(view, choices)
    first = max(0, selected - height + 3)
    inner = width - cells.BOX_MARGIN - 2
    rows = []
    for number, incident in enumerate(listed(view)[first : first + height - 2], first):
        row = left((present, MUTED), inner) if incident is None else incident_line(view, incident, inner)
        rows.append(line("› ", row).stylize_before(RAISED) if number == selected else line("  ", row))
    return box("Incidents", str(len(view.incidents) or ""), rows, width, height)


def _scrolling_panel(
    view: ViewState, choices: Choices, width: int, height: int
) -> tuple[list[Content], dict[str, str]]:
    """Return the visible part of *Why?*, the events or the help, and the labels of its keys."""
    title, rows = _text_panel(view, choices, width - cells.BOX_MARGIN)
    visible_count = height - 2
    choices.scroll = max(0, min(choices.scroll, len(rows) - visible_count))

    note = ""
    keys = {"Esc": "Back"}
    if len(rows) > visible_count:
        note = f"lines {choices.scroll + 1} to {choices.scroll + visible_count} of {len(rows)}"
        keys["↑↓"] = "Scroll"
    # The box has no sides, because they would be copied with a command.
    return box(title, note, rows[choices.scroll :], width, height, sides=" "), keys


def _text_panel(view: ViewState, choices: Choices, width: int) -> tuple[str, list[Content]]:
    if choices.mode == "why":
        incident = next((incident for incident in view.incidents if incident.key == choices.selected), None)
        return "Why?", why_rows(view, incident, min(width, _MAX_TEXT_WIDTH))
    if choices.mode == "events":
        rows = [timeline_line(view, row, width) for row in view.rows]
        return "Timeline, without periodic messages", rows or [line(("No events so far.", FAINT))]
    return "Help", [row for keys, text in _HELP for row in wrapped(line(text), width, left((keys, BOLD), 9))]


def _key_bar(keys: dict[str, str], width: int, spare_keys: str) -> Content:
    """Return the keys with their labels. Those of `spare_keys` for which there is no room are only in the help."""
    buttons = [line(" ", (f" {key} ", f"{BOLD} {RAISED}"), (f" {label} ", MUTED)) for key, label in keys.items()]
    if line(*buttons).cell_length <= width:
        return left(line(*buttons), width)

    narrow_buttons = {key: line(" ", (key, BOLD), (f" {label} ", MUTED)) for key, label in keys.items()}
    for key in spare_keys:
        if line(*narrow_buttons.values()).cell_length > width:
            narrow_buttons.pop(key, None)
    return left(line(*narrow_buttons.values()), width)
