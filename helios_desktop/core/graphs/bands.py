"""The times without writes or without data, which window, report and terminal shade in every graph."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.cluster.ingest.subscriptions import off_spans
from helios_desktop.core.cluster.state import STALE_AFTER_NS
from helios_desktop.core.graphs.periods import Period
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.topics import Topic

_CLEAR_PX: Final = 24
"""The least distance of a label from another band. Its own one is much nearer."""


class Band(NamedTuple):
    """A hatched time range in which writes may have been stopped, or there is no data.

    Attributes:
        since_ns: The start, in nanoseconds since the epoch.
        until_ns: The end.
        outage: The outage; None for a time without data.
        proved_ns: Start and end of the part in which writes certainly were stopped, or None. Only that part is red.
    """

    since_ns: int
    until_ns: int
    outage: Outage | None = None
    proved_ns: tuple[int, int] | None = None

    @property
    def text(self) -> str:
        """The label, with the duration that the timeline has for the outage; "" for a time without data."""
        if (outage := self.outage) is None:
            return ""
        if not (outage.is_lasting or outage.shortest_ns):
            return f"writes may have paused{outage.for_text}"
        what = outage.label + ("" if outage.is_proved else " seen")
        # Graphs are drawn less often than the panels, so a duration that still grows would differ from theirs.
        return what if outage.ended_ns is None else what + outage.for_text


def bands(periods: Sequence[Period], since_ns: int, until_ns: int) -> list[Band]:
    """Return the bands that overlap a time range, unsorted and not clipped to the range.

    Args:
        periods: The data, oldest first. A band ends with its period, and a pause between two periods is a band too.
        since_ns: The start of the range, in nanoseconds since the epoch.
        until_ns: The end of the range, which is excluded.
    """
    found = bands_between(periods)
    found += (band for period in periods for band in _bands_of(period))
    return [band for band in found if band.until_ns >= max(since_ns, band.since_ns) and band.since_ns < until_ns]


def bands_between(periods: Sequence[Period]) -> list[Band]:
    """Return the times between successive periods in which the cluster was not monitored, oldest first."""
    between = (Band(period.until_ns, after.since_ns) for period, after in pairwise(periods))
    return [band for band in between if band.until_ns - band.since_ns > STATUS_PERIOD_NS]


def _bands_of(period: Period) -> Iterator[Band]:
    state, first_ns, last_ns = period.state, period.since_ns, period.until_ns
    off = off_spans(state, Topic.STATUS)
    for blind in state.blind_spans:
        since_ns, end_ns = max(blind.since_ns, first_ns), min(blind.until_ns or last_ns, last_ns)
        # While only the status is turned off, the other graphs have data. It takes a period to stop and to resume.
        for gap in off:
            if gap.since_ns < end_ns and since_ns < (gap.until_ns or last_ns):
                if gap.since_ns - since_ns > STALE_AFTER_NS:
                    yield Band(since_ns, gap.since_ns)
                since_ns = gap.until_ns or last_ns
        if since_ns <= max(blind.since_ns, first_ns) or end_ns - since_ns > STALE_AFTER_NS:
            yield Band(since_ns, end_ns)
    ended = state.outages[: bisect_right(state.outages, last_ns, key=lambda outage: outage.ended_ns or last_ns + 1)]
    yield from _ended_bands(ended, first_ns)
    is_stopped = state.health.writes is Writes.STOPPED
    yield from (_outage_band(outage, first_ns, last_ns, is_stopped) for outage in state.outages[len(ended) :])


@lru_cache(maxsize=16)
def _ended_bands(outages: tuple[Outage, ...], first_ns: int) -> list[Band]:
    """They are kept from frame to frame: a bad night has thousands."""
    return [_outage_band(outage, first_ns, outage.ended_ns or outage.lasted_ns, False) for outage in outages]


def _outage_band(outage: Outage, first_ns: int, last_ns: int, is_stopped: bool) -> Band:
    end_ns = min(outage.ended_ns or last_ns, last_ns)
    is_going_on = outage.ended_ns is None and is_stopped
    proved_ns = max(outage.began_ns[1], first_ns), end_ns if is_going_on else min(outage.lasted_ns, end_ns)
    is_red = outage.is_certain and proved_ns[0] <= proved_ns[1]
    return Band(max(outage.began_ns[0], first_ns), end_ns, outage, proved_ns if is_red else None)


def label_order(found: Sequence[Band]) -> list[Band]:
    """Return the bands of outages in the order of their labels' priority: proved outages first, then longest first."""
    return sorted(
        (band for band in found if band.outage),
        key=lambda candidate: (not candidate.proved_ns, candidate[0] - candidate[1]),
    )


def label_sides(band: Band, found: Sequence[Band], scale: TimeScale, width_px: float) -> list[tuple[float, int]]:
    """Return the places where a band's label cannot be mistaken for the label of another band.

    Args:
        band: The band to label.
        found: All visible bands.
        scale: The time axis.
        width_px: The width of the label.

    Returns:
        (x in pixels, direction) pairs, best first. The label goes left of x for -1, and right of x for 1.
    """
    left, right, reach = scale.clip(band.since_ns), scale.clip(band.until_ns), width_px + _CLEAR_PX
    # A red label is not mistaken for that of a hatch.
    rivals = (other for other in found if other is not band and (other.proved_ns or not band.proved_ns))
    edges = [scale.clip(at_ns) for other in rivals for at_ns in (other.since_ns, other.until_ns)]
    beside = [(x, way) for x, way in ((left, -1), (right, 1)) if not any(0 < (at - x) * way < reach for at in edges)]
    return [(right, -1), *beside] if right - left > reach else beside
