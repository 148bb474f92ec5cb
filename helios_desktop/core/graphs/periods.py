"""What is known about a stretch of time: its state and series."""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Sequence
from operator import itemgetter
from typing import NamedTuple, Protocol

from helios_desktop.core.cluster.history.series import Sampled, SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.samples import SAME_TIME_S
from helios_protocol.timestamps import EpochNs


class SeriesSource(Protocol):
    """Read-only access to time series by key, as offered by a `SeriesStore` or by a copy of its samples."""

    def keys(self) -> Collection[SeriesKey]:
        """Return the keys of all series."""

    def get(self, key: SeriesKey, /) -> Sampled | None:
        """Return the samples of a series; None if the key is unknown."""


class GraphPeriod(NamedTuple):
    """The data that graphs need for one stretch of time, from memory or from one recorded run.

    Attributes:
        state: The state at the end or later, which has the history of roles, leaders and outages.
        series: The samples, which can extend beyond both ends.
        is_reduced: Whether only the extremes of older samples were kept, to save memory.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    state: ClusterState
    series: SeriesSource
    is_reduced: bool = False


def series_keys(periods: Iterable[GraphPeriod]) -> set[SeriesKey]:
    """Return the keys of the series that any of the periods has."""
    return {key for period in periods for key in period.series.keys()}  # noqa: SIM118 - not always a mapping


def senders_of(sources: Iterable[SeriesSource]) -> list[tuple[float, str]]:
    """Return from when on, in epoch seconds, which node sent the latency that sums up all its peers.

    The list is sorted, and begins at 0. The node is "" if it is unknown, as in the recordings of earlier versions.
    """
    changes: set[tuple[float, str]] = set()
    for source in sources:
        for key in source.keys():  # noqa: SIM118 - not always a mapping
            marks = source.get(key) if key.kind == "sender" else None
            if marks is not None:
                changes.update((at_s, key.name) for at_s in marks.times_s.tolist())
    return [(0, ""), *sorted(changes)]


def sender_at(senders: Sequence[tuple[float, str]], at_s: float) -> str:
    """Return the node of a time in epoch seconds, given the result of `senders_of`."""
    return senders[max(0, bisect_right(senders, at_s + SAME_TIME_S, key=itemgetter(0)) - 1)][1]
