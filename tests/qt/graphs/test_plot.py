"""Words in a graph and beside it stay clear of its lines and of each other."""

from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtCore import QRectF
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import COMMIT_RATE, standard_graphs
from helios_desktop.core.graphs.graph import GraphRow, VisibleData
from helios_desktop.core.graphs.periods import OutageBand, Period
from helios_desktop.core.graphs.samples import Samples
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.short_names import short_names
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.legend import GraphPainter, Look, Marker, spread
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.theme import DARK


@pytest.mark.parametrize("rate", [0.0, 5.0, 12.0, 20.0, 50.0])
def test_no_line_passes_through_the_text_of_an_outage(qapp: QApplication, rate: float) -> None:
    """One second is one pixel."""
    values = np.array([80.0, *[rate] * 999])
    series = {SeriesKey("commit_rate", "", "value"): Samples(np.arange(1_000.0), values, np.empty(0))}
    graph = GraphRow(next(one for one in standard_graphs() if one.key == COMMIT_RATE))
    periods = [Period(0, 1_000 * NS, ClusterState(), series, ())]
    graph.update(VisibleData(periods, TimeScale(0, 1_000 * NS, 1_000), 1_000 * NS, ClusterState()))
    outages = [OutageBand(at * NS, at * NS, (at + 9) * NS, (at + 9) * NS, "no leader for 9 s") for at in (500, 540)]
    look = Look(DARK, measures_for(1_000), TimeStyle.UTC, short_names(()), {}, outages, [Marker(490 * NS, DARK.mark)])
    first, second = (label.area for label in GraphPainter(graph, QRectF(0, 0, 1_000, 100), look).labels)
    assert first.right() < 490
    assert second.left() > 549
    for area in (first, second):
        assert not area.top() <= 100 - 100 * graph.axis.share(rate) <= area.bottom()


@given(st.lists(st.floats(-20, 120), max_size=7))
def test_names_of_lines_are_apart_and_beside_their_graph(wanted: list[float]) -> None:
    places = spread(sorted(wanted), 16, 0, 100)
    assert len(places) == len(wanted)
    assert all(0 <= place <= 100.001 for place in places)
    assert all(below - above >= 15.999 for above, below in pairwise(places))
