"""The window shows no secret that a gateway echoes, and never parses a gateway's text as markup.

Markup could make Qt load images from arbitrary paths.
"""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import QModelIndex, Qt
from PySide6.QtGui import QAction, QTextDocumentFragment
from PySide6.QtGui import Qt as GuiQt
from PySide6.QtWidgets import QAbstractButton, QAbstractItemView, QLabel, QListView, QTextEdit, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.app.application import Application
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.message_types import PERIODIC_TYPES
from tests.support.hostile_gateway import (
    MARKER,
    MARKUP,
    PARSED_MARKUP,
    PASSWORD,
    assert_no_secrets,
    hostile_gateway,
    recording_text,
)
from tests.support.qt import user
from tests.support.qt.steps import wait_for_timeline
from tests.support.waiting import until


def as_shown(text: str, text_format: Qt.TextFormat = Qt.TextFormat.AutoText) -> str:
    """Return what the user reads in a label or tooltip."""
    is_detected = text_format is Qt.TextFormat.AutoText and GuiQt.mightBeRichText(text)
    is_rich = is_detected or text_format is Qt.TextFormat.RichText
    return QTextDocumentFragment.fromHtml(text).toPlainText() if is_rich else text


def cell_texts(view: QAbstractItemView) -> Iterator[str]:
    model = view.model()
    for column in range(1 if isinstance(view, QListView) else model.columnCount(QModelIndex())):
        yield as_shown(str(model.headerData(column, Qt.Orientation.Horizontal, Qt.ItemDataRole.ToolTipRole)))
        for row in range(model.rowCount(QModelIndex())):
            yield str(model.index(row, column).data())
            yield as_shown(str(model.index(row, column).data(Qt.ItemDataRole.ToolTipRole)))


def window_text(window: QWidget) -> str:
    """Return the text of every widget, cell, action and tooltip as the user would read it, even if it is hidden."""
    texts = [window.windowTitle(), *(action.text() for action in window.findChildren(QAction))]
    for widget in window.findChildren(QWidget):
        texts += as_shown(widget.toolTip()), widget.accessibleName(), widget.accessibleDescription()
        match widget:
            case QLabel():
                texts.append(as_shown(widget.text(), widget.textFormat()))
            case QAbstractButton():
                texts.append(widget.text())
            case QTextEdit():
                texts.append(widget.toPlainText())
            case QAbstractItemView() if widget.model() is not None:
                texts += cell_texts(widget)
    return "\n".join(texts)


@pytest.mark.usefixtures("qapp")
@pytest.mark.parametrize("setter", ["setText", "setToolTip"])
def test_search_finds_parsed_markup(setter: str) -> None:
    parent = QWidget()
    getattr(QLabel(parent), setter)(MARKUP)
    assert PARSED_MARKUP in window_text(parent)


async def check(window: MainWindow) -> None:
    await wait_for_timeline(window)
    text = window_text(window)
    assert_no_secrets(text, MARKUP)
    assert [line for line in text.splitlines() if PARSED_MARKUP in line] == []


async def test_every_panel_and_page(app: Application, window: MainWindow) -> None:
    panels = window.panels
    async with hostile_gateway() as url:
        await app.connect(ClusterConfig("prod", parse_addresses(url), Credentials("admin", PASSWORD)))
        monitor = app.navigator.live
        assert monitor is not None
        await until(lambda: monitor.state.open_incidents)

        for event_filter in (EventFilter(hidden_types=frozenset(PERIODIC_TYPES)), EventFilter(text="minor")):
            panels.timeline.header.tabs.toggle()
            panels.timeline.header.choose(event_filter)
            await wait_for_timeline(window)
            await check(window)
        panels.timeline.header.clear()
        await wait_for_timeline(window)
        panels.charts.selection.show(list(panels.charts.selection.titles))
        user.choose_action(window.commands["verdict.why"])
        await check(window)
        for node in list(panels.nodes.cards):
            window.view.navigator.open_node(node)
            await check(window)
        pages = []
        for row in [line.row for line in panels.timeline.model.lines if not line.heading]:
            window.view.navigator.open_row(row)
            await check(window)
            pages.append(panels.inspector.text.plain_text)
        assert any(f'"error": "{MARKUP}' in text for text in pages), "a raw message was opened"


async def test_refused_login(app: Application, window: MainWindow) -> None:
    async with hostile_gateway() as url:
        await app.connect(ClusterConfig("prod", parse_addresses(url), Credentials("admin", f"{PASSWORD}!")))
        await until(lambda: MARKER in window_text(window))
        await check(window)
    monitor = app.navigator.live
    assert monitor is not None
    assert monitor.recording_path is not None
    await monitor.flush_recording()
    assert_no_secrets(recording_text(monitor.recording_path))
