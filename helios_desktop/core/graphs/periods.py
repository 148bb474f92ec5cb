"""What is known about a stretch of time: its state, series and incidents."""

from collections.abc import Collection, Iterable
from typing import NamedTuple, Protocol

from helios_desktop.core.cluster.history.series import Sampled, SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import EpochNs


class SeriesSource(Protocol):
    """Read-only access to time series by key, as offered by a `SeriesStore` or by a copy of its samples."""

    def keys(self) -> Collection[SeriesKey]:
        """Return the keys of all series."""

    def get(self, key: SeriesKey, /) -> Sampled | None:
        """Return the samples of a series; None if the key is unknown."""


class Period(NamedTuple):
    """The data that graphs need for one stretch of time, from memory or from one recorded run.

    Attributes:
        state: The state at the end or later, which has the history of roles, leaders and outages.
        series: The samples, which can extend beyond both ends.
        incidents: The incidents, each in its last known form.
        is_reduced: Whether only the extremes of older samples were kept, to save memory.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    state: ClusterState
    series: SeriesSource
    incidents: tuple[Incident, ...]
    is_reduced: bool = False


def series_keys(periods: Iterable[Period]) -> set[SeriesKey]:
    """Return the keys of the series that any of the periods has."""
    return {key for period in periods for key in period.series.keys()}  # noqa: SIM118 - not always a mapping
