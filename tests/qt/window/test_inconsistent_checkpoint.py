"""The window shows any checkpoint that is accepted, even before an observation follows it."""

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.core.cluster.mutations import SOURCES, mutated, real
from tests.core.cluster.test_inconsistent_checkpoint import relayed
from tests.qt.scene import FakeHost, show

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
async def test_window_shows_a_mutated_checkpoint(
    qapp: QApplication, host: FakeHost, settings: QSettings, source: str
) -> None:
    window, state = MainWindow(host, qapp, settings, theme=DARK), real(source)[1]
    window.show()
    try:
        for change, stored in mutated(state, numbers=False):
            # Reports are many, and the fold reads all of them.
            if "/report/" not in change and "/memory/" not in change and (monitor := relayed(state, stored)).is_relayed:
                show(window.view, monitor)
                window.pacer.refresh()
                window.grab()
                assert window.panels.nodes.tiles.keys() == monitor.state.nodes.keys(), change
    finally:
        window.close()
        await window.shut_down()
        window.deleteLater()
