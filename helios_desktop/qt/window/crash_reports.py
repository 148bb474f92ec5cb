"""Errors of the program itself: the notice after a crash, and the actions that create a bug report."""

from typing import TYPE_CHECKING

from PySide6.QtCore import Signal
from PySide6.QtWidgets import (
    QFrame,
    QHBoxLayout,
    QPushButton,
    QSizePolicy,
    QWidget,
)
from shiboken6 import isValid

from helios_desktop.core.cluster.health import Health
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.commands.actions import Action, MenuSection
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.style.style_sheet import GAP, PAD, SPACE
from helios_desktop.qt.style.theme import LEVEL_GLYPHS, Theme
from helios_desktop.qt.widgets.labels import fill, make_label, show_text, tint

if TYPE_CHECKING:
    from helios_desktop.qt.window.report_dialog import ReportDialog


class FaultNotice(QFrame):
    """The notice after a crash, hidden until then. Each of its buttons also closes it."""

    show_asked = Signal()
    report_asked = Signal()
    forget_asked = Signal()

    def __init__(self, theme: Theme) -> None:
        super().__init__()
        self.glyph = make_label(LEVEL_GLYPHS[Health.DEGRADED])
        self.text = make_label()
        self.buttons = {
            QPushButton("Show"): self.show_asked,
            QPushButton("Create bug report…"): self.report_asked,
            QPushButton("Delete"): self.forget_asked,
        }
        self._build()
        self.set_theme(theme)
        self.hide()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        fill(self, theme.surface)
        tint(self.glyph, theme.level_colour(Health.DEGRADED))
        tint(self.text, theme.text)

    def show_new(self, count: int) -> None:
        """Show the number of new crashes."""
        sentence = (
            "Helios Desktop had an error in its last session. A crash report is saved; it contains no cluster data."
            if count == 1
            else (
                f"Helios Desktop had {count} errors in its last session. The crash reports are saved; "
                "they contain no cluster data."
            )
        )
        show_text(self.text, sentence)
        self.setAccessibleName(sentence)
        self.show()

    def _build(self) -> None:
        self.text.setWordWrap(True)
        self.text.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        row = QHBoxLayout(self)
        row.setContentsMargins(PAD, SPACE + 2, GAP, SPACE + 2)
        row.setSpacing(GAP)
        row.addWidget(self.glyph)
        row.addWidget(self.text, 1)
        for button, asked in self.buttons.items():
            button.clicked.connect(self.hide)
            button.clicked.connect(asked)
            row.addWidget(button)


class CrashReportController:
    """The crash reports of one window. The window contains `notice`, and then calls `show_new`."""

    def __init__(self, host: AppInterface, window: QWidget, tasks: Tasks, theme: Theme) -> None:
        self._host = host
        self._window = window
        self._tasks = tasks
        self.notice = FaultNotice(theme)
        self.dialog: ReportDialog | None = None
        self.notice.show_asked.connect(lambda: self._report(shows_faults=True))
        self.notice.report_asked.connect(self._report)
        self.notice.forget_asked.connect(host.faults.delete_all)

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self.notice.set_theme(theme)

    def offers(self) -> tuple[Action, ...]:
        """To make a report at any time."""
        tip = "Collect diagnostics without secrets. You can review everything first."
        return (
            Action(
                "report.make",
                "Create &bug report…",
                self._report,
                MenuSection.HELP,
                tip=tip,
                synonyms="crash error log diagnostics",
            ),
        )

    def show_new(self) -> None:
        """Show new crashes, and mark them as seen, so that other windows do not show them again."""
        faults = self._host.faults.unseen()
        if faults:
            self.notice.show_new(len(faults))
            self._host.faults.mark_seen()

    def _report(self, *, shows_faults: bool = False) -> None:
        self._tasks.start(self._open(shows_faults=shows_faults))

    async def _open(self, *, shows_faults: bool) -> None:
        # Imported here because it is rarely needed, and would delay the first window.
        from helios_desktop.cli.diagnostics import examine  # noqa: PLC0415 - see above
        from helios_desktop.qt.window.report_dialog import ReportDialog  # noqa: PLC0415 - see above

        machine = self._host.machine()
        if self.dialog is not None and isValid(self.dialog):
            self.dialog.close()
        self.dialog = dialog = ReportDialog(machine, self._window)
        if shows_faults:
            dialog.choose_fault()
        dialog.show()
        results = [result async for result in examine(machine)]
        if isValid(dialog):  # that takes a while, and the user may have closed it
            dialog.take(results)
