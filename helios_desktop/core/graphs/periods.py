"""What is known about a stretch of time: its state, series and incidents."""

from collections.abc import Collection
from typing import NamedTuple, Protocol

from helios_desktop.core.cluster.history.series import Sampled, SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident


class SeriesSource(Protocol):
    """A `SeriesStore`, or a copy of its samples."""

    def keys(self) -> Collection[SeriesKey]:
        """Return the keys of all series."""

    def get(self, key: SeriesKey, /) -> Sampled | None:
        """Return one series."""


class IncidentMark(NamedTuple):
    """An incident on the time axis, and the number of the event that reported it."""

    incident: Incident
    number: int


class Period(NamedTuple):
    """The data for the time from `since_ns` to `until_ns`.

    is_reduced: there was no room for all samples, so the older ones are only extremes
    """

    since_ns: int
    until_ns: int
    state: ClusterState
    series: SeriesSource
    incidents: tuple[IncidentMark, ...]
    is_reduced: bool = False
