"""A control for each type of setting, which reports only changes by the user.

None takes the wheel: it belongs to the page, and would change what happens to lie below the pointer.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from msgspec import inspect
from PySide6.QtCore import QSignalBlocker, Qt
from PySide6.QtGui import QWheelEvent
from PySide6.QtWidgets import (
    QCheckBox,
    QComboBox,
    QDoubleSpinBox,
    QHBoxLayout,
    QLineEdit,
    QPushButton,
    QVBoxLayout,
    QWidget,
)

from helios_desktop.core.config.setting_schema import Setting, initial_value, split_annotated
from helios_desktop.qt.style.style_sheet import GAP, SPACE
from helios_desktop.qt.widgets.fields import Segments, Switch
from helios_desktop.qt.widgets.labels import make_label

_WIDTH_PX: Final = 200
_NUMBER_PX: Final = 64
_MOST_SEGMENTS: Final = 5
_BEYOND: Final = 1e9

Chosen = Callable[[Any], None]


@dataclass(frozen=True)
class Control:
    """A widget, and the function that shows a value in it."""

    widget: QWidget
    show: Callable[[Any], None]


def control_for(setting: Setting, chosen: Chosen, names: Mapping[str, str]) -> Control:
    """Create the control. `chosen` is called with each new value. `names` are the keys of a table, with titles."""
    control = _control(setting, setting.type, chosen, names)
    control.widget.setAccessibleName(setting.title)
    control.widget.setAccessibleDescription(setting.about)
    return control


def _control(setting: Setting, of: inspect.Type, chosen: Chosen, names: Mapping[str, str]) -> Control:
    match of:
        case inspect.BoolType():
            return _switch(chosen)
        case inspect.LiteralType(values=values):
            return _choice([str(value) for value in values], setting.choices, chosen)
        case inspect.IntType(ge=least, le=most):
            return _number(least, most, 0, setting.unit, lambda value: chosen(round(value)))
        case inspect.FloatType(ge=least, le=most):
            return _number(least, most, 1, setting.unit, chosen)
        case inspect.FrozenSetType(item_type=inspect.LiteralType(values=values)):
            return _several([str(value) for value in values], setting.choices, chosen)
        case inspect.DictType(value_type=inner):
            one = split_annotated(inner)[0]
            table = _Names(names, lambda report: _control(setting, one, report, names), initial_value(one), chosen)
            return Control(table, table.show_value)
        case _:
            return _text(setting, chosen)


class _Combo(QComboBox):
    def wheelEvent(self, event: QWheelEvent) -> None:
        """Leave it to the page."""
        event.ignore()


class _Spin(QDoubleSpinBox):
    def wheelEvent(self, event: QWheelEvent) -> None:
        """Leave it to the page."""
        event.ignore()


def _switch(chosen: Chosen) -> Control:
    box = Switch()
    box.clicked.connect(chosen)
    return Control(box, box.setChecked)


def _choice(values: Sequence[str], titles: Mapping[str, str], chosen: Chosen) -> Control:
    if len(values) <= _MOST_SEGMENTS:
        segments = Segments({value: titles.get(value, value) for value in values})
        segments.chosen.connect(chosen)
        return Control(segments, segments.show_value)
    combo = _Combo()
    combo.setFixedWidth(_WIDTH_PX)
    for value in values:
        combo.addItem(titles.get(value, value), value)
    combo.activated.connect(lambda index: chosen(combo.itemData(index)))
    return Control(combo, lambda value: combo.setCurrentIndex(combo.findData(value)))


def _number(least: float | None, most: float | None, digits: int, unit: str, chosen: Chosen) -> Control:
    spin = _Spin()
    spin.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
    spin.setDecimals(digits)
    spin.setRange(-_BEYOND if least is None else least, _BEYOND if most is None else most)
    spin.setFixedWidth(_NUMBER_PX)
    spin.setAlignment(Qt.AlignmentFlag.AlignRight)
    spin.lineEdit().setTextMargins(0, 0, SPACE, 0)
    spin.setAccessibleDescription(unit)
    # Half a number is not meant.
    spin.setKeyboardTracking(False)
    spin.valueChanged.connect(chosen)

    def show(value: float) -> None:
        if value != spin.value():  # else what is half typed would be lost
            with QSignalBlocker(spin):
                spin.setValue(value)

    return Control(spin, show)


def _text(setting: Setting, chosen: Chosen) -> Control:
    line = QLineEdit()
    if setting.is_secret:
        line.setEchoMode(QLineEdit.EchoMode.PasswordEchoOnEdit)
    # As one types it here: the quotes are the file's.
    line.setPlaceholderText(setting.example.strip('"'))
    line.setFixedWidth(_WIDTH_PX)
    known = [""]

    def finish() -> None:
        line.setModified(False)
        if line.text() != known[0]:
            chosen(line.text())

    def show(value: str) -> None:
        if value != known[0] or not line.isModified():  # else what is half typed would be lost
            known[0] = value
            line.setText(value)

    line.editingFinished.connect(finish)
    return Control(line, show)


def _several(values: Sequence[str], titles: Mapping[str, str], chosen: Chosen) -> Control:
    group = QWidget()
    column = QVBoxLayout(group)
    column.setContentsMargins(0, 0, 0, 0)
    column.setSpacing(SPACE)
    boxes = {value: QCheckBox(titles.get(value, value)) for value in values}

    def report(_is_checked: bool) -> None:
        chosen(frozenset(value for value, box in boxes.items() if box.isChecked()))

    def show(value: frozenset[str]) -> None:
        for name, box in boxes.items():
            box.setChecked(name in value)

    for box in boxes.values():
        box.clicked.connect(report)
        column.addWidget(box)
    return Control(group, show)


class _Names(QWidget):
    """A table of values by name, in which names can be added and removed."""

    def __init__(self, known: Mapping[str, str], make: Callable[[Chosen], Control], first: Any, chosen: Chosen) -> None:
        super().__init__()
        self._known = known
        self._make = make
        self._first = first
        self._chosen = chosen
        self._value: dict[str, Any] = {}
        self._parts: dict[str, tuple[QWidget, Control]] = {}
        self._rows = QVBoxLayout()
        self._rows.setSpacing(GAP)
        self.add = _Combo()
        self.add.setFixedWidth(_WIDTH_PX)
        self.add.setAccessibleName("Add")
        self.add.activated.connect(self._add)
        column = QVBoxLayout(self)
        column.setContentsMargins(0, 0, 0, 0)
        column.setSpacing(GAP)
        column.addLayout(self._rows)
        column.addWidget(self.add)
        self._offer()

    def show_value(self, value: Mapping[str, Any]) -> None:
        """Show these names with their values."""
        self._value = dict(value)
        for name in self._parts.keys() - value.keys():
            self._parts.pop(name)[0].deleteLater()
        for name, one in value.items():
            if name not in self._parts:
                self._parts[name] = self._row(name)
            self._parts[name][1].show(one)
        self._offer()

    def _row(self, name: str) -> tuple[QWidget, Control]:
        row = QWidget()
        line = QHBoxLayout(row)
        line.setContentsMargins(0, 0, 0, 0)
        line.setSpacing(GAP)
        title = self._known.get(name, name)
        control = self._make(lambda value: self._chosen({**self._value, name: value}))
        control.widget.setAccessibleName(title)
        remove = QPushButton("✕")
        remove.setProperty("kind", "quiet")
        remove.setAutoDefault(False)
        remove.setAccessibleName(f"Remove {title}")
        remove.clicked.connect(
            lambda: self._chosen({other: one for other, one in self._value.items() if other != name})
        )
        line.addWidget(make_label(title), 1)
        line.addWidget(control.widget)
        line.addWidget(remove)
        self._rows.addWidget(row)
        return row, control

    def _offer(self) -> None:
        """List what can still be added."""
        self.add.clear()
        self.add.addItem("Add…")
        for name, title in self._known.items():
            if name not in self._value:
                self.add.addItem(title, name)
        self.add.setVisible(self.add.count() > 1)

    def _add(self, index: int) -> None:
        if index > 0:
            self._chosen({**self._value, self.add.itemData(index): self._first})
