"""Input controls for each setting type.

Controls report only changes made by the user. They ignore the mouse wheel, so that scrolling the page never changes a
setting.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from msgspec import inspect
from PySide6.QtCore import Qt
from PySide6.QtGui import QWheelEvent
from PySide6.QtWidgets import (
    QCheckBox,
    QComboBox,
    QLineEdit,
    QPushButton,
    QWidget,
)

from helios_desktop.core.config.setting_schema import Setting, initial_value, split_annotated
from helios_desktop.qt.style.style_sheet import GAP, SPACE
from helios_desktop.qt.widgets.fields import NumberField, SegmentedControl, Switch
from helios_desktop.qt.widgets.labels import make_label
from helios_desktop.qt.widgets.layouts import hbox, vbox

_WIDTH_PX: Final = 200
_NUMBER_PX: Final = 80
_NO_LIMIT: Final = 1e9

OnChange = Callable[[Any], None]


@dataclass(frozen=True)
class Control:
    """Editor for a single setting.

    Attributes:
        widget: The input widget to put into the form.
        show: Callback that displays a given value in `widget`.
    """

    widget: QWidget
    show: Callable[[Any], None]


def control_for(setting: Setting, on_change: OnChange, names: Mapping[str, str]) -> Control:
    """Create the appropriate control for a setting's type.

    Args:
        setting: The setting to edit.
        on_change: Called with each value that the user enters.
        names: For a table-valued setting, the allowed keys mapped to display names. Otherwise unused.
    """
    control = _control(setting, setting.type, on_change, names)
    control.widget.setAccessibleName(setting.title)
    control.widget.setAccessibleDescription(setting.about)
    return control


def _control(setting: Setting, value_type: inspect.Type, on_change: OnChange, names: Mapping[str, str]) -> Control:
    match value_type:
        case inspect.BoolType():
            return _switch(on_change)
        case inspect.LiteralType(values=values):
            return _choice([str(value) for value in values], setting.choices, on_change)
        case inspect.IntType(ge=minimum, le=maximum):
            return _number(minimum, maximum, setting.unit, on_change, is_whole=True)
        case inspect.FloatType(ge=minimum, le=maximum):
            return _number(minimum, maximum, setting.unit, on_change, is_whole=False)
        case inspect.FrozenSetType(item_type=inspect.LiteralType(values=values)):
            return _checkboxes([str(value) for value in values], setting.choices, on_change)
        case inspect.DictType(value_type=inner):
            kind = split_annotated(inner)[0]
            table = _NameTable(
                names, lambda report: _control(setting, kind, report, names), initial_value(kind), on_change
            )
            return Control(table, table.show_value)
        case _:
            return _text(setting, on_change)


class _Combo(QComboBox):
    def wheelEvent(self, event: QWheelEvent) -> None:
        """Ignore the wheel event so that the page scrolls."""
        event.ignore()


def _switch(on_change: OnChange) -> Control:
    box = Switch()
    box.clicked.connect(on_change)
    return Control(box, box.setChecked)


def _choice(values: Sequence[str], titles: Mapping[str, str], on_change: OnChange) -> Control:
    segments = SegmentedControl({value: titles.get(value, value) for value in values})
    segments.chosen.connect(on_change)
    return Control(segments, segments.show_value)


def _number(minimum: float | None, maximum: float | None, unit: str, on_change: OnChange, *, is_whole: bool) -> Control:
    minimum = -_NO_LIMIT if minimum is None else minimum
    maximum = _NO_LIMIT if maximum is None else maximum
    field = NumberField(minimum, maximum, unit=unit, is_whole=is_whole)
    field.setFixedWidth(_NUMBER_PX)
    field.setAlignment(Qt.AlignmentFlag.AlignRight)
    field.editingFinished.connect(field.commit)
    field.entered.connect(on_change)
    return Control(field, field.show_value)


def _text(setting: Setting, on_change: OnChange) -> Control:
    line = QLineEdit()
    if setting.is_secret:
        line.setEchoMode(QLineEdit.EchoMode.PasswordEchoOnEdit)
    # The example is in TOML syntax, but the field needs no quotes.
    line.setPlaceholderText(setting.example.strip('"'))
    line.setFixedWidth(_WIDTH_PX)
    known = [""]

    def finish() -> None:
        line.setModified(False)
        if line.text() != known[0]:
            on_change(line.text())

    def show(value: str) -> None:
        if value != known[0] or not line.isModified():  # otherwise unfinished input would be lost
            known[0] = value
            line.setText(value)

    line.editingFinished.connect(finish)
    return Control(line, show)


def _checkboxes(values: Sequence[str], titles: Mapping[str, str], on_change: OnChange) -> Control:
    group = QWidget()
    boxes = {value: QCheckBox(titles.get(value, value)) for value in values}

    def report(_is_checked: bool) -> None:
        on_change(frozenset(value for value, box in boxes.items() if box.isChecked()))

    def show(value: frozenset[str]) -> None:
        for name, box in boxes.items():
            box.setChecked(name in value)

    for box in boxes.values():
        box.clicked.connect(report)
    group.setLayout(vbox(*boxes.values(), gap=SPACE))
    return Control(group, show)


class _NameTable(QWidget):
    """Editor for a table-valued setting, with rows that can be added and removed."""

    def __init__(
        self, known: Mapping[str, str], make: Callable[[OnChange], Control], first: Any, on_change: OnChange
    ) -> None:
        super().__init__()
        self._known = known
        self._make = make
        self._first = first
        self._on_change = on_change
        self._value: dict[str, Any] = {}
        self._parts: dict[str, tuple[QWidget, Control]] = {}
        self._rows = vbox(gap=GAP)
        self.add = _Combo()
        self.add.setFixedWidth(_WIDTH_PX)
        self.add.setAccessibleName("Add")
        self.add.activated.connect(self._add)
        self.setLayout(vbox(self._rows, self.add, gap=GAP))
        self._update_choices()

    def show_value(self, value: Mapping[str, Any]) -> None:
        """Update the rows to match `value`."""
        self._value = dict(value)
        for name in self._parts.keys() - value.keys():
            self._parts.pop(name)[0].deleteLater()
        for name, kinds in value.items():
            if name not in self._parts:
                self._parts[name] = self._row(name)
            self._parts[name][1].show(kinds)
        self._update_choices()

    def _row(self, name: str) -> tuple[QWidget, Control]:
        row = QWidget()
        title = self._known.get(name, name)
        control = self._make(lambda value: self._on_change({**self._value, name: value}))
        control.widget.setAccessibleName(title)
        remove = QPushButton("✕")
        remove.setProperty("kind", "muted")
        remove.setAutoDefault(False)
        remove.setAccessibleName(f"Remove {title}")
        remove.clicked.connect(
            lambda: self._on_change({other: kinds for other, kinds in self._value.items() if other != name})
        )
        label = make_label(title)
        row.setLayout(hbox(label, control.widget, remove, grows=label))
        self._rows.addWidget(row)
        return row, control

    def _update_choices(self) -> None:
        """Fill the *Add* drop-down with the keys that are not in the table yet."""
        self.add.clear()
        self.add.addItem("Add…")
        for name, title in self._known.items():
            if name not in self._value:
                self.add.addItem(title, name)
        self.add.setVisible(self.add.count() > 1)

    def _add(self, index: int) -> None:
        if index > 0:
            self._on_change({**self._value, self.add.itemData(index): self._first})
