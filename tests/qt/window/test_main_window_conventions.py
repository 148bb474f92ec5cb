"""The window behaves like other desktop programs: menus, help, keys and splitters."""

import re
import string
from dataclasses import replace

import pytest
from PySide6.QtCore import QPoint, Qt, QUrl
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QDialog, QMessageBox, QSplitter

from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.system.version import program_version
from helios_desktop.qt.commands.help_dialogs import DocsDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.user import choose_action, press
from tests.support.waiting import until


def drag(splitter: QSplitter, by: QPoint) -> None:
    handle = splitter.handle(1)
    QTest.mousePress(handle, Qt.MouseButton.LeftButton)
    QTest.mouseMove(handle, handle.rect().center() + by)
    QTest.mouseRelease(handle, Qt.MouseButton.LeftButton)


@pytest.mark.slow
async def test_help_menu_has_the_docs_and_the_version(watching: MainWindow) -> None:
    assert watching.menuBar().isVisible()
    choose_action(watching.commands["help.docs"])
    (docs,) = watching.findChildren(DocsDialog)
    page_text = docs.text.toPlainText()
    assert page_text.startswith("User guide")
    mentioned_keys = set(re.findall(r"Ctrl\+(?:Shift\+)?\S", page_text))
    assert "Ctrl+/" in mentioned_keys
    assert mentioned_keys <= {keys for action in watching.commands for keys in action.keys.split("; ")}
    docs.text.setSource(docs.text.source().resolved(QUrl("explanation/incidents.md")))
    assert docs.pages.currentItem().text() == "Incidents and alerts"
    choose_action(watching.commands["help.about"])
    assert [box.text() for box in watching.findChildren(QMessageBox)] == [f"Helios Desktop {program_version()}"]


@pytest.mark.slow
async def test_docs_groups_match_index_and_keys_skip_headings(window: MainWindow) -> None:
    choose_action(window.commands["help.docs"])
    (docs,) = window.findChildren(DocsDialog)
    items = [docs.pages.item(row) for row in range(docs.pages.count())]
    headings = [item.text() for item in items if not item.flags()]
    assert headings[:3] == ["Getting started", "How-to guides", "etcd and the recorder"]

    press(docs, "Down")
    assert docs.text.source().fileName() == "own-node.md"


async def test_typing_text_outside_a_field_does_nothing(watching: MainWindow) -> None:
    for letter in f"{string.ascii_letters} ?":
        QTest.keyClicks(watching, letter)
        assert watching.view.is_present
        assert watching.panels.side.isHidden()
    assert not any(dialog.isVisible() for dialog in watching.findChildren(QDialog))


@pytest.mark.slow
async def test_timeline_keeps_user_size(watching: MainWindow) -> None:
    panels = watching.panels
    watching.throttle.refresh()
    graphs_px, lists_px = panels.splitter.sizes()
    drag(panels.splitter, QPoint(0, -100))
    watching.view.navigator.open_page("inspector")
    assert panels.splitter.sizes()[1] > lists_px + 90
    await until(lambda: panels.charts.height() < graphs_px - 90)
    choose_action(watching.commands["window.reset"])
    assert panels.splitter.sizes()[1] < lists_px + 50


@pytest.mark.slow
async def test_side_panel_keeps_user_width(watching: MainWindow) -> None:
    side = watching.panels.side
    watching.view.navigator.open_page("inspector")
    await until(side.splitter.handle(1).isVisible)
    before = side.width()
    drag(side.splitter, QPoint(50, 0))
    chosen_width = side.width()
    watching.view.navigator.open_page("demo")
    watching.view.navigator.open_page("inspector")
    assert side.width() == chosen_width < before - 40


@pytest.mark.slow
async def test_all_clusters_has_no_banner_of_one_cluster(watching: MainWindow, recorded: FakeCluster) -> None:
    path = recorded.monitor.recording_path
    assert path is not None
    replay = await open_replay(path, recorded.monitor.config)
    watching.view.navigator.open_file(replace(replay, remark="About this cluster."), path)
    choose_action(watching.commands["clusters.all"])
    assert watching.panels.banner.text == ""
    press(watching, "Esc")
    assert watching.panels.banner.text == "About this cluster."


@pytest.mark.slow
async def test_graphs_are_never_cut_by_the_timeline(watching: MainWindow) -> None:
    panels = watching.panels
    watching.resize(1_280, 1_000)
    QApplication.sendPostedEvents()
    drag(panels.splitter, QPoint(0, 1_000))
    watching.resize(1_280, 600)
    for _level in range(3):  # of nested layouts
        QApplication.sendPostedEvents()
    assert panels.charts.height() == pytest.approx(panels.splitter.sizes()[0], abs=5)
