"""A small window above all others, with cluster health, leader, latency and data age."""

from typing import Final

from PySide6.QtCore import QPoint, Qt, Signal
from PySide6.QtGui import QFont, QKeyEvent, QMouseEvent, QShowEvent
from PySide6.QtWidgets import QHBoxLayout, QToolButton, QWidget

from helios_desktop.core.cluster.health import ClusterHealth, Health, assess
from helios_desktop.core.cluster.series import SeriesBook, SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt.graphs.samples import FRESH_S
from helios_desktop.qt.pacer import Pacer
from helios_desktop.qt.style.icons import line_icon
from helios_desktop.qt.style.style_sheet import GAP, LARGE, PAD, SPACE
from helios_desktop.qt.style.theme import LEVEL_GLYPHS, Theme, ui_font
from helios_desktop.qt.widgets.labels import ShrinkingLabel, fill, make_label, show_text, show_tip, tint
from helios_desktop.qt.wording.connection_text import has_no_data
from helios_desktop.qt.wording.leaders import leader_words
from helios_desktop.qt.wording.quantities import UNKNOWN, latency_text
from helios_desktop.qt.wording.times import NS, span_text

_HEARTBEATS: Final = SeriesKey("rpc", "append_entries", "p99")


class CompactStrip(QWidget):
    """Shows one live cluster, also while its window is minimised.

    Drag it to move it; a double click opens the window. It never shows a replay, since that would be taken for the
    present.
    """

    opened = Signal()
    """The user wants the whole window."""

    def __init__(self, theme: Theme, parent: QWidget) -> None:
        flags = Qt.WindowType.Tool | Qt.WindowType.FramelessWindowHint | Qt.WindowType.WindowStaysOnTopHint
        super().__init__(parent, flags)
        self._theme = theme
        self._watched: ClusterSource | None = None
        self._grip: QPoint | None = None
        self.glyph = make_label(font=ui_font(LARGE))
        self.verdict = ShrinkingLabel(font=ui_font(weight=QFont.Weight.DemiBold))
        self.leader = ShrinkingLabel()
        self.latency = make_label()
        self.age = make_label()
        self._close = QToolButton()
        self.pacer = Pacer(self)
        self.pacer.add(self, self.refresh)
        self._build()
        self.set_theme(theme)

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._theme = theme
        self._close.setIcon(line_icon("close", theme.text_tertiary))
        fill(self, theme.background)
        self.refresh()

    def show_monitor(self, live: ClusterSource | None) -> None:
        """Show this cluster; None closes the strip."""
        self._watched = None if isinstance(live, Replay) else live
        if self._watched is None:
            self.close()
        self.refresh()

    def refresh(self) -> None:
        """Draw what changed."""
        watched = self._watched
        if watched is None:
            return
        state, now_ns = watched.state, watched.now_ns()
        judged = assess(state, now_ns)
        colour = self._theme.level_colour(judged.level)
        show_text(self.glyph, LEVEL_GLYPHS[judged.level])
        tint(self.glyph, colour)
        self.verdict.show_line(f"{watched.target.name}: {judged.headline}")
        tint(self.verdict, self._theme.text if judged.level in {Health.HEALTHY, Health.UNKNOWN} else colour)
        is_old = has_no_data(state, now_ns)
        glyph, words, _role = leader_words(state, now_ns)
        self.leader.show_line(f"{glyph} {words}")
        show_text(self.latency, f"p99 {_latency_text(watched.series, now_ns)}")
        show_text(self.age, _age_text(state, now_ns))
        for label in (self.leader, self.latency, self.age):
            tint(label, self._theme.text_tertiary if is_old else self._theme.text_secondary)
        show_tip(self, why_text(judged))
        # Wider where it must be, but it does not shrink and grow with each digit.
        self.resize(self.sizeHint().expandedTo(self.size()).boundedTo(self.screen().availableSize()))

    def showEvent(self, event: QShowEvent) -> None:
        """Begin at the top right of the screen, where it covers least. Later, it stays where the user put it."""
        super().showEvent(event)
        if not self.testAttribute(Qt.WidgetAttribute.WA_Moved):
            room = self.screen().availableGeometry()
            self.move(room.right() - self.width() - PAD, room.top() + PAD)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter leads to the window, Escape closes the strip."""
        match event.key():
            case Qt.Key.Key_Return | Qt.Key.Key_Enter:
                self.opened.emit()
            case Qt.Key.Key_Escape:
                self.close()
            case _:
                super().keyPressEvent(event)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Start to drag the window."""
        # Where the system moves windows by itself (Wayland does nothing else), it also knows its screens' edges.
        if event.button() is Qt.MouseButton.LeftButton and not self.windowHandle().startSystemMove():
            self._grip = event.globalPosition().toPoint() - self.pos()

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        """Follow the pointer."""
        if self._grip is not None:
            self.move(event.globalPosition().toPoint() - self._grip)

    def mouseReleaseEvent(self, event: QMouseEvent) -> None:
        """Handle the end of a click or a drag."""
        self._grip = None

    def mouseDoubleClickEvent(self, event: QMouseEvent) -> None:
        """Handle a double click."""
        self.opened.emit()

    def _build(self) -> None:
        self.setAccessibleName("Always-on-top bar")
        self.setWindowTitle("Helios bar")
        self._close.setProperty("kind", "title")
        self._close.setAccessibleName("Close the bar")
        self._close.setToolTip("Close the bar (Esc)")
        self._close.clicked.connect(self.close)
        row = QHBoxLayout(self)
        row.setContentsMargins(PAD, SPACE, SPACE, SPACE)
        row.setSpacing(GAP)
        row.addWidget(self.glyph)
        row.addWidget(self.verdict)
        for label in (self.leader, self.latency, self.age):
            row.addSpacing(SPACE)
            row.addWidget(label)
        row.addStretch(1)
        row.addWidget(self._close)


def _latency_text(book: SeriesBook, now_ns: int) -> str:
    """Return the latest p99 latency of the leader's heartbeats; — if it is too old."""
    series = book.get(_HEARTBEATS)
    if series is None or not len(series) or now_ns / NS - series.last_s > FRESH_S:
        return UNKNOWN
    return latency_text(float(series.values[-1]))


def _age_text(state: ClusterState, now_ns: int) -> str:
    last_received = [observer.last_ns for observer in state.observers.values() if observer.last_ns is not None]
    return f"{span_text(max(0, now_ns - max(last_received)))} ago" if last_received else UNKNOWN


def why_text(health: ClusterHealth) -> str:
    """Return the health and the reasons for it, one per line, for a tool tip."""
    reasons = (f"{LEVEL_GLYPHS[reason.level]} {reason.whole}" for reason in health.reasons)
    return "\n".join(line for line in (health.headline, health.detail, *reasons) if line)
