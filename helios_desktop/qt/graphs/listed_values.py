"""Find the values and sparklines of the graph list, also for metrics whose samples the visible range did not load."""

from collections.abc import Callable
from typing import Final

from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.definitions import GraphDefinition
from helios_desktop.core.graphs.graph import VisibleData
from helios_desktop.core.graphs.overview import GraphOverview, Sparklines, graph_overview
from helios_desktop.core.graphs.periods import series_keys
from helios_desktop.core.graphs.query import period_in_memory, start_of
from helios_desktop.core.graphs.samples import Array
from helios_desktop.core.text.formatting import clock_style, row_time_text
from helios_desktop.qt.graphs.sample_loader import SampleLoader
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_protocol.timestamps import NS
from helios_system.tasks import Tasks

_NEARBY_NS: Final = 300 * NS


class ListedValues:
    """The values of graphs that need not be shown.

    Args:
        view: The shared view state.
        tasks: The task group for loading samples.
        changed: Called when more values are known.
    """

    def __init__(self, view: ViewContext, tasks: Tasks, changed: Callable[[], None]) -> None:
        self._view = view
        self.loader = SampleLoader(tasks, changed)
        """Loads all metrics around the time of the values."""
        self.sparklines = Sparklines()

    def overview(self, graph: GraphDefinition, data: VisibleData) -> GraphOverview:
        """Return a graph's value at the selected time, or at the end of the visible range."""
        at_ns = self._view.navigator.selected_ns
        if (source := self._view.source) is not None and _is_skipped(graph, data):
            wanted_ns = at_ns or round(data.end_s * NS)
            ends_ns = (period.until_ns for period in data.periods if period.since_ns <= wanted_ns)
            middle_ns = min(wanted_ns, max(ends_ns, default=wanted_ns))  # in a gap, the last values before it
            self.loader.open(source.recording_path)
            nearby = TimeScale(middle_ns - _NEARBY_NS, middle_ns + _NEARBY_NS, 1)
            data = data._replace(periods=self.loader.request(self._view, source, nearby))
            if self.loader.is_loading or self.loader.first_ns is None:
                return GraphOverview("…", "", is_off=False, is_old=True)
        return graph_overview(graph, data, series_keys(data.periods), at_ns)

    def sparkline(self, graph: GraphDefinition, data: VisibleData) -> tuple[Array, str]:
        """Return a graph's sparkline and, unless it covers the visible range, a sentence that names its span."""
        span = ""
        if (source := self._view.source) is not None and _is_skipped(graph, data):
            memory = period_in_memory(source, start_of(source.series, data.now_ns), data.now_ns)
            data = data._replace(periods=(memory,), scale=TimeScale(memory.since_ns, memory.until_ns, 1))
            since, until = (
                row_time_text(at_ns, self._view.present_ns, clock_style(self._view.times)) for at_ns in memory[:2]
            )
            span = f"The sparkline covers {since} to {until}. Add this graph to see the whole range."
        return self.sparklines.of(graph, data, series_keys(data.periods)), span


def _is_skipped(graph: GraphDefinition, data: VisibleData) -> bool:
    metric = graph.metric
    return metric is not None and any(key.name == metric.name for period in data.periods for key in period.skipped)
