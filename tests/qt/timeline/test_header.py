"""The header of the timeline: chips, the search field with its messages, and the filters that menus offer."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QApplication, QLabel, QMenu
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.filter_syntax import filter_text, parse_filter
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.qt.style.dimensions import WIDE_PX, scaled
from helios_desktop.qt.timeline.chips import Chips
from helios_desktop.qt.timeline.event_menu import filter_choices
from helios_desktop.qt.timeline.header import TimelineHeader
from tests.support.fakes import FakeCluster, view_of
from tests.support.qt import user


@pytest.fixture
def header(qtbot: QtBot, live: FakeCluster) -> TimelineHeader:
    made = TimelineHeader(view_of(live), lambda: (0, live.now_s))
    qtbot.addWidget(made)
    made.resize(scaled(1_000), 100)
    made.show()
    return made


def open_menu() -> QMenu:
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    return menu


def test_chips_without_rows_or_room_are_in_the_menu(qtbot: QtBot) -> None:
    def shown() -> list[str]:
        return [button.text() for button in chips.buttons.values() if button.isVisible()]

    chips = Chips()
    qtbot.addWidget(chips)
    chips.resize(1_000, 40)
    chips.show()
    counts: dict[RowKind, int | None] = dict.fromkeys(RowKind, 0)
    counts |= {RowKind.FAULTS: 2, RowKind.ERRORS: 12_345, RowKind.PERIODIC: None, RowKind.NOTES: 1}
    chips.show_counts(counts)
    chips.show_counts({})
    assert shown() == ["Faults …", "Errors …", "Periodic …"]
    chips.show_counts(counts)
    assert shown() == ["Faults 2", "Errors 12 k", "Periodic"]
    assert "only on request" in chips.buttons[RowKind.PERIODIC].toolTip()
    assert chips.more.toolTip() == "More kinds of rows"
    errors = chips.buttons[RowKind.ERRORS]
    user.click(errors)
    chips.resize(errors.sizeHint().width() + chips.more.sizeHint().width() + 20, 40)
    assert shown() == ["Errors 12 k"]
    for checked, kinds in (([], {RowKind.ERRORS, RowKind.NOTES}), (["Notes 1"], {RowKind.ERRORS})):
        user.click(chips.more)
        entries = open_menu().actions()
        assert len(entries) == len(RowKind) - 1
        assert [entry.text() for entry in entries if entry.isChecked()] == checked
        user.choose(open_menu(), "Notes")
        assert chips.kinds == kinds
    user.click(errors)
    assert shown() == ["Faults 2"]
    chips.resize(chips.buttons[RowKind.FAULTS].sizeHint().width() + 10, 40)
    assert shown() == []
    qtbot.waitUntil(lambda: not chips.findChildren(QMenu))


def test_search_field_is_shown_while_it_is_needed(qtbot: QtBot, header: TimelineHeader) -> None:
    header.chips.show_counts(dict.fromkeys(RowKind, 1))
    header.resize(scaled(700), 100)
    search = header.search
    changed = QSignalSpy(header.changed)
    left = QSignalSpy(header.left)
    assert not search.isVisible()
    user.click(header.search_button)
    user.press(header, "X, Return, Return")
    assert header.filter == EventFilter(text="x")
    assert changed.count() == 1
    assert left.count() == 2
    header.export.setFocus()
    assert search.isVisible()
    user.click(header.search_button)
    assert search.hasFocus() is True
    assert search.selectedText() == "x"
    user.press(header, "Esc")
    qtbot.waitUntil(lambda: header.filter == EventFilter())
    assert search.isVisible()
    header.export.setFocus()
    assert not search.isVisible()
    header.show_counts({}, (), "Cannot read.")
    assert header.message.isVisible() is True
    assert header.message.text() == "Cannot read."


def test_matches_are_counted_unless_the_filter_has_a_mistake(header: TimelineHeader) -> None:
    def message(**counts: int | None) -> str:
        listed = {RowKind.ERRORS, RowKind.FAULTS}
        header.show_counts({RowKind(kind): count for kind, count in counts.items()}, listed, "")
        return header.message.text()

    assert message(errors=1, faults=2) == ""
    header.choose(EventFilter(text="x"))
    assert message(errors=1) == "Searching…"
    assert message(errors=1, faults=None) == "1 match"
    assert message(errors=1, faults=2, notes=4) == "3 matches, and 4 in other kinds of rows"
    for typed, said, kind in (("/(/", "not a valid", "problem"), ("x", "3 matches", "faint")):
        user.fill(header.search, typed)
        user.press(header, "Return")
        assert said in message(errors=1, faults=2)
        assert header.message.property("kind") == kind


def test_nodes_are_chosen_from_a_menu_or_completed(qtbot: QtBot, header: TimelineHeader) -> None:
    def button() -> tuple[str, str, str]:
        return header.nodes.text(), header.nodes.toolTip(), header.nodes.accessibleName()

    header.choose(parse_filter("node:node1,node3 x"))
    assert header.nodes.text() == "2 nodes"
    assert "node3" in header.nodes.toolTip()
    user.click(header.nodes)
    assert header.search.text() == "x"
    assert button() == ("All nodes", "", "Nodes")
    user.click(header.nodes)
    user.choose(open_menu(), "node2")
    assert header.search.text() == "node:node2 x"
    assert button()[::2] == ("node2", "Show all nodes")
    qtbot.waitUntil(lambda: not header.findChildren(QMenu))
    popup = header.search.completer().popup()
    assert popup is not None
    user.fill(header.search, "no")
    for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
        QTest.keyClick(popup, key)
    assert header.search.text() == "node:"
    assert popup.isVisible() is True
    assert popup.model().rowCount() == 3
    QTest.keyClicks(popup, "N")
    QTest.keyClick(popup, Qt.Key.Key_Down)
    QTest.keyClicks(popup, "0")
    qtbot.waitUntil(lambda: header.filter == parse_filter("node:node10"))


def test_words_give_way_in_a_narrow_header_and_grow_in_a_wide_one(header: TimelineHeader) -> None:
    title = next(label for label in header.findChildren(QLabel) if label.text() == "Timeline")
    assert header.more_graphs.isVisible() is False
    assert header.unseen_button.isVisible() is False
    for width, has_more, has_title, text in (
        (700, False, False, ""),
        (900, False, True, ""),
        (910, True, False, ""),
        (1_100, True, True, "Filter"),
    ):
        header.more_graphs.setVisible(has_more)
        header.resize(scaled(width), 100)
        assert title.isVisible() == has_title
        assert header.search_button.text() == text
        assert ("Filter" in header.search_button.toolTip()) is (not text)
    before = {part: part.fontInfo().pixelSize() for part in (title, header.export)}
    header.resize(WIDE_PX, 100)
    assert all(part.fontInfo().pixelSize() > px for part, px in before.items())


def test_new_incidents_are_counted_on_a_button(header: TimelineHeader) -> None:
    button = header.unseen_button
    header.show_new_incidents(3)
    assert button.isVisible() is True
    assert button.text() == "3 new"
    assert "3 new incidents" in button.toolTip()
    header.show_new_incidents(0)
    assert not button.isVisible()


@pytest.mark.parametrize("observer", ["", "a", "b"])
def test_menu_of_a_row_narrows_the_filter_by_each_of_its_values(observer: str) -> None:
    row = Row(key="", at_ns=0, kind=RowKind.ERRORS, type="error", subject="", nodes=("a",), observer=observer)
    assert {title: filter_text(chosen) for title, chosen in filter_choices(EventFilter(text="x"), row)} == {
        "Only a": "node:a x",
        "Not a": "-node:a x",
        "Only error": "type:error x",
        "Not error": "-type:error x",
        **({"Only from b": "source:b x"} if observer == "b" else {}),
        "Since here": "since:1970-01-01 00:00:00 x",
        "Until here": "until:1970-01-01 00:00:00.000000001 x",
    }


def test_field_is_shown_if_it_fits(qtbot: QtBot, header: TimelineHeader) -> None:
    header.resize(scaled(700), 100)
    assert header.search.isVisible()
    assert header.search_button.isHidden()

    header.chips.show_counts(dict.fromkeys(RowKind, 1))
    qtbot.waitUntil(header.search.isHidden)
    user.click(header.search_button)
    header.resize(WIDE_PX, 100)
    assert header.search_button.isHidden()
    assert header.search.hasFocus()
