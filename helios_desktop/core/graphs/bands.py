"""Compute the shaded graph bands that mark write outages and data gaps."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from helios_desktop.core.cluster.ingest.subscriptions import off_spans
from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import RangeNs, without
from helios_protocol.timestamps import EpochNs
from helios_protocol.topics import Topic


class Band(NamedTuple):
    """A shaded time range on a graph, marking a possible write outage or a data gap. Only data gaps are hatched.

    Attributes:
        outage: The outage, or None for a data gap.
        proved_ns: Subrange in which writes were certainly or probably stopped, drawn in red.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    outage: Outage | None = None
    proved_ns: RangeNs | None = None

    @property
    def text(self) -> str:
        """The band's label, such as "writes probably stopped", or "" for a data gap.

        Once the outage has ended, the label includes the same duration as the timeline.
        """
        if (outage := self.outage) is None:
            return ""
        if not (outage.is_lasting or outage.has_minimum):
            return f"writes may have paused{outage.for_text}"
        what = (
            "writes probably stopped"
            if outage.is_probable
            else outage_label(outage) + ("" if outage.is_proved else " seen")
        )
        # Omit an ongoing outage's duration: graphs refresh less often than panels, so the two would disagree.
        return what if outage.ended_ns is None else what + outage.for_text


def bands(periods: Sequence[GraphPeriod], since_ns: EpochNs, until_ns: EpochNs) -> list[Band]:
    """Return the shaded bands for the outages and data gaps in a time range, in no particular order.

    A band can extend beyond the range, but not beyond the period that it comes from.

    Args:
        periods: The monitored periods, oldest first. Each gap between two periods also becomes a band.
        since_ns: The start of the range.
        until_ns: The exclusive end of the range.
    """
    all_bands = bands_between(periods)
    all_bands += (band for period in periods for band in _bands_of(period))
    return [band for band in all_bands if band.until_ns >= max(since_ns, band.since_ns) and band.since_ns < until_ns]


def bands_between(periods: Sequence[GraphPeriod]) -> list[Band]:
    """Return shaded bands for the gaps between consecutive monitored periods, oldest first."""
    between = (Band(period.until_ns, after.since_ns) for period, after in pairwise(periods))
    return [band for band in between if band.until_ns - band.since_ns > STATUS_PERIOD_NS]


def _bands_of(period: GraphPeriod) -> Iterator[Band]:
    state = period.state
    first_ns = period.since_ns
    last_ns = period.until_ns
    off = off_spans(state, Topic.STATUS)
    for no_data in state.blind_spans:
        since_ns = max(no_data.since_ns, first_ns)
        end_ns = min(no_data.until_ns or last_ns, last_ns)
        # Other graphs still have data while only the status topic is off. Allow time for it to stop and resume.
        for gap in off:
            if gap.since_ns < end_ns and since_ns < (gap.until_ns or last_ns):
                if gap.since_ns - since_ns > STALE_AFTER_NS:
                    yield Band(since_ns, gap.since_ns)
                since_ns = gap.until_ns or last_ns
        if since_ns <= max(no_data.since_ns, first_ns) or end_ns - since_ns > STALE_AFTER_NS:
            yield Band(since_ns, end_ns)
    is_stopped = state.health.writes is Writes.STOPPED
    for outage in state.outages:
        for since_ns, until_ns in without((first_ns, last_ns), outage.sleeps_ns):
            yield _outage_band(outage, since_ns, until_ns, is_stopped)


def _outage_band(outage: Outage, first_ns: int, last_ns: int, is_stopped: bool) -> Band:
    end_ns = min(outage.ended_ns or last_ns, last_ns)
    is_suspected = not outage.is_proved and outage.is_lasting
    is_going_on = outage.ended_ns is None and (is_stopped or is_suspected)
    proved_until_ns = end_ns if is_going_on else min(outage.lasted_until_ns, end_ns)
    proved_ns = max(outage.began_ns.latest, first_ns), proved_until_ns
    is_red = outage.is_harmful and proved_ns[0] <= proved_ns[1]
    return Band(max(outage.began_ns.earliest, first_ns), end_ns, outage, proved_ns if is_red else None)


def outage_label(outage: Outage) -> str:
    """Return `no leader`, `no writes`, `writes refused` or `writes stuck`."""
    if outage.is_refused:
        return "writes refused"
    if outage.is_unapplied and not outage.is_leaderless:
        return "writes stuck"
    return "no leader" if outage.is_leaderless and not outage.had_leader else "no writes"
