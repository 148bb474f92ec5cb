"""Dialog for setting a custom graph threshold."""

import math

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QWidget

from helios_desktop.core.graphs.definitions import GraphDefinition
from helios_desktop.qt.graphs.selection import MAX_THRESHOLD
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import NARROW, ModalDialog, add_row, make_form
from helios_desktop.qt.widgets.fields import NumberField
from helios_desktop.qt.widgets.labels import make_note


class ThresholdDialog(ModalDialog):
    """Dialog that asks for the value above which a graph is highlighted in amber. Deleted on close."""

    chosen = Signal(object)
    """Emitted with the threshold in the graph's unit, or None to restore the default."""

    def __init__(self, graph: GraphDefinition, parent: QWidget) -> None:
        super().__init__("Threshold", parent, NARROW)
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)

        self.value = NumberField()
        self.value.setDecimals(3)
        self.value.setMaximum(MAX_THRESHOLD)
        self.value.setValue(graph.threshold if math.isfinite(graph.threshold) else 0)
        self.value.selectAll()

        form = make_form()
        unit = graph.quantity.unit
        add_row(form, f"Value ({unit})" if unit else "Value", self.value)
        self.body.addLayout(form)
        self.body.addWidget(
            make_note("This cluster's graph shows higher values in amber. Health and alerts are not affected.")
        )

        self.remove = make_button("Remove", self._remove)
        self.remove.setEnabled(graph.has_custom_threshold)
        self.add_buttons(self.remove, make_button("Cancel", self.reject), make_button("Set", self.accept))

    def accept(self) -> None:
        """Emit the entered threshold and close the dialog. A value of 0 restores the default."""
        self.chosen.emit(self.value.value() or None)
        super().accept()

    def _remove(self) -> None:
        self.value.setValue(0)
        self.accept()
