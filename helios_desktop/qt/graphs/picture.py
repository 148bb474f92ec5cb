"""A graph as a picture. It needs pyqtgraph's exporters, so it is imported when one is asked for."""

from typing import Any, Final

from pyqtgraph.exporters import ImageExporter
from PySide6.QtCore import QPoint, QRectF, Qt
from PySide6.QtGui import QImage, QPainter, QRegion
from PySide6.QtWidgets import QGraphicsRectItem, QWidget

from helios_desktop.qt.graphs.date_axis import DateAxis
from helios_desktop.qt.graphs.legend import Legend
from helios_desktop.qt.graphs.painting import draw_text
from helios_desktop.qt.graphs.plot import Plot

_ROW_PX: Final = 22


class _Words(QGraphicsRectItem):
    """The legend and the caption, in the coordinates of the legend."""

    def __init__(self, area: QRectF, legend: Legend, caption: str) -> None:
        super().__init__(area)
        self._legend, self._caption = legend, caption

    def paint(self, painter: QPainter, _option: object, _widget: object = None) -> None:
        look, y = self._legend.look, self.rect().bottom() - _ROW_PX / 2
        self._legend.paint(painter)
        draw_text(painter, 0, y, self._caption, look.theme.text_secondary, look.measures.body)


def graph_picture(legend: Legend, table: QWidget, caption: str) -> QImage:
    """Return a graph with its legend, a time axis and a caption, in the resolution of the screen."""
    plot, area, look = Plot(None), legend.area, legend.look
    plot.setAttribute(Qt.WidgetAttribute.WA_DontShowOnScreen)
    plot.setBackgroundBrush(look.theme.background)
    plot.draw(legend)
    plot.resize(round(area.right()) + look.measures.names, plot.height() + 2 * _ROW_PX)
    axis, words = DateAxis(plot.box), _Words(QRectF(plot.geometry()), legend, caption)
    axis.setRange(*plot.box.viewRange()[0])
    axis.draw(QRectF(area.left(), plot.box.geometry().bottom(), area.width(), _ROW_PX), look, legend.graph.data.now_ns)
    words.setY(-plot.geometry().top())
    plot.scene().addItem(words)
    plot.show()  # a hidden view does not lay out its scene
    exporter: Any = ImageExporter(plot.scene())
    exporter.parameters()["width"] = round(plot.width() * plot.devicePixelRatioF())
    picture: QImage = exporter.export(toBytes=True)
    if not table.isHidden():
        with QPainter(picture) as painter:
            painter.scale(plot.devicePixelRatioF(), plot.devicePixelRatioF())
            table.render(painter, table.pos() - QPoint(0, plot.y()), QRegion(), QWidget.RenderFlag.DrawChildren)
    plot.hide()
    plot.deleteLater()
    return picture
