"""Gateway suggestions derive from untrusted peer addresses and node IDs."""

import pytest
from msgspec.json import encode
from PySide6.QtCore import QPoint
from PySide6.QtWidgets import QApplication, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import NodeState
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.qt.connect.config_builder import guess_gateway
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.window.gateway_offer import GatewayDialog, GatewayOffer
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show, view_of
from tests.support.qt.user import click, fill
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
def offer(view: ViewContext) -> GatewayOffer:
    return GatewayOffer(view)


@pytest.fixture
def parent(qtbot: QtBot) -> QWidget:
    widget = QWidget()
    qtbot.addWidget(widget)
    widget.show()
    return widget


def open_dialog(offer: GatewayOffer, parent: QWidget) -> GatewayDialog:
    offer.ask(parent)
    QApplication.processEvents()
    (dialog,) = parent.findChildren(GatewayDialog)
    return dialog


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


@pytest.mark.parametrize(
    ("addresses", "is_simulated", "asks"), [("a", False, True), ("ab", False, False), ("a", True, False)]
)
def test_gateway_prompt_needs_real_cluster_and_attempts(
    qtbot: QtBot, addresses: str, is_simulated: bool, asks: bool
) -> None:
    fake = FakeCluster(*(f"http://{host}:8080" for host in addresses))
    fake.phase("a:8080", Phase.LIVE)
    status = encode({"type": "status", "data": EXAMPLES["status"], "simulated": is_simulated}).decode()
    fake.see(Observation("a:8080", 1, fake.now_ns, Kind.FRAME, status))
    assert bool(GatewayOffer(view_of(fake)).guesses()) is asks


@pytest.mark.parametrize(("dead_hosts", "asks"), [("b", True), ("bc", False)])
def test_silent_address_counts_as_one_member(qtbot: QtBot, dead_hosts: str, asks: bool) -> None:
    fake = FakeCluster("http://a:8080", *(f"http://{host}:8080" for host in dead_hosts))
    for host in dead_hosts:
        fake.phase(f"{host}:8080", Phase.BACKOFF, Cause.REFUSED)
    fake.phase("a:8080", Phase.LIVE)
    fake.frame("a:8080", "status", EXAMPLES["status"])
    assert bool(GatewayOffer(view_of(fake)).guesses()) is asks


def test_guesses_are_added_as_they_were_shown(
    qtbot: QtBot, offer: GatewayOffer, parent: QWidget, fake: FakeCluster
) -> None:
    dialog = open_dialog(offer, parent)

    add_peer(fake, "evil")

    with qtbot.waitSignal(offer.accepted) as signal:
        click(dialog.add)
    assert signal.args == [SUGGESTIONS]


def test_guesses_are_fully_visible(offer: GatewayOffer, parent: QWidget, fake: FakeCluster) -> None:
    host = "node4.raft.production.example.com.and.a.long.way.further.on.it.ends.with.evil.test"
    add_peer(fake, host)
    dialog = open_dialog(offer, parent)
    field = dialog.fields["node4"]

    texts = set()
    for width in range(1200, 400, -25):
        dialog.resize(width, dialog.height())
        field.end(False)
        field.grab()  # the field scrolls to the cursor when it is painted
        assert field.cursorPositionAt(QPoint(0, 10)) == 0
        texts.add(field.text())

    assert texts == {f"http://{host}:8080", ""}
    assert dialog.addresses == SUGGESTIONS


def test_no_guess_is_scrolled_out_of_view(offer: GatewayOffer, parent: QWidget, fake: FakeCluster) -> None:
    fake.frame("gw:8080", "status", EXAMPLES["status"] | {"peers": [f"node{number}" for number in range(2, 60)]})

    dialog = open_dialog(offer, parent)

    assert len(dialog.fields) > 1
    assert all(field.visibleRegion().boundingRect() == field.rect() for field in dialog.fields.values())


@pytest.mark.parametrize("text", ["mine:8080", ""])
def test_typed_text_is_preserved(offer: GatewayOffer, parent: QWidget, text: str) -> None:
    dialog = open_dialog(offer, parent)
    fill(dialog.fields["node2"], text)

    dialog.resize(900, dialog.height())

    assert dialog.fields["node2"].text() == text


def test_other_cluster_closes_the_dialog(offer: GatewayOffer, parent: QWidget, view: ViewContext) -> None:
    dialog = open_dialog(offer, parent)
    assert dialog.isVisible()

    show(view, partial_cluster("other:8080").monitor)

    assert not dialog.isVisible()
