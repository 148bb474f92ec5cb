"""Gateway suggestions derive from untrusted peer addresses and node IDs."""

import pytest
from PySide6.QtCore import QPoint
from PySide6.QtGui import QEnterEvent
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import NodeState
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.qt.connect.config_builder import guess_gateway
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.window.banner import Banner
from tests.support.fakes import FakeCluster, show, view_of
from tests.support.qt.user import fill, leave
from tests.support.spec_server import EXAMPLES

SUGGESTIONS = "http://gw:8081, http://gw:8082"


def partial_cluster(gateway: str) -> FakeCluster:
    fake = FakeCluster(f"http://{gateway}")
    fake.phase(gateway, Phase.LIVE)
    fake.frame(gateway, "status", EXAMPLES["status"])
    return fake


def add_peer(fake: FakeCluster, host: str) -> None:
    fake.frame("gw:8080", "peer_change", {"event_type": "added", "peer_id": "node4", "peer_address": f"{host}:7000"})


@pytest.fixture
def fake() -> FakeCluster:
    return partial_cluster("gw:8080")


@pytest.fixture
def view(fake: FakeCluster) -> ViewContext:
    return view_of(fake)


@pytest.fixture
def banner(qtbot: QtBot, view: ViewContext) -> Banner:
    banner = Banner(view)
    qtbot.addWidget(banner)
    banner.resize(1280, 40)
    banner.refresh()
    QApplication.processEvents()
    leave(banner)  # the window may have opened under the pointer
    return banner


@pytest.mark.parametrize(
    "host",
    [
        "10.0.0.4    evil",
        "good,evil",
        "good\n",
        "good@evil",
        "evil/good",
        "evil:80",
        "good..evil",
        "-evil",
        "g\N{CYRILLIC SMALL LETTER O}od",
        "\N{KELVIN SIGN}afka",
        "good\N{RIGHT-TO-LEFT OVERRIDE}live",
        "fe80::1%a], evil [b",
        "010.0.0.4",
        "0x7f000042",
        pytest.param("a" * 64, id="long-label"),
        pytest.param("a." * 127 + "a", id="long-name"),
    ],
)
def test_invalid_host_is_not_suggested(host: str) -> None:
    assert guess_gateway(parse_address("gw:8080"), "node1", NodeState("node2", address=f"{host}:7000")) == ""
    assert guess_gateway(parse_address("node1:8080"), "node1", NodeState(host)) == ""


def test_suggestions_are_fully_visible(banner: Banner, fake: FakeCluster) -> None:
    host = "node4.raft.production.example.com.evil.test"
    add_peer(fake, host)
    banner.refresh()
    field = banner.addresses

    texts = set()
    for width in range(2000, 600, -25):
        banner.resize(width, 40)
        field.end(False)
        field.grab()  # the field scrolls to the cursor when it is painted
        assert field.cursorPositionAt(QPoint(0, 10)) == 0
        texts.add(field.text())

    assert {f"{SUGGESTIONS}, http://{host}:8080", SUGGESTIONS} <= texts
    assert host not in field.text()


@pytest.mark.parametrize("text", ["mine:8080", "", SUGGESTIONS])
def test_typed_text_is_preserved(banner: Banner, fake: FakeCluster, text: str) -> None:
    fill(banner.addresses, text)
    leave(banner)

    add_peer(fake, "evil")
    banner.refresh()
    banner.resize(1500, 40)

    assert banner.addresses.text() == text


def test_other_cluster_resets_field(banner: Banner, view: ViewContext) -> None:
    fill(banner.addresses, "mine:8080")

    show(view, partial_cluster("other:8080").monitor)

    assert banner.addresses.text() == "http://other:8081, http://other:8082"


def test_hover_freezes_suggestions(banner: Banner, fake: FakeCluster) -> None:
    position = banner.add.geometry().center()
    QApplication.sendEvent(banner.windowHandle(), QEnterEvent(position, position, banner.mapToGlobal(position)))
    add_peer(fake, "new")
    banner.refresh()
    assert banner.addresses.text() == SUGGESTIONS

    leave(banner)
    banner.refresh()
    assert banner.addresses.text() == f"{SUGGESTIONS}, http://new:8080"
