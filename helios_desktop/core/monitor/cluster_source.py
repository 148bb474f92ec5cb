"""What panels show: a cluster that is monitored live, or a replay."""

from pathlib import Path
from typing import Protocol

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_protocol.timestamps import EpochNs


class ClusterSource(Protocol):
    """The data of one cluster, read-only.

    `state` is replaced, so that it can be compared by identity. `log` and `series` grow, and are replaced if a monitor
    begins a new run.
    """

    @property
    def config(self) -> ClusterConfig:
        """Return how to connect to the cluster."""

    @property
    def state(self) -> ClusterState:
        """Return the state at `now_ns`."""

    @property
    def log(self) -> EventLog:
        """Return the latest events. Their numbers are those of the journal."""

    @property
    def series(self) -> SeriesStore:
        """Return the time series in memory, from which the graphs are drawn."""

    @property
    def recording_path(self) -> Path | None:
        """Return the path of the journal or recording; None if nothing is recorded.

        Read events that are no longer in `log` from this file. An event has the same number in both.
        """

    @property
    def recording(self) -> RecordingStatus | None:
        """Return the status of the recording; None if there is none."""

    def now_ns(self) -> EpochNs:
        """Return the current time, or the time at the end of a recording."""


def environment_of(cluster: ClusterSource) -> str:
    """Return the environment label: DEMO for simulated data, otherwise the one that the user chose, which can be ""."""
    return "DEMO" if cluster.state.is_simulated else cluster.config.environment
