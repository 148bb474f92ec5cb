"""What changed?: two instants are chosen, and their difference is a readable list that leads to its evidence."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings, Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy, QTest
from PySide6.QtWidgets import QAbstractButton, QApplication, QComboBox, QTableView, QWidget

from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.history.changes_dialog import ChangesDialog, Column
from helios_desktop.qt.history.comparison_controller import ComparisonController
from helios_desktop.qt.style.theme import DARK, LIGHT
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.recordings import ELECTION_S, Until, events_of, go_on
from tests.qt.scene import NS, FakeHost, Story

pytestmark = [
    pytest.mark.qt_log_ignore("propagateSizeHints", extend=True),
    pytest.mark.qt_log_ignore(r"raise\(\)", extend=True),
]


@pytest.fixture
def until(until: Until) -> Until:
    """Wait also until nothing is compared any more: a task that is left over would go on while no loop runs."""
    return lambda condition: until(lambda: condition() and len(asyncio.all_tasks()) == 1)


@pytest.fixture
def inspected() -> list[Event]:
    """Give the events that were selected in the window, none at first."""
    return []


@pytest.fixture
async def comparing(recorded: Story, inspected: list[Event]) -> AsyncIterator[ComparisonController]:
    """Give a comparison controller without a main window."""
    failures: list[BaseException] = []
    owner, tasks = QWidget(), Tasks(failures.append)
    made = ComparisonController(owner, tasks, DARK, lambda: inspected[-1] if inspected else None)
    made.set_source(recorded.monitor)
    yield made
    made.dialog.close()
    await tasks.close()
    owner.deleteLater()
    assert failures == []


@pytest.fixture
def dialog(comparing: ComparisonController) -> ChangesDialog:
    return comparing.dialog


def rows(dialog: ChangesDialog) -> list[tuple[str, str, str, str]]:
    return [(row.what, row.subject, row.before, row.after) for row in dialog.model.rows]


def choose(comparing: ComparisonController, first: str, last: str = "Now") -> None:
    """Open it, and type them as into any field."""
    comparing.show()
    dialog = comparing.dialog
    for field, text in ((dialog.first, first), (dialog.last, last)):
        field.setEditText(text)
        QTest.keyClick(field, Qt.Key.Key_Return)


TAKEN_OVER = ("Leader", "", "node1", "node2")


async def test_most_severe_change_is_first_and_unchanged_facts_are_summarised(
    comparing: ComparisonController, dialog: ChangesDialog, until: Until
) -> None:
    QAbstractItemModelTester(dialog.model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    choose(comparing, "-25s")
    await until(lambda: TAKEN_OVER in rows(dialog))
    assert ("Term", "", "4", "5") in rows(dialog)
    assert dialog.said.text().startswith("Unchanged: ")
    severities = [row.change.severity for row in dialog.model.rows]
    assert severities == sorted(severities, reverse=True)


async def test_a_time_of_the_day_is_read_as_on_the_command_line(
    comparing: ComparisonController, dialog: ChangesDialog, until: Until
) -> None:
    choose(comparing, "22:14:55", "22:15:05")
    await until(lambda: "22:14:55" in dialog.sides[0].text())
    assert "Leader" not in [what for what, *_rest in rows(dialog)]
    choose(comparing, "soon")
    await until(lambda: "Invalid time" in dialog.said.text())
    assert dialog.model.rows == ()


async def test_two_bookmarks_can_be_compared(
    comparing: ComparisonController, dialog: ChangesDialog, recorded: Story, until: Until
) -> None:
    for text, ago_s in (("calm", 30), ("after", 5)):
        at_ns = recorded.now_ns - ago_s * NS
        recorded.monitor.put_note(new_note(text, at_ns, at_ns, until_ns=None, event=None))

    def are_written() -> bool:
        with JournalReader(recorded.monitor.history or Path()) as reader:
            return len(reader.notes()) == 2

    await until(are_written)
    comparing.show()
    await until(lambda: dialog.first.findText("calm", Qt.MatchFlag.MatchEndsWith) > 0)
    names = [dialog.first.itemText(row) for row in range(dialog.first.count())]
    choose(comparing, *names[-2:])
    await until(lambda: TAKEN_OVER in rows(dialog))


async def test_comparison_with_now_is_repeated_and_keeps_the_selection(
    comparing: ComparisonController, dialog: ChangesDialog, recorded: Story, until: Until
) -> None:
    comparing.set_cursors((recorded.now_ns - 25 * NS, recorded.now_ns))
    comparing.show()
    await until(lambda: TAKEN_OVER in rows(dialog))
    assert dialog.last.currentText().startswith("Later cursor, ")
    choose(comparing, dialog.first.currentText())
    dialog.table.setCurrentIndex(dialog.model.index(1, 0))
    before = rows(dialog)
    go_on(recorded, ELECTION_S, leader="node2", term=5, nodes=("node2", "node3"))
    comparing.follow()
    await until(lambda: rows(dialog) != before)
    assert dialog.table.currentIndex().row() == 1


async def test_selected_event_is_offered_and_the_chosen_time_stays(
    comparing: ComparisonController, dialog: ChangesDialog, recorded: Story, inspected: list[Event], until: Until
) -> None:
    log, field = recorded.monitor.log, dialog.first

    def row_of(text: str) -> int:
        return field.findText(text, Qt.MatchFlag.MatchStartsWith)

    inspected.append(log[log.end - 1])
    comparing.show()
    await until(lambda: row_of("Before status, ") > 0)
    field.choose(field.itemText(row_of("Before status, ")))
    chosen = field.instant()
    inspected.append(log[log.first])
    dialog.compare_requested.emit()
    await until(lambda: row_of("Before connection, ") > 0)
    assert field.instant() == chosen


async def test_event_of_a_change_is_not_looked_for_in_another_cluster(
    comparing: ComparisonController, dialog: ChangesDialog, live: Story, until: Until
) -> None:
    choose(comparing, "-20s")
    await until(lambda: dialog.model.rowCount() > 0)
    activated = QSignalSpy(comparing.event_activated)
    dialog.evidence_requested.emit(dialog.model.rows[0].change)
    await asyncio.sleep(0)  # the file is being read now
    comparing.set_source(live.monitor)
    await until(lambda: True)
    assert activated.count() == 0


async def test_comparison_is_copied_as_plain_text(
    comparing: ComparisonController, dialog: ChangesDialog, until: Until
) -> None:
    choose(comparing, "-25s")
    await until(lambda: TAKEN_OVER in rows(dialog))
    dialog.copy.click()
    lines = QGuiApplication.clipboard().text().splitlines()
    assert lines[0].startswith("Before  2023-11-14 22:15:")
    assert ["Leader", "node1", "→", "node2"] in [line.split()[1:5] for line in lines]


async def test_comparison_without_a_recording_shows_a_message(
    comparing: ComparisonController, dialog: ChangesDialog, until: Until
) -> None:
    comparing.show()
    comparing.set_source(Story().monitor)
    await until(lambda: "nothing is recorded" in dialog.said.text())
    assert not dialog.copy.isEnabled()


async def test_times_are_read_and_written_in_the_chosen_convention(
    comparing: ComparisonController, dialog: ChangesDialog, recorded: Story, until: Until
) -> None:
    comparing.set_cursors((recorded.now_ns - 25 * NS, recorded.now_ns))
    comparing.show()
    await until(lambda: TAKEN_OVER in rows(dialog))
    comparing.set_theme(LIGHT)
    mark = dialog.model.index(0, Column.MARK)
    assert dialog.model.data(mark, Qt.ItemDataRole.ForegroundRole) in (LIGHT.critical, LIGHT.warning)
    comparing.set_time_style(TimeStyle.LOCAL)
    assert "UTC+" in dialog.first.currentText()
    assert dialog.first.instant() == recorded.now_ns - 25 * NS


@pytest.mark.slow
async def test_in_the_window_an_event_leads_to_what_changed_since_and_a_change_to_its_event(
    host: FakeHost, settings: QSettings, recorded: Story, qapp: QApplication, until: Until
) -> None:
    window = MainWindow(host, qapp, settings, theme=DARK)
    window.show()
    window.show_monitor(recorded.monitor)
    assert recorded.monitor.history is not None
    (lost,) = events_of(recorded.monitor.history, "leader_lost")
    window.panels.timeline.event_activated.emit(lost)
    window.panels.inspector.changes_requested.emit(window.panels.inspector.shown)
    dialog = window.history_controller.comparison_controller.dialog
    assert dialog.first.currentText() == "Before leader_lost, 22:15:10 UTC"
    await until(lambda: TAKEN_OVER in rows(dialog))
    dialog.table.setCurrentIndex(dialog.model.index(rows(dialog).index(TAKEN_OVER), 0))
    dialog.go.click()
    await until(
        lambda: window.panels.inspector.shown is not None and window.panels.inspector.shown.type == "leader_change"
    )
    window.panels.charts.range_selected.emit((recorded.now_ns - 60 * NS, recorded.now_ns - 30 * NS))
    await until(lambda: rows(dialog) != [] and TAKEN_OVER not in rows(dialog))
    assert dialog.first.currentText() == "Earlier cursor, 22:14:32 UTC"
    window.close()
    assert not dialog.isVisible()
    await window.shut_down()
    window.deleteLater()


async def test_each_control_has_a_name_and_a_change_is_reached_by_keys(
    comparing: ComparisonController, dialog: ChangesDialog, until: Until
) -> None:
    choose(comparing, "-25s")
    await until(lambda: TAKEN_OVER in rows(dialog))
    for kind in (QAbstractButton, QComboBox, QTableView):
        for control in dialog.findChildren(kind):
            if control.isVisibleTo(dialog) and control.focusPolicy() & Qt.FocusPolicy.TabFocus:
                assert control.accessibleName() or getattr(control, "text", str)(), control
    spy = QSignalSpy(comparing.event_activated)
    dialog.table.setFocus()
    QTest.keyClick(dialog.table, Qt.Key.Key_Down)
    QTest.keyClick(dialog.table, Qt.Key.Key_Return)
    await until(lambda: spy.count() == 1)
