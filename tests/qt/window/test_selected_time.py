"""Selecting a time updates every panel, and data from other times is never presented as belonging to it."""

import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QGraphicsOpacityEffect

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.seek import members_at
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.navigation import navigator
from helios_desktop.qt.navigation.navigator import NOT_RECORDED, UNREADABLE
from helios_desktop.qt.playback.notes_controller import NoteDialog
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.qt.fakes import show
from tests.support.qt.graphs import (
    ensure_drawn,
    lane_y,
    latency_report,
    legend,
    pixel_at_time,
    tiles,
)
from tests.support.qt.steps import click_event, click_time, wait_for_selection, wait_for_timeline
from tests.support.qt.user import click, click_link, click_row, fill, press, wait_for_child
from tests.support.recordings import (
    NODES,
    advance_cluster,
    elect,
    events_of,
    start_recorded_cluster,
    wait_until_written,
)
from tests.support.waiting import until


async def watch(window: MainWindow, fake: FakeCluster) -> None:
    """Show one minute of data from 22:13:20, in which each value encodes the second it was reported."""
    for node in NODES:
        fake.phase(node, Phase.LIVE)
    for second in range(1, 61):
        fake.wait(1)
        for node in NODES:
            fake.status(node, commit=700 + second)
        latency_report(fake, 3 + second / 10)
        fake.frame("node1", "custom_metrics", {"sessions": {"type": "gauge", "value": second}})
    await fake.monitor.flush_recording()
    window.view.set_appearance(DARK, TimeStyle.UTC)
    window.resize(1_280, 800)
    show(window.view, fake.monitor)
    await wait_for_timeline(window)


@pytest.fixture
async def minute(window: MainWindow, tmp_path: Path) -> AsyncIterator[FakeCluster]:
    fake = await start_recorded_cluster(tmp_path / "minute.journal")
    await watch(window, fake)
    await wait_until_written(fake)
    yield fake
    await fake.monitor.close_recording()


def seen(window: MainWindow) -> tuple[str, str, str]:
    """Return the headline, and the state and commit index from node1's card."""
    card = window.panels.nodes.cards["node1"].card
    commit = next((value.text for value in card.values if value.label == "Commit" and value.text.isdigit()), "")
    return window.panels.header.headline.text, card.state, commit


async def lose_leader(window: MainWindow, fake: FakeCluster) -> None:
    elect(fake)
    advance_cluster(fake, 20, leader="node2", term=5, nodes=NODES[1:])
    await wait_for_timeline(window)


@pytest.mark.slow
@pytest.mark.usefixtures("minute")
async def test_panels_show_selected_time_and_dim_on_load(window: MainWindow) -> None:
    panels = window.panels
    height = window.panels.nodes.height()
    click_time(window, START_S + 20)
    assert seen(window) == ("Healthy", "Leader", "760")
    dimming = [part.findChildren(QGraphicsOpacityEffect)[0] for part in (panels.header.heading, panels.nodes)]
    assert [effect.isEnabled() for effect in dimming] == [True, True]
    assert panels.nodes.height() == height
    await wait_for_selection(window)
    assert seen(window) == ("The cluster was healthy", "Leader", "720")
    assert [effect.isEnabled() for effect in dimming] == [False, False]
    assert "5 ms" in [row[1] for row in legend(panels.charts)]
    assert tiles(panels.graph_list)["sessions"].value == "20"
    click(panels.nodes.cards["node1"])
    assert "720" in panels.node.text.plain_text
    click_time(window, START_S + 40)
    assert seen(window)[2] == "720"
    assert ("720" in panels.node.text.plain_text) is True
    await wait_for_selection(window)
    assert "740" in panels.node.text.plain_text
    press(window, "Esc")
    assert seen(window) == ("Healthy", "Leader", "760")
    assert panels.side.isVisible() is False


@pytest.mark.slow
@pytest.mark.usefixtures("minute")
async def test_rapid_clicks_load_only_last_off_ui_thread(window: MainWindow, monkeypatch: pytest.MonkeyPatch) -> None:
    threads: list[threading.Thread] = []
    may_end = threading.Event()

    def held(*arguments: Any) -> ClusterState:
        threads.append(threading.current_thread())
        assert threads[-1] is not threading.main_thread()
        may_end.wait(60)
        return members_at(*arguments)

    monkeypatch.setattr(navigator, "members_at", held)
    shown_times: list[int] = []
    window.view.navigator.state_loaded.connect(lambda: shown_times.append(window.view.state.now_ns // NS - START_S))
    click_time(window, START_S + 10)
    await until(lambda: threads)
    for second in (20, 40, 30):
        click_time(window, START_S + second)
    may_end.set()
    await wait_for_selection(window)
    assert shown_times == [30]
    assert len(threads) == 2

    may_end.clear()
    click_time(window, START_S + 10)
    await until(lambda: len(threads) == 3)
    click(window.panels.header.pause)
    may_end.set()
    await window.view.navigator._tasks.wait()
    assert shown_times == [30]
    assert window.view.is_present is True


@pytest.mark.slow
async def test_without_journal_history_has_only_graphs(window: MainWindow, fake: FakeCluster) -> None:
    await watch(window, fake)
    click(window.panels.header.pause)
    advance_cluster(fake, 10)
    await wait_for_timeline(window)
    window.panels.charts.pin_at(window.view.now_ns)
    assert window.view.missing == ""
    assert seen(window) == ("The cluster was healthy", "Leader", "760")
    click_time(window, START_S + 20)
    assert seen(window) == (NOT_RECORDED, NOT_RECORDED, "")
    assert "5 ms" in [row[1] for row in legend(window.panels.charts)]


@pytest.mark.slow
async def test_top_bar_and_ongoing_fault_stay_live(window: MainWindow, minute: FakeCluster) -> None:
    header = window.panels.header
    timeline = window.panels.timeline
    click_time(window, START_S + 20)
    await wait_for_selection(window)
    visible_ns = ensure_drawn(window.panels.charts).visible_ns()
    assert header.live.text() == "Now: Healthy"
    await lose_leader(window, minute)
    assert header.live.text() == "Now: node1 is not responding"
    assert header.live.property("health") == "degraded"
    assert seen(window)[0] == "The cluster was healthy"
    assert ensure_drawn(window.panels.charts).visible_ns() == visible_ns
    click(timeline.rows.corner.newer)
    await wait_for_timeline(window)
    number = next(number for number, line in enumerate(timeline.model.lines) if line.row.fault)
    click_row(timeline.rows, timeline.model.index(number))
    assert window.view.is_present is True
    assert window.panels.why.isVisible() is True


@pytest.mark.slow
async def test_pause_names_fault_from_hidden_timeline(window: MainWindow, minute: FakeCluster) -> None:
    window.resize(640, 600)
    window.view.navigator.open_node("node2")
    await until(lambda: not window.panels.timeline.isVisible())
    await lose_leader(window, minute)
    press(window, "Ctrl+P")
    await wait_for_timeline(window)
    assert "node1" in window.panels.header.headline.text


@pytest.mark.slow
async def test_expanded_flood_has_each_of_its_rows(window: MainWindow, minute: FakeCluster) -> None:
    for _second in range(30):
        advance_cluster(minute, 1)
        minute.frame("node2", "error", {"error": "disk full"})
    await wait_for_timeline(window)
    rows = window.panels.timeline.rows
    model = window.panels.timeline.model
    click_row(rows, model.index(next(at for at, line in enumerate(model.lines) if "30 times" in line.row.text)))
    inside = {line.row.at_ns // NS - START_S: at for at, line in enumerate(model.lines) if line.is_inside}
    assert list(inside) == list(range(90, 60, -1))
    click_row(rows, model.index(inside[75]))
    await wait_for_selection(window)
    event = window.panels.inspector.shown
    assert event is not None
    assert event.at_ns == window.view.now_ns == (START_S + 75) * NS
    await wait_for_timeline(window)
    assert [row.at_ns for row in rows.selected_rows()] == [event.at_ns]


@pytest.mark.slow
async def test_cards_have_the_reports_that_arrived_together(window: MainWindow, minute: FakeCluster) -> None:
    """A click snaps to a sample, so it lands before the tick that would apply the other nodes' values."""
    at_ns = minute.monitor.now_ns()
    advance_cluster(minute, 2)
    window.panels.charts.pin_at(at_ns)
    await wait_for_selection(window)
    values = [{value.label: value.text for value in card.card.values} for card in window.panels.nodes.cards.values()]
    assert [(card_values["Commit"], card_values["Lag"]) for card_values in values] == [("760", "0")] * 3


@pytest.mark.slow
async def test_new_leader_has_no_latency_from_its_time_as_follower(window: MainWindow, minute: FakeCluster) -> None:
    advance_cluster(minute, 1, leader="node2", term=5)
    at_ns = minute.monitor.now_ns()
    advance_cluster(minute, 10, leader="node2", term=5)
    await wait_until_written(minute)
    await wait_for_timeline(window)
    window.panels.charts.pin_at(at_ns)
    await wait_for_selection(window)
    assert window.view.health.leader == "node2"
    assert {row[0]: row[1] for row in legend(window.panels.charts)}["node2"] == "leader"


@pytest.mark.slow
async def test_fault_does_not_grow_after_the_user_has_disconnected(window: MainWindow, minute: FakeCluster) -> None:
    await lose_leader(window, minute)
    closed_ns = minute.monitor.now_ns()
    for node in NODES:
        minute.phase(node, Phase.CLOSED, Cause.ASKED)
    minute.wait(40)
    await wait_for_timeline(window)
    (row,) = (row for row in window.panels.timeline.page.periods if row.fault and row.fault.node == "node1")
    assert row.is_lasting is False
    assert row.rest == "End not recorded."
    assert row.until_ns <= closed_ns + 10 * NS
    await minute.monitor.flush_recording()
    rows = window.panels.timeline.rows
    model = window.panels.timeline.model
    click_row(rows, model.index([line.row.key for line in model.lines].index(row.key)))
    await until(lambda: window.view.incident)
    await wait_for_selection(window)
    assert row.covers(window.view.now_ns)
    assert window.panels.side.is_open("why")


async def test_pause_and_future_time_select_now(window: MainWindow, minute: FakeCluster) -> None:
    minute.now_s += 1  # without a message
    click(window.panels.header.pause)
    assert window.view.now_ns == minute.now_ns
    window.view.navigator.select_time(minute.now_ns + 60 * NS)
    assert window.view.now_ns == minute.now_ns


@pytest.mark.slow
@pytest.mark.usefixtures("minute")
async def test_history_does_not_leak_between_clusters(window: MainWindow, recorded: FakeCluster) -> None:
    click_time(window, START_S + 20)
    await wait_for_selection(window)
    click_time(window, START_S + 30)
    show(window.view, recorded.monitor)
    assert window.view.periods is None
    await wait_for_timeline(window)
    assert window.view.is_present
    window.view.navigator.select_time(recorded.now_ns - NS)
    await wait_for_selection(window)
    assert window.view.health.leader == "node2"


@pytest.mark.slow
@pytest.mark.usefixtures("minute")
async def test_no_claims_while_faults_are_unreadable(window: MainWindow) -> None:
    click_time(window, START_S + 20)
    await wait_for_selection(window)
    window.view.show_periods(None)
    assert seen(window) == (UNREADABLE, UNREADABLE, "")
    window.view.show_periods(())
    assert seen(window) == ("The cluster was healthy", "Leader", "720")


@pytest.mark.slow
async def test_lost_gateway_of_a_healthy_cluster_appears_at_once(window: MainWindow, minute: FakeCluster) -> None:
    advance_cluster(minute, 10)
    before = window.view.status_key
    advance_cluster(minute, 10)
    assert window.view.status_key == before
    minute.phase("node3", Phase.BACKOFF, Cause.TIMEOUT)
    assert window.view.health.headline == "Healthy"
    assert window.view.status_key != before


@pytest.mark.slow
async def test_related_event_selects_its_time_and_now_leads_back(window: MainWindow, recorded: FakeCluster) -> None:
    path = await wait_until_written(recorded)
    (loss_event,) = events_of(path, "leader_lost")
    election_event = events_of(path, "leader_change")[-1]
    show(window.view, recorded.monitor)
    await click_event(window, loss_event)
    click_link(window.panels.inspector.text, f"event:{election_event}")
    assert window.view.navigator.selected_ns == recorded.monitor.log[election_event].at_ns
    click(window.panels.header.live)
    assert window.view.is_present is True
    assert window.panels.side.isVisible() is False


@pytest.mark.slow
async def test_click_in_the_leader_lane_selects_the_election(window: MainWindow, live: FakeCluster) -> None:
    advance_cluster(live, 20)
    elect(live)
    advance_cluster(live, 20, leader="node2", term=5, nodes=NODES[1:])
    window.resize(1_280, 800)
    show(window.view, live.monitor)
    await wait_for_timeline(window)
    charts = ensure_drawn(window.panels.charts)
    click(charts, pixel_at_time(charts, live.now_s - 8, lane_y(charts, "node2")))
    await wait_for_timeline(window)
    (row,) = window.panels.timeline.rows.selected_rows()
    assert row.text.startswith("node2 became leader")


@pytest.mark.slow
async def test_note_leads_to_its_time(window: MainWindow, minute: FakeCluster) -> None:
    click_time(window, START_S + 20)
    press(window, "Ctrl+B")
    dialog = await wait_for_child(window, NoteDialog)
    fill(dialog.edit, "deploy")
    click(dialog.save)
    await until(lambda: window.panels.charts.notes)
    click(window.panels.header.pause)
    click(window.panels.header.search)
    field = window.command_controller.palette.focusWidget()
    QTest.keyClicks(field, "deploy")
    QTest.keyClick(field, Qt.Key.Key_Return)
    await wait_for_selection(window)
    assert seen(window) == ("The cluster was healthy", "Leader", "720")


@pytest.mark.slow
async def test_event_of_an_earlier_run_is_explained_from_the_journal(window: MainWindow, recorded: FakeCluster) -> None:
    first = events_of(await wait_until_written(recorded), "leader_change")[0]
    assert first < recorded.monitor.log.first
    show(window.view, recorded.monitor)
    await wait_for_timeline(window)
    window.view.navigator.open_page("inspector")
    window.panels.seek(first)
    assert window.view.navigator.selected_ns == START_S * NS
    assert "Related events" in window.panels.inspector.text.plain_text


@pytest.mark.slow
@pytest.mark.usefixtures("minute")
async def test_time_outside_the_plot_has_no_live_values(window: MainWindow) -> None:
    panels = window.panels
    assert "9 ms" in [row[1] for row in legend(panels.charts)]

    click_time(window, START_S + 20)
    await wait_for_selection(window)
    panels.charts.range.select(START_S + 45, START_S + 60)

    assert ensure_drawn(panels.charts).visible_time(window.view.navigator.selected_ns) is None
    assert "5 ms" in [row[1] for row in legend(panels.charts)]
    assert tiles(panels.graph_list)["sessions"].value == "20"
