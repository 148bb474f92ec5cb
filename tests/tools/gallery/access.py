"""Accessibility checks: accessible names, keyboard access and focus order."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from PySide6.QtCore import QPoint, Qt
from PySide6.QtGui import QAccessible, QAccessibleInterface
from PySide6.QtWidgets import (
    QAbstractButton,
    QAbstractScrollArea,
    QAbstractSpinBox,
    QComboBox,
    QLabel,
    QLineEdit,
    QRadioButton,
    QTableView,
    QWidget,
)

from helios_desktop.qt.window.layout import tab_stops
from helios_desktop.qt.window.main_window import MainWindow
from tests.tools.gallery.structure import name_of, shown_in

_LISTS: Final = frozenset({QAccessible.Role.Table, QAccessible.Role.Tree, QAccessible.Role.List})
_BY_TAB: Final = Qt.FocusPolicy.TabFocus.value


def nameless(root: QWidget) -> list[str]:
    """Return an error for each focusable item in the accessibility tree that lacks a name or role."""
    return sorted(set(_nameless(QAccessible.queryAccessibleInterface(root))))


def _nameless(interface: QAccessibleInterface) -> Iterator[str]:
    widget = interface.object()
    state = interface.state()
    role = interface.role()
    if state.invisible:
        return
    # A label takes the focus of a click only so that one can choose its text.
    if isinstance(widget, QWidget) and state.focusable and not (_is_part(widget) or type(widget) is QLabel):
        where = f"{type(widget).__name__} in {name_of(_named_above(widget))}"
        if not interface.text(QAccessible.Text.Name).strip():
            yield f"{where} has no name"
        if role is QAccessible.Role.NoRole:
            yield f"{where} has no role"
    if role not in _LISTS:  # their rows are not widgets
        for number in range(interface.childCount()):
            yield from _nameless(interface.child(number))


def unreachable(root: QWidget) -> list[str]:
    """Return an error for each control that is unreachable by keyboard."""
    problems = []
    for widget in shown_in(root):
        if not (_is_control(widget) and widget.isEnabled()) or _is_part(widget):
            continue
        if not widget.focusPolicy().value & _BY_TAB and not _has_another_way(widget):
            problems.append(f"{name_of(widget)} is reached by no key")
    return sorted(set(problems))


def disordered(root: QWidget) -> list[str]:
    """Return an error for each Tab step that moves focus back up or left within a panel or dialog."""
    problems = []
    for first, other in pairwise(stops(root)):
        if _panel_of(first) is not _panel_of(other):
            continue
        first_pos, other_pos = (widget.mapTo(root, QPoint(0, 0)) for widget in (first, other))
        is_above = other_pos.y() + other.height() <= first_pos.y() and other_pos.x() <= first_pos.x() + first.width()
        is_left = (
            abs(other_pos.y() - first_pos.y()) < min(first.height(), other.height()) // 2
            and other_pos.x() < first_pos.x()
        )
        if is_above or is_left:
            problems.append(f"Tab goes from {name_of(first)} back to {name_of(other)}")
    return problems


def stops(root: QWidget) -> list[QWidget]:
    """Return the tab stops within `root`, in focus order."""
    window = root.window()
    if isinstance(window, MainWindow):
        in_order = tab_stops(window.parts)
    else:
        in_order = []
        widget = root.nextInFocusChain()
        while widget is not None and widget is not root:
            if widget.focusPolicy().value & _BY_TAB and widget.focusProxy() is None and widget.isEnabled():
                in_order.append(widget)
            widget = widget.nextInFocusChain()
    # What is scrolled away has no place.
    return [stop for stop in in_order if root.isAncestorOf(stop) and not stop.visibleRegion().isEmpty()]


def _is_control(widget: QWidget) -> bool:
    kinds = QAbstractButton | QLineEdit | QComboBox | QAbstractSpinBox
    # A label takes the focus of a click only so that one can choose its text.
    takes_focus = widget.focusPolicy() is not Qt.FocusPolicy.NoFocus and type(widget) not in (QLabel, QWidget)
    return isinstance(widget, kinds) or takes_focus


def _is_part(widget: QWidget) -> bool:
    """Return whether a widget is internal to a control that represents it for accessibility.

    Examples are a combo box's text field, a table's corner button and a search field's clear button.
    """
    parent = widget.parentWidget()
    if isinstance(parent, QComboBox | QAbstractSpinBox | QLineEdit | QTableView):
        return True
    return isinstance(parent, QAbstractScrollArea) and widget is parent.viewport()


def _has_another_way(widget: QWidget) -> bool:
    """Return whether a button is in an exclusive group, where Tab reaches one button and arrow keys the rest."""
    group = widget.group() if isinstance(widget, QAbstractButton) else None
    if group is not None and group.exclusive():
        return any(button.focusPolicy().value & _BY_TAB for button in group.buttons())
    return isinstance(widget, QRadioButton)


def _panel_of(widget: QWidget) -> QWidget | None:
    parent = widget.parentWidget()
    while parent is not None and not parent.accessibleName() and not parent.isWindow():
        parent = parent.parentWidget()
    return parent


def _named_above(widget: QWidget) -> QWidget:
    parent = widget.parentWidget()
    while parent is not None and not parent.accessibleName() and parent.parentWidget() is not None:
        parent = parent.parentWidget()
    return parent or widget
