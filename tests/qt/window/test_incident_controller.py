"""Opening an incident: ongoing, resolved, from an earlier run, in a recording, or without a recording."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QAction, QGuiApplication
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QAbstractButton, QApplication

from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.timeline.incident_description import worst_time_ns
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_gateway.simulation.engine.faults import Heal, Partition, Stop
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, hover_text, lane_y, pixel_at_time
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.steps import click_event, wait_for_selection, wait_for_timeline
from tests.support.qt.user import choose_action, click, click_link, links, press, wait_for_child
from tests.support.recordings import NODES, advance_cluster, events_of, open_recorder, wait_until_written
from tests.support.waiting import until


@pytest.fixture
async def window(hidden_window: MainWindow) -> AsyncIterator[MainWindow]:
    """Yield a window, and close its live cluster's recording on teardown."""
    hidden_window.resize(1440, 900)
    hidden_window.show()
    yield hidden_window
    if (live := hidden_window.view.live) is not None:
        await live.close_recording()


async def cut_off(path: Path | None) -> tuple[FakeDemoCluster, Incident]:
    """Return a cluster whose leader has been partitioned for half a minute, and the open incident."""
    cluster = FakeDemoCluster(appender=None if path is None else await open_recorder(path))
    await cluster.run(15)
    await cluster.fault(Partition((cluster.leader,)))
    await cluster.run(30)
    (incident,) = cluster.fake.monitor.state.open_incidents
    return cluster, incident


async def heal(cluster: FakeDemoCluster, seconds: int = 70) -> None:
    await cluster.fault(Heal())
    await cluster.run(seconds)
    assert not cluster.fake.monitor.state.open_incidents


def close_title(window: MainWindow) -> str:
    """Return the title of the Ctrl+W menu entry."""
    (action,) = (action for action in window.findChildren(QAction) if action.text().startswith("C&lose"))
    return action.text().replace("&", "")


async def visit(window: MainWindow, incident: Incident) -> None:
    window.view.navigator.open_incident(incident)
    await wait_for_selection(window)
    window.throttle.refresh()


@pytest.fixture
async def healed_cluster(window: MainWindow, tmp_path: Path) -> FakeDemoCluster:
    """Show a healed partition. Like an alert, the request refers to the incident's first version."""
    cluster, incident = await cut_off(tmp_path / "demo.journal")
    await heal(cluster)
    await wait_until_written(cluster.fake)
    show(window.view, cluster.fake.monitor)
    window.panels.charts.shown.choose(["lag"])
    await window.panels.charts.tasks.wait()
    await visit(window, incident)
    return cluster


@pytest.mark.slow
async def test_past_incident_shows_its_worst_moment_until_escape(
    window: MainWindow, healed_cluster: FakeDemoCluster
) -> None:
    panels = window.panels
    description = window.view.description
    assert description is not None
    header, since_ns, until_ns = panels.header, *description.span_ns
    assert "was partitioned" in header.headline.text
    assert panels.nodes.isVisible()
    assert header.live.text() == "Now: Healthy"
    assert header.pause.text() == "Go live"
    # The incident's length is added on both sides, but not before the recording begins.
    length_ns = until_ns - since_ns
    first_ns = max(START_S * NS, since_ns - length_ns)
    assert panels.charts.scale.span_ns == pytest.approx(until_ns + length_ns - first_ns, rel=0.01)
    assert panels.charts.shown.keys == ["lag"]
    await until(lambda: "Connectivity at " in panels.why.text.plain_text)
    panels.why.copy_text()
    await until(lambda: QGuiApplication.clipboard().text().startswith(description.title))

    await healed_cluster.fault(Stop(healed_cluster.leader))
    await healed_cluster.run(20)
    healed_cluster.fake.now_s += 2
    window.throttle.refresh()
    assert header.live.text() == f"Now: {healed_cluster.fake.monitor.state.health.headline}" != "Now: Healthy"
    assert header.time.text().startswith("as of")
    assert window.view.description == description

    QTest.keyClick(panels.why.text, Qt.Key.Key_Escape)
    assert window.view.source is healed_cluster.fake.monitor
    assert window.view.incident is None
    assert window.view.is_present is True
    assert panels.side.isVisible() is False
    assert panels.charts.shown.keys == ["lag"]
    assert panels.charts.range.selected is None


@pytest.mark.slow
@pytest.mark.usefixtures("healed_cluster")
async def test_closing_panel_keeps_time_and_why_reopens_it(window: MainWindow) -> None:
    incident = window.view.incident
    at_ns = window.view.navigator.selected_ns
    click(window.panels.side.close_)
    assert window.view.navigator.selected_ns == at_ns
    assert window.panels.side.isVisible() is False
    choose_action(window.commands["verdict.why"])
    assert window.view.incident == incident
    assert window.panels.side.is_open("why") is True


@pytest.mark.slow
@pytest.mark.usefixtures("healed_cluster")
async def test_search_leads_to_the_incident(window: MainWindow) -> None:
    incident = window.view.incident
    assert incident is not None
    await until(window.panels.timeline.incidents)
    window.view.navigator.go_live()
    palette = window.command_controller.palette
    palette.open()
    QTest.keyClicks(palette.focusWidget(), "was partitioned")
    QTest.keyClick(palette.focusWidget(), Qt.Key.Key_Return)
    await until(lambda: window.view.incident == incident)


@pytest.mark.slow
async def test_open_incident_stays_live_also_when_it_ends(window: MainWindow) -> None:
    cluster, incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    window.view.navigator.pause()
    window.view.navigator.open_incident(incident)
    view = window.view
    panels = window.panels
    assert view.is_present is True
    assert panels.side.is_open("why") is True
    assert panels.charts.range.selected is None
    assert close_title(window) == "Close incident"
    assert panels.side.title.text() == view.health.headline
    await heal(cluster)
    window.throttle.refresh()
    assert view.is_present
    assert "was partitioned" in panels.why.text.plain_text
    window.view.navigator.open_page(None)
    assert view.description is None

    window.view.navigator.open_incident(incident)
    assert panels.header.headline.text == "Nothing was recorded"
    assert panels.header.pause.text() == "Go live"
    assert "was partitioned" in panels.why.text.plain_text
    click(panels.header.pause)
    assert view.is_present is True
    assert view.description is None


@pytest.mark.slow
async def test_incident_of_an_earlier_run_is_read_from_the_recording(window: MainWindow, tmp_path: Path) -> None:
    path = tmp_path / "demo.journal"
    later_s = START_S + 6 * 3_600 + 200
    cluster, incident = await cut_off(path)
    await cluster.fault(Heal())
    await cluster.run(25)
    await cluster.fake.monitor.close_recording()
    later = FakeCluster(start_s=later_s, appender=await open_recorder(path, later_s))
    later.go_live()
    await wait_until_written(later)
    show(window.view, later.monitor)
    await visit(window, incident)
    assert "was partitioned" in window.panels.header.headline.text
    # Its range reaches into the time without a recording, in which no member may be drawn as leader.
    await until(lambda: window.view.now_ns <= cluster.fake.now_ns < window.panels.charts.scale.until_ns)
    assert window.panels.charts.scale.until_ns < (START_S + 200) * NS


@pytest.mark.slow
async def test_recording_omits_live_state_and_survives_escape(
    window: MainWindow, tmp_path: Path, live: FakeCluster
) -> None:
    cluster, incident = await cut_off(tmp_path / "other.journal")
    await cluster.fake.monitor.close_recording()
    show(window.view, live.monitor)
    replay = await open_replay(tmp_path / "other.journal", cluster.fake.monitor.config)
    window.view.navigator.open_file(replay)
    await visit(window, incident)
    header = window.panels.header
    fake = window.view.description
    assert (header.pause.text(), header.live.isVisible()) == ("Show all", False), "the live cluster is another one"
    assert "was partitioned" in header.headline.text
    assert fake is not None
    assert "Resolved" not in fake.period
    assert close_title(window) == "Close recording"
    assert fake.span_ns[1] == pytest.approx(replay.last_ns, abs=2 * NS)
    press(window, "Esc")
    assert window.view.source == replay
    assert window.view.description is None


@pytest.mark.slow
@pytest.mark.usefixtures("healed_cluster")
async def test_incident_does_not_follow_to_another_cluster(window: MainWindow, live: FakeCluster) -> None:
    before = window.view.live
    assert before is not None
    show(window.view, live.monitor)
    assert window.view.description is None
    assert window.panels.side.isVisible() is False
    await before.close_recording()


@pytest.mark.slow
async def test_new_incident_is_counted_while_a_past_one_is_shown(
    window: MainWindow, healed_cluster: FakeDemoCluster
) -> None:
    timeline = window.panels.timeline
    await until(lambda: len(timeline.incidents()) == 1)
    await healed_cluster.fault(Stop(healed_cluster.leader))
    await healed_cluster.run(20)
    await until(lambda: len(timeline.incidents()) == 2)
    assert timeline.rows.corner.newer.isVisible() is True
    assert window.view.is_present is False


@pytest.mark.slow
async def test_alert_for_ended_fault_opens_worst_moment(window: MainWindow) -> None:
    cluster, incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    await cluster.fault(Heal())
    await cluster.run(25)
    (ended_incident,) = cluster.fake.monitor.state.open_incidents
    press(window, "Ctrl+Shift+A")
    window.view.navigator.open_incident(incident)
    assert window.view.is_covered is False
    assert window.view.now_ns == worst_time_ns(ended_incident)


@pytest.mark.slow
async def test_ongoing_incident_resets_zoom_and_updates(window: MainWindow) -> None:
    cluster, incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    ensure_drawn(window.panels.charts).setFocus()
    press(window, "+, Shift+Left")
    window.view.navigator.open_incident(incident)
    assert window.panels.charts.range.selected is None
    others = QSignalSpy(window.view.incident_changed)
    updates = QSignalSpy(window.view.description_changed)
    await cluster.run(5)
    window.throttle.refresh()
    assert others.count() == 0
    assert (updates.count() > 0) is True


@pytest.mark.slow
async def test_incident_that_the_journal_lacks_is_still_explained(window: MainWindow, recorded: FakeCluster) -> None:
    _cluster, incident = await cut_off(None)
    show(window.view, recorded.monitor)
    await visit(window, incident)
    assert window.view.incident == incident
    assert window.view.now_ns == worst_time_ns(incident)


@pytest.mark.slow
async def test_opening_an_incident_draws_the_graphs_once(window: MainWindow) -> None:
    cluster, incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    QApplication.processEvents()
    charts = ensure_drawn(window.panels.charts)
    QApplication.processEvents()
    spy = QSignalSpy(charts.updated)
    window.view.navigator.open_incident(incident)
    QApplication.sendPostedEvents()
    assert spy.count() == 1
    assert [item.graph for item in charts.drawn] == charts.graphs


@pytest.mark.slow
async def test_side_panel_adds_incident_graph(window: MainWindow) -> None:
    cluster, _incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    charts = ensure_drawn(window.panels.charts)
    text = window.panels.why.text
    choose_action(window.commands["verdict.why"])
    assert charts.shown.keys == ["latency", "commit_rate"]
    assert "graph:commit_rate" not in links(text)
    click_link(text, "graph:lag")
    assert [graph.definition.key for graph in ensure_drawn(charts).graphs] == ["latency", "commit_rate", "lag"]
    assert "graph:lag" not in links(text)


@pytest.mark.slow
async def test_bar_band_and_marks_are_in_the_card(window: MainWindow) -> None:
    cluster, _incident = await cut_off(None)
    show(window.view, cluster.fake.monitor)
    await wait_for_timeline(window)
    charts = ensure_drawn(window.panels.charts)
    assert [marker.kind for marker in charts.drawn[0].style.markers] == ["election"]
    choose_action(window.commands["verdict.why"])
    QApplication.sendPostedEvents()
    style = charts.drawn[0].style
    plot_y = round(charts.drawn[0].area.center().y())
    (bar,) = [bar for bar in style.faults if bar.nodes]
    bar_y = lane_y(charts, bar.nodes[0])
    (band,) = [band for band in style.bands if band.outage]
    assert style.markers
    for at_ns, y, phrase in (
        (cluster.fake.now_ns - NS, bar_y, "is partitioned"),
        (band.since_ns, plot_y, band.text.capitalize()),
        *((marker.at_ns, plot_y, marker.text) for marker in style.markers),
    ):
        assert " ".join(phrase.split()) in " ".join(hover_text(charts, pixel_at_time(charts, at_ns / NS, y)).split())
    assert "partitioned" not in hover_text(charts, pixel_at_time(charts, bar.since_ns / NS - 3, bar_y))


@pytest.mark.slow
async def test_report_covers_incident_not_zoom(window: MainWindow, recorded: FakeCluster) -> None:
    show(window.view, recorded.monitor)
    (incident,) = recorded.monitor.state.open_incidents
    window.view.navigator.open_incident(incident, worst_time_ns(incident))
    assert window.panels.charts.range.selected is not None
    choose_action(window.commands["recording.report"])
    dialog = await wait_for_child(window, ExportDialog)
    assert dialog.range.label == "This incident"
    dialog.reject()


@pytest.mark.slow
async def test_incident_replaces_the_open_node_and_the_selected_event(
    window: MainWindow, recorded: FakeCluster
) -> None:
    show(window.view, recorded.monitor)
    (loss_event,) = events_of(await wait_until_written(recorded), "leader_lost")
    (incident,) = recorded.monitor.state.open_incidents
    card = window.panels.nodes.cards["node2"]
    await click_event(window, loss_event)
    click(card)
    window.view.navigator.open_incident(incident, worst_time_ns(incident))
    assert window.panels.why.isVisible() is True
    assert card.isChecked() is False
    assert window.view.nav_state.row is None


@pytest.mark.slow
async def test_why_follows_the_health_and_the_selected_time(window: MainWindow, live: FakeCluster) -> None:
    show(window.view, live.monitor)
    title = window.panels.side.title
    text = window.panels.why.text
    choose_action(window.commands["verdict.why"])
    await wait_for_timeline(window)
    assert title.text() == "Why the cluster is healthy"
    for node in NODES:
        live.phase(node, Phase.BACKOFF, Cause.TIMEOUT)
    live.wait(42)
    await wait_for_timeline(window)
    assert title.text() == "Why the health is unknown"
    assert ("What to do" in text.plain_text) is True
    click(window.panels.header.pause)
    assert close_title(window) == "Close selected time"
    await wait_for_timeline(window)
    assert title.text() == "Why the health was unknown"
    assert ("What to do" in text.plain_text) is False
    window.view.navigator.select_time(START_S * NS)
    await wait_for_timeline(window)
    assert title.text() == "Nothing was recorded"


async def test_copy_as_text_starts_with_the_summary(window: MainWindow, live: FakeCluster) -> None:
    advance_cluster(live, 30, nodes=("node1", "node2"))
    show(window.view, live.monitor)
    window.panels.show_why()
    clipboard = QGuiApplication.clipboard()
    clipboard.clear()

    (button,) = (item for item in window.panels.why.findChildren(QAbstractButton) if item.text() == "Copy as text")
    QTest.mouseClick(button, Qt.MouseButton.LeftButton)
    await until(lambda: bool(clipboard.text()))

    summary, advice, *_rest = clipboard.text().split("\n\n")
    title, *fields = summary.splitlines()
    assert title.startswith("node3 was not responding")
    labels = [field.partition(":")[0].removeprefix("- ") for field in fields]
    assert labels == ["Cluster", "When", "Impact", "Cause", "Status", "Monitoring coverage"]
    assert advice.startswith("What to do")


@pytest.mark.slow
async def test_shown_incident_ends_and_links_to_next(window: MainWindow, live: FakeCluster) -> None:
    advance_cluster(live, 30, nodes=("node1", "node2"))
    show(window.view, live.monitor)
    (first,) = live.monitor.state.open_incidents
    text = window.panels.why.text
    window.view.navigator.open_incident(first)
    await wait_for_timeline(window)
    advance_cluster(live, 120)
    advance_cluster(live, 30, nodes=("node1", "node3"))
    await wait_for_timeline(window)
    assert window.panels.why.title.startswith("node3 was not responding")
    assert "Impact on writes" in text.plain_text
    click_link(text, "incident:")
    assert (window.view.incident,) == live.monitor.state.open_incidents


@pytest.mark.slow
async def test_why_explains_headline_after_other_incident(window: MainWindow, live: FakeCluster) -> None:
    advance_cluster(live, 30, nodes=("node1", "node2"))
    show(window.view, live.monitor)
    window.view.navigator.open_incident(live.monitor.state.open_incidents[0])
    advance_cluster(live, 120)
    window.panels.show_why()
    assert window.panels.side.title.text() == "Why the cluster is healthy"


@pytest.mark.slow
async def test_open_incident_is_named_when_headline_changes(window: MainWindow, live: FakeCluster) -> None:
    advance_cluster(live, 30, nodes=("node1", "node2"))
    show(window.view, live.monitor)
    window.view.navigator.open_incident(live.monitor.state.open_incidents[0])
    live.wait(30)
    await wait_for_timeline(window)
    assert "node3" not in window.panels.header.headline.text
    assert window.panels.why.title.startswith("node3 ")


@pytest.mark.slow
async def test_latency_spike_has_labelled_band_but_no_bar(window: MainWindow, live: FakeCluster) -> None:
    for average_ms in (2, 2, 2, 2, 90, 90, 2):
        advance_cluster(live, 5)
        stats = {"count": 9, "avg_value_ms": average_ms, "min_value_ms": 1, "max_value_ms": 99}
        live.frame("node1", "latency", {"aggregated": {"append_entries": stats}})
    show(window.view, live.monitor)
    await wait_for_timeline(window)

    charts = ensure_drawn(window.panels.charts)
    plot_y = round(charts.drawn[0].area.center().y()) + 7  # beside the grid line
    inside = pixel_at_time(charts, live.now_s - 7, plot_y)
    outside = pixel_at_time(charts, live.now_s - 22, plot_y)
    picture = charts.grab().toImage()
    assert picture.pixel(inside) != picture.pixel(outside)
    assert "): 90" in hover_text(charts, inside)
    assert hover_text(charts, pixel_at_time(charts, live.now_s - 7, 8)).startswith("node1: leader")


async def test_why_with_one_gateway_finds_no_problem(window: MainWindow) -> None:
    fake = FakeCluster()
    fake.phase("node1", Phase.LIVE)
    fake.status("node1")
    show(window.view, fake.monitor)

    choose_action(window.commands["verdict.why"])
    await wait_for_timeline(window)

    text = window.panels.why.text.plain_text
    assert window.panels.side.title.text() == "No problem found"
    assert "What to do" not in text
    assert text.count("node3") == 1
