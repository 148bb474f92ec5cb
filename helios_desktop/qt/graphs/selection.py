"""Which graphs a source has, and which of them the user selected."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

import msgspec
from msgspec import Struct
from PySide6.QtCore import (
    QSettings,
)

from helios_desktop.core.cluster.rules import GRAPHS
from helios_desktop.core.cluster.series import SeriesKey, is_heartbeat
from helios_desktop.qt.graphs.definitions import (
    COMMIT_RATE,
    LAG,
    LATENCY,
    MEDIAN_LATENCY,
    METRIC,
    OTHER_RPCS,
    ROUND_TRIP,
    TERM,
    WAL_FSYNC,
    GraphDefinition,
    measured_graphs,
    metric_graphs,
)
from helios_desktop.qt.graphs.graph import GraphRow

_SETTING: Final = "graphs"
_DEFAULT: Final = (COMMIT_RATE, LAG, TERM)
"""The graphs that are shown beside the latency, if the user selected none."""


class GraphChoice(Struct, frozen=True, omit_defaults=True):
    """The stored selection: the keys of the shown graphs."""

    shown: tuple[str, ...] = ()


class GraphSelection:
    """All graphs by their keys, and the selected ones."""

    def __init__(self, definitions: Iterable[GraphDefinition], settings: QSettings) -> None:
        self._settings = settings
        try:
            self._choice = msgspec.json.decode(str(settings.value(_SETTING, "{}")), type=GraphChoice)
        except msgspec.MsgspecError:  # people can edit the file
            self._choice = GraphChoice()
        self.graphs: dict[str, GraphRow] = {}
        self.latency = LATENCY
        """The key of the latency that decides how long a write takes: of the leader's RPCs, or of the disks."""
        self._missing = frozenset({ROUND_TRIP, OTHER_RPCS})
        self._add(definitions)

    @property
    def titles(self) -> dict[str, str]:
        """The titles by key, without the graphs that this source never has."""
        return {key: graph.definition.title for key, graph in self.graphs.items() if key not in self._missing}

    def available(self, keys: Iterable[str]) -> list[str]:
        """Return those of these graphs that the source has; if it has none, its latency and the commits."""
        found = dict.fromkeys(ROUND_TRIP if key == LATENCY and key in self._missing else key for key in keys)
        return [key for key in found if key in self.titles] or [self.latency, COMMIT_RATE]

    def shown(self, default_count: int) -> list[str]:
        """Return the selected graphs in their order, or `default_count` default graphs if none is selected."""
        known = [key for key in self._choice.shown if key in self.titles]
        return known or [self.latency, *_DEFAULT][:default_count]

    def show(self, keys: Sequence[str]) -> None:
        """Show these graphs."""
        # Those of metrics that this cluster does not have stay selected for other clusters.
        others = [key for key in self._choice.shown if key not in self.titles]
        self._choice = GraphChoice((*keys, *others))
        self._settings.setValue(_SETTING, msgspec.json.encode(self._choice).decode())

    def update_source(self, keys: Collection[SeriesKey]) -> None:
        """Offer the graphs that only some sources have, if they are among these series."""
        found = [*measured_graphs(keys), *metric_graphs(keys)]
        known = {definition.key for definition in found}
        # A source that measures the disks of the members does not measure the RPCs between them.
        has_rpcs = WAL_FSYNC not in known or any(key.kind in ("rpc", "peer") for key in keys)
        self._missing = frozenset({ROUND_TRIP} if has_rpcs else {LATENCY, MEDIAN_LATENCY})
        if not any(key.rpc or (key.kind == "rpc" and not is_heartbeat(key.name)) for key in keys):
            self._missing |= {OTHER_RPCS}
        self.latency = LATENCY if has_rpcs else WAL_FSYNC
        for key in [key for key in self.graphs if (key.startswith(METRIC) or key in GRAPHS) and key not in known]:
            graph = self.graphs.pop(key)
            if graph.plot is not None:
                graph.plot.deleteLater()
        self._add(definition for definition in found if definition.key not in self.graphs)

    def _add(self, definitions: Iterable[GraphDefinition]) -> None:
        self.graphs |= {definition.key: GraphRow(definition) for definition in definitions}
