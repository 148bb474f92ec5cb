"""Tests for the status header: headline, connection controls, and pause and replay indicators."""

from pathlib import Path
from unittest import mock

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QEvent, QObject, QPoint
from PySide6.QtGui import QAccessible, QColor, QPaintEvent, QRegion
from PySide6.QtWidgets import QApplication, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.model.member_report import ListedMember
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.status.header import RECORDER_NOT_MUTED, Header, headline_of
from helios_desktop.qt.style import dimensions
from helios_desktop.qt.style.theme import DARK, LIGHT, apply_style_sheet
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.heading import Headline
from helios_desktop.qt.widgets.labels import Symbol
from helios_gateway.simulation.engine.faults import Add, Start, Stop
from helios_protocol.timestamps import DAY_NS, NS
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import FakeCluster, SpyMonitor
from tests.support.qt.fakes import show
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.user import click
from tests.support.recordings import advance_cluster, start_recorded_cluster, wait_until_written
from tests.tools.gallery.clusters import GalleryCluster
from tests.tools.gallery.states import EC2


@pytest.fixture
def header(qtbot: QtBot, view: ViewContext) -> Header:
    """Return a visible header."""
    header = Header(view)
    view.source_changed.connect(header.refresh)  # as the window does
    qtbot.addWidget(header)
    header.resize(1280, header.height())
    header.show()
    return header


def advance(fake: FakeCluster, seconds: int, *silent_nodes: str) -> None:
    """Advance time, sending a status every five seconds from all nodes except `silent_nodes`."""
    for second in range(seconds):
        fake.wait(1)
        if second % 5 == 4:
            for node in {"node1", "node2", "node3"} - set(silent_nodes):
                fake.status(node, commit=104_221 + round(fake.now_s))


@pytest.mark.slow
async def test_join_and_restart_never_show_unknown(header: Header, view: ViewContext) -> None:
    cluster = FakeDemoCluster()
    await cluster.run(20)
    show(view, cluster.fake.monitor)
    follower = next(node for node in cluster.cluster.members() if node != cluster.leader)

    headlines = []
    for fault in (Add(), Stop(follower), Start(follower)):
        await cluster.fault(fault)
        for _second in range(15):
            await cluster.run(1)
            header.refresh()
            headlines.append(header.headline.text)

    assert set(headlines) - {f"{cluster.leader} is leader, term 1"} == {"Healthy", f"{follower} is down"}


def test_healthy_headline(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    advance(live, 15)
    header.refresh()

    assert header.headline.text == "Healthy"
    assert header.headline.duration.startswith("for ")
    assert header.headline.sentence.startswith("node1 is leader. Writes work")
    assert header.accessibleName().startswith("Healthy")
    assert header.accessibleDescription() == header.headline.sentence
    assert "node1 is leader" in header.toolTip()
    assert not header.why.isVisible()
    assert header.badge.text() == "DEMO"


def test_headline_duration() -> None:
    """The duration is measured up to the displayed time, and omitted if the start is unknown."""
    health = ClusterHealth(Health.DEGRADED, "node3 is unreachable", since_ns=50 * NS)

    assert headline_of(ClusterState(), health, None, 60 * NS).duration == "10\xa0s"
    assert headline_of(ClusterState(), replace(health, since_ns=None), None, 60 * NS).duration == ""


def test_lost_connection_shows_next_attempt(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)

    for node in ("node1", "node2", "node3"):
        retry_ns = live.now_ns + 90 * NS
        live.phase(node, Phase.BACKOFF, Cause.TIMEOUT, attempt=4, retry_at_ns=retry_ns)
    live.wait(42)
    header.refresh()

    assert header.headline.text == "Lost connection to all nodes"
    assert header.headline.duration == "42\xa0s"
    assert "Write status unknown." in header.headline.sentence
    assert header.reconnect.isVisible()
    assert header.wait.text() == "Attempt 5 in 48\xa0s"


def test_buttons_do_not_clip_connection_advice(header: Header, view: ViewContext) -> None:
    fake = FakeCluster("https://gateway.example.com:8443")
    fake.phase("gateway.example.com:8443", Phase.BACKOFF, Cause.REFUSED, attempt=4, retry_at_ns=fake.now_ns + 9 * NS)
    show(view, fake.monitor)
    QApplication.processEvents()

    sentence = header.heading.sentence
    assert header.edit.isVisible()
    assert header.headline.sentence.endswith("is running.")
    assert sentence.width() >= sentence.sizeHint().width()
    assert header.edit.mapTo(header, header.edit.rect().bottomLeft()).y() <= sentence.mapTo(header, QPoint()).y()


def test_wrong_password_offers_sign_in(header: Header, view: ViewContext, fake: FakeCluster) -> None:
    for node in ("node1", "node2"):
        fake.phase(node, Phase.REJECTED, Cause.BAD_CREDENTIALS)

    show(view, fake.monitor)
    header.refresh()

    assert header.log_in.isVisible()
    assert not header.reconnect.isVisible()
    assert not header.wait.isVisible()


def test_height_is_constant(header: Header, view: ViewContext, live: FakeCluster) -> None:
    heights = {header.height()}

    for theme in (DARK, LIGHT):
        view.set_appearance(theme, TimeStyle.LOCAL)
        show(view, live.monitor)
        header.refresh()
        heights.add(header.height())
    live.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    header.refresh()

    assert heights | {header.height()} == {90}


@pytest.mark.parametrize("width", [640, 700, 800])
def test_paused_time_fits_narrow_window(header: Header, view: ViewContext, live: FakeCluster, width: int) -> None:
    show(view, live.monitor)
    view.navigator.pause()

    header.resize(width, header.height())
    QApplication.processEvents()

    assert header.time.text() == "22:13:20"
    assert ":" in header.live.text()
    assert header.live.width() == header.live.sizeHint().width()


def test_pause_freezes_headline(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    advance(live, 30)
    view.show_periods(())
    view.navigator.pause()
    header.refresh()
    paused_headline = header.headline

    live.wait(60)
    header.refresh()
    assert header.headline == paused_headline
    assert header.time.text().startswith("as of ")
    assert header.live.text() == "Now: Unknown"

    view.navigator.go_live()
    header.refresh()
    assert header.headline.text == "Unknown"


class PaintSpy(QObject):
    """Event filter that accumulates a widget's repainted region."""

    def __init__(self) -> None:
        super().__init__()
        self.region = QRegion()

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Record the region of each paint event."""
        if isinstance(event, QPaintEvent):
            self.region += event.region()
        return False


@pytest.mark.slow
async def test_replay_repaints_top_bar(header: Header, view: ViewContext, tmp_path: Path) -> None:
    """Switching to a replay repaints the bar even if the health status is unchanged."""
    fake = await start_recorded_cluster(tmp_path / "calm.journal")
    fake.go_live()
    advance(fake, 40)
    replay = await open_replay(await wait_until_written(fake), fake.monitor.config)
    show(view, fake.monitor)
    header.refresh()
    QApplication.processEvents()
    paint_spy = PaintSpy()
    header.installEventFilter(paint_spy)

    show(view, None)
    show(view, replay)
    header.refresh()
    QApplication.processEvents()

    assert header.badge.text() == "DEMO RECORDING"
    assert paint_spy.region.contains(QPoint(header.width() // 2, 2))
    assert not header.live.isVisible()

    show(view, fake.monitor)
    assert header.live.isVisible()
    await fake.monitor.close_recording()


def test_unverified_tls_shows_warning(header: Header, view: ViewContext) -> None:
    for skips_verify in (True, False):
        config = ClusterConfig(
            "Test", (parse_address("etcds://one"),), Credentials(), tls=Tls(skips_verify=skips_verify)
        )

        show(view, SpyMonitor(config, lambda: NS))
        assert header.insecure.isVisible() is skips_verify


def test_headline_omits_shared_domain() -> None:
    names = [f"ip-10-0-{number}.eu-west-1.compute.internal" for number in (1, 2)]
    state = ClusterState(members={name: ListedMember(name) for name in names})
    health = ClusterHealth(headline=f"{names[0]} is down", detail=f"Writes work on {names[1]}.")

    headline = headline_of(state, health, None, 0)

    assert headline == Headline(text="ip-10-0-1 is down", duration="", sentence="Writes work on ip-10-0-2.", warning="")


async def test_shared_domain_is_shown_once(header: Header, view: ViewContext) -> None:
    cluster = GalleryCluster(*EC2)
    await cluster.run(12)

    show(view, cluster.fake.monitor)

    assert header.domain.text() == "*.eu-west-1.compute.internal"
    assert "compute" not in header.headline.sentence


def test_new_cluster_shows_connecting(header: Header, view: ViewContext) -> None:
    show(view, SpyMonitor(ClusterConfig("Test", (parse_address("etcd://one"),), Credentials()), lambda: NS))

    assert header.live.text() == "Connecting"


def test_headline_accessibility(
    header: Header, view: ViewContext, live: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The headline scales with the system font and is exposed to screen readers."""
    monkeypatch.setattr(dimensions, "text_scale", lambda: 1.5)

    show(view, live.monitor)
    header.resize(1300, header.height())

    title = header.heading.title
    assert title.font().pixelSize() == 42
    assert header.height() == 135
    assert QAccessible.queryAccessibleInterface(title).text(QAccessible.Text.Name) == header.headline.text


def background_of(header: Header, part: QWidget) -> QColor:
    """Return the colour behind the text of a part of the header."""
    QApplication.sendPostedEvents()
    return header.grab().toImage().pixelColor(part.mapTo(header, QPoint(3, part.height() // 2)))


def test_paused_top_bar_differs_from_live(header: Header, view: ViewContext, live: FakeCluster) -> None:
    stop = ToolButton("Stop the leader")
    pause = header.pause
    header.add_demo_buttons(ToolButton("Inject faults"), stop)
    apply_style_sheet(header, DARK)
    view.time_changed.connect(header.refresh)
    show(view, live.monitor, FakeDemo())
    advance(live, 30, "node3")

    click(pause)
    assert pause.text() == "Go live"
    assert pause.toolTip() == ""
    assert header.time.isVisible()
    assert not stop.isVisible()
    assert background_of(header, header.cluster) == DARK.accent_fill
    assert background_of(header, pause) == DARK.on_accent
    assert header.live.toolTip().startswith("Now: node3 is not responding.")
    assert header.live.property("health") == Health.DEGRADED

    advance(live, 30)
    click(pause)
    assert pause.text() == "Pause"
    assert not pause.icon().isNull()
    assert "Recording continues" in pause.toolTip()
    assert not header.time.isVisible()
    assert stop.isVisible()
    assert background_of(header, header.cluster) == background_of(header, header.live) != DARK.accent_fill
    assert "Nothing is recorded." in header.live.toolTip()
    assert header.live.property("health") == Health.HEALTHY

    show(view, None)
    assert not stop.isVisible()


def test_paused_time_shows_date_after_midnight(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    view.navigator.pause()
    header.refresh()
    assert header.time.text() == "as of 22:13:20"
    assert "2023-11-14 22:13:20.000 UTC" in header.time.toolTip()

    live.now_s += 2 * 3_600
    header.refresh()
    assert "14" in header.time.text()


def test_unrecorded_time_hides_health_symbol(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    (symbol,) = header.heading.findChildren(Symbol)
    assert symbol.isVisible()

    view.navigator.select_time(live.now_ns - 60 * NS)
    header.refresh()

    assert header.headline.text == "Nothing was recorded"
    assert not symbol.isVisible()


def test_lost_member_offers_why_not_reconnect(header: Header, view: ViewContext, live: FakeCluster) -> None:
    live.phase("node3", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    advance(live, 30, "node3")

    show(view, live.monitor)

    assert header.why.isVisible()
    assert not header.reconnect.isVisible()


def test_new_leader_is_announced_once(header: Header, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    for node in ("node2", "node1", "node3"):
        live.status(node, leader="node2", term=9, commit=10**6)

    with mock.patch("helios_desktop.qt.status.header.announce") as announce:
        header.refresh()
        header.refresh()

    announce.assert_called_once()
    assert "node2 is leader" in announce.call_args.args[1]


def test_one_gateway_becomes_available_in_place(header: Header, view: ViewContext) -> None:
    fake = FakeCluster()
    fake.phase("node1", Phase.LIVE)
    fake.status("node1")
    show(view, fake.monitor)
    symbol = header.heading.findChild(Symbol)
    assert symbol is not None
    QApplication.processEvents()
    ring = symbol.pixmap().toImage()
    title_x = header.heading.title.x()
    assert header.headline.text == "node1 is leader, term 4"
    assert not header.why.isVisible()

    advance(fake, 5, "node2", "node3")
    fake.tick()
    header.refresh()
    QApplication.processEvents()

    assert header.headline.text == "Available"
    assert symbol.pixmap().toImage() != ring
    assert header.heading.title.x() == title_x
    assert not header.why.isVisible()


def test_unmute_button_adapts_to_room(header: Header, view: ViewContext, live: FakeCluster) -> None:
    button = header.unmute
    show(view, live.monitor)
    assert not button.isVisible()

    header.show_mute(live.now_ns + DAY_NS)
    assert button.text() == "Alerts muted until 15 Nov 22:13"

    header.show_mute(live.now_ns + 600 * NS)
    assert button.isVisible()
    assert "Alerts are muted until 22:23. Click to unmute them." in button.toolTip()
    for width, text in ((800, ""), (1000, "until 22:23"), (1280, "Alerts muted until 22:23")):
        header.resize(width, header.height())
        assert button.text() == text
        assert button.accessibleName() == "Alerts muted until 22:23"
        assert not button.icon().isNull()

    view.navigator.pause()
    assert button.text() == "until 22:23"

    header.show_mute(None)
    assert not button.isVisible()


def test_mute_does_not_cover_recorder(
    header: Header, view: ViewContext, live: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(SpyMonitor, "is_relayed", True)
    show(view, live.monitor)

    header.show_mute(live.now_ns + 600 * NS)

    assert header.unmute.text() == "Muted only here until 22:23"
    assert RECORDER_NOT_MUTED in header.unmute.toolTip()


async def test_replay_has_no_live_controls(
    header: Header, view: ViewContext, live: FakeCluster, tmp_path: Path
) -> None:
    path = tmp_path / "calm.journal"
    fake = await start_recorded_cluster(path)
    fake.go_live()
    await fake.monitor.close_recording()
    show(view, live.monitor)
    header.show_mute(live.now_ns + 600 * NS)

    show(view, await open_replay(path, fake.monitor.config))
    assert not header.unmute.isVisible()
    assert not header.live.isVisible()
    assert header.badge.text() == "DEMO RECORDING"

    view.navigator.select_range((fake.now_s - 60, fake.now_s))
    assert header.pause.text() == "Reset zoom"

    click(header.pause)
    assert header.pause.text() == "Close recording"

    click(header.pause)
    assert header.unmute.isVisible()


@pytest.mark.parametrize(("colour", "fill"), [("#336699", QColor("#336699")), ("", DARK.band(Health.UNKNOWN).badge)])
def test_production_badge_is_filled(header: Header, view: ViewContext, colour: str, fill: QColor) -> None:
    config = ClusterConfig("Test", (parse_address("etcd://one"),), Credentials(), environment="PROD", colour=colour)

    show(view, SpyMonitor(config, lambda: NS))

    assert header.badge.text() == "PROD"
    assert background_of(header, header.badge) == fill


def test_warning_never_displaces_explanation(header: Header, view: ViewContext, live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node2", "error", {"error": "The disk is nearly full, so the next snapshot may fail"})
    header.resize(640, header.height())
    show(view, live.monitor)
    QApplication.sendPostedEvents()

    heading = header.heading
    assert heading.warning.text().startswith("node2 reported an error at 22:13:21: The disk")
    assert heading.warning.is_cut
    assert heading.sentence.isVisible()
    assert not heading.sentence.is_cut


def test_recent_connection_loss_waits_for_status(header: Header, view: ViewContext, live: FakeCluster) -> None:
    """The remaining connection has eleven seconds after the latest loss to deliver a status."""
    live.phase("node2", Phase.BACKOFF, Cause.TIMEOUT, attempt=1)
    live.wait(5)
    live.phase("node3", Phase.BACKOFF, Cause.TIMEOUT, attempt=1)
    live.wait(11)
    show(view, live.monitor)
    assert header.headline == Headline(
        "Lost connection to node2 and node3", "11\xa0s", "Connection timed out. Waiting for status updates."
    )

    live.wait(1)
    header.refresh()
    assert header.headline.text == "Unknown"
    assert header.headline.sentence == "node2: Connection timed out. Write status unknown."


def test_silence_during_outage_shows_last_report(header: Header, view: ViewContext, live: FakeCluster) -> None:
    for node in ("node1", "node2"):
        live.phase(node, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    advance_cluster(live, 11, leader="", term=5, nodes=("node3",))
    live.wait(10)
    show(view, live.monitor)
    assert header.headline.text == "No node is responding"
    assert header.headline.sentence == "node3 could not write at the last report, 22:13:31."

    live.phase("node3", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    header.refresh()
    assert header.headline.text == "Lost connection to all nodes"


@pytest.mark.parametrize("first_leader", ["node1", ""], ids=["no_outage", "ended_outage"])
def test_silence_during_split_brain_claims_no_outage(live: FakeCluster, first_leader: str) -> None:
    advance_cluster(live, 10, leader=first_leader, term=5)
    for period in range(2):
        for node, leader in (("node1", "node1"), ("node3", "node1"), ("node2", "node2")):
            live.status(node, leader=leader, term=6, commit=200_000 + period)
        live.wait(5)
    live.wait(5)
    state = live.monitor.state

    headline = headline_of(state, state.health, None, live.now_ns, TimeStyle.UTC)

    assert headline.sentence == "The cluster was critical at the last report, 22:13:35."
