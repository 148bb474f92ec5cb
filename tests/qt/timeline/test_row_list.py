"""The list of the timeline with rows that the test makes: its lines, mouse and keyboard, and what is painted."""

import random
from collections.abc import Iterable
from functools import partial
from operator import eq
from typing import Any

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QEvent, QPersistentModelIndex, QPoint, Qt
from PySide6.QtGui import QImage
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.timeline.grouping import RowGroup
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.qt.style.dimensions import dimensions_for
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.model import TimelineModel
from helios_desktop.qt.timeline.row_list import RowList
from helios_desktop.qt.view_context import ViewContext
from tests.core.timeline.periods import fault
from tests.support.fakes import NS, START_S, FakeCluster, view_of
from tests.support.qt import user

WIDTH = 600


def row(second: int, **fields: Any) -> Row:
    name = f"row {second}"
    at_ns = (START_S + second) * NS
    return replace(Row(key=name, at_ns=at_ns, kind=RowKind.OTHER, type="other", subject=name, event=second), **fields)


def single(second: int, **fields: Any) -> RowGroup:
    return RowGroup(row(second, **fields), (row(second, **fields),))


def group(*seconds: int) -> RowGroup:
    return RowGroup(row(seconds[-1], key="group", subject="group"), tuple(map(row, seconds)))


class ListDriver:
    """A list with room for five lines."""

    def __init__(self, view: ViewContext) -> None:
        self.view = view
        self.model = TimelineModel(view)
        self.row_px = dimensions_for(WIDTH).row
        self.rows = RowList(view, self.model)
        self.opened: list[str] = []
        self.rows.opened.connect(lambda opened: self.opened.append(opened.key))
        self.rows.resize(WIDTH, 5 * self.row_px)
        self.rows.show()

    def show(self, seconds: Iterable[int]) -> None:
        """List one row for each second."""
        self.model.show([single(second) for second in seconds])

    def at(self, line: int) -> QPoint:
        """Return a point of a line, counted from the top of the view."""
        return QPoint(20, line * self.row_px + self.row_px // 2)

    def text(self, line: int) -> str:
        """Return the text of a line, counted from the top of the view."""
        return str(self.rows.indexAt(self.at(line)).data())

    def picture(self, *groups: RowGroup) -> QImage:
        """List these rows, and return what is painted."""
        self.model.show(groups)
        return self.rows.viewport().grab().toImage()


@pytest.fixture
def driver(qtbot: QtBot, fake: FakeCluster) -> ListDriver:
    made = ListDriver(view_of(fake))
    qtbot.addWidget(made.rows)
    return made


@pytest.mark.usefixtures("qapp")
def test_lines_keep_their_identity_while_others_come_go_and_move(fake: FakeCluster) -> None:
    model = TimelineModel(view_of(fake))
    chance = random.Random(1)
    QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Warning, model)
    kinds = (model.rowsInserted, model.rowsRemoved, model.rowsMoved, model.dataChanged)
    spies = [QSignalSpy(signal) for signal in kinds]
    for _turn in range(20):
        before = {line.key: QPersistentModelIndex(model.index(place)) for place, line in enumerate(model.lines)}
        groups = [single(second) for second in chance.sample(range(8), chance.randrange(8))]
        model.show(groups)
        keys = [shown.row.key for shown in groups]
        assert [model.index(place).data() for place in range(model.rowCount())] == keys
        assert [index.data() for index in before.values()] == [key if key in keys else None for key in before]
    assert [spy.count() > 0 for spy in spies] == [True, True, True, False]
    model.show([single(1)])
    model.show([single(1, rest="has ended")])
    assert spies[-1].at(0)[:2] == [model.index(0), model.index(0)]
    assert model.index(0).data() == "row 1 has ended"


def test_heading_is_only_read_while_a_row_has_a_tip_and_can_be_selected(driver: ListDriver) -> None:
    driver.model.show([single(86_400, duration="2 s")])
    heading = driver.model.index(0)
    below = driver.model.index(1)
    role = Qt.ItemDataRole
    assert heading.data(role.AccessibleTextRole) == "15 Nov"
    assert heading.data(role.ToolTipRole) is None
    assert below.data(role.AccessibleTextRole) == "2023-11-15 22:13:20.000 UTC  row 86400  2 s"
    assert "22:13:20.000" in below.data(role.ToolTipRole)
    assert driver.rows.select(lambda _row: True)
    for line in (0, 3):
        user.click(driver.rows.viewport(), driver.at(line))
    assert driver.rows.selectedIndexes() == [below]
    assert driver.opened == []


def test_keys_open_rows_and_fold_groups(driver: ListDriver) -> None:
    driver.model.show([single(4), group(3, 2), single(1)])
    driver.rows.select(partial(eq, row(1)))
    for keys, opened, lines in (
        ("Home, R", ["row 4"], 3),
        ("Return", ["row 4"], 3),
        ("Right", [], 3),
        ("Down", ["row 2"], 3),
        ("Left", [], 3),
        ("Right", [], 5),
        ("Right", [], 5),
        ("Down, Space, Up", ["row 3", "row 3", "row 2"], 5),
        ("Left", [], 3),
    ):
        driver.opened.clear()
        user.press(driver.rows, keys)
        assert (driver.opened, driver.model.rowCount()) == (opened, lines), keys
    driver.opened.clear()
    for second in (3, 2):
        assert driver.rows.select(partial(eq, row(second)))
        assert driver.rows.current == row(second)
        assert driver.model.rowCount() == 5
    driver.show([4, 1])
    assert driver.opened == []


def test_only_a_plain_click_opens_a_row(driver: ListDriver) -> None:
    driver.show(range(4))
    for line, button, modifier, selected in (
        (2, user.LEFT, user.NO_MODIFIER, [2]),
        (0, user.LEFT, Qt.KeyboardModifier.ControlModifier, [0, 2]),
        (2, user.RIGHT, user.NO_MODIFIER, [0, 2]),
        (3, user.RIGHT, user.NO_MODIFIER, [3]),
    ):
        user.click(driver.rows.viewport(), driver.at(line), button, modifier)
        assert [found.event for found in driver.rows.selected_rows()] == selected
        assert driver.opened == ["row 2"]


def test_rows_stay_in_view_when_the_list_changes_or_shrinks(driver: ListDriver) -> None:
    driver.show(range(30, 0, -1))
    driver.show(range(40, 0, -1))
    assert driver.text(0) == "row 40"
    driver.rows.scroll_to(row(20).at_ns + 1)
    assert driver.text(2) == "row 20"
    driver.show(second for second in range(90, 0, -1) if second != 22)
    assert driver.text(2) == "row 20"
    user.click(driver.rows.viewport(), driver.at(4))
    driver.rows.resize(WIDTH, 3 * driver.row_px)
    assert driver.text(2) == "row 18"
    driver.rows.scrollToTop()
    driver.rows.resize(WIDTH, 4 * driver.row_px)
    assert driver.text(0) == "row 90"
    user.press(driver.rows, "Down")
    assert driver.text(3) == "row 17"


def test_pointer_and_graphs_mark_the_time_of_a_row_in_view(driver: ListDriver) -> None:
    driver.show(range(100, 0, -10))
    for second, key in ((88, "row 90"), (101, None), (72, "row 70"), (20, None), (100, "row 100"), (None, None)):
        driver.rows.point(None if second is None else row(second).at_ns)
        assert driver.rows.delegate.pointed == key
    times: list[int | None] = []
    driver.rows.pointed.connect(times.append)
    for line in (1, 2):
        user.point(driver.rows.viewport(), driver.at(line))
    QApplication.sendEvent(driver.rows, QEvent(QEvent.Type.Leave))
    assert times[-2:] == [row(80).at_ns, None]


def test_button_leads_to_the_rows_that_scrolling_cannot_reach(driver: ListDriver) -> None:
    rows = driver.rows
    assert not rows.older.isVisible()
    for count, has_older, is_offered in ((20, True, False), (2, False, False), (2, True, True)):
        driver.show(range(count))
        rows.offer_older(has_older=has_older)
        assert rows.older.isVisible() is is_offered
    assert rows.older.y() == 4 * driver.row_px
    assert rows.older.height() == driver.row_px
    assert rows.older.geometry().center().x() == pytest.approx(WIDTH / 2, abs=2)
    rows.resize(WIDTH, 8 * driver.row_px)
    rows.viewport().grab()
    assert rows.older.y() == 7 * driver.row_px
    assert rows.older.width() == rows.older.sizeHint().width()


def test_rows_that_differ_look_different(driver: ListDriver) -> None:
    changes: list[dict[str, Any]] = [
        {},
        {"subject": "another"},
        {"rest": "and more"},
        {"duration": "2 s"},
        {"at_ns": row(2).at_ns},
        {"kind": RowKind.ERRORS},
        {"kind": RowKind.ELECTIONS, "is_new_leader": True},
        {"type": "note"},
        {"severity": Severity.WARNING},
        {"severity": Severity.WARNING, "is_lasting": True},
    ]
    pictures = [driver.picture(single(1, **change)) for change in changes]
    for loud in (single(1, type="latency_rise"), single(1, severity=Severity.WARNING, kind=RowKind.FAULTS)):
        assert driver.picture(loud) == pictures[-1]
    pictures += [driver.picture(single(1 + days * 86_400)) for days in (1, 2)]
    pictures += [driver.picture(), driver.picture(RowGroup(row(1), (row(2), row(1))))]
    driver.rows.point(row(1).at_ns)
    pictures.append(driver.picture(single(1)))
    driver.rows.select(lambda _row: True)
    pictures.append(driver.picture(single(1)))
    driver.rows.show_notice("No rows match.")
    pictures.append(driver.picture())
    assert [pictures.index(picture) for picture in pictures] == list(range(len(pictures)))


def test_long_sentence_ends_before_the_duration_and_the_arrow(driver: ListDriver) -> None:
    for inside in ((row(1),), (row(2), row(1))):
        short, long = (driver.picture(RowGroup(row(1, duration="12 s", rest=rest), inside)) for rest in ("", "l" * 400))
        end = short.rect().adjusted(short.width() - 52, 0, 0, 0)
        assert short != long
        assert short.copy(end) == long.copy(end) != driver.picture().copy(end)


def test_relative_time_is_the_age_of_the_row(driver: ListDriver, fake: FakeCluster) -> None:
    driver.view.set_appearance(DARK, TimeStyle.RELATIVE)
    fresh = driver.picture(single(0))
    fake.now_s += 5
    assert driver.picture(single(0)) != fresh == driver.picture(single(5, subject="row 0"))


def test_lost_member_has_the_symbol_of_a_critical_fault_and_a_slow_one_that_of_a_warning(driver: ListDriver) -> None:
    def picture(cause: str, severity: Severity) -> QImage:
        row = fault(cause, "a", 1, 9)
        return driver.picture(single(1, kind=row.kind, severity=severity, fault=row.fault, is_loss=row.is_loss))

    warning = driver.picture(single(1, kind=RowKind.FAULTS, severity=Severity.WARNING))
    assert picture("stopped", Severity.WARNING) == picture("data_lost", Severity.CRITICAL) != warning
    assert picture("slow_replication", Severity.WARNING) == warning
