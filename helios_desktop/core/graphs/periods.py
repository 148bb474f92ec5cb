"""What is known about a stretch of time: series, incidents and outages."""

from collections.abc import Collection, Iterator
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


class OutageBand(NamedTuple):
    """A time without writes: possibly from `since_ns` to `until_ns`, and certainly from `first_ns` to `last_ns`."""

    since_ns: int
    first_ns: int
    last_ns: int
    until_ns: int
    text: str


class Period(NamedTuple):
    """The data for the time from `since_ns` to `until_ns`."""

    since_ns: int
    until_ns: int
    state: ClusterState
    series: SeriesSource
    incidents: tuple[IncidentMark, ...]


def outage_bands(state: ClusterState, since_ns: int, until_ns: int) -> Iterator[OutageBand]:
    """Yield the outages in this time range. One that lasts is drawn up to `until_ns`."""
    for outage in state.outages:
        end_ns = until_ns if outage.ended_ns is None else min(outage.ended_ns, until_ns)
        if end_ns > max(outage.began_ns[0], since_ns):
            first_ns = min(outage.began_ns[1], end_ns)
            what = outage.label + ("" if outage.is_proved else " seen")
            last_ns = min(max(outage.lasted_ns, first_ns), end_ns)
            # Graphs are drawn less often than the panels, so a duration that still grows would differ from theirs.
            text = what if outage.ended_ns is None else what + outage.for_text
            yield OutageBand(outage.began_ns[0], first_ns, last_ns, end_ns, text)
