"""Compare the window with the snapshots in `fixtures/scenes`: text exactly, and pixels within a tolerance.

After an intended change, run the tests with HELIOS_NEW_SCENES=1, and review the diff.
"""

import os
from collections.abc import Iterator
from typing import Final

import numpy as np
import numpy.typing as npt
from PySide6.QtCore import Qt
from PySide6.QtGui import QImage
from PySide6.QtWidgets import (
    QAbstractButton,
    QAbstractItemView,
    QApplication,
    QComboBox,
    QHeaderView,
    QLabel,
    QLineEdit,
    QListView,
    QMenu,
    QPlainTextEdit,
    QScrollBar,
    QWidget,
)

from tests.support.files import FIXTURES

_FOLDER: Final = FIXTURES / "scenes"
_IS_RENEWING: Final = bool(os.environ.get("HELIOS_NEW_SCENES"))
_ROLE: Final = Qt.ItemDataRole
# Other versions of Qt and FreeType round and smooth a little differently.
_SHIFTS: Final = range(-2, 3)
_TINT: Final = 6
_SHADE: Final = 70
_ODD_PIXELS: Final = 12

Pixels = npt.NDArray[np.int16]


def check_scene(name: str, *parts: QWidget) -> None:
    """Assert that the text of `parts` matches the named snapshot."""
    check_text(name, scene_lines(*parts))


def scene_lines(*parts: QWidget) -> list[str]:
    """Return one line per visible label, button, menu entry and row in these widgets."""
    for _level in range(3):  # of nested layouts
        QApplication.sendPostedEvents()
    return [line for part in parts for line in _lines(part)]


def check_text(name: str, lines: list[str]) -> None:
    """Assert that the lines match the named snapshot."""
    path = _FOLDER / f"{name}.txt"
    text = "".join(f"{line}\n" for line in lines)
    if _IS_RENEWING:
        path.write_text(text, "utf-8")
    assert text == path.read_text("utf-8"), name


def check_picture(name: str, image: QImage) -> None:
    """Assert that the image matches the named snapshot within the tolerance."""
    if _IS_RENEWING:
        image.save(str(_FOLDER / f"{name}.png"))
    assert matches_picture(name, image), name


def matches_picture(name: str, image: QImage) -> bool:
    """Return whether the image has the same lines and the same faint bands as the named snapshot."""
    new = _pixels(image)
    reference = _pixels(QImage(str(_FOLDER / f"{name}.png")))
    if new.shape != reference.shape:
        return False

    is_tinted = np.abs(new - reference).max(axis=2) > _TINT
    for axis in (0, 1):  # letters that are smoothed differently never fill an area
        is_tinted = np.logical_and.reduce([np.roll(is_tinted, shift, axis) for shift in _SHIFTS])
    odd_pixels = _unmatched(new, reference) | _unmatched(reference, new) | is_tinted
    return int(odd_pixels.sum()) <= _ODD_PIXELS


def _pixels(image: QImage) -> Pixels:
    rgb_image = image.convertToFormat(QImage.Format.Format_RGB32)
    return np.frombuffer(rgb_image.constBits(), np.uint8).reshape(rgb_image.height(), -1, 4)[..., :3].astype(np.int16)


def _unmatched(picture: Pixels, other: Pixels) -> npt.NDArray[np.bool_]:
    """Return a mask of the pixels in `picture` that are much brighter than all nearby pixels in `other`."""
    for axis in (0, 1):
        other = np.maximum.reduce([np.roll(other, shift, axis) for shift in _SHIFTS])
    return np.asarray((picture > other + _SHADE).any(axis=2))


def _lines(widget: QWidget) -> Iterator[str]:
    if not widget.isVisible() or isinstance(widget, QHeaderView | QScrollBar):
        return
    is_button = isinstance(widget, QAbstractButton)
    states = {
        "checked": isinstance(widget, QAbstractButton) and widget.isChecked(),
        "disabled": is_button and not widget.isEnabled(),
        "tab": is_button and widget.focusPolicy() is Qt.FocusPolicy.TabFocus,
    }
    texts = _text(widget), widget.accessibleName(), widget.accessibleDescription(), widget.toolTip()
    if any(texts):
        yield _joined(type(widget).__name__, *texts, widget.property("kind"), *filter(states.get, states))
    if isinstance(widget, QAbstractItemView):
        yield from _rows(widget)
    if isinstance(widget, QMenu):
        for action in widget.actions():
            marks = action.isCheckable() and f"checked: {action.isChecked()}", not action.isEnabled() and "disabled"
            yield f"  {_joined(action.text() or '---', *marks)}"
    children = widget.findChildren(QWidget, options=Qt.FindChildOption.FindDirectChildrenOnly)
    for child in (child for child in children if not child.isWindow()):
        yield from (f"  {line}" if any(texts) else line for line in _lines(child))


def _text(widget: QWidget) -> str:
    match widget:
        case QLabel() | QAbstractButton():
            return widget.text()
        case QLineEdit():
            return widget.text() or widget.placeholderText()
        case QPlainTextEdit():
            return widget.toPlainText()
        case QComboBox():
            return f"{widget.currentText()} of {', '.join(map(widget.itemText, range(widget.count())))}"
        case _:
            return ""


def _rows(view: QAbstractItemView) -> Iterator[str]:
    model = view.model()
    for row in range(model.rowCount()):
        cells = [
            model.index(row, column) for column in range(1 if isinstance(view, QListView) else model.columnCount())
        ]
        roles = _ROLE.DisplayRole, _ROLE.AccessibleTextRole, _ROLE.ToolTipRole
        texts = (
            _joined(*map(cell.data, roles), not cell.flags() & Qt.ItemFlag.ItemIsEnabled and "disabled")
            for cell in cells
        )
        yield f"{'>' if view.selectionModel().isSelected(cells[0]) else ' '} {' || '.join(texts)}"


def _joined(*parts: object) -> str:
    return " | ".join(dict.fromkeys(" ".join(str(part).split()) for part in parts if part))
