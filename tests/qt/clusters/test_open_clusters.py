"""The menu and the rail that switch between open clusters."""

import pytest

from helios_desktop.qt.clusters.open_clusters import short_names
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost
from tests.qt.window.test_all_clusters import name
from tests.qt.window.test_all_clusters import window as window  # noqa: PLC0414 - a fixture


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


async def test_tooltip_of_the_rail_is_not_markup(window: MainWindow, host: FakeHost) -> None:
    opened = name(host.opened[0], "<img src='a.png'>")
    window.rail.refresh()
    assert "&lt;img" in window.rail.buttons[opened].toolTip()
