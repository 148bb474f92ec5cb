"""Opens the dialogs for saved clusters and settings."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from PySide6.QtWidgets import QWidget

from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.commands.actions import Action, MenuSection
from helios_desktop.qt.connect.connect_controller import ConnectController
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import bring_up

if TYPE_CHECKING:
    from helios_desktop.qt.manage.saved_clusters_dialog import SavedClustersDialog
    from helios_desktop.qt.manage.settings_dialog import SettingsDialog


class SettingsController:
    """Creates the dialogs for settings and saved clusters when they are needed.

    list_saved_clusters: called after the saved clusters changed
    say:           shows the mistakes in the settings file; called with "" once they are corrected
    """

    def __init__(
        self,
        host: AppInterface,
        window: QWidget,
        tasks: Tasks,
        theme: Theme,
        connect_controller: ConnectController,
        list_saved_clusters: Callable[[], None],
        say: Callable[[str], None],
    ) -> None:
        self._host = host
        self._window = window
        self._tasks = tasks
        self._theme = theme
        self._connect_controller = connect_controller
        self._list_saved_clusters = list_saved_clusters
        self._say = say
        self._reported_problem = ""
        self.names_for: Callable[[tuple[str, ...]], Mapping[str, str]] = lambda _path: {}
        """Returns the possible keys of a setting that is a table, with their titles."""
        self.settings: SettingsDialog | None = None
        self.saved_clusters: SavedClustersDialog | None = None

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._theme = theme
        if self.saved_clusters is not None:
            self.saved_clusters.set_theme(theme)

    def create_actions(self) -> tuple[Action, ...]:
        """Return the actions that open the dialogs."""
        return (
            Action(
                "clusters.manage",
                "&Manage saved clusters…",
                self.show_saved_clusters,
                MenuSection.SAVED,
                "Ctrl+Shift+S",
            ),
            Action(
                "settings.show",
                "Se&ttings…",
                self.show_settings,
                MenuSection.PROGRAM,
                "Ctrl+,",
                synonyms="preferences options configuration",
            ),
        )

    def refresh(self) -> None:
        """Show the saved clusters again after a change."""
        if self.saved_clusters is not None and self.saved_clusters.isVisible():
            self.saved_clusters.refresh()

    def show_mistakes(self) -> None:
        """Show the errors in the settings file, which can be edited while the app runs."""
        problem = self._host.settings.problem
        if problem or self._reported_problem:
            self._say(problem)
        self._reported_problem = problem

    def show_settings(self) -> None:
        """Show the settings."""
        if self.settings is None:
            # Imported here, so that the window starts faster.
            from helios_desktop.qt.manage.settings_dialog import AlertTest, SettingsDialog  # noqa: PLC0415 - see above

            self.settings = SettingsDialog(
                self._host.settings,
                self._window,
                self.names_for,
                footers={("alerts", "command"): AlertTest(self._host.settings, self._tasks)},
            )
        bring_up(self.settings)

    def show_saved_clusters(self) -> None:
        """Show the saved clusters."""
        if self.saved_clusters is None:
            from helios_desktop.qt.manage.saved_clusters_dialog import SavedClustersDialog  # noqa: PLC0415 - see above

            self.saved_clusters = SavedClustersDialog(
                self._host.saved_clusters, self._host.secrets, self._tasks, self._theme, self._window
            )
            self.saved_clusters.open_requested.connect(self._connect_controller.open_saved)
            self.saved_clusters.edit_requested.connect(self._connect_controller.edit)
            self.saved_clusters.changed.connect(self._list_saved_clusters)
        self.saved_clusters.refresh()
        bring_up(self.saved_clusters)
