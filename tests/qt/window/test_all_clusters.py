"""Several open clusters: the page with all of them, the menu, the rail, and the wall display of one."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.health import Health
from helios_desktop.core.config.saved_clusters import Profile
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.clusters.open_clusters import short_names
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.wall import axis_ticks
from helios_gateway.simulation.engine.faults import Stop
from tests.qt.recordings import Until, open_recorder
from tests.qt.scene import FakeHost, Story
from tests.qt.simulated import SimulatedStory

STAGING = Profile(id="stage", name="staging", addresses=("https://s.example.com",), environment="STAGE")


def name(opened: OpenCluster, text: str) -> OpenCluster:
    opened.target = replace(opened.target, name=text)
    return opened


@pytest.fixture
async def window(qapp: QApplication, host: FakeHost, settings: QSettings, live: Story) -> AsyncIterator[MainWindow]:
    """Give a window that shows the first of two open clusters: it is healthy, the other one is unknown."""
    host.profiles.save(STAGING)
    name(host.open(live), "shop-prod")
    name(host.open(Story()), "shop-etcd")
    made = MainWindow(host, qapp, settings, theme=DARK)
    made.resize(1440, 900)
    made.show_monitor(live.monitor)
    made.show()
    yield made
    made.close()
    await made.shut_down()
    made.deleteLater()


# The page with all clusters


async def degraded(host: FakeHost, recorder: Recorder | None = None) -> OpenCluster:
    """Open a cluster that lost a follower."""
    made = SimulatedStory(recorder=recorder)
    await made.run(20)
    await made.fault(Stop(next(node for node in made.cluster.members() if node != made.leader)))
    await made.run(40)
    return name(host.open(made.story), "bank")


async def test_worst_cluster_comes_first_and_says_what_its_header_would(window: MainWindow, host: FakeHost) -> None:
    await degraded(host)
    window.commands["clusters.all"].trigger()
    page = window.all_clusters
    assert window.pages.currentWidget() is page
    assert not window.panels.header.isVisible()
    bank, etcd, prod = (card.summary for card in page.cards.values())
    assert (bank.name, bank.level) == ("bank", Health.DEGRADED)
    assert "is unreachable" in bank.headline.text
    assert bank.nodes[0].is_lost
    assert (etcd.name, etcd.level) == ("shop-etcd", Health.UNKNOWN)
    assert (prod.name, prod.headline.text) == ("shop-prod", "Healthy")


async def test_click_on_a_card_opens_the_cluster(window: MainWindow, host: FakeHost) -> None:
    window.show_all_clusters()
    second = host.opened[1]
    window.all_clusters.cards[second].click()
    assert host.asked == [("show", second)]
    assert window.pages.currentWidget() is window.panels
    assert window.panels.header.isVisible()


async def test_same_command_leads_back(window: MainWindow) -> None:
    window.show_all_clusters()
    window.show_all_clusters()
    assert window.pages.currentWidget() is window.panels


async def test_incidents_of_all_clusters_are_listed_and_lead_to_their_events(
    window: MainWindow, host: FakeHost, tmp_path: Path
) -> None:
    # Numbers of recorded events do not fit into the `int` of a signal.
    bank = await degraded(host, await open_recorder(tmp_path / "bank.journal"))
    window.show_all_clusters()
    (row,) = window.all_clusters.incidents
    assert row.accessibleName().startswith("bank: node")
    chosen: list[int] = []
    window.all_clusters.event_chosen.connect(lambda _opened, number: chosen.append(number))
    row.click()
    assert host.asked == [("show", bank)]
    monitor = bank.monitor
    assert monitor is not None
    assert [type(monitor.log[number].body).__name__ for number in chosen] == ["Incident"]
    await monitor.close_recording()


async def test_closed_cluster_loses_its_card(window: MainWindow, host: FakeHost) -> None:
    window.show_all_clusters()
    host.opened = host.opened[:1]
    window.pacer.refresh()
    assert [card.summary.name for card in window.all_clusters.cards.values()] == ["shop-prod"]


# The menu below the name of the cluster


async def test_menu_lists_open_clusters_with_their_state_and_then_saved_ones(
    window: MainWindow, host: FakeHost
) -> None:
    menu = window.clusters.menu(window, window.commands, window.menuBar().actions(), DARK)
    texts = [action.text() for action in menu.actions() if not action.isSeparator()]
    assert texts[0] == "shop-prod\tHealthy"
    assert texts[1].startswith("shop-etcd\t")
    assert "staging\thttps://s.example.com" in texts
    assert texts[-4:] == ["&Cluster", "&View", "&Go", "&Help"]
    menu.actions()[1].trigger()
    assert host.asked == [("show", host.opened[1])]


async def test_cluster_of_the_window_closes(window: MainWindow, host: FakeHost, until: Until) -> None:
    first = host.opened[0]
    window.commands["cluster.close"].trigger()
    await until(lambda: bool(host.asked))
    assert host.asked == [("close", first)]


# The rail


async def test_rail_is_shown_in_a_wide_window_with_several_clusters(window: MainWindow, host: FakeHost) -> None:
    assert window.rail.isVisible()
    first, second = window.rail.buttons.values()
    assert (first.text(), second.text()) == ("prod", "etcd")
    assert first.accessibleName() == "shop-prod: Healthy"
    second.click()
    assert host.asked == [("show", host.opened[1])]
    host.opened = host.opened[:1]
    window.pacer.refresh()
    assert not window.rail.isVisible()


async def test_rail_needs_a_wide_window(window: MainWindow) -> None:
    window.resize(1280, 800)
    window.pacer.refresh()
    assert not window.rail.isVisible()


@pytest.mark.parametrize(
    ("names", "short"),
    [
        (["shop-prod", "shop-etcd"], ["prod", "etcd"]),
        (["shop-prod", "bank-prod"], ["shop-prod", "bank-prod"]),
        (["a", "b"], ["a", "b"]),
        (["shop-prod"], ["shop-prod"]),
        (["shop-", "shop-a"], ["shop-", "shop-a"]),
    ],
)
def test_short_names_leave_out_what_all_have_in_common(names: list[str], short: list[str]) -> None:
    assert short_names(names) == short


async def test_space_does_not_pause_a_cluster_behind_the_page_with_all_clusters(window: MainWindow) -> None:
    window.show_all_clusters()
    window.commands["view.hold"].trigger()
    window.show_all_clusters()
    assert not window.view.is_paused


# The wall display


async def test_wall_display_covers_the_window_until_escape(window: MainWindow) -> None:
    window.commands["wall.show"].trigger()
    assert window.wall.isVisible()
    assert window.isFullScreen()
    window.pacer.refresh()
    assert window.wall.accessibleName().startswith("Healthy")
    assert window.wall.geometry() == window.rect()
    QTest.keyClick(window.wall, Qt.Key.Key_Escape)
    assert not window.wall.isVisible()
    assert not window.isFullScreen()


async def test_wall_display_shows_the_present_although_the_view_was_paused(window: MainWindow) -> None:
    window.pause()
    window.commands["wall.show"].trigger()
    assert not window.view.is_paused


async def test_window_is_maximized_again_after_the_wall_display(window: MainWindow) -> None:
    window.showMaximized()
    window.commands["wall.show"].trigger()
    assert window.isFullScreen()
    QTest.keyClick(window.wall, Qt.Key.Key_Escape)
    assert (window.isMaximized(), window.isFullScreen()) == (True, False)
    window.commands["window.full"].trigger()
    window.commands["window.full"].trigger()
    assert (window.isMaximized(), window.isFullScreen()) == (True, False)


@pytest.mark.parametrize("span_s", [60, 90, 200, 900])
def test_times_on_the_wall_display_differ(span_s: int) -> None:
    texts = [text for _at_s, text in axis_ticks(1_700_000_000, 1_700_000_000 + span_s, TimeStyle.UTC)]
    assert 0 < len(texts) == len(set(texts))


async def test_wall_display_ends_with_its_cluster(window: MainWindow) -> None:
    window.wall.toggle()
    window.show_monitor(None)
    assert not window.wall.isVisible()
