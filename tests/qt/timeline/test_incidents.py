"""The list of incidents: what happened, how long it lasted, and its events one click below."""

import asyncio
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

from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.cluster.state import BlindSpan, ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.incident import Incident, Outage
from helios_desktop.core.model.messages import PeerChange
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.incident_model import IncidentModel
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.view import ViewContext
from tests.qt.recorded import Recorded
from tests.qt.recordings import Until
from tests.qt.scene import Story, strict_tasks
from tests.tools import pictures

NS = 1_000_000_000
START_NS = 1_700_000_000 * NS
CONFIG = ClusterConfig("Demo", (), Credentials())


def event(at_s: float, event_type: str, body: Incident | PeerChange, node: str = "node1") -> Event:
    at_ns = START_NS + round(at_s * NS)
    return Event(event_type, at_ns, "", "gw1", node, body, Observation("gw1", 1, at_ns, Kind.FRAME, ""))


def incident(at_s: float, node: str = "node1", *, until_s: float | None = None) -> Event:
    """Return the incident of a node that was partitioned at that time."""
    until_ns = None if until_s is None else START_NS + round(until_s * NS)
    body = Incident(
        subject=node,
        cause="partitioned",
        nodes=(node,),
        since_ns=START_NS + round(at_s * NS),
        until_ns=until_ns,
        phrases=(f"{node} is partitioned{{duration}}", f"{node} was partitioned{{duration}}"),
        wrote=True,
    )
    return event(until_s or at_s, "incident" if until_ns is None else "incident_resolved", body, node)


def change(at_s: float, name: str) -> Event:
    return event(at_s, "leader_lost", PeerChange(name, "changed"))


class Incidents:
    """A panel that shows incidents, and the log that they come from."""

    def __init__(self, qtbot: QtBot) -> None:
        self.log = EventLog()
        self.view = ViewContext(DARK, TimeStyle.UTC)
        self.panel = TimelinePanel(self.view, strict_tasks())
        qtbot.addWidget(self.panel)
        self.panel.resize(1_000, 320)
        self.source = Recorded(CONFIG, None, self.log)
        self.view.show(self.source)
        self.panel.show_source()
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


def test_newest_incident_is_first_and_one_that_is_over_has_one_row(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), change(12, "a"), incident(10, until_s=51), incident(100, "node2"))
    incidents.add(incident(100, "node2", until_s=104))
    assert incidents.rows == [
        "22:15:00, node2 was partitioned. Writes continued., 4\xa0s",
        "22:13:30, node1 was partitioned. Writes continued., 41\xa0s, 2 events",
    ]
    assert incidents.panel.header.tabs[Tab.INCIDENTS].text() == "Incidents"
    assert incidents.model.total == 2


def test_replay_without_incidents_is_refreshed_silently(incidents: Incidents, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ViewContext, "is_replay", True)
    incidents.model._replace([])  # Qt warns about a change of rows that do not exist
    assert incidents.rows == []


def test_incident_opens_by_key_and_by_a_click_on_its_count(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), change(13.5, "b"), change(13.6, "b"), incident(10, until_s=51))
    view, model = incidents.panel.incident_list, incidents.model
    first = model.index(0, 0)
    view.setCurrentIndex(first)
    QTest.keyClick(view, Qt.Key.Key_Right)
    events = [model.painted(model.index(row, 0, first)) for row in range(model.rowCount(first))]
    assert [(row.quiet, row.duration) for row in events if row] == [
        ("node1: a changed", "0\xa0s"),
        ("node1: b changed ×2", "+1.5\xa0s"),
    ]
    QTest.keyClick(view, Qt.Key.Key_Left)
    assert not view.isExpanded(first)
    count = QPoint(view.viewport().width() - 60, view.visualRect(first).center().y())
    QTest.mouseClick(view.viewport(), Qt.MouseButton.LeftButton, pos=count)
    assert view.isExpanded(first)
    # It stays open while others begin.
    incidents.add(incident(100, "node2", until_s=101))
    assert view.isExpanded(model.index(1, 0))
    assert model.rowCount(model.index(1, 0)) == 2


def test_selecting_an_incident_or_one_of_its_events_reports_it_and_pauses(incidents: Incidents) -> None:
    incidents.add(incident(10), change(12, "a"), incident(10, until_s=51))
    panel, model = incidents.panel, incidents.model
    activated, paused = QSignalSpy(panel.event_activated), QSignalSpy(panel.pause_requested)
    view = panel.incident_list
    view.expand(model.index(0, 0))
    for index in (model.index(0, 0), model.index(0, 0, model.index(0, 0))):
        QTest.mouseClick(view.viewport(), Qt.MouseButton.LeftButton, pos=view.visualRect(index).center())
    assert [activated.at(call)[0] for call in range(activated.count())] == [0, 1]
    assert paused.count() == 2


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
    election = ("the leader changed",) * 2
    bodies = (
        replace(over, wrote=False),
        replace(over, subject="a", outage=outage),
        replace(over, subject="b", outage=outage, cause="leader_change", nodes=(), phrases=election),
    )
    incidents.add(*(event(51, "incident_resolved", body) for body in bodies))
    assert [row.partition(", ")[2] for row in incidents.rows] == [
        f"The leader changed. Writes were stopped for {outage.text}.",
        f"node1 was partitioned. Writes were stopped for {outage.text}., 41\xa0s",
        "node1 was partitioned., 41\xa0s",
    ]


def test_next_and_previous_incident(incidents: Incidents) -> None:
    for at_s in (10, 100, 200):
        incidents.add(incident(at_s), incident(at_s, until_s=at_s + 5))
    incidents.panel.header.choose_tab(Tab.ALL)
    activated = QSignalSpy(incidents.panel.event_activated)
    for step in (-1, -1, -1, -1, 1, 1, 1):  # there is none before the first and after the last
        incidents.panel.jump_to_problem(step)
    assert [activated.at(call)[0] for call in range(activated.count())] == [4, 2, 0, 2, 4]
    assert incidents.panel.header.tab is Tab.INCIDENTS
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


def test_filter_by_type_leads_to_the_events(incidents: Incidents) -> None:
    incidents.add(change(12, "a"), incident(13))
    incidents.panel.header.choose(EventFilter(types=frozenset({"leader_lost"})))
    assert incidents.panel.header.tab is Tab.CHANGES
    assert tuple(incidents.panel.model.rows.numbers) == (0,)


def test_time_without_data_is_a_row(incidents: Incidents) -> None:
    incidents.source.state = ClusterState(blind_spans=(BlindSpan(START_NS + 10 * NS, START_NS + 45 * NS),))
    incidents.add(incident(60), incident(60, until_s=61))
    assert incidents.rows[1] == "22:13:30, No data. The state of the cluster was not reported., 35\xa0s"


def test_tab_into_the_incidents_does_not_pause_the_view(incidents: Incidents) -> None:
    incidents.add(incident(10, until_s=51), incident(100, "node2", until_s=104))
    panel, view = incidents.panel, incidents.panel.incident_list
    activated, paused = QSignalSpy(panel.event_activated), QSignalSpy(panel.pause_requested)
    QApplication.sendEvent(view, QFocusEvent(QEvent.Type.FocusIn, Qt.FocusReason.TabFocusReason))
    assert view.currentIndex().row() == 0
    assert (activated.count(), paused.count()) == (0, 0)
    QTest.keyClick(view, Qt.Key.Key_Down)
    assert (activated.count(), paused.count()) == (1, 1)


def test_removed_member_is_a_row(incidents: Incidents) -> None:
    incidents.add(event(5, "peer_change", PeerChange("node3", "removed")))
    assert incidents.rows == ["22:13:25, node3 was removed from the cluster."]
    assert incidents.model.total == 0


# With the simulated cluster


@pytest_asyncio.fixture
async def stopped(qtbot: QtBot, tmp_path: Path) -> AsyncIterator[tuple[Story, TimelinePanel, ViewContext]]:
    """A leader that was stopped, with its journal."""
    story = await pictures.recorded(tmp_path)
    view = ViewContext(DARK, TimeStyle.UTC)
    panel = TimelinePanel(view, strict_tasks())
    qtbot.addWidget(panel)
    panel.resize(1_000, 320)
    view.show(story.monitor)
    panel.show_source()
    panel.show()
    yield story, panel, view
    panel.close_files()
    await story.monitor.close_recording()


async def test_lasting_incident_names_the_new_leader_and_the_recording_has_a_row(
    stopped: tuple[Story, TimelinePanel, ViewContext], until: Until
) -> None:
    _story, panel, _view = stopped
    model = panel.incidents
    await until(lambda: model.rowCount() == 2)
    first, last = (model.painted(model.index(row, 0)) for row in range(2))
    assert first is not None
    assert last is not None
    assert first.strong.endswith("is stopped; node3 took over.")
    assert (first.colour, first.quiet.startswith("Writes ")) == (DARK.critical, True)
    assert (last.strong, last.symbol) == ("Recording started.", "plus")
    await asyncio.sleep(0)
