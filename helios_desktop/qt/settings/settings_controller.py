"""Opens the dialog for settings, and reports problems in their file."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from PySide6.QtCore import QObject, Signal
from PySide6.QtWidgets import QWidget

from helios_desktop.qt.commands.actions import Action, MenuSection
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.widgets.dialogs import bring_up
from helios_desktop.qt.widgets.labels import make_note
from helios_system.tasks import Tasks

if TYPE_CHECKING:
    from helios_desktop.qt.settings.settings_dialog import SettingsDialog


class SettingsController(QObject):
    """Opens the settings dialog, which is created when it is first needed, and reports problems in the file.

    Args:
        settings: The user's settings.
        window: The parent of the dialog.
        tasks: Runs the test of the alerts.
        names_for: Given the path of a setting that is a table, returns its possible keys with their titles.
        show_error: Shows the problems in the settings file. Called with "" once they are corrected.
    """

    opening = Signal()
    """The dialog is about to be shown."""

    def __init__(
        self,
        settings: LiveSettings,
        window: QWidget,
        tasks: Tasks,
        names_for: Callable[[tuple[str, ...]], Mapping[str, str]],
        show_error: Callable[[str], None],
    ) -> None:
        super().__init__(window)
        self._settings = settings
        self._window = window
        self._tasks = tasks
        self._names_for = names_for
        self._show_error = show_error
        self._reported_problem = ""
        self._notification_note = make_note(kind="problem")
        self._notification_note.setParent(window)  # until the dialog takes it; without a parent it would be a window
        self._notification_note.hide()
        self._footers: dict[tuple[str, ...], QWidget] = {}
        self.dialog: SettingsDialog | None = None

    def create_actions(self) -> tuple[Action, ...]:
        """Return the action that opens the dialog."""
        return (
            Action(
                id="settings.show",
                title="Se&ttings…",
                run=self.show_settings,
                place=MenuSection.PROGRAM,
                keys="Ctrl+,",
                synonyms="preferences options configuration retention webhook quiet hours sound tray",
            ),
        )

    def show_problems(self) -> None:
        """Pass the settings file's errors to `show_error`, or "" once they are fixed. Call it after each change."""
        problem = self._settings.problem
        if problem or self._reported_problem:
            self._show_error(problem)
        self._reported_problem = problem

    def show_settings(self) -> None:
        """Open the settings dialog, or raise it if it is open. Return without waiting for it to close."""
        # Imported here, so that the window starts faster.
        from helios_desktop.qt.settings.settings_dialog import AlertTest, SettingsDialog  # noqa: PLC0415 - see above

        # Each opening gets a new dialog, with the clusters that are saved by then. The footers move to it.
        self._footers = self._footers or {
            ("alerts", "kinds"): self._notification_note,
            ("alerts", "command"): AlertTest(self._settings, self._tasks),
        }
        if self.dialog is None or self.dialog.isHidden():
            if self.dialog is not None:
                self.dialog.deleteLater()
            self.dialog = SettingsDialog(self._settings, self._window, self._names_for, self._footers)
        self.opening.emit()
        bring_up(self.dialog)

    def show_notification_problem(self, message: str) -> None:
        """Show a sentence in the settings dialog about why desktop notifications fail; "" removes the sentence."""
        self._notification_note.setText(message)
        self._notification_note.setVisible(bool(message))
