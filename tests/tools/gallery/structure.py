"""Check screenshots for clipping, overlaps and missing glyphs."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from typing import Final

from PySide6.QtCore import QRect, QRectF, Qt
from PySide6.QtGui import QTextDocumentFragment
from PySide6.QtWidgets import (
    QAbstractButton,
    QAbstractItemView,
    QAbstractScrollArea,
    QCheckBox,
    QComboBox,
    QHeaderView,
    QLabel,
    QLayout,
    QListView,
    QRadioButton,
    QStackedLayout,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionComboBox,
    QWidget,
    QWidgetItem,
)

from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.labels import ElidedLabel
from tests.tools.gallery.painted import Written
from tests.tools.gallery.states import has_glyphs

_SLACK_PX: Final = 1
"""Rounding tolerance: sizes are whole pixels, but glyph advances are fractional."""
_TOUCH_PX: Final = 3
"""Overlap tolerance, since the bounding boxes of adjacent text lines overlap."""


def faults(root: QWidget, written: Sequence[Written]) -> list[str]:
    """Return an error for each visual defect in `root`. `written` is its custom-painted text."""
    problems = []
    for widget in shown_in(root):
        problems += [f"{name_of(widget)}: {fault}" for fault in _of_widget(widget)]
    problems += _of_written(written, root)
    return sorted(set(problems))


def shown_in(root: QWidget) -> Iterator[QWidget]:
    """Yield the widget and its visible descendants."""
    yield root
    for child in root.findChildren(QWidget, options=Qt.FindChildOption.FindDirectChildrenOnly):
        if child.isVisible() and not child.isWindow():
            yield from shown_in(child)


def name_of(widget: QWidget) -> str:
    """Return a label that identifies the widget in error messages."""
    name = widget.accessibleName() or getattr(widget, "text", str)() or widget.objectName()
    return f"{type(widget).__name__} “{str(name)[:40]}”"


def _of_widget(widget: QWidget) -> Iterator[str]:
    yield from _outside(widget)
    yield from _overlapping(widget)
    if isinstance(widget, QAbstractItemView):
        yield from _cut_cells(widget)
    if isinstance(widget, QHeaderView) and widget.orientation() is Qt.Orientation.Horizontal:
        yield from _cut_headings(widget)
    text = text_of(widget)
    if not text:
        return
    if not has_glyphs(text, widget.font()):
        yield f"no face has all signs of “{text}”"
    if isinstance(widget, ElidedLabel):
        if widget.is_cut and not widget.toolTip():
            yield f"“{text}” ends with an ellipsis, and no tool tip has the whole"
        return
    needed_px = _needed_px(widget, text)
    available_px = _room_px(widget)
    is_elided = isinstance(widget, QComboBox) or (
        isinstance(widget, ToolButton) and widget.minimumSizeHint().width() <= available_px
    )
    if needed_px > available_px + _SLACK_PX and not (is_elided and text in widget.toolTip()):
        yield f"cut: “{text}” needs {needed_px} px and has {available_px}"


def text_of(widget: QWidget) -> str:
    """Return the widget's text, or "" if it has none or the text is custom-painted."""
    match widget:
        case QLabel() | QAbstractButton():
            return str(widget.text()).replace("&&", "\0").replace("&", "").replace("\0", "&")
        case QComboBox():
            return str(widget.currentText())
        case _:
            return ""


def _needed_px(widget: QWidget, text: str) -> int:
    if isinstance(widget, QLabel):
        if widget.wordWrap():
            return int(widget.heightForWidth(widget.width()))
        widest = max((widget.fontMetrics().horizontalAdvance(line) for line in text.split("\n")), default=0)
        return int(widest)
    return int(widget.fontMetrics().horizontalAdvance(text))


def _room_px(widget: QWidget) -> int:
    match widget:
        case QLabel():
            inner = widget.contentsRect()
            return int(widget.height() if widget.wordWrap() else inner.width() - 2 * widget.margin())
        case QComboBox():
            option = QStyleOptionComboBox()
            widget.initStyleOption(option)
            field = widget.style().subControlRect(
                QStyle.ComplexControl.CC_ComboBox, option, QStyle.SubControl.SC_ComboBoxEditField, widget
            )
            return int(field.width())
        case QCheckBox() | QRadioButton():
            beside = widget.sizeHint().width() - widget.fontMetrics().horizontalAdvance(widget.text())
            return int(widget.width() - beside)
        case _:
            return int(widget.width())


def _cut_cells(view: QAbstractItemView) -> Iterator[str]:
    """Yield an error for each elided cell whose tooltip lacks the full text."""
    model = view.model()
    viewport = view.viewport().rect()
    is_wrapped = isinstance(view, QListView) and view.wordWrap()
    if is_wrapped or type(view.itemDelegate()) is not QStyledItemDelegate:
        return
    for row in range(model.rowCount(view.rootIndex())):
        for column in range(1 if isinstance(view, QListView) else model.columnCount(view.rootIndex())):
            index = model.index(row, column, view.rootIndex())
            cell = view.visualRect(index)
            text = str(index.data() or "")
            if not cell.intersects(viewport) or view.sizeHintForIndex(index).width() <= cell.width() + _SLACK_PX:
                continue
            tip = QTextDocumentFragment.fromHtml(str(index.data(Qt.ItemDataRole.ToolTipRole) or "")).toPlainText()
            if " ".join(text.split()) not in " ".join(tip.split()):
                yield f"cell cut: “{text}”, and no tool tip has the whole"


def _cut_headings(header: QHeaderView) -> Iterator[str]:
    for column in range(header.count()):
        text, tip = (
            header.model().headerData(column, Qt.Orientation.Horizontal, role)
            for role in (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.ToolTipRole)
        )
        if not text or header.fontMetrics().horizontalAdvance(text) <= header.sectionSize(column):
            continue
        if header.textElideMode() is Qt.TextElideMode.ElideNone or text not in (tip or ""):
            yield f"heading cut: “{text}”, without an ellipsis or a tool tip that has the whole"


def _outside(widget: QWidget) -> Iterator[str]:
    parent = widget.parentWidget()
    if parent is None or widget.isWindow() or isinstance(parent.parentWidget(), QAbstractScrollArea):
        return
    if not parent.rect().adjusted(-1, -1, 1, 1).contains(widget.geometry()):
        yield f"stands outside of {name_of(parent)}: {_sides(widget.geometry())} in {_sides(parent.rect())}"


def _overlapping(widget: QWidget) -> Iterator[str]:
    layout = widget.layout()
    if layout is None or isinstance(layout, QStackedLayout):
        return
    children = [child for child in _placed(layout) if child.isVisible()]
    for first, other in combinations(children, 2):
        common = first.geometry().intersected(other.geometry())
        if common.width() > _SLACK_PX and common.height() > _SLACK_PX:
            yield f"{name_of(first)} lies over {name_of(other)}"


def _placed(layout: QLayout) -> Iterator[QWidget]:
    for number in range(layout.count()):
        match layout.itemAt(number):
            case QWidgetItem() as item if (widget := item.widget()) is not None:
                yield widget
            case QLayout() as inner:
                yield from _placed(inner)


def _of_written(written: Iterable[Written], root: QWidget) -> Iterator[str]:
    scale = root.devicePixelRatio()
    text_rects: list[tuple[str, QRectF]] = []
    for text, font, rect, max_width, overflow_px in written:
        if not has_glyphs(text, font):
            yield f"painted: no face has all signs of “{text}”"
        if rect is None:
            continue
        text_rects.append((text, rect))
        if max_width is not None and rect.width() > max_width + 2 * _SLACK_PX * scale:
            yield f"painted: cut, “{text}” needs {rect.width() / scale:.0f} px and has {max_width / scale:.0f}"
        if overflow_px > 2 * _SLACK_PX * scale:
            yield f"painted: cut, “{text}” lies {overflow_px / scale:.0f} px outside of its widget"
        if rect.left() < -1 or rect.right() > root.width() * scale + 1:
            yield f"painted: “{text}” runs out of the picture"
    for (first, first_rect), (other, other_rect) in combinations(text_rects, 2):
        common = first_rect.intersected(other_rect)
        if common.width() > _TOUCH_PX * scale and common.height() > _TOUCH_PX * scale:
            yield f"painted: “{first}” lies over “{other}”"


def _sides(rect: QRect | QRectF) -> str:
    return f"{rect.left()},{rect.top()}–{rect.right()},{rect.bottom()}"
