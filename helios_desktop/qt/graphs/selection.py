"""Which graphs a source has, and which of them the user selected."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

import msgspec
from msgspec import Struct
from PySide6.QtCore import (
    QSettings,
)

from helios_desktop.core.cluster.history.series import SeriesKey, is_heartbeat
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import (
    COMMIT_RATE,
    LAG,
    LATENCY,
    MEDIAN_LATENCY,
    OTHER_RPCS,
    ROUND_TRIP,
    TERM,
    WAL_FSYNC,
    GraphDefinition,
    latency_variants,
    measured_graphs,
    metric_graphs,
    range_graphs,
)
from helios_desktop.core.graphs.graph import GraphRow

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
        self.graphs = {definition.key: GraphRow(definition) for definition in definitions}
        self.standard = frozenset(self.graphs)
        """The keys of the graphs that do not depend on what the source sends."""
        self.latency = LATENCY
        """The key of the latency that decides how long a write takes: of the leader's RPCs, or of the disks."""
        self._missing = frozenset({ROUND_TRIP, OTHER_RPCS})

    @property
    def titles(self) -> dict[str, str]:
        """The titles by key, without the graphs that this source never has."""
        return {key: graph.definition.title for key, graph in self.graphs.items() if key not in self._missing}

    def available(self, keys: Iterable[str]) -> list[str]:
        """Return those of these graphs that the source has; if it has none, its latency and the commits."""
        between_members = ROUND_TRIP if self.latency == WAL_FSYNC else self.latency
        found = dict.fromkeys(between_members if key == LATENCY else key for key in keys)
        return [key for key in found if key in self.titles] or [self.latency, COMMIT_RATE]

    def with_latency(self, keys: Sequence[str]) -> Sequence[str]:
        """Return the graphs of an incident and the latency of RPCs. The first and the last graph always have room."""
        if self.latency == WAL_FSYNC or LATENCY in keys or not keys:
            return keys
        return (*keys, LATENCY) if keys[0] == LAG else (LATENCY, *keys)

    def shown(self, default_count: int) -> list[str]:
        """Return the selected graphs in their order, or `default_count` default graphs if none is selected."""
        # The latency that was chosen for one cluster stands for whichever this one has.
        chosen = dict.fromkeys(self.latency if key == LATENCY else key for key in self._choice.shown)
        known = [key for key in chosen if key in self.titles]
        return known or [self.latency, *_DEFAULT][:default_count]

    def show(self, keys: Sequence[str]) -> None:
        """Show these graphs."""
        # Those of metrics that this cluster does not have stay selected for other clusters.
        others = [key for key in self._choice.shown if key not in self.titles and key != LATENCY]
        self._choice = GraphChoice((*(LATENCY if key == self.latency else key for key in keys), *others))
        self._settings.setValue(_SETTING, msgspec.json.encode(self._choice).decode())

    def update_source(self, keys: Collection[SeriesKey], state: ClusterState) -> None:
        """Offer the graphs that only some sources have, if they are among these series."""
        ranges = range_graphs(keys)
        found = {
            graph.key: graph
            for graph in (*ranges, *latency_variants(keys), *measured_graphs(keys), *metric_graphs(keys, state))
        }
        self.latency, self._missing = LATENCY, frozenset({ROUND_TRIP})
        if not any(key.kind in ("rpc", "peer") for key in keys):
            # A source that measures the disks of the members does not measure the RPCs between them.
            if WAL_FSYNC in found:
                self.latency, self._missing = WAL_FSYNC, frozenset({LATENCY, MEDIAN_LATENCY})
            elif ranges:
                self.latency, self._missing = ranges[0].key, frozenset({LATENCY, MEDIAN_LATENCY, ROUND_TRIP})
        if not any(key.rpc or (key.kind == "rpc" and not is_heartbeat(key.name)) for key in keys):
            self._missing |= {OTHER_RPCS}
        for key in self.graphs.keys() - self.standard - found.keys():
            del self.graphs[key]
        for key, definition in found.items():
            self.graphs.setdefault(key, GraphRow(definition)).definition = definition
