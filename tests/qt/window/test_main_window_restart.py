"""The window state is restored after any sequence of user actions."""

import random
from collections.abc import Callable

import pytest
from PySide6.QtCore import QSettings, QSize
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import FakeHost, show
from tests.support.qt.user import choose_action
from tests.support.window import main_window


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_window_is_restored_after_any_steps(
    seed: int, qapp: QApplication, host: FakeHost, settings: QSettings, live: FakeCluster
) -> None:
    rng = random.Random(seed)
    expected = None
    steps: list[Callable[[MainWindow], object]] = [
        lambda window: (
            None if window.isFullScreen() else window.resize(rng.randrange(640, 1_200), rng.randrange(480, 700))
        ),
        lambda window: show(window.view, None),
        lambda window: show(window.view, live.monitor),
        lambda window: window.view.navigator.toggle_all_clusters(),
        lambda window: window.view.navigator.show_start_page(),
        lambda window: choose_action(window.commands["window.full"]),
        lambda window: window.panels.charts.shown.toggle(rng.choice(["latency", "commit_rate", "lag"])),
        lambda window: window.panels.charts.range.follow(rng.choice([300, 3_600])),
        lambda window: window.panels.show_why(),
    ]
    for _start in range(5):
        async with main_window(host, qapp, settings) as window:
            window.show()
            show(window.view, live.monitor)  # each cluster has its own graphs
            assert expected in (None, look_of(window))
            for step in rng.choices(steps, k=5):
                step(window)
            show(window.view, live.monitor)
            expected = look_of(window)


def look_of(window: MainWindow) -> tuple[bool, QSize, list[str], int]:
    """Return the window's full-screen state, size, visible graphs and time range."""
    QApplication.processEvents()
    charts = window.panels.charts
    graphs = charts.selection.shown(0)
    return window.isFullScreen(), window.size(), graphs, charts.range.length_s
