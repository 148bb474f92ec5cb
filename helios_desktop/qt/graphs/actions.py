"""What the user can do with graphs: select, copy and save them."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from PySide6.QtCore import QBuffer, QPoint, QPointF, Qt
from PySide6.QtGui import QActionGroup, QCursor, QImage, QKeySequence, QPixmap, QShortcut
from PySide6.QtWidgets import QFileDialog, QMenu, QMessageBox

from helios_desktop.core.export.graph_table import graph_table
from helios_desktop.core.graphs.definitions import LATENCY, GraphDefinition
from helios_desktop.core.graphs.graph import GraphRow
from helios_desktop.core.model.formatting import (
    clock_style,
    date_time_text,
    zone_label,
)
from helios_desktop.core.system.atomic_file import write_atomically, write_error
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_data
from helios_desktop.qt.commands.palette_entries import PaletteEntry
from helios_desktop.qt.graphs.graph_list import show_latency, toggle_in_view
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.threshold_dialog import ThresholdDialog
from helios_desktop.qt.graphs.time_range import EVERYTHING, LENGTHS_S, RangeDialog, length_text
from helios_desktop.qt.widgets.clipboard import copy_to_clipboard
from helios_protocol.timestamps import NS


class GraphActions:
    """Installs the context menu and the Copy shortcut on `panel`, and supplies its menu actions and palette entries."""

    def __init__(self, panel: GraphsPanel) -> None:
        self._panel = panel
        panel.setContextMenuPolicy(Qt.ContextMenuPolicy.CustomContextMenu)
        panel.customContextMenuRequested.connect(self._open_menu)
        copy = QShortcut(QKeySequence(QKeySequence.StandardKey.Copy), panel)
        copy.setContext(Qt.ShortcutContext.WidgetShortcut)
        copy.activated.connect(self._copy_data)

    def create_actions(self) -> Iterator[Action]:
        """Yield the menu actions: one per graph to show or hide it, two that copy a graph, and one for the range."""
        selection = self._panel.selection
        for key, title in selection.titles.items():
            is_on = partial(self._panel.shown.has, key)
            toggle = partial(self._panel.shown.toggle, key)
            yield Action(
                f"graph.{key}",
                "Latency" if key == LATENCY else title,
                toggle,
                MenuSection.GRAPHS,
                needs=needs_data,
                is_on=is_on,
            )
        yield Action(
            "graphs.lanes",
            "A lane per node",
            self._panel.toggle_node_lanes,
            MenuSection.GRAPHS,
            needs=needs_data,
            is_on=self._panel.has_node_lanes,
        )
        which = "The graph under the pointer, or the first one"
        actions: tuple[tuple[str, str, Callable[[], None], str, str], ...] = (
            ("copy", "Copy a graph as &data", self._copy_data, "", which),
            ("picture", "Copy a graph as &picture", self._copy_picture, "Ctrl+Shift+C", which),
            ("range", "Time range from … to …", self.ask_range, "", ""),
        )
        for name, title, run, keys, tip in actions:
            yield Action(
                id=f"graphs.{name}",
                title=title,
                run=run,
                place=MenuSection.GRAPHS,
                keys=keys,
                tip=tip,
                needs=needs_data,
            )

    def palette_entries(self) -> Iterator[PaletteEntry]:
        """Yield the time ranges, and the graphs that only this source has, such as custom metrics or kinds of RPC."""
        panel = self._panel
        if panel.view.source is not None:
            for length_s in LENGTHS_S:
                title = length_text(length_s) if length_s == EVERYTHING else f"Last {length_text(length_s)}"
                yield PaletteEntry(f"range.{length_s}", title, "Time range", partial(panel.range.follow, length_s))
        for key, title in panel.selection.titles.items():
            if key not in panel.selection.standard:
                run = partial(toggle_in_view, panel, key)
                words = f"{key} metric"
                yield PaletteEntry(f"graph.{key}", title, "Graphs", run, is_on=panel.shown.has(key), synonyms=words)
        for rpc, statistics in panel.selection.latencies.items():
            for statistic in sorted(statistics):
                run = partial(show_latency, panel, rpc, statistic)
                title = f"{rpc} {statistic}"
                yield PaletteEntry(f"graph.latency.{title}", title, "Graphs", run, synonyms="latency rpc")

    # The context menu

    def _open_menu(self, at: QPoint) -> None:
        self.menu(self._panel.graph_at(QPointF(at))).popup(self._panel.mapToGlobal(at))

    def menu(self, graph: GraphRow | None) -> QMenu:
        """Return the context menu, with the actions for `graph` if one is given."""
        panel = self._panel
        menu = QMenu(panel)
        menu.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        if graph is not None:
            self._add_graph_actions(menu, graph)
        menu.addAction("Time range from … to …", self.ask_range)
        return menu

    def _add_graph_actions(self, menu: QMenu, graph: GraphRow) -> None:
        key = graph.definition.key
        shown = self._panel.shown.keys
        is_enlarged = self._panel.view.viewpoint.enlarged == key
        menu.addAction(
            "Show all graphs" if is_enlarged else "Enlarge (Esc to go back)",
            partial(self._panel.enlarge, None if is_enlarged else key),
        )
        menu.addAction("Move up", partial(self._move, key, -1)).setEnabled(key != shown[0])
        menu.addAction("Move down", partial(self._move, key, 1)).setEnabled(key != shown[-1])
        menu.addAction("Remove graph", partial(self._panel.shown.toggle, key)).setEnabled(len(shown) > 1)
        menu.addSeparator()
        scales = QActionGroup(menu)
        for title, is_log in (("Automatic scale", None), ("Linear scale", False), ("Logarithmic scale", True)):
            scale = scales.addAction(menu.addAction(title, partial(self._choose_scale, key, is_log)))
            scale.setCheckable(True)
            scale.setChecked(graph.definition.is_log is is_log)
        menu.addAction("Threshold…", partial(self._ask_threshold, graph.definition))
        menu.addSeparator()
        menu.addAction("Copy as data", partial(self.copy_data, graph))
        menu.addAction("Save as CSV…", partial(self._save_table, graph))
        menu.addAction("Copy as picture", partial(self.copy_picture, graph))
        menu.addAction("Save as picture…", partial(self._save_picture, graph))

    def _choose_scale(self, key: str, is_log: bool | None) -> None:
        self._panel.selection.choose_scale(key, is_log)
        self._panel.redraw()

    def _ask_threshold(self, graph: GraphDefinition) -> None:
        dialog = ThresholdDialog(graph, self._panel)
        dialog.chosen.connect(partial(self._panel.selection.choose_threshold, graph.key))
        dialog.chosen.connect(self._panel.redraw)
        dialog.open()

    def _save_table(self, graph: GraphRow) -> None:
        self._with_table(graph, ",", lambda make: self._ask_path("csv", lambda: make().encode("utf-8-sig")))

    def _save_picture(self, graph: GraphRow) -> None:
        buffer = QBuffer()
        QPixmap.fromImage(self._picture(graph)).save(buffer, "PNG")
        self._ask_path("png", partial(bytes, buffer.data().data()))

    def _ask_path(self, suffix: str, content: Callable[[], bytes]) -> None:
        dialog = QFileDialog(self._panel, "Save graph", f"graph.{suffix}", f"{suffix.upper()} (*.{suffix})")
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.setAcceptMode(QFileDialog.AcceptMode.AcceptSave)
        dialog.setDefaultSuffix(suffix)
        dialog.fileSelected.connect(lambda name: self._panel.tasks.start(self._write(content, Path(name))))
        dialog.open()

    async def _write(self, content: Callable[[], bytes], path: Path) -> None:
        try:
            await in_thread(lambda: write_atomically(path, content()))
        except OSError as error:
            QMessageBox(
                QMessageBox.Icon.Warning, "Save graph", str(write_error(path, error)), parent=self._panel
            ).open()

    # Which graphs

    def _move(self, key: str, by: int) -> None:
        keys = self._panel.shown.keys
        index = keys.index(key)
        keys.insert(index + by, keys.pop(index))
        self._panel.shown.choose(keys)

    # Time range, copying

    def ask_range(self) -> None:
        """Open the dialog that sets the start and the end of the graphs' time range. Return without waiting."""
        panel = self._panel
        start_ns, end_ns = panel.visible_ns()
        RangeDialog(
            parent=panel,
            time_range=panel.range,
            view=(start_ns / NS, end_ns / NS),
            known=panel.known_s,
            times=panel.view.times,
        ).open()

    @property
    def _current(self) -> GraphRow | None:
        """The graph under the pointer, otherwise the first one."""
        at = self._panel.mapFromGlobal(QCursor.pos())
        return self._panel.graph_at(QPointF(at)) or next(iter(self._panel.graphs), None)

    def _copy_data(self) -> None:
        if self._current is not None:
            self.copy_data(self._current)

    def _copy_picture(self) -> None:
        if self._current is not None:
            self.copy_picture(self._current)

    def copy_data(self, graph: GraphRow) -> None:
        """Copy the visible values: a line per time, a column per line of the graph, separated by tabs."""

        async def copy(make: Callable[[], str]) -> None:
            copy_to_clipboard(await in_thread(make))

        self._with_table(graph, "\t", lambda make: self._panel.tasks.start(copy(make)))

    def _with_table(self, graph: GraphRow, separator: str, use: Callable[[Callable[[], str]], object]) -> None:
        """Pass on the function that makes the table, as soon as the whole time range is loaded."""
        if self._panel.is_loading:
            has_gone_back = self._panel.view.navigator.begin_loading()

            def again() -> None:
                if not has_gone_back():
                    self._with_table(graph, separator, use)

            self._panel.updated.connect(again, Qt.ConnectionType.SingleShotConnection)
            return
        times = clock_style(self._panel.view.times)
        title = graph.definition.title
        unit = f" ({graph.definition.quantity.unit})" if graph.definition.quantity.unit else ""
        if any(period.is_reduced for period in graph.data.periods):
            unit += " [older rows can be only extremes: select a shorter range for all samples]"
        columns = {f"{title} {shown.line.name}{unit}": shown.visible for shown in graph.lines}
        use(partial(graph_table, columns, times, separator, graph.senders if graph.sender else ()))

    def copy_picture(self, graph: GraphRow) -> None:
        """Copy the graph with its time axis, and a caption with the cluster and the time range."""
        copy_to_clipboard(self._picture(graph))

    def _picture(self, graph: GraphRow) -> QImage:
        from helios_desktop.qt.graphs.picture import graph_picture  # noqa: PLC0415 - pyqtgraph is slow to import

        panel = self._panel
        view = self._panel.view
        panel.point(None)  # the picture has no pointer to explain another value
        times = clock_style(view.times)
        first, last = (date_time_text(at_ns, times) for at_ns in panel.visible_ns())
        name = "" if view.source is None else view.source.config.name
        if graph.definition.key == LATENCY:
            name += f"   {panel.selection.rpc} {panel.selection.statistic}"
        caption = f"{name}   {first} \N{EN DASH} {last} {zone_label(times, panel.visible_ns()[1])}"
        number = panel.graphs.index(graph)
        return graph_picture(panel.drawn[number], panel.labels.title_of(graph), panel.labels.tables[number], caption)
