"""The menu that switches between open clusters."""

from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost
from tests.qt.window.test_all_clusters import window as window  # noqa: PLC0414 - a fixture


async def test_menu_lists_open_clusters_with_their_state_and_then_saved_ones(
    window: MainWindow, host: FakeHost
) -> None:
    menu = window.clusters.menu(window, window.commands, DARK)
    texts = [action.text() for action in menu.actions() if not action.isSeparator()]
    assert texts[0] == "shop-prod\tHealthy"
    assert texts[1].startswith("shop-etcd\t")
    assert "staging\thttps://s.example.com" in texts
    menu.actions()[1].trigger()
    assert host.asked == [("show", host.opened[1])]


async def test_cluster_of_the_window_closes(window: MainWindow, host: FakeHost, until: Until) -> None:
    first = host.opened[0]
    window.commands["view.close"].trigger()
    await until(lambda: bool(host.asked))
    assert host.asked == [("close", first)]
