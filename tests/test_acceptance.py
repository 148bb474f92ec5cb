"""Acceptance tests: launch the app, run the demo, connect to a gateway, and export the timeline.

Read these first. They drive the real window with mouse and keyboard, and talk to a gateway over real sockets.
`SpecServer` sends the example messages from the Helios WebSocket guide.
"""

import csv
import errno
import json
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import Mock

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.export.formats import Format
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt.app.cluster_manager import ClusterManager
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.subscriptions.toggles import TopicSwitch
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.topics import Topic
from tests.support.qt.app import export, open_window, plain, program_in, timeline
from tests.support.qt.user import choose, click, fill, opened, press
from tests.support.spec_server import EXAMPLES, PASSWORD, TIMESTAMP, USERNAME, SpecServer, spec_server
from tests.support.waiting import until


@pytest.fixture
async def program(tmp_path: Path) -> AsyncIterator[ClusterManager]:
    """Run the app's backend in a temporary folder, without a keyring."""
    program = program_in(tmp_path)
    yield program
    await program.fleet.end()


@pytest.fixture
async def host(qapp: QApplication, program: ClusterManager, tmp_path: Path) -> AsyncIterator[WindowHost]:
    """Open the main window, `host.window`, on its start page."""
    layout = QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)
    async with open_window(qapp, program, layout, tmp_path) as host:
        yield host


@pytest.fixture
async def guide(host: WindowHost) -> AsyncIterator[SpecServer]:
    """Connect to the guide's server, as a user does."""
    window = host.window
    async with spec_server() as server:
        click(window.start_page.connect_)
        dialog = await opened(window, ConnectDialog)
        form = dialog.form
        for field, text in ((form.address, server.url), (form.username, USERNAME), (form.password, PASSWORD)):
            fill(field, text)
        click(dialog.accept_button)
        await until(lambda: window.panels.header.headline.text == "node1 is leader in term 5")
        yield server


def details(window: MainWindow, node: str) -> str:
    click(window.panels.nodes.cards[node])
    window.throttle.refresh()
    return plain(window.panels.node.text.toPlainText())


async def push_examples(guide: SpecServer, window: MainWindow) -> None:
    changes: dict[str, dict[str, object]] = {
        "peer_change": {"peers": ["node2", "node3", "node4"]},
        "state_change": {"term": 6},
    }
    for message_type, data in EXAMPLES.items():
        # The regular status can be sent during any `await`, and must never contradict an earlier message.
        guide.status |= changes.get(message_type, {})
        await guide.push(message_type, data)
    await until(lambda: window.panels.header.headline.text == "node1 is leader in term 6")


async def test_launch_offers_the_demo_and_a_connection(host: WindowHost) -> None:
    window = host.window
    await until(lambda: window.start_page.headline[0] == "Helios Desktop")
    assert window.start_page.demo.isVisible()
    assert window.start_page.connect_.isVisible()
    press(window, "Ctrl+Q")
    await window.wait_closed()


async def test_demo_shows_a_healthy_cluster_and_its_failover(host: WindowHost, program: ClusterManager) -> None:
    window = host.window
    panels = host.window.panels
    program.demo_options = DemoOptions(seed=1, speed=5)
    click(window.start_page.demo)
    await until(lambda: panels.header.headline.text == "Healthy")
    await until(lambda: len(panels.charts.graphs[0].lines) == 2)
    assert panels.charts.graphs[0].definition.title == "Latency p99"
    leader = window.view.health.leader
    click(panels.demo.leader)
    await until(lambda: panels.header.headline.text == f"{leader} is down")
    await until(lambda: f"{leader}, the leader, is down" in timeline(window))
    await until(lambda: f"{window.view.health.leader} became leader" in timeline(window))


async def test_connect_shows_each_field_of_each_message(guide: SpecServer, host: WindowHost) -> None:
    window = host.window
    panels = host.window.panels
    assert "The state of node2 and node3 is unknown." in panels.header.headline.sentence
    await push_examples(guide, window)
    await until(lambda: "became leader, term 6" in timeline(window))
    for row in (
        "node1 took a snapshot at index 1000: 1.05 MB in 150 ms",
        "node4 was added to the cluster (address localhost:8004)",
        "node1 reported an error: Failed to retrieve cluster status",
    ):
        assert row in timeline(window)
    assert "stopped" not in timeline(window)

    await until(lambda: bool(panels.charts.graphs[0].lines))
    latency = panels.charts.graphs[0]
    assert {line.line.name: line.last[1] for line in latency.lines} == {"avg": 2.5, "min": 1, "max": 10}
    assert "append_entries" in latency.definition.title
    metric = "metric:counter:request_count"
    await until(lambda: metric in panels.charts.selection.graphs)
    assert "Total number of requests" in panels.charts.selection.graphs[metric].definition.caption

    assert list(panels.nodes.cards) == ["node1", "node2", "node3", "node4"]
    assert "localhost:8004" in panels.nodes.cards["node4"].card.text
    shown = details(window, "node1")
    for value in (
        "Role Leader",
        "Term 6",
        "Commit index 1 000",
        "Last applied 1 000",
        "Uptime 1 d",
        "Total uptime 5 d",
        "Sessions 5",
        "Snapshot at 1 000 (term 5, 1.05 MB)",
        "append_entries avg 2.5 ms, min 1 ms, max 10 ms; 1 000 RPCs",
        "request_count 1 500 (counter) Total number of requests",
    ):
        assert value in shown


async def test_subscription_toggle_reaches_the_server(guide: SpecServer, host: WindowHost) -> None:
    click(host.window.panels.header.subscriptions)
    click(next(row for row in host.window.findChildren(TopicSwitch) if row.accessibleName() == "Latency"))
    wanted = {topic.value: topic is not Topic.LATENCY for topic in Topic}
    await until(lambda: guide.subscriptions[-1][1] == wanted)


async def test_export_has_each_field_of_each_message(guide: SpecServer, host: WindowHost, tmp_path: Path) -> None:
    window = host.window
    await push_examples(guide, window)

    _meta, *events = map(json.loads, (await export(window, Format.EVENTS, tmp_path / "a.jsonl")).splitlines())
    exported = {event["type"]: event for event in reversed(events)}
    for message_type, data in EXAMPLES.items():
        assert exported[message_type]["timestamp"] == TIMESTAMP
        assert exported[message_type]["data"].items() >= data.items()

    log = await export(window, Format.LOG, tmp_path / "a.log")
    logged = {message["type"]: message for message in (json.loads(line[20:]) for line in log.splitlines()[::-1])}
    assert {message_type: logged[message_type]["data"] for message_type in EXAMPLES} == EXAMPLES
    assert logged["state_change"]["node"] == "node1"

    rows = csv.DictReader((await export(window, Format.CSV, tmp_path / "a.csv")).splitlines())
    summaries = {row["type"]: plain(row["summary"]) for row in rows}
    assert summaries.keys() >= EXAMPLES.keys()
    assert summaries["state_change"] == "node1 became leader, term 6"


async def test_disconnect_closes_the_socket_until_reconnect(guide: SpecServer, host: WindowHost) -> None:
    window = host.window
    choose(window, "Cluster", "Disconnect")
    await until(lambda: not guide.sockets)
    await until(lambda: window.panels.header.headline.text == "Disconnected")
    click(window.panels.header.reconnect)
    await until(lambda: len(guide.sockets) == 1)


async def test_demo_without_a_port_says_why(host: WindowHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket.socket, "listen", Mock(side_effect=OSError(errno.EMFILE, "Too many open files")))
    click(host.window.start_page.demo)
    await until(host.window.panels.banner.isVisible)
    assert host.window.panels.banner.text.startswith("The demo cluster cannot start: ")
