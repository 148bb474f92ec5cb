"""Which graphs are on the screen: those that the user chose, those of an incident, or those of a node."""

from collections.abc import Sequence

from PySide6.QtCore import (
    QObject,
    Signal,
)
from PySide6.QtWidgets import QWidget

from helios_desktop.core.graphs.definitions import (
    LAG,
)
from helios_desktop.core.graphs.graph import GraphRow, IncidentFocus
from helios_desktop.qt.graphs.selection import GraphSelection
from helios_desktop.qt.style.measures import WIDE_PX
from helios_desktop.qt.view import ViewContext


class ShownGraphs(QObject):
    """Picks from the graphs of a `GraphSelection`.

    Attributes:
        focus: The incident whose graphs replace the user's, if any.
        follower: The open node whose graphs replace the user's, if any.
        enlarged: The key of the graph that has the room of all, if any.
        limit: How many graphs have room.
    """

    changed = Signal()

    def __init__(self, view: ViewContext, selection: GraphSelection, canvas: QWidget) -> None:
        super().__init__(canvas)
        self._view, self._selection, self._canvas = view, selection, canvas
        self.focus: IncidentFocus | None = None
        self.follower: str | None = None
        self.enlarged: str | None = None
        self.limit = 2

    @property
    def keys(self) -> list[str]:
        """The keys of the graphs that the user or the incident selected, from top to bottom."""
        if not self._view.has_graphs:
            return []
        if self.focus is not None:
            return self._selection.available(self.focus.keys)
        return self._selection.shown(3 if self._canvas.window().width() >= WIDE_PX else 2)

    @property
    def wanted(self) -> list[GraphRow]:
        """The graphs that would be shown if there were room for all."""
        keys = self.keys if self.follower is None else (self._selection.latency, LAG)
        return [self._selection.graphs[key] for key in keys]

    @property
    def in_view(self) -> list[GraphRow]:
        """The graphs that have room. The last one stays: it shows the effect of an incident, or was just added."""
        wanted, most = self.wanted, self.limit
        fitting = [*wanted[: most - 1], wanted[-1]] if 1 < most < len(wanted) else wanted[:most]
        return [graph for graph in fitting if graph.definition.key == self.enlarged] or fitting

    def has(self, key: str) -> bool:
        """Return whether a key of `GraphSelection.titles` is among `keys`."""
        return key in self.keys

    def toggle(self, key: str) -> None:
        """Add a graph below the others, or remove it unless it is the only graph."""
        keys = [other for other in self.keys if other != key] if self.has(key) else [*self.keys, key]
        if keys and self._view.has_graphs:
            self.choose(keys)

    def choose(self, keys: Sequence[str]) -> None:
        """Show these graphs. The choice is stored, unless it is about an incident."""
        self.enlarged = None
        if self.focus is None:
            self._selection.show(keys)
        else:
            self.focus = self.focus._replace(keys=keys)
        self.changed.emit()

    def show_all_lines(self, except_in: Sequence[GraphRow] = ()) -> None:
        """End the isolation of a line in each graph."""
        for graph in self._selection.graphs.values():
            if graph not in except_in:
                graph.isolated = None
