"""The views Timeline and Incidents: what happened, how long it lasted, and its events one click below."""

import asyncio
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
import pytest_asyncio
from msgspec.structs import replace
from PySide6.QtCore import QEvent, QPoint, Qt
from PySide6.QtGui import QFocusEvent
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy, QTest
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.incidents.rows import incident_row
from helios_desktop.core.cluster.state import BlindSpan, ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.change_text import change_text, incident_lines
from helios_desktop.core.model.event import (
    Event,
    Fact,
    Gap,
    LeaderChange,
    LeaderLost,
    NodeReach,
    NodeRestarted,
    TermChange,
)
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.incident import Incident, Outage, Title, Votes
from helios_desktop.core.model.messages import PeerChange, ServerError, Snapshot, StateChange
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.changes import MAX_KEPT
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.timeline.incidents import MAX_LINES, Entry, entry_duration_text
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.view import ViewContext
from tests.core.cluster.incidents.builders import incident_of
from tests.qt.recorded import Recorded, Recording
from tests.qt.recordings import Until
from tests.qt.scene import Story, show, strict_tasks
from tests.tools import pictures

NS = 1_000_000_000
START_NS = 1_700_000_000 * NS
CONFIG = ClusterConfig("Demo", (), Credentials())


def event(at_s: float, event_type: str, body: Fact, node: str = "node1") -> Event:
    at_ns = START_NS + round(at_s * NS)
    return Event(event_type, at_ns, "", "gw1", node, body, Observation("gw1", 1, at_ns, Kind.FRAME, ""))


def incident(at_s: float, node: str = "node1", *, until_s: float | None = None) -> Event:
    """Return the incident of a node that was partitioned at that time."""
    until_ns = None if until_s is None else START_NS + round(until_s * NS)
    body = incident_of(
        subject=node,
        cause="partitioned",
        nodes=(node,),
        since_ns=START_NS + round(at_s * NS),
        until_ns=until_ns,
        wrote=True,
    )
    return event(until_s or at_s, "incident" if until_ns is None else "incident_resolved", body, node)


def change(at_s: float, name: str) -> Event:
    return event(at_s, "peer_change", PeerChange(name, "changed"))


class Incidents:
    """A panel that shows incidents, and the log that they come from."""

    def __init__(self, qtbot: QtBot) -> None:
        self.log = EventLog()
        self.view = ViewContext(DARK, TimeStyle.UTC)
        self.opened: list[Incident] = []
        self.view.navigator.open_incident = self.opened.append  # type: ignore[method-assign,assignment]
        self.panel = TimelinePanel(self.view, strict_tasks(), lambda: None)
        self.view.source_changed.connect(self.panel.show_source)
        qtbot.addWidget(self.panel)
        self.panel.resize(1_000, 320)
        self.source = Recorded(CONFIG, None, self.log)
        show(self.view, self.source)
        self.panel.header.choose_tab(Tab.INCIDENTS)
        self.panel.show()

    @property
    def model(self) -> IncidentModel:
        """The list."""
        return self.panel.incidents

    @property
    def rows(self) -> list[str]:
        """What a screen reader says of each."""
        model = self.model
        indexes = (model.index(row, 0) for row in range(model.rowCount()))
        return [index.data(Qt.ItemDataRole.AccessibleTextRole) for index in indexes]

    def lines(self, row: int) -> list[str]:
        """Return what is below a row."""
        parent = self.model.index(row, 0)
        return [self.model.index(line, 0, parent).data() for line in range(self.model.rowCount(parent))]

    def add(self, *events: Event) -> None:
        """Let events arrive."""
        self.log.extend(events)
        self.panel.refresh()


@pytest.fixture
def incidents(qtbot: QtBot) -> Iterator[Incidents]:
    made = Incidents(qtbot)
    tester = QAbstractItemModelTester(made.model, QAbstractItemModelTester.FailureReportingMode.Fatal, made.model)
    yield made
    assert tester.model() is made.model


@pytest.mark.parametrize(
    ("suffered", "said"),
    [({"slow_s": 38}, "Writes were slow."), ({"saw_outage": True}, "Writes were stopped for part of the time.")],
)
def test_row_says_that_writes_suffered_from_another_incident(
    incidents: Incidents, suffered: dict[str, object], said: str
) -> None:
    over = incident(10, until_s=51)
    incidents.add(incident(10), replace(over, body=replace(over.body, **suffered)))
    assert f"node1 was partitioned. {said}" in incidents.rows[0]


def test_newest_incident_is_first_and_one_that_is_over_has_one_row(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), change(12, "a"), incident(10, until_s=51), incident(100, "node2"))
    incidents.add(incident(100, "node2", until_s=104))
    assert incidents.rows == [
        "22:15:00, node2 was partitioned. Writes continued., 4\xa0s, 2 events",
        "22:13:30, node1 was partitioned. Writes continued., 41\xa0s, 1 event",
    ]
    assert incidents.panel.header.tabs[Tab.INCIDENTS].text() == "Incidents"
    assert incidents.model.total == 2


def test_incident_opens_by_key_and_by_a_click_on_its_count(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), change(13.5, "b"), change(13.6, "b"), incident(10, until_s=51))
    view, model = incidents.panel.incident_list, incidents.model
    first = model.index(0, 0)
    view.setCurrentIndex(first)
    view.collapse(first)
    QTest.keyClick(view, Qt.Key.Key_Right)
    assert view.isExpanded(first)
    assert incidents.lines(0) == ["node1: a changed", "node1: b changed ×2"]
    QTest.keyClick(view, Qt.Key.Key_Left)
    assert not view.isExpanded(first)
    view.viewport().grab()  # a click is on what was painted
    count = QPoint(view.viewport().width() - 60, view.visualRect(first).center().y())
    QTest.mouseClick(view.viewport(), Qt.MouseButton.LeftButton, pos=count)
    assert view.isExpanded(first)
    assert len(incidents.opened) == 0
    # It stays open while others begin.
    incidents.add(incident(100, "node2", until_s=101))
    assert view.isExpanded(model.index(1, 0))
    assert model.rowCount(model.index(1, 0)) == 2


def test_click_or_enter_shows_an_incident_and_its_events_can_be_selected(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), incident(10, until_s=51))
    panel, model = incidents.panel, incidents.model
    activated = QSignalSpy(panel.event_activated)
    view = panel.incident_list
    view.viewport().grab()  # a click is on what was painted
    for index in (model.index(0, 0), model.index(0, 0, model.index(0, 0))):
        QTest.mouseClick(view.viewport(), Qt.MouseButton.LeftButton, pos=view.visualRect(index).center())
    assert [activated.at(call)[0] for call in range(activated.count())] == [1]
    view.setCurrentIndex(model.index(0, 0))
    QTest.keyClick(view, Qt.Key.Key_Return)
    QTest.keyClick(view, Qt.Key.Key_Space)
    assert incidents.opened == [incidents.log[2].body] * 3


def test_click_selects_what_was_under_the_pointer_although_an_incident_began(incidents: Incidents) -> None:
    incidents.add(incident(10), incident(10, until_s=51), incident(60), incident(60, until_s=61))
    view = incidents.panel.incident_list
    view.viewport().grab()
    place = view.visualRect(incidents.model.index(1, 0)).center()
    incidents.add(incident(100, "node2"))
    QTest.mousePress(view.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert incidents.model.number_at(view.currentIndex()) == 0


def test_row_says_about_writes_only_what_was_observed(incidents: Incidents) -> None:
    over = incident(10, until_s=51).body
    assert isinstance(over, Incident)
    outage = Outage((over.since_ns, over.since_ns + NS), over.since_ns + 2 * NS, over.since_ns + 3 * NS)
    bodies = (
        replace(over, wrote=False),
        replace(over, subject="a", outages=(outage,)),
        replace(over, subject="b", outages=(outage,), title=Title(past="the leader changed", has_duration=False)),
    )
    incidents.add(*(event(51, "incident_resolved", body) for body in bodies))
    assert [re.sub(r", \d events", "", row.partition(", ")[2]) for row in incidents.rows] == [
        f"The leader changed. Writes were stopped for {outage.text}.",
        f"node1 was partitioned. Writes were stopped for {outage.text}., 41\xa0s",
        "node1 was partitioned., 41\xa0s",
    ]


def test_duration_of_refused_writes_is_the_effect_on_writes() -> None:
    outage = Outage((0, NS), 13 * NS, 14 * NS, is_refused=True)
    full = incident_of(subject="no_space", cause="no_space", since_ns=0, until_ns=14 * NS, outages=(outage,))
    row = incident_row(full, 0)
    assert row.writes == "Writes were refused for 12.0 to 14.0\xa0s."


def test_next_and_previous_incident(incidents: Incidents) -> None:
    for at_s in (10, 100, 200):
        incidents.add(incident(at_s), incident(at_s, until_s=at_s + 5))
    incidents.panel.header.choose_tab(Tab.ALL)
    activated = QSignalSpy(incidents.panel.event_activated)
    for step in (-1, -1, -1, -1, 1, 1, 1):  # there is none before the first and after the last
        incidents.panel.jump_to_problem(step)
    assert [activated.at(call)[0] for call in range(activated.count())] == [4, 2, 0, 2, 4]
    assert incidents.panel.header.tab is Tab.TIMELINE
    incidents.panel.jump_to_problem(-1)
    incidents.panel.jump_to_problem(0)
    assert incidents.panel.incident_list.isExpanded(incidents.model.index(0, 0))


def test_incidents_are_filtered_by_the_same_text(incidents: Incidents) -> None:
    incidents.add(incident(10), incident(10, until_s=51), incident(60, "node2"), incident(60, "node2", until_s=61))
    header = incidents.panel.header
    header.choose(EventFilter(nodes=frozenset({"node2"})))
    assert [row.partition(",")[0] for row in incidents.rows] == ["22:14:20"]
    header.choose(EventFilter(text="node1 partitioned"))
    assert [row.partition(",")[0] for row in incidents.rows] == ["22:13:30"]
    assert header.message.text() == "1 match"


def test_empty_list_says_why(incidents: Incidents) -> None:
    view = incidents.panel.incident_list
    assert view.accessibleDescription().startswith("Unknown: ")
    incidents.add(incident(10), incident(10, until_s=51))
    assert view.accessibleDescription() == ""
    incidents.panel.header.choose(EventFilter(text="absent"))
    assert view.accessibleDescription() == "No incidents match the filter."


def test_filter_by_a_periodic_type_leads_to_all_messages(incidents: Incidents) -> None:
    incidents.add(replace(change(12, "a"), type="pong"), incident(13))
    incidents.panel.header.choose(EventFilter(types=frozenset({"pong"})))
    assert incidents.panel.header.tab is Tab.ALL
    assert [entry.number for entry in incidents.model.entries] == [0]


def test_time_without_data_is_a_row(incidents: Incidents) -> None:
    incidents.source.state = ClusterState(blind_spans=(BlindSpan(START_NS + 10 * NS, START_NS + 45 * NS),))
    incidents.add(incident(60), incident(60, until_s=61))
    assert incidents.rows[1] == "22:13:30, No data. The state of the cluster was not reported., 35\xa0s"


def test_time_in_which_no_member_ran_is_one_row(incidents: Incidents) -> None:
    incidents.source.state = ClusterState(blind_spans=(BlindSpan(START_NS + 10 * NS, START_NS + 45 * NS),))
    event = incident(10, until_s=46)
    assert isinstance(event.body, Incident)
    body = replace(event.body, faults=(replace(event.body.main, cause="stopped"),), votes=Votes(0, 1, 1))
    incidents.add(incident(10), replace(event, body=body))
    assert len(incidents.rows) == 1


def test_tab_into_the_incidents_selects_no_event(incidents: Incidents) -> None:
    incidents.add(incident(10, until_s=51), incident(100, "node2", until_s=104))
    panel, view = incidents.panel, incidents.panel.incident_list
    activated = QSignalSpy(panel.event_activated)
    QApplication.sendEvent(view, QFocusEvent(QEvent.Type.FocusIn, Qt.FocusReason.TabFocusReason))
    assert view.currentIndex().row() == 0
    assert activated.count() == 0
    QTest.keyClick(view, Qt.Key.Key_Down)
    assert activated.count() == 1


# The view Timeline


@pytest.fixture
def timeline(incidents: Incidents) -> Incidents:
    incidents.panel.header.choose_tab(Tab.TIMELINE)
    return incidents


def snapshot(at_s: float, node: str) -> Event:
    return event(at_s, "snapshot", Snapshot(round(at_s), 1, 2_000, 41), node)


def sentences(timeline: Incidents) -> list[str]:
    return [row.partition(", ")[2].replace("\xa0", " ") for row in timeline.rows]


def test_first_leader_whose_election_was_seen_did_not_lead_at_the_start(timeline: Incidents) -> None:
    timeline.add(snapshot(0, "node2"), replace(event(3, "leader_change", LeaderChange(None, "node1", 1)), after_ns=1))
    assert sentences(timeline)[::2] == ["node1 became leader, term 1", "Monitoring started."]


def test_timeline_has_changes_with_one_row_for_all_snapshots_and_its_start(timeline: Incidents) -> None:
    timeline.add(event(0, "leader_change", LeaderChange(None, "node1", 1)), snapshot(1, "node1"), snapshot(2, "node2"))
    timeline.add(event(5, "peer_change", PeerChange("node3", "removed"), "node3"), snapshot(6, "node1"))
    timeline.add(snapshot(7, "node1"))
    assert sentences(timeline) == [
        "node1 took a snapshot at index 7: 2 kB in 41 ms, 3 earlier",
        "node3 was removed from the cluster.",
        "Monitoring started. node1 was leader, term 1.",
    ]
    assert [line.split()[6] for line in timeline.lines(0)] == ["6:", "2:", "1:"]
    assert timeline.model.total == 0


def test_row_stays_selected_and_expanded_when_a_repeat_moves_it(timeline: Incidents) -> None:
    timeline.add(snapshot(1, "node1"), snapshot(2, "node1"), change(3, "a"))
    view, model = timeline.panel.incident_list, timeline.model
    view.expand(model.index(1, 0))
    view.setCurrentIndex(model.index(0, 0, model.index(1, 0)))
    timeline.add(snapshot(4, "node1"))
    assert view.isExpanded(model.index(0, 0))
    assert view.currentIndex() == model.index(1, 0, model.index(0, 0))


def test_events_of_an_incident_are_said_once_and_only_below_it(timeline: Incidents) -> None:
    over = incident(10, until_s=51)
    assert isinstance(over.body, Incident)
    timeline.add(
        event(10, "error", ServerError("Failed to retrieve cluster status", node_stopped=True)),
        event(10, "state_change", StateChange("Follower", "Candidate", 2), "node2"),
        event(11, "term_change", TermChange(1, 2), ""),
        event(11, "leader_lost", LeaderLost("node1", 1, "no leader")),
        event(12, "state_change", StateChange("Candidate", "Leader", 2), "node2"),
        event(12, "leader_change", LeaderChange("node1", "node2", 2), "node2"),
        event(13, "status_timeout", NodeReach("node1", "no status")),
        event(14, "node_unreachable", NodeReach("node1", "it is stopped", is_stopped=True)),
        event(40, "error", ServerError("Failed to retrieve cluster status", node_stopped=True)),
        event(50, "node_reachable", NodeReach("node1", "")),
        event(50, "node_restarted", NodeRestarted("node1", 20 * NS, NS)),
        replace(over, body=replace(over.body, faults=(replace(over.body.main, was_leader=True),))),
    )
    assert sentences(timeline) == ["node1 was partitioned. Writes continued., 41 s, 4 events", "Monitoring started."]
    assert timeline.lines(0) == [
        "node1, the leader, stopped responding",
        "node2 became candidate, term 2",
        "node2 became leader, term 2",
        "node1 restarted",
    ]
    timeline.panel.select(5)
    assert timeline.panel.header.tab is Tab.TIMELINE
    assert timeline.model.number_at(timeline.panel.incident_list.currentIndex()) == 5


def test_incident_without_events_lists_the_moments_of_its_story(timeline: Incidents) -> None:
    timeline.add(incident(10, until_s=51))
    assert timeline.lines(0) == ["node1 lost contact around this time", "node1 took part again around this time"]
    assert timeline.model.number_at(timeline.model.index(1, 0, timeline.model.index(0, 0))) == 0


def test_newest_incident_is_expanded_until_the_list_is_full(timeline: Incidents) -> None:
    view, model = timeline.panel.incident_list, timeline.model
    for at_s in (10, 100):
        timeline.add(change(at_s + 1, "a"), incident(at_s, until_s=at_s + 5))
    assert [view.isExpanded(model.index(row, 0)) for row in range(2)] == [True, False]
    timeline.add(*(replace(change(200, "a"), node=f"node{number}") for number in range(10)))
    assert not any(view.isExpanded(model.index(row, 0)) for row in range(model.rowCount()))


def test_subscriptions_that_are_switched_together_share_a_row(timeline: Incidents) -> None:
    off = [Gap("", "topic_off", START_NS, topic=topic) for topic in (Topic.LATENCY, Topic.UPTIME)]
    timeline.add(*(event(0, "subscription", gap, "") for gap in off))
    timeline.add(event(9, "subscription", replace(off[0], until_ns=START_NS + 9 * NS), ""))
    assert sentences(timeline)[:2] == ["You turned on Latency.", "You turned off Latency and Uptime."]


def test_flood_of_changes_is_counted_but_not_kept(timeline: Incidents) -> None:
    timeline.add(*(snapshot(number, "node1") for number in range(MAX_KEPT + 500)))
    assert timeline.model.entries[0].earlier == MAX_KEPT + 499
    assert len(timeline.lines(0)) == MAX_LINES


async def test_repeats_of_earlier_sessions_are_counted(qtbot: QtBot, tmp_path: Path, until: Until) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(Tab.TIMELINE)
    recording = Recording(tmp_path / "cluster.journal")
    frames = [snapshot(at_s, "node1") for at_s in (1, 2, 3)]
    recording.add(replace(one, evidence=(one.observation,)) for one in frames)
    recording.close()
    timeline.log = EventLog(start=4)
    show(timeline.view, Recorded(CONFIG, recording.path, timeline.log))
    timeline.add(snapshot(4, "node1"))
    await until(lambda: timeline.rows[0].endswith("3 earlier"))
    assert sentences(timeline)[1:] == ["Recording started."]
    assert [line.split()[6] for line in timeline.lines(0)] == ["3:", "2:", "1:"]
    timeline.panel.close_files()


# With the simulated cluster


@pytest_asyncio.fixture
async def stopped(qtbot: QtBot, tmp_path: Path) -> AsyncIterator[tuple[Story, TimelinePanel, ViewContext]]:
    """A leader that was stopped, with its journal."""
    story = await pictures.recorded(tmp_path)
    view = ViewContext(DARK, TimeStyle.UTC)
    panel = TimelinePanel(view, strict_tasks(), lambda: None)
    view.source_changed.connect(panel.show_source)
    qtbot.addWidget(panel)
    panel.resize(1_000, 320)
    show(view, story.monitor)
    panel.show()
    yield story, panel, view
    panel.close_files()
    await story.monitor.close_recording()


@pytest.mark.slow
async def test_lasting_incident_names_the_new_leader_and_the_recording_has_a_row(
    stopped: tuple[Story, TimelinePanel, ViewContext], until: Until
) -> None:
    _story, panel, _view = stopped
    model = panel.incidents
    await until(lambda: model.entries[-1].strong == "Demo started.")
    row = next(row for row, entry in enumerate(model.entries) if entry.incident is not None)
    first, last = (model.painted(model.index(one, 0)) for one in (row, model.rowCount() - 1))
    assert first is not None
    assert last is not None
    assert first.strong.endswith("is stopped; node3 took over.")
    assert (first.colour, first.quiet.startswith("Writes ")) == (DARK.critical, True)
    assert (last.strong, last.symbol) == ("Demo started.", "plus")
    await asyncio.sleep(0)


def test_the_duration_of_a_past_incident_fits_its_times_in_whole_seconds() -> None:
    entry = Entry(("incident", 1), round(50.6 * NS), round(77.1 * NS), "node2 was stopped.")
    assert entry_duration_text(entry, 100 * NS).split() == ["27", "s"]


def test_the_duration_stops_when_an_incident_seems_to_be_over_so_that_it_does_not_jump_back() -> None:
    incident = incident_of(subject="a", cause="stopped", since_ns=50 * NS, until_ns=70 * NS, is_closed=False)
    assert incident_row(incident, 77 * NS, is_open=True).duration.split() == ["≈", "20", "s"]


@pytest.mark.parametrize(("uptime_s", "earlier"), [(1, ""), (7, "7\xa0s earlier, ")])
def test_restart_that_was_noticed_late_says_how_much_earlier_it_was(uptime_s: int, earlier: str) -> None:
    restart = event(50, "node_restarted", NodeRestarted("node1", 20 * NS, uptime_s * NS))
    assert change_text(restart, "node1") == ("node1 restarted", f"{earlier}after an uptime of 20\xa0s")


def test_restart_in_an_incident_has_the_time_of_the_start() -> None:
    (line,) = incident_lines([(1, event(50, "node_restarted", NodeRestarted("node1", 20 * NS, 5 * NS)))], {}, None)
    assert (line.text, line.at_ns) == ("node1 restarted", START_NS + 45 * NS)
