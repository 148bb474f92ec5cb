"""Widget that runs a connection test in the background and displays the results."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from PySide6.QtCore import Signal
from PySide6.QtGui import QColor, QFont, QFontMetricsF
from PySide6.QtWidgets import QBoxLayout, QFrame, QSizePolicy, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.text.short_names import ShortNames, short_names
from helios_desktop.qt.connect.check_summary import CheckSummary, SummaryRow, details_text, progress, summarise
from helios_desktop.qt.style.icons import ROLE_SYMBOLS
from helios_desktop.qt.style.style_sheet import GAP, SMALL, SPACE, TITLE
from helios_desktop.qt.style.theme import Theme, theme_of, ui_font
from helios_desktop.qt.widgets.accessibility import announce
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.clipboard import copy_to_clipboard
from helios_desktop.qt.widgets.labels import (
    Symbol,
    Text,
    make_label,
    make_note,
    show_health,
    show_text,
    show_tip,
)
from helios_desktop.qt.widgets.layouts import hbox, vbox
from helios_system.tasks import Tasks

RunCheck = Callable[[ClusterCheck], Awaitable[None]]
_INSET: Final = 16
_INDENT: Final = 40
"""Left offset in pixels of text that follows a symbol."""
_LONG_NAME: Final = "a-long-member-name"
_SYMBOLS: Final[dict[Outcome | Role, str]] = {Outcome.OK: "check", Outcome.FAILED: "cross", Outcome.NOTE: "warning"}
_SYMBOLS.update(ROLE_SYMBOLS.items())


class ConnectionTest(QWidget):
    """Connection test pane of the Connect dialog. The dialog adds `button` and `copy` to its own layout.

    Clicking `button` cancels a running test. If no test is running, the click emits `requested`, and the owner must
    call `start` with the configuration. `changed` is emitted whenever `summary` is updated.

    Args:
        tasks: Task group in which the test runs.
        run_check: Coroutine function that runs the `ClusterCheck` created by `start`, such as `ClusterCheck.run`.

    Attributes:
        check: The running or completed test, or None if the current input has not been tested.
        summary: The displayed result.
    """

    requested = Signal()
    """Emitted when the button is clicked while no test is running."""
    changed = Signal()
    """Emitted when the test starts, produces a result, ends or is cleared."""

    def __init__(self, tasks: Tasks, run_check: RunCheck) -> None:
        super().__init__()
        self._tasks = tasks
        self._run_check = run_check
        self._task: asyncio.Task[None] | None = None
        self.check: ClusterCheck | None = None
        self.summary = CheckSummary("")

        self.button = make_button("", self._pressed)
        self.copy = make_button("Copy details", self._copy_details)
        self.verdict = _ResultBox()
        self.advice = make_note()
        self._steps = vbox()
        self._members = vbox()
        self._members_title = make_label("Cluster", kind="heading")
        self._advice_title = make_label("What to do", kind="heading")

        self._build()
        self.clear()

    @property
    def is_running(self) -> bool:
        """Whether a test is in progress."""
        return self._task is not None

    def start(self, config: ClusterConfig, new_addresses: Sequence[Address]) -> None:
        """Start a connection test in the background, cancelling any test in progress.

        `new_addresses` are the addresses that the user has just entered. They might be mistyped, so a failure to reach
        them is not assumed to be an outage.
        """
        self.stop()
        check = ClusterCheck(config, lambda: self._on_result(check), new_addresses)
        self.check = check
        self._task = self._tasks.start(self._run(check))
        self._on_result(check)

    def stop(self) -> None:
        """Cancel the running test but keep its steps visible. Its connections are closed in the background."""
        if self._task is not None:
            self._tasks.cancel(self._task)
            self._abandon("Test cancelled")

    def clear(self) -> None:
        """Cancel the test and clear its results."""
        self.stop()
        self._abandon("")

    def _abandon(self, title: str) -> None:
        steps = self.summary.steps if self.is_running else ()
        self._task = None
        self.check = None
        self._show(CheckSummary(title, steps=steps))

    async def _run(self, check: ClusterCheck) -> None:
        try:
            await self._run_check(check)
        except BaseException:
            # After `stop`, the message is already shown, and the widget may be deleted.
            if check is self.check:
                self._abandon("The test did not finish")
            raise
        if check is self.check:
            self._task = None
            self._show(summarise(check, time.time_ns()))

    def _on_result(self, check: ClusterCheck) -> None:
        if check is self.check:
            self._show(progress(check))

    def _show(self, summary: CheckSummary) -> None:
        self.summary = summary
        has_result = summary.outcome is not None and not self.is_running
        if self.is_running:
            self.button.setText("Cancel test")
        elif has_result:
            self.button.setText("Test again")
        else:
            self.button.setText("Test connection")
        has_problem = summary.outcome is not Outcome.OK or any(row.note for row in summary.steps)
        self.copy.setVisible(has_result and has_problem)

        self.verdict.show_summary(summary)
        self.verdict.setVisible(bool(summary.title))
        _fill(self._steps, summary.steps, names=None)
        _fill(self._members, summary.members, names=short_names(row.name for row in summary.members))
        self._members_title.setVisible(bool(summary.members))

        show_text(self.advice, summary.advice)
        self._advice_title.setVisible(bool(summary.advice))
        self.advice.setVisible(bool(summary.advice))
        self.changed.emit()

    def _pressed(self) -> None:
        if self.is_running:
            self.stop()
        else:
            self.requested.emit()

    def _copy_details(self) -> None:
        if self.check is not None:
            copy_to_clipboard(plain_numbers(details_text(self.check)))

    def _build(self) -> None:
        self.setAccessibleName("Connection test")

        for title in (self._members_title, self._advice_title):
            title.setContentsMargins(_INSET, 14, _INSET, SPACE)
            title.setIndent(0)
        self.advice.setContentsMargins(_INSET, 0, _INSET, GAP)

        column = vbox(
            self.verdict, self._steps, self._members_title, self._members, self._advice_title, self.advice, None
        )
        column.insertSpacing(1, GAP)
        self.setLayout(column)


def _fill(column: QBoxLayout, rows: Sequence[SummaryRow], names: ShortNames | None) -> None:
    """Replace the rows in `column`. For member rows, pass `names` to shorten long member names."""
    while (item := column.takeAt(0)) is not None:
        if (widget := item.widget()) is not None:
            widget.hide()
            widget.deleteLater()

    metrics = QFontMetricsF(ui_font())

    def fits(name: str) -> bool:
        return metrics.horizontalAdvance(name) <= metrics.horizontalAdvance(_LONG_NAME)

    labels = [row.name if names is None else names.fit(row.name, fits) for row in rows]
    name_px = max(map(metrics.horizontalAdvance, labels), default=0) + GAP
    for row, label in zip(rows, labels, strict=True):
        column.addWidget(_ResultRow(row, label, name_px))
        if row.note:
            note = make_note(row.note)
            note.setFont(ui_font(SMALL))
            note.setContentsMargins(_INDENT, 0, _INSET, SPACE)
            column.addWidget(note)


def _mark_colour(mark: Outcome | Role, theme: Theme) -> QColor:
    if isinstance(mark, Role):
        return theme.role_colour(mark)
    if mark is Outcome.FAILED:
        return theme.critical
    if mark is Outcome.NOTE:
        return theme.warning
    return theme.text_secondary


class _ResultRow(QWidget):
    """Row widget for a test step or member. `name` is the display name, and `name_px` is the name column's width."""

    def __init__(self, row: SummaryRow, name: str, name_px: float) -> None:
        super().__init__()
        symbol = Symbol()
        first = Text()
        middle = Text("dim")
        end = make_label(row.end, kind="faint")
        self.setLayout(hbox(symbol, first, middle, end, margins=(_INSET, 6, _INSET, 6), grows=middle))

        symbol.display(_SYMBOLS[row.mark], _mark_colour(row.mark, theme_of(self)))
        first.display(name)
        first.setMinimumWidth(round(name_px) if row.middle else 0)
        middle.display(row.middle)

        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)
        self.setAccessibleName(", ".join(filter(None, (row.name, row.middle, row.end))))
        show_tip(self, row.name if name != row.name else "")


class _ResultBox(QFrame):
    """Box that shows the overall test result as a title and explanation. Turns red on failure."""

    def __init__(self) -> None:
        super().__init__()
        self._symbol = Symbol()
        self.title = make_note(kind="emphasis")
        self.detail = make_note()
        self.title.setFont(ui_font(TITLE, QFont.Weight.DemiBold))
        self.setProperty("kind", "verdict")
        head = hbox(self._symbol, self.title, grows=self.title)
        self.setLayout(vbox(head, self.detail, gap=SPACE, margins=(_INSET, 14, GAP, 14)))

    def show_summary(self, summary: CheckSummary) -> None:
        theme = theme_of(self)
        outcome = summary.outcome
        if outcome is not None and summary.title != self.title.text():
            announce(self, f"{summary.title} {summary.detail}")

        show_text(self.title, summary.title)
        show_text(self.detail, summary.detail)
        self.detail.setVisible(bool(summary.detail))

        show_health(self, Health.CRITICAL if outcome is Outcome.FAILED else Health.HEALTHY)
        colour = theme.on_critical if outcome is Outcome.FAILED else _mark_colour(outcome or Outcome.OK, theme)
        self._symbol.display("" if outcome is None else _SYMBOLS[outcome], colour)
