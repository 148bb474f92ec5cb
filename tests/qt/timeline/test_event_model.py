"""The list of events: rows are added and removed at either end, repeats are grouped, and each row is a sentence."""

import json
from collections.abc import Sequence

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.export.event_source import EVERYTHING
from helios_desktop.core.journal.events import JournalRow
from helios_desktop.core.model.event import Event, Fact
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.messages import PeerChange, Pong, ServerError
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.qt.event_rows import EventRowCache, row_of
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.event_feed import page_of_memory
from helios_desktop.qt.timeline.event_menu import filter_choices
from helios_desktop.qt.timeline.event_model import TimelineModel, sentence_of
from helios_desktop.qt.timeline.row_delegate import PaintedRow
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip

START_NS = 1_700_000_000_000_000_000
DISPLAY = Qt.ItemDataRole.DisplayRole


def event(
    number: int, event_type: str = "peer_change", node: str = "node1", observer: str = "node1", text: str = ""
) -> Event:
    at_ns = START_NS + number * 1_000_000_000
    observation = Observation(observer, 1, at_ns, Kind.FRAME, json.dumps({"type": event_type, "number": number}))
    bodies: dict[str, Fact] = {"pong": Pong(), "error": ServerError(text or f"broken {number}")}
    body = bodies.get(event_type, PeerChange(peer_id=f"peer{number}", event_type="added"))
    return Event(event_type, at_ns, "", observer, node, body, observation)


def problem(number: int) -> Event:
    return event(number, "leader_lost")


def filled(events: Sequence[Event], capacity: int = 1000) -> EventLog:
    log = EventLog(capacity)
    log.extend(events)
    return log


@pytest.fixture
def model(qtbot: QtBot) -> TimelineModel:
    made = TimelineModel(ViewContext(DARK, TimeStyle.UTC))
    # Fatal: a wrong begin, end or index ends the test.
    QAbstractItemModelTester(made, QAbstractItemModelTester.FailureReportingMode.Fatal, made)
    return made


def show(model: TimelineModel, log: EventLog) -> None:
    page = page_of_memory(log, EventFilter(), log.first, log.end)
    model.show(EventRowCache(log, None, reads_all=False), page.numbers, page.repeats)


def shown(model: TimelineModel, role: Qt.ItemDataRole = DISPLAY) -> list[str]:
    return [model.data(model.index(row), role) for row in range(model.rowCount())]


def sentences(model: TimelineModel) -> list[str]:
    """What a screen reader says of each row after its time, severity and type."""
    return [text.split(": ", 1)[1] for text in shown(model, Qt.ItemDataRole.AccessibleTextRole)]


def add(model: TimelineModel, log: EventLog, events: Sequence[Event]) -> None:
    first = log.end
    log.extend(events)
    page = page_of_memory(log, EventFilter(), first, log.end)
    model.append(page.numbers, page.repeats)


def test_rows_of_dropped_events_are_empty_until_removed(model: TimelineModel) -> None:
    log = filled([event(n) for n in range(5)], capacity=5)
    show(model, log)
    add(model, log, [event(5), event(6)])
    assert model.event_at(0) is None
    assert model.data(model.index(0), DISPLAY) is None
    model.drop_before(log.first)
    assert tuple(model.rows.numbers) == (2, 3, 4, 5, 6)
    model.drop_from(4)
    assert tuple(model.rows.numbers) == (2, 3)


def test_repeats_share_a_row_with_a_count(model: TimelineModel) -> None:
    log = filled([event(0), event(1, "error", text="x"), event(2, "error", text="x"), event(3)])
    show(model, log)
    assert sentences(model) == ["node1: peer0 added", "node1: x ×2", "node1: peer3 added"]
    assert [model.count_at(row) for row in range(3)] == [1, 2, 1]
    assert [model.row_of(number) for number in range(4)] == [0, 1, 1, 2]
    tip = model.data(model.index(1), Qt.ItemDataRole.ToolTipRole)
    assert "2 times since 2023-11-14 22:13:21.000000000 UTC" in tip


def test_new_repeat_joins_the_last_row(model: TimelineModel) -> None:
    log = filled([event(0), event(1, "error", text="x")])
    show(model, log)
    painted = QSignalSpy(model.dataChanged)
    add(model, log, [event(2, "error", text="x"), event(3, "error", text="x"), event(4)])
    assert sentences(model) == ["node1: peer0 added", "node1: x ×3", "node1: peer4 added"]
    assert painted.count() == 1
    add(model, log, [event(5, "error", text="x", node="node2"), event(6, "error", text="x")])
    assert model.rowCount() == 5


def test_older_rows_come_at_the_top_and_join_the_first_run(model: TimelineModel) -> None:
    log = filled([event(0), *(event(n, "error", text="x") for n in range(1, 6)), event(6)])
    page = page_of_memory(log, EventFilter(), 4, 7)
    model.show(EventRowCache(log, None, reads_all=False), page.numbers, page.repeats)
    assert sentences(model) == ["node1: x ×2", "node1: peer6 added"]
    for first, end in ((2, 4), (0, 2)):
        page = page_of_memory(log, EventFilter(), first, end)
        model.prepend(page.numbers, page.repeats)
    assert sentences(model) == ["node1: peer0 added", "node1: x ×5", "node1: peer6 added"]


def test_row_of_repeats_expands_and_collapses(model: TimelineModel) -> None:
    log = filled([event(0), *(event(n, "error", text="x") for n in range(1, 4)), event(4)])
    show(model, log)
    model.expand(1)
    assert sentences(model) == ["node1: peer0 added", "node1: x", "node1: x", "node1: x", "node1: peer4 added"]
    model.collapse(2)
    assert sentences(model) == ["node1: peer0 added", "node1: x ×3", "node1: peer4 added"]
    assert model.number_at(1) == 3


def test_a_right_click_offers_to_filter_by_what_the_event_is_about() -> None:
    row = row_of(0, event(7, "error", node="a", observer="x"))
    assert dict(filter_choices(EVERYTHING, row)) == {
        "Only a": EventFilter(nodes=frozenset({"a"})),
        "Not a": EventFilter(hidden_nodes=frozenset({"a"})),
        "Only error": EventFilter(types=frozenset({"error"})),
        "Not error": EventFilter(hidden_types=frozenset({"error"})),
        "Only from x": EventFilter(observers=frozenset({"x"})),
        "Since here": EventFilter(since_ns=row.at_ns),
        "Until here": EventFilter(until_ns=row.at_ns + 1),
    }


def test_rows_after_the_time_of_a_replay_are_faint(model: TimelineModel) -> None:
    show(model, filled([event(n) for n in range(5)]))

    def painted() -> list[PaintedRow]:
        return [row for at in range(5) if (row := model.painted(model.index(at))) is not None]

    for at_s, last in ((2.5, 2), (4, 4), (99, 4), (-1, -1)):
        model.set_instant(START_NS + int(at_s * 1e9))
        assert [row.is_faint for row in painted()] == [at > last for at in range(5)]
        assert [row.is_present for row in painted()] == [at == last for at in range(5)]
    model.set_instant(None)
    assert not any(row.is_faint or row.is_present for row in painted())


def test_tool_tip_says_whether_an_event_was_inferred(model: TimelineModel) -> None:
    plain = event(0)
    derived = Event("leader_lost", START_NS, "", "node1", "", plain.body, plain.observation, (plain.observation,) * 2)
    show(model, filled([plain, derived]))
    tips = shown(model, Qt.ItemDataRole.ToolTipRole)
    assert tips[0].splitlines()[-1] == "peer_change, from node1"
    assert "Inferred from 2 messages" in tips[1]


@pytest.mark.parametrize(
    ("event_type", "text", "sentence"),
    [
        ("leader_change", "node2 → node3, term 2", ("node2 → node3,", "term 2")),
        ("state_change", "Follower → Candidate, term 2", ("node3: Follower → Candidate,", "term 2")),
        ("node_unreachable", "node3 is unreachable: no response", ("node3 is unreachable:", "no response")),
        ("status", "Leader, term 4", ("node3: Leader,", "term 4")),
    ],
)
def test_sentence_names_the_node_and_puts_details_last(event_type: str, text: str, sentence: tuple[str, str]) -> None:
    row = JournalRow(1, START_NS, event_type, "node3", "gw1", Severity.NOTICE, False, text, 1)
    assert sentence_of(row, {}) == sentence


def test_completed_event_is_painted_again(model: TimelineModel) -> None:
    derived = event(1)
    derived = replace(derived, evidence=(event(0).observation, derived.observation), after_ns=START_NS)
    log = filled([event(0), derived])
    show(model, log)
    painted = QSignalSpy(model.dataChanged)
    log.extend(
        [replace(derived, body=PeerChange("peer1", "added", "localhost:8001"), completes=derived, is_pushed=True)]
    )
    model.repaint()
    assert painted.count() == 1
    assert tuple(model.rows.numbers) == (0, 1)
    assert model.data(model.index(1), DISPLAY) == "node1: peer1 added (localhost:8001)"
    tip = model.data(model.index(1), Qt.ItemDataRole.ToolTipRole)
    assert tip.splitlines()[3:] == [
        "Inferred first, then confirmed by the server.",
        "It happened between 22:13:20.000 and 22:13:21.000 UTC.",
    ]


def test_source_is_named_with_its_node(model: TimelineModel) -> None:
    show(model, filled([event(0, observer="gw1:8443"), event(1, observer="gw2:8443")]))
    painted = QSignalSpy(model.dataChanged)
    for _again in range(2):
        model.show_time(None, {"gw1:8443": "gw1:8443 (node-1)"})
    assert painted.count() == 1
    tips = shown(model, Qt.ItemDataRole.ToolTipRole)
    assert "from gw1:8443 (node-1)" in tips[0]
    assert tips[1].endswith("from gw2:8443")


def test_severity_is_a_symbol_and_a_word_and_has_a_colour_only_while_an_incident_lasts(model: TimelineModel) -> None:
    show(model, filled([event(0, "pong"), event(1), event(2, "error"), problem(3)]))
    words = [text.split(", ")[1] for text in shown(model, Qt.ItemDataRole.AccessibleTextRole)]
    assert words == ["Info", "Notice", "Warning", "Critical"]
    for since_ns, colour in ((None, DARK.text_tertiary), (START_NS, DARK.critical)):
        model.show_time(since_ns, {})
        row = model.painted(model.index(3))
        assert row is not None
        assert (row.symbol, row.colour) == ("cross", colour)


def test_server_text_is_escaped_in_tool_tips(model: TimelineModel) -> None:
    assert plain_tip("<b>x</b> & y\nz") == "<span>&lt;b&gt;x&lt;/b&gt; &amp; y<br>z</span>"
    assert plain_tip("a & b") == "a & b"


def test_a_line_for_the_clipboard_has_the_full_time(model: TimelineModel) -> None:
    show(model, filled([event(7)]))
    assert model.line(0).startswith("2023-11-14 22:13:27.000000000 UTC  Notice  peer_change  node1")
    assert model.line(5) == ""
