"""The time axis below the graphs. It needs pyqtgraph, so it is imported after the first paint."""

import math
from collections.abc import Sequence
from typing import Any, Final

import pyqtgraph as pg
from pyqtgraph.graphicsItems.DateAxisItem import TickSpec, ZoomLevel, makeMSStepper, makeSStepper
from PySide6.QtCore import QRectF, Qt
from PySide6.QtGui import QFontMetrics, QPainter
from PySide6.QtWidgets import QGraphicsScene, QWidget

from helios_desktop.core.graphs.time_axis import TimeScale, tick_text
from helios_desktop.core.model.formatting import TimeStyle, tick_time_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.legend import Look
from helios_desktop.qt.style.theme import ui_font

_ROOM_DIGITS: Final = 18
"""Ticks are at least this many digits apart, unless the axis then has room for fewer than `_WANTED_TICKS`."""
_WANTED_TICKS: Final = 6
_STEPS: Final = {
    math.inf: TickSpec(86_400, makeSStepper(86_400), "", [1, 2, 7]),
    43_200: TickSpec(3_600, makeSStepper(3_600), "", [1, 2, 3, 6, 12]),
    1_800: TickSpec(60, makeSStepper(60), "", [1, 2, 5, 10, 15, 30]),
    30: TickSpec(1, makeSStepper(1), "", [1, 2, 5, 10, 15, 30]),
    0.5: TickSpec(0.001, makeMSStepper(0.001), "", [1, 2, 5]),
}
"""By the longest step in seconds. With pyqtgraph's own, ten minutes have either ten ticks or two."""


class DateAxis(pg.DateAxisItem):
    """Writes times like the rest of the window."""

    def __init__(self, box: pg.ViewBox) -> None:
        super().__init__(pen=pg.mkPen(None), maxTickLength=0)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        self.autoSIPrefix = False  # it lays out the title of the axis again with each range
        self._times, self._now_s = TimeStyle.UTC, 0.0
        self._covered: Sequence[QRectF] = ()
        self.linkToView(box)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        box.scene().addItem(self)

    def draw(self, area: QRectF, look: Look, now_ns: int) -> None:
        """Fill this area of the scene. Relative times are counted back from `now_ns`."""
        self._times, self._now_s, font = look.times, now_ns / NS, ui_font(look.measures.axis)
        self.utcOffset = None if look.times is TimeStyle.LOCAL else 0
        digits = min(_ROOM_DIGITS, int(area.width() / _WANTED_TICKS / QFontMetrics(font).horizontalAdvance("0")))
        self.zoomLevels: Any = {
            longest_s: ZoomLevel(
                [step], "0" * max(digits, len(tick_time_text(now_ns, step.spacing, TimeStyle.UTC)) + 1)
            )
            for longest_s, step in _STEPS.items()
        }
        offset = max(0, round(area.height() - QFontMetrics(font).height()) // 2)
        self.setStyle(tickFont=font, tickAlpha=0, tickTextOffset=offset, hideOverlappingLabels=True)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        self.setTextPen(look.theme.text_tertiary)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        self.setHeight(max(round(area.height()), QFontMetrics(font).height()))
        self.setGeometry(area)

    def avoid(self, covered: Sequence[QRectF]) -> None:
        """Leave out the labels that touch these areas of the scene."""
        self._covered, self.picture = [self.mapRectFromScene(area) for area in covered], None

    def tickValues(self, first_s: float, last_s: float, size: float) -> Any:
        """Return each step in seconds with its round times, or with round ages."""
        origin_s = self._now_s if self._times is TimeStyle.RELATIVE else 0
        levels = super().tickValues(first_s - origin_s, last_s - origin_s, size)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        return [(step_s, [origin_s + at_s for at_s in ticks]) for step_s, ticks in levels]

    def tickStrings(self, values: Sequence[float], _scale: float, spacing: float) -> list[str]:
        """Return the labels of times in seconds since the epoch."""
        return [tick_text(at_s, spacing, self._times, self._now_s) for at_s in values]

    def drawPicture(self, painter: QPainter, line: Any, _ticks: Any, labels: Any) -> None:
        """Draw the labels that are not covered."""
        free = [label for label in labels if not any(map(label[0].intersects, self._covered))]
        super().drawPicture(painter, line, [], free)  # type: ignore[no-untyped-call]  # pyqtgraph has no types


class TimeView(pg.GraphicsView):
    """A transparent view whose `box` has seconds since the epoch as its x. Its parent handles mouse and repaints."""

    def __init__(self, parent: QWidget | None) -> None:
        super().__init__(parent, background=None)  # type: ignore[no-untyped-call]  # pyqtgraph has no types
        for part in (self, self.viewport()):
            part.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)
        self.setStyleSheet("background: transparent")
        # Items invalidate themselves while they are painted, which would paint each frame four times.
        self.setViewportUpdateMode(self.ViewportUpdateMode.NoViewportUpdate)
        self.scene().setItemIndexMethod(QGraphicsScene.ItemIndexMethod.NoIndex)  # all items move in each frame
        self.box: Any = pg.ViewBox(enableMenu=False, enableMouse=False, defaultPadding=0)
        self.box.disableAutoRange()
        self.scene().addItem(self.box)


class AxisView(TimeView):
    """The time axis that lanes and graphs share."""

    def __init__(self, parent: QWidget | None) -> None:
        super().__init__(parent)
        self.axis = DateAxis(self.box)

    def draw(self, area: QRectF, scale: TimeScale, look: Look, now_ns: int) -> None:
        """Show the scale at the right end of this area of the parent."""
        self.setGeometry(area.toRect())
        place = QRectF(area.width() - scale.width_px, 0, scale.width_px, area.height())
        self.box.setGeometry(place)
        self.box.setXRange(scale.since_ns / NS, scale.until_ns / NS)
        self.axis.draw(place, look, now_ns)
