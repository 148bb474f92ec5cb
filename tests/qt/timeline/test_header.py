"""Tests for the timeline header: chips, search field and filter menus."""

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QApplication, QMenu
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.filter_syntax import filter_text, parse_filter
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.qt.style.dimensions import WIDE_PX, scaled
from helios_desktop.qt.timeline.chips import Chips
from helios_desktop.qt.timeline.event_menu import filter_choices
from helios_desktop.qt.timeline.header import TimelineHeader
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import view_of


@pytest.fixture
def header(qtbot: QtBot, live: FakeCluster) -> TimelineHeader:
    header = TimelineHeader(view_of(live))
    qtbot.addWidget(header)
    header.resize(scaled(1_000), 100)
    header.show()
    return header


def active_menu() -> QMenu:
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    return menu


def test_chip_overflow_menu(qtbot: QtBot) -> None:
    """Chips that do not fit move to the menu."""

    def visible_chips() -> list[str]:
        return [button.text() for button in chips.buttons.values() if button.isVisible()]

    chips = Chips()
    qtbot.addWidget(chips)
    chips.resize(1_000, 40)
    chips.show()
    counts: dict[RowKind, int | None] = dict.fromkeys(RowKind, 0)
    counts |= {RowKind.FAULTS: 1, RowKind.OUTAGES: 1, RowKind.ERRORS: 12_345, RowKind.PERIODIC: None, RowKind.NOTES: 1}

    # Chips stay visible while their counts are pending.
    chips.show_counts(counts)
    chips.show_counts({})
    assert visible_chips() == ["Faults …", "Elections …", "Membership …", "Errors …", "Snapshots …"]

    chips.show_counts(counts)
    assert visible_chips() == ["Faults 2", "Elections 0", "Membership 0", "Errors 12k", "Snapshots 0"]
    assert chips.more.isHidden()

    # Chips without events go first.
    errors = chips.buttons[RowKind.ERRORS]
    chips.resize(chips.buttons[RowKind.FAULTS].width() + errors.width() + chips.more.sizeHint().width() + 30, 40)
    assert visible_chips() == ["Faults 2", "Errors 12k"]

    # A selected chip has priority when space is limited.
    user.click(errors)
    chips.resize(errors.width() + chips.more.sizeHint().width() + 20, 40)
    assert visible_chips() == ["Errors 12k"]

    # The menu toggles the hidden chips.
    user.click(chips.more)
    assert [entry.text() for entry in active_menu().actions()] == [
        "Faults 2",
        "Elections 0",
        "Membership 0",
        "Snapshots 0",
    ]
    user.choose(active_menu(), "Faults")
    assert chips.kinds == {RowKind.ERRORS, RowKind.FAULTS, RowKind.OUTAGES}

    user.click(chips.more)
    assert [entry.text() for entry in active_menu().actions() if entry.isChecked()] == ["Errors 12,345"]
    user.choose(active_menu(), "Errors")
    assert visible_chips() == ["Faults 2"]

    chips.resize(chips.buttons[RowKind.FAULTS].width() + 10, 40)
    assert visible_chips() == []

    # Closed menus are deleted.
    qtbot.waitUntil(lambda: not chips.findChildren(QMenu))


def test_kind_without_a_chip_does_not_filter(header: TimelineHeader) -> None:
    header.chips.choose(RowKind.OUTAGES, RowKind.NOTES, RowKind.OTHER, RowKind.STEPS)
    assert not header.chips.kinds


def test_search_field_applies_and_clears(qtbot: QtBot, header: TimelineHeader) -> None:
    changed_spy = QSignalSpy(header.changed)
    left_spy = QSignalSpy(header.left)

    # Submitting the same text twice changes the filter once.
    header.focus_search()
    user.press(header, "X, Return, Return")
    assert header.filter == EventFilter(text="x")
    assert changed_spy.count() == 1
    assert left_spy.count() == 2

    header.focus_search()
    assert header.search.selectedText() == "x"
    user.press(header, "Esc")
    qtbot.waitUntil(lambda: header.filter == EventFilter())
    header.export.setFocus()

    # Errors are shown even while the field is unused.
    header.show_counts({}, (), "Cannot read.")
    assert header.message.isVisible()
    assert header.message.text() == "Cannot read."


def test_match_count_message(header: TimelineHeader) -> None:
    def message(**counts: int | None) -> str:
        listed_kinds = {RowKind.ERRORS, RowKind.FAULTS}
        header.show_counts({RowKind(kind): count for kind, count in counts.items()}, listed_kinds, "")
        return header.message.text()

    assert message(errors=1, faults=2) == ""

    header.choose(EventFilter(text="x"))
    assert message(errors=1) == "Searching…"
    assert message(errors=1, faults=None) == "1 match"
    assert message(errors=1, faults=2, notes=4) == "3 matches, 4 more hidden"

    # A syntax error replaces the count until it is corrected.
    for text, expected, kind in (("/(/", "not a valid", "problem"), ("x", "3 matches", "faint")):
        user.fill(header.search, text)
        user.press(header, "Return")
        assert expected in message(errors=1, faults=2)
        assert header.message.property("kind") == kind


def test_node_filter_button(qtbot: QtBot, header: TimelineHeader) -> None:
    header.choose(parse_filter("node:node1,node3 x"))
    assert header.nodes.text() == "2 nodes"
    assert "node3" in header.nodes.toolTip()

    # A click clears the node filter.
    user.click(header.nodes)
    assert header.search.text() == "x"
    assert header.nodes.text() == "All nodes"
    assert header.nodes.toolTip() == ""
    assert header.nodes.accessibleName() == "Nodes"

    # Without a node filter, a click opens the menu.
    user.click(header.nodes)
    user.choose(active_menu(), "node2")
    assert header.search.text() == "node:node2 x"
    assert header.nodes.text() == "node2"
    assert header.nodes.accessibleName() == "Show all nodes"
    qtbot.waitUntil(lambda: not header.findChildren(QMenu))


def test_node_name_completion(qtbot: QtBot, header: TimelineHeader) -> None:
    popup = header.search.completer().popup()
    assert popup is not None

    user.fill(header.search, "no")
    for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
        QTest.keyClick(popup, key)
    assert header.search.text() == "node:"
    assert popup.isVisible()
    assert popup.model().rowCount() == 3

    # Typing continues after the highlighted completion.
    QTest.keyClicks(popup, "N")
    QTest.keyClick(popup, Qt.Key.Key_Down)
    QTest.keyClicks(popup, "0")
    qtbot.waitUntil(lambda: header.filter == parse_filter("node:node10"))


@pytest.mark.parametrize("times", ["since:30m until:now", "since:10:00 until:11:00"])
def test_typed_times_stay_fixed_until_edited(header: TimelineHeader, live: FakeCluster, times: str) -> None:
    user.fill(header.search, times)
    QTest.keyClick(header.search, Qt.Key.Key_Return)
    first_filter = header.filter
    assert first_filter.since_ns is not None

    live.now_s += 86_400
    QTest.keyClicks(header.search, " disk")
    QTest.keyClick(header.search, Qt.Key.Key_Return)
    assert header.filter == replace(first_filter, text="disk")

    user.fill(header.search, "since:now")
    QTest.keyClick(header.search, Qt.Key.Key_Return)
    assert header.filter.since_ns == live.now_ns


def test_labels_adapt_to_width(header: TimelineHeader) -> None:
    for width, text in (900, ""), (1_100, "More graphs"):
        header.resize(scaled(width), 100)
        assert header.more_graphs.text() == text
        assert ("More graphs" in header.more_graphs.toolTip()) is (not text)

    # A wide header uses larger fonts.
    original_sizes = {part: part.fontInfo().pixelSize() for part in (header.tabs, header.export)}
    header.resize(WIDE_PX, 100)
    assert all(part.fontInfo().pixelSize() > px for part, px in original_sizes.items())


def test_row_menu_filter_choices() -> None:
    row = Row(key="", at_ns=0, kind=RowKind.ERRORS, type="error", subject="", nodes=("a",), observer="b")

    choices = filter_choices(EventFilter(text="x"), row)

    assert {title: filter_text(event_filter) for title, event_filter in choices} == {
        "Show only a": "node:a x",
        "Show only error": "type:error x",
        "Exclude error": "-type:error x",
    }
