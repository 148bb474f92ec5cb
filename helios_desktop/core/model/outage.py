"""Data types for periods in which a cluster could not write."""

from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Final, Self

from msgspec import Struct, field
from msgspec.structs import replace

from helios_desktop.core.model.times import RangeNs, TimeBounds, slept_text, total_ns, without
from helios_desktop.core.text.formatting import duration_range_text, plain_numbers
from helios_desktop.core.text.sentences import members_text
from helios_protocol.timestamps import NS, DurationNs, EpochNs, timestamp_or_none

NOTICEABLE_S: Final = 3
"""Minimum duration at which an outage, a slowdown or a data gap is considered significant.

Anything shorter is within the timing uncertainty of the status reports.
"""
_SERIOUS_NS: Final = 8 * NS  # in our tests, elections on the Go server took up to 7.5 s
MONITORED_NODES: Final = "the monitored nodes"
"""Stand-in for the names of the nodes that could not write, which old recordings lack."""
_UNKNOWN_DURATION: Final = "unknown duration"


class Certainty(StrEnum):
    """Level of confidence that an outage affected the whole cluster."""

    PROVED = "proved"
    PROBABLE = "probable"  # fewer than a quorum responded, and commits stopped or the rest were blocked
    DEDUCED = "deduced"  # probable: the observed members could not write, and too many others appeared to be down
    SUSPECTED = "suspected"  # fewer than a quorum responded, but the cluster was idle, so there is no other evidence
    LOCAL = "local"  # the observed members could not write, but the others could form a quorum


class Outage(Struct, frozen=True, gc=False):
    """A period in which the cluster could not write. All views share this measurement, so they agree.

    Attributes:
        began_ns: The earliest and latest possible start, in nanoseconds since the epoch.
        lasted_until_ns: The earliest possible end.
        ended_ns: The latest possible end, or None while the outage is ongoing.
        is_leaderless: True if there was no leader at some point, False if there was a leader that committed nothing.
        certainty: The confidence that the whole cluster was affected.
        is_begin_seen: False if the outage may have started before `began_ns`, during a monitoring gap.
        had_leader: Whether there was a leader for several seconds of the outage. If that leader was elected or lost
            during the outage, `is_leaderless` is true as well.
        is_refused: Whether writes were refused due to an alarm. Refused writes are still committed to the log, but not
            applied.
        is_unapplied: Whether the leader had a large backlog of committed but unapplied entries.
        may_be_over: True if the end has not been observed, but current reports no longer show that writes are stopped.
        earlier_ns: The amount by which the earliest possible start was moved later, to avoid overlapping the previous
            outage. It still counts towards the maximum duration.
        observed: For an unconfirmed outage, the voters that reported throughout and wrote nothing.
        unobserved: For an unconfirmed outage, the remaining voters.
        was_busy_before: Whether clients were writing right up to the outage. If so, the outage is measured from the
            last write before it to the first write after it.
        is_end_missed: Whether `ended_ns` is only the time at which monitoring stopped or resumed.
        may_have_breaks: Whether a voter also ran unobserved during the outage, so that writes may have worked at times.
        sleeps_ns: The periods in which the monitor was not watching, oldest first. Writes were down before and after
            each, and none was made in between.
    """

    began_ns: TimeBounds
    lasted_until_ns: EpochNs = field(name="lasted_ns")
    ended_ns: EpochNs | None = None
    is_leaderless: bool = False
    certainty: Certainty = Certainty.PROVED
    is_begin_seen: bool = True
    had_leader: bool = False
    is_refused: bool = False
    is_unapplied: bool = False
    may_be_over: bool = False
    earlier_ns: DurationNs = 0
    observed: tuple[str, ...] = ()
    unobserved: tuple[str, ...] = ()
    was_busy_before: bool = False
    is_end_missed: bool = False
    may_have_breaks: bool = False
    sleeps_ns: tuple[RangeNs, ...] = ()

    @property
    def is_proved(self) -> bool:
        """Whether the outage is confirmed for the whole cluster."""
        return self.certainty is Certainty.PROVED

    @property
    def is_probable(self) -> bool:
        """Whether the outage is unconfirmed, and inferred from the fact that fewer than a quorum responded."""
        return self.certainty in (Certainty.PROBABLE, Certainty.DEDUCED, Certainty.SUSPECTED)

    @property
    def is_proved_locally(self) -> bool:
        """Whether the outage is confirmed for the observed members, but not for the whole cluster."""
        return self.certainty in (Certainty.LOCAL, Certainty.DEDUCED)

    @property
    def is_lasting(self) -> bool:
        """Whether the outage is ongoing: it has not ended, and current reports still show that writes are stopped."""
        return self.ended_ns is None and not self.may_be_over

    @property
    def has_minimum(self) -> bool:
        """Whether the outage is known to have lasted at least 0.1 s.

        A shorter minimum is not meaningful, because it may just be the gap between two status reports that
        were sent at almost the same time.
        """
        return self.shortest_ns >= NS // 10

    @property
    def is_harmful(self) -> bool:
        """Whether to report this period as an outage rather than as a possible pause.

        Normally, the period must be ongoing or be known to have lasted at least 0.1 s. The test is stricter if the
        unobserved members could have formed a quorum and kept writing. The period must then have lasted at least 8 s,
        whether or not it is ongoing.
        """
        if self.certainty is Certainty.LOCAL:
            return self.shortest_ns >= _SERIOUS_NS
        return self.has_minimum or self.is_lasting

    @property
    def is_end_seen(self) -> bool:
        """Whether the end of the outage was observed.

        Having an end time is not enough: if a recording or log stops during an outage, the last observation is used as
        its end.
        """
        return self.ended_ns is not None and not self.is_end_missed

    @property
    def observed_text(self) -> str:
        """The names of the monitored voters that wrote nothing, formatted for use in a sentence.

        Old recordings lack these names, so the text falls back to "the monitored nodes".
        """
        return members_text(self.observed) or MONITORED_NODES

    @property
    def is_serious(self) -> bool:
        """Whether the outage is confirmed and has lasted at least 8 s, which is longer than an election."""
        return self.is_proved and self.shortest_ns >= _SERIOUS_NS

    @property
    def verb(self) -> str:
        """The verb describing the impact on writes: `stopped`, `probably stopped` or `refused`."""
        if self.is_refused:
            return "refused"
        if self.is_probable or self.may_have_breaks:
            return "probably stopped"
        return "stopped"

    @property
    def span_ns(self) -> int:
        """The time from the latest possible start to the earliest possible end, with any sleeps. Never negative."""
        return max(0, self.lasted_until_ns - self.began_ns.latest)

    @property
    def shortest_ns(self) -> int:
        """The minimum duration: the part of `span_ns` in which the monitor was watching."""
        if not self.sleeps_ns:
            return self.span_ns
        return max(0, total_ns(without((self.began_ns.latest, self.lasted_until_ns), self.sleeps_ns)))

    @property
    def longest_ns(self) -> int | None:
        """The outage's maximum duration, or None if it is ongoing or any part of it was not observed."""
        if self.ended_ns is None or self.is_end_missed or not self.is_begin_seen or self.sleeps_ns:
            return None
        return max(self.shortest_ns, self.ended_ns - self.began_ns.earliest + self.earlier_ns)

    @property
    def weight(self) -> tuple[bool, bool, int]:
        """Sort key for finding the worst outage with `max`.

        Outages known to have lasted a noticeable time (`NOTICEABLE_S`) rank highest, so that a possible pause never
        hides a definite outage. Of those, an outage of the whole cluster outranks one of only the observed members.
        Ties go to the longer maximum duration, to avoid understating the worst case. If the maximum is unknown, the
        minimum is used.
        """
        is_noticeable = self.shortest_ns >= NOTICEABLE_S * NS
        is_cluster_wide = is_noticeable and self.certainty is not Certainty.LOCAL
        return is_noticeable, is_cluster_wide, self.longest_ns or self.shortest_ns

    @property
    def text(self) -> str:
        """The duration as text: `0.9 to 2.1 s`, `up to 2.1 s`, or `at least 14 s` if the maximum is unknown.

        The minimum is rounded down and the maximum is rounded up.
        """
        return plain_numbers(self.duration)

    @property
    def duration(self) -> str:
        """`text` with no-break spaces, for display."""
        return duration_range_text(self.shortest_ns, self.longest_ns) or _UNKNOWN_DURATION

    @property
    def sleep_text(self) -> str:
        """The time that `duration` leaves out, such as `2 h not observed`, or ""."""
        if not self.sleeps_ns:
            return ""
        return slept_text((self.sleeps_ns[0][0], self.sleeps_ns[-1][1]), self.sleeps_ns)

    @property
    def for_text(self) -> str:
        """The duration as a suffix such as ` for at least 14 s (2 h not observed)`, or "" if it is unknown."""
        if self.duration == _UNKNOWN_DURATION:
            return ""
        return f" for {self.duration} ({self.sleep_text})" if self.sleeps_ns else f" for {self.duration}"

    @property
    def range_s(self) -> list[float | None]:
        """The outage's [minimum, maximum] duration in seconds. The maximum is None unless all of it was seen."""
        return [self.shortest_ns / NS, None if self.longest_ns is None else self.longest_ns / NS]

    def record(self) -> dict[str, object]:
        """Return a JSON object with the outage's times, its duration range in seconds and whether it is confirmed.

        The times are the earliest possible start and the latest possible end in RFC 3339. The end is None unless it was
        observed. `unobserved_s` is present only if the monitor slept during the outage.
        """
        record: dict[str, object] = {
            "since": timestamp_or_none(self.began_ns.earliest),
            "until": timestamp_or_none(self.ended_ns if self.is_end_seen else None),
            "outage_s": self.range_s,
            "proved": self.is_proved,
        }
        if self.sleeps_ns:
            record["unobserved_s"] = total_ns(self.sleeps_ns) / NS
        return record

    def after(self, earlier: Sequence[Outage]) -> Self:
        """Return this outage with its start clipped so that it does not overlap the previous outage.

        The start is only known as a range, which can reach back into the previous outage. Clipping that range does not
        reduce the outage's maximum duration.

        Args:
            earlier: The preceding outages, oldest first. Only the last is used.
        """
        ended_ns = (earlier[-1].ended_ns or 0) if earlier else 0
        earliest_ns, latest_ns = self.began_ns
        if earliest_ns >= ended_ns:
            return self
        return replace(self, began_ns=TimeBounds(ended_ns, max(ended_ns, latest_ns)), earlier_ns=ended_ns - earliest_ns)

    def among(self, outages: Sequence[Outage], unlisted_count: int = 0) -> str:
        """Return a suffix such as ` (longest of 3)`, or "" for a single interruption.

        Args:
            outages: The outages to count. This outage must be the worst of them. If any has no known maximum duration
                or certainly lasted longer, the suffix says "one of" instead of "longest of".
            unlisted_count: The number of additional outages that an old recording counted but did not store.
        """
        count = count_interruptions(outages) + unlisted_count
        if count <= 1:
            return ""
        limit_ns = self.longest_ns or 0
        is_longest = all(outage.longest_ns is not None and outage.shortest_ns <= limit_ns for outage in outages)
        which = "longest" if is_longest else "one"
        return f" ({which} of {count})"

    @property
    def effect(self) -> str:
        """The outage's effect on writes, as a clause such as `writes were stopped` or `writes may have paused`."""
        if self.certainty is Certainty.LOCAL:
            return f"{self.observed_text} could not write"
        if not self.is_lasting:
            return f"writes were {self.verb}" if self.has_minimum else "writes may have paused"
        if not self.for_text:
            return f"writes are {self.verb}"
        return "writes have probably been stopped" if self.is_probable else f"writes have been {self.verb}"

    def row_effect(self, *, is_lasting: bool) -> str:
        """Return the clause with which the outage's row begins, such as `writes are stopped`."""
        if self.certainty is Certainty.LOCAL:
            return f"{self.observed_text} cannot write" if is_lasting else self.effect
        if self.is_lasting:
            return f"writes {'are' if is_lasting else 'were'} {self.verb}"
        return self.effect

    @property
    def phrase(self) -> str:
        """The outage's effect and duration as a clause, such as `writes were stopped for 0.9 to 2.1 s`."""
        return self.effect + self.for_text + self.caveat(is_present=self.is_lasting)

    def caveat(self, *, is_present: bool = False) -> str:
        """Return a suffix such as `, unless only the gateways were down` for a suspected outage, or else ""."""
        if self.certainty is not Certainty.SUSPECTED or not self.is_harmful:
            return ""
        return f", unless only the gateways {'are' if is_present else 'were'} down"


def count_interruptions(outages: Sequence[Outage]) -> int:
    """Count the outages to report as interruptions, as in "longest of 3".

    An outage that may only have been a brief pause is not counted, unless all outages are of that kind.
    """
    certain_count = sum(outage.has_minimum or outage.is_lasting for outage in outages)
    return certain_count or len(outages)


def leading_outage(outages: Iterable[Outage]) -> Outage | None:
    """Return the worst of an incident's outages, or None if they are too short in total to lead its title."""
    harmful_outages = [outage for outage in outages if outage.is_harmful]
    if sum(outage.shortest_ns for outage in harmful_outages) < NOTICEABLE_S * NS:
        return None
    return max(harmful_outages, key=lambda outage: outage.weight)
