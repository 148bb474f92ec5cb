"""The buttons of a replay, at the left of the history bar."""

from functools import partial

from PySide6.QtCore import QPoint, Qt, Signal
from PySide6.QtWidgets import QHBoxLayout, QMenu, QWidget

from helios_desktop.core.recordings.replay import SPEEDS, Replay
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton


class ReplayControls(QWidget):
    """Previous event, play or pause, next event and the speed; shown during a replay."""

    play_toggled = Signal()
    speed_chosen = Signal(float)
    stepped = Signal(bool)
    """Go to the next event, or to the previous one."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.previous = FlatButton("", "previous")
        self.play = FlatButton("", "play")
        self.next_ = FlatButton("", "next")
        self.speed = FlatButton("1×")
        row = QHBoxLayout(self)
        row.setContentsMargins(0, 0, 0, 0)
        row.setSpacing(0)
        for button, name in (
            (self.previous, "Previous event"),
            (self.play, "Play or pause the replay"),
            (self.next_, "Next event"),
            (self.speed, "Replay speed"),
        ):
            button.setAccessibleName(name)
            button.setToolTip(name)
            button.setCursor(Qt.CursorShape.ArrowCursor)
            row.addWidget(button)
        row.addStretch(1)
        self.previous.clicked.connect(lambda: self.stepped.emit(False))
        self.next_.clicked.connect(lambda: self.stepped.emit(True))
        self.play.clicked.connect(self.play_toggled)
        self.speed.clicked.connect(self._show_speed_menu)
        self.hide()

    def refresh(self) -> None:
        """Draw what changed."""
        replay = self._view.source
        self.setVisible(isinstance(replay, Replay))
        if isinstance(replay, Replay):
            self.play.show_parts("", "pause" if replay.is_playing else "play")
            live = self._view.live
            is_recording = live is not None and live.history == replay.history
            self.play.setEnabled(replay.is_playing or is_recording or replay.now_ns() < replay.last_ns)
            self.speed.show_parts(_speed_text(replay.speed), "")
            theme = self._view.theme
            for button in (self.previous, self.play, self.next_, self.speed):
                button.set_colours(theme.text, theme.text_tertiary, theme.accent)

    def _show_speed_menu(self) -> None:
        menu = QMenu(self)
        menu.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        for speed in SPEEDS:
            menu.addAction(_speed_text(speed), partial(self._choose, speed))
        menu.popup(self.speed.mapToGlobal(QPoint(0, -menu.sizeHint().height())))

    def _choose(self, speed: float) -> None:
        self.speed_chosen.emit(speed)
        self.refresh()


def _speed_text(speed: float) -> str:
    return f"{speed:g}×"
