"""Apply the user's theme and time format settings to the GUI."""

from functools import partial

from PySide6.QtCore import QObject, Signal
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.settings import ThemeChoice
from helios_desktop.core.config.settings_file import SettingsError
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.commands.actions import Action, MenuSection
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import THEMES, Theme, apply_colours, system_theme

_TIME_STYLE_NAMES = {TimeStyle.UTC: "UTC", TimeStyle.LOCAL: "Local time", TimeStyle.RELATIVE: "Relative"}


class Appearance(QObject):
    """Controller that keeps the theme and time format in sync with the user's settings.

    Args:
        app: The application, used to set the palette and detect the system colour scheme.
        settings: Storage for the theme and time format.
        fixed: An optional theme that overrides the setting until the user chooses a theme.

    Attributes:
        choice: The configured theme name, which may be "system".
        theme: The active theme.
        times: The active time format.
    """

    changed = Signal()
    """Emitted when the theme or time format may have changed."""
    failed = Signal(str)
    """Emitted with an error message when a change cannot be saved. The change is not applied."""

    def __init__(self, app: QApplication, settings: LiveSettings, fixed: Theme | None) -> None:
        super().__init__()
        self._app = app
        self._settings = settings
        self._fixed = fixed
        self.choice: ThemeChoice = settings.current.window.theme
        self.theme = self._chosen()
        self.times = TimeStyle(settings.current.window.times)
        apply_colours(app, self.theme)
        app.styleHints().colorSchemeChanged.connect(self._apply_theme)
        settings.changed.connect(self._on_settings_changed)

    def create_actions(self) -> tuple[Action, ...]:
        """Return the actions that select a theme and a time format."""
        titles: dict[ThemeChoice, str] = {"system": "Use system setting", "light": "Light", "dark": "Dark"}
        themes = (
            Action(
                f"theme.{name}",
                title,
                partial(self.choose, name),
                MenuSection.THEME,
                is_on=partial(self._is_theme, name),
            )
            for name, title in titles.items()
        )
        times = (
            Action(
                f"times.{style}",
                _TIME_STYLE_NAMES[style],
                partial(self._put, "times", style.value),
                MenuSection.TIMES,
                is_on=partial(self._is_time_style, style),
            )
            for style in TimeStyle
        )
        return (*themes, *times)

    def choose(self, choice: ThemeChoice) -> None:
        """Save a theme in the settings and apply it, even if a `fixed` theme was passed to the constructor."""
        self._put("theme", choice)
        self._fixed = None
        self._apply_theme()

    def _is_theme(self, choice: ThemeChoice) -> bool:
        return self.choice == choice

    def _is_time_style(self, style: TimeStyle) -> bool:
        return self.times is style

    def _put(self, key: str, value: str) -> None:
        try:
            self._settings.put(("window", key), value)
        except SettingsError as error:
            self.failed.emit(str(error))

    def _on_settings_changed(self) -> None:
        now = self._settings.current.window
        if now.theme != self.choice:
            self.choice = now.theme
            self._fixed = None
            self._apply_theme()
        if now.times != self.times.value:
            self.times = TimeStyle(now.times)
            self.changed.emit()

    def _chosen(self) -> Theme:
        return self._fixed or THEMES.get(self.choice) or system_theme(self._app)

    def _apply_theme(self) -> None:
        theme = self._chosen()
        if theme is not self.theme:
            self.theme = theme
            apply_colours(self._app, theme)
        self.changed.emit()
