"""An incident: what happened, to which members, why, for how long, and whether it is over."""

from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Annotated, Final, Self

from msgspec import Meta, Struct, field
from msgspec.structs import replace

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import duration_range_text, plain_numbers
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.text_utils import as_sentence, members_text
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, DurationNs, EpochNs, timestamp_or_none

NOTICEABLE_S: Final = 3
"""A shorter time is within the uncertainty of the reports."""
STABLE_NS: Final = 30 * NS
"""An incident closes after this time without trouble. A gateway can take that long to report a restart."""
_SERIOUS_NS: Final = 8 * NS  # in our runs, an election of the Go server took up to 7.5 s
MAX_SPANS: Final = 200
"""Each event has a copy of the spans, so endless trouble continues in a new incident."""
WITHDRAWAL: Final = "An alarm that writes were probably stopped is withdrawn: nothing supports it."
LOST_CLUE: Final = "lost"
ELECTED_CLUE: Final = "elected"
KEPT_RUNNING_CLUE: Final = "kept_running"
REPORTED_STOP_CLUE: Final = "stopped:reported"
FAILED_CLUE: Final = "slow_writes:failed"
_UNKNOWN_DURATION: Final = "unknown duration"
_ABOUT_DATA: Final = frozenset({"data_lost", "split_brain", "data_differs", "minority_commits"})
_ABOUT_WRITES: Final = frozenset({"no_leader", "no_space", "writes_stopped"})
"""While a fault with one of these causes lasts, the title itself says what happens to writes."""
_CAUSE_WORDS: Final = {
    "stopped": "down",
    "silent": "not responding",
    "disk_hangs": "hung disk",
    "data_differs": "different data",
}
"""Users see these words for a cause, if they differ from its name."""


class Certainty(StrEnum):
    """How sure it is that an outage hit the whole cluster."""

    PROVED = "proved"
    PROBABLE = "probable"  # too few members responded for a quorum, and commits ended or the others were blocked
    SUSPECTED = "suspected"  # too few members responded, but the cluster was idle, so nothing else shows it
    LOCAL = "local"  # the observed members could not write, but the others could form a quorum


class Outage(Struct, frozen=True, gc=False):
    """A time in which the cluster could not write. It is measured once, and shown the same everywhere.

    Attributes:
        began_ns: The earliest and the latest possible start, in nanoseconds since the epoch.
        lasted_until_ns: The time until which the outage certainly lasted.
        ended_ns: The time by which the outage was over; None while it lasts.
        is_leaderless: There was no leader. Otherwise there was a leader, which committed nothing.
        certainty: Whether the outage is proved for the whole cluster.
        is_begin_seen: False if the outage may have begun before `began_ns`, when the monitor could not see the cluster.
        had_leader: There was a leader for seconds of the outage, even if it ended with an election.
        is_refused: An alarm refused the writes. They are still committed to the log, but not applied.
        is_unapplied: The leader had committed many entries that waited to be applied.
        may_be_over: The end was not seen yet, but the present reports do not show that writes are stopped.
        earlier_ns: How long before `began_ns` the outage can have begun, within the uncertain end of the previous one.
        observed: If it is not proved: the voters that reported throughout, and wrote nothing.
        unobserved: If it is not proved: the other voters.
        was_busy_before: Clients wrote until the outage, so the last write dates its start, and the next shows its end.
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

    @property
    def is_proved(self) -> bool:
        """Whether the outage is proved for the whole cluster."""
        return self.certainty is Certainty.PROVED

    @property
    def is_probable(self) -> bool:
        """Whether the outage is a guess, because too many members did not respond."""
        return self.certainty in (Certainty.PROBABLE, Certainty.SUSPECTED)

    @property
    def is_lasting(self) -> bool:
        """Whether the outage has not ended, and current reports still show it. Only then is the present tense used."""
        return self.ended_ns is None and not self.may_be_over

    @property
    def has_minimum(self) -> bool:
        """Whether it certainly lasted for some time. Two statuses that arrive almost together do not show that."""
        return self.shortest_ns >= NS // 10

    @property
    def is_harmful(self) -> bool:
        """Whether this counts as an outage, even if it is worded with doubt. Otherwise it is only a possible pause."""
        if self.certainty is Certainty.LOCAL:
            return self.shortest_ns >= _SERIOUS_NS
        return self.has_minimum or self.is_lasting

    @property
    def is_end_seen(self) -> bool:
        """Whether the outage is known to be over. If a recording or log cuts it off, it ends where it was last seen."""
        return self.ended_ns is not None and (self.is_begin_seen or self.ended_ns > self.lasted_until_ns)

    @property
    def observed_text(self) -> str:
        """The names in `observed`. Earlier versions did not store them."""
        return members_text(self.observed) or "the watched part of the cluster"

    @property
    def is_serious(self) -> bool:
        """Whether the outage, open or ended, is proved and lasted at least 8 s, which is longer than an election."""
        return self.is_proved and self.shortest_ns >= _SERIOUS_NS

    @property
    def label(self) -> str:
        """What was wrong, in a few words: `no leader`, `no writes`, `writes refused` or `writes stuck`."""
        if self.is_refused:
            return "writes refused"
        if self.is_unapplied and not self.is_leaderless:
            return "writes stuck"
        return "no leader" if self.is_leaderless and not self.had_leader else "no writes"

    @property
    def verb(self) -> str:
        """What happened to writes: `stopped`, `probably stopped` or `refused`."""
        if self.is_refused:
            return "refused"
        if self.is_probable:
            return "probably stopped"
        return "stopped"

    @property
    def shortest_ns(self) -> int:
        """The outage's minimum duration: from its latest possible start to `lasted_until_ns`, and never negative."""
        return max(0, self.lasted_until_ns - self.began_ns.latest)

    @property
    def longest_ns(self) -> int | None:
        """How long it lasted at most; None while it lasts, or if its beginning was not seen."""
        if self.ended_ns is None or not self.is_begin_seen:
            return None
        return max(self.shortest_ns, self.ended_ns - self.began_ns.earliest + self.earlier_ns)

    @property
    def weight(self) -> tuple[bool, int]:
        """The sort key by which `max` finds the worst outage: (lasted at least `NOTICEABLE_S`, duration in ns).

        The duration is `longest_ns` if known, else `shortest_ns`: only the range with the highest upper limit is sure
        to contain the longest duration. The flag keeps a merely possible pause from hiding a certain outage.
        """
        return self.shortest_ns >= NOTICEABLE_S * NS, self.longest_ns or self.shortest_ns

    @property
    def text(self) -> str:
        """Its duration: `0.9 to 2.1 s`, `up to 2.1 s`, or `at least 14 s` while it lasts. Rounded outwards."""
        return duration_range_text(self.shortest_ns, self.longest_ns) or _UNKNOWN_DURATION

    @property
    def for_text(self) -> str:
        """Its duration for the end of a phrase: ` for 0.9 to 2.1 s`; "" if nothing is known about it."""
        return "" if self.text == _UNKNOWN_DURATION else f" for {self.text}"

    @property
    def range_s(self) -> list[float | None]:
        """The outage's [minimum, maximum] duration in seconds. The maximum is None unless both ends were seen."""
        return [self.shortest_ns / NS, None if self.longest_ns is None else self.longest_ns / NS]

    def record(self) -> dict[str, object]:
        """Return a JSON object with `since`, `until`, `outage_s` (see `range_s`) and `proved`.

        The times are the earliest possible start and the latest possible end in RFC 3339. `until` is None until the
        outage has ended.
        """
        return {
            "since": timestamp_or_none(self.began_ns.earliest),
            "until": timestamp_or_none(self.ended_ns),
            "outage_s": self.range_s,
            "proved": self.is_proved,
        }

    def after(self, earlier: Sequence["Outage"]) -> Self:
        """Return this outage so that it does not overlap the last of `earlier`. Its longest duration stays the same."""
        ended_ns = (earlier[-1].ended_ns or 0) if earlier else 0
        earliest_ns, latest_ns = self.began_ns
        if earliest_ns >= ended_ns:
            return self
        return replace(self, began_ns=TimeBounds(ended_ns, max(ended_ns, latest_ns)), earlier_ns=ended_ns - earliest_ns)

    def among(self, outages: Sequence["Outage"], unlisted_count: int = 0) -> str:
        """Return a suffix for `phrase`, such as ` (longest of 3 interruptions)`; "" if there is no other interruption.

        Args:
            outages: All outages, of which this is the worst. It is only called the longest if all lengths are known.
            unlisted_count: See `Incident.unlisted_outages`.
        """
        count = count_interruptions(outages) + unlisted_count
        if count <= 1:
            return ""
        which = "one" if any(outage.longest_ns is None for outage in outages) else "longest"
        return f" ({which} of {count} interruptions)"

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

    @property
    def past_effect(self) -> str:
        """`effect` for a past time inside the outage, whether it has ended since or not."""
        return self.effect if self.certainty is Certainty.LOCAL else f"writes were {self.verb}"

    @property
    def phrase(self) -> str:
        """`effect` with the duration, such as `writes were stopped for 0.9 to 2.1 s`."""
        return self.effect + self.for_text

    @property
    def sentence(self) -> str:
        """`phrase` as a sentence."""
        return as_sentence(self.phrase, *self.observed)


class EndReason(StrEnum):
    """Why a fault is over."""

    RECOVERED = "recovered"  # reports show that all is well again
    RESTARTED = "restarted"  # the same, from a new process
    REMOVED = "removed"  # its members were removed from the cluster
    EXPIRED = "expired"  # it cannot be undone, and was reported for long enough


class Votes(Struct, frozen=True, gc=False):
    """The votes of a cluster.

    Attributes:
        left: The number of voters that were not lost.
        voters: The number of voting members.
        quorum: The number of votes that a leader needs.
    """

    left: int
    voters: int
    quorum: int


def count_interruptions(outages: Sequence[Outage]) -> int:
    """Return the count for `Outage.among`. Possible pauses count only if there is no certain interruption."""
    certain_count = sum(outage.has_minimum or outage.is_lasting for outage in outages)
    return certain_count or len(outages)


class Clue(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """Something that was observed during an incident. An incident keeps one clue of each `kind` per member.

    Attributes:
        kind: The name of the rule, with a suffix after `:` if the rule finds several kinds; or a `*_CLUE` constant.
        node: The member; "" for the cluster.
        at_ns: Since when the clue was true. If a rule leaves it at 0, the time of the finding is used.
        text: Sentences in the present tense, of which the first is the gist; "" if the clue is only a mark.
        message: The raw message that shows the clue; None if it follows from missing messages.
        value: Ranks the clues of the same kind and member: a clue with a higher value replaces this clue.
        mark: A few words in the past tense if the time belongs in the timeline, otherwise "".
        graph: The key of the graph that shows the clue, or "".
    """

    kind: str
    node: str = ""
    at_ns: EpochNs = 0
    text: str = ""
    message: Observation | None = None
    value: float = 0
    mark: str = ""
    graph: str = ""

    @property
    def cause(self) -> str:
        """The part of `kind` before any `:`, which is usually the name of the rule that found the clue."""
        return self.kind.partition(":")[0]


class FindingSpan(Struct, frozen=True, gc=False, cache_hash=True, kw_only=True, omit_defaults=True):
    """A period in which the rule named `cause` kept making the same finding about `node` ("" for the cluster).

    Attributes:
        is_probable: The cause is uncertain, because another cause would look the same.
        is_begin_seen: False if the monitor missed the start, so the trouble may have begun earlier.
        is_end_seen: False if the monitor missed the end, so the trouble may have lasted longer.
        ending: Why the trouble ended; meaningless while the span is open.
        was_leader: The member was the leader just before the trouble began.
        detail: What the rule measured, in a few words; "" if nothing.
        value: The number in `detail`, whose unit depends on the rule; None if there is none.
    """

    cause: str
    node: str = ""
    severity: Severity = Severity.WARNING
    is_probable: bool = False
    is_lost: bool = False
    """The member took no part in the cluster."""
    is_past: bool = False
    """The trouble was found when it was already over, as a restart is by the next uptime."""

    since_ns: EpochNs
    """When the trouble began, according to its rule."""
    until_ns: EpochNs
    """Until when the trouble is known to have lasted; at least `since_ns`."""
    found_ns: EpochNs
    last_ns: EpochNs
    """When the rule last fired. `found_ns` is when it first fired."""
    held_s: Annotated[float, Meta(ge=0, le=1e10)] = 0
    """For how long the rule was seen to fire. Time in which the monitor slept hardly counts."""
    lingers_ns: DurationNs = 0
    """For how long the rule keeps firing after the trouble."""

    is_open: bool = True
    """No report has shown the end yet. A span that is not open never changes."""
    is_begin_seen: bool = True
    is_end_seen: bool = True
    ending: EndReason = EndReason.RECOVERED
    was_leader: bool = False
    detail: str = ""
    value: float | None = None

    @property
    def key(self) -> tuple[object, ...]:
        """The tuple (cause, node, severity, is_probable, is_lost, is_past).

        A new finding continues an open span if their keys are equal.
        """
        return self.cause, self.node, self.severity, self.is_probable, self.is_lost, self.is_past

    @property
    def is_lasting(self) -> bool:
        """Whether no report has shown the end yet, and the trouble was not already over when it was found."""
        return self.is_open and not self.is_past


class Fault(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """What was wrong with one member, or with the cluster if `node` is "": the spans of a cause and of its symptoms.

    Attributes:
        cause: The name of a rule. A recording can name a rule that this version does not have.
        node: The affected member.
        since_ns: When the fault began, or the time of the last report before that.
        until_ns: When the fault was over; None while it lasts.
        severity: How much attention the fault needs.
        ending: Why the fault is over; None while it lasts.
        is_probable: Another cause would look the same.
        is_past: The fault was only found afterwards, so it began at some time between `since_ns` and `until_ns`.
        is_begin_seen: False if the monitor did not see the start, so that the fault can have begun earlier.
        is_end_seen: False if the monitor did not see the end, so that the fault can have been longer.
        was_leader: Whether the member was the leader.
        detail: What was measured, such as `p99 WAL fsync up to 480 ms`.
        value: The number in `detail`.
    """

    cause: str
    node: str = ""
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    severity: Severity = Severity.WARNING
    ending: EndReason | None = None
    is_probable: bool = False
    is_past: bool = False
    is_begin_seen: bool = True
    is_end_seen: bool = True
    was_leader: bool = False
    detail: str = ""
    value: float | None = None

    @property
    def weight(self) -> tuple[bool, Severity, bool, int]:
        """The sort key by which `max` finds the most important fault.

        The elements are: whether the fault lasts and is more than a notice; its severity; whether its damage is
        permanent (`EndReason.EXPIRED`); and its length in nanoseconds, or `-since_ns` while the fault lasts.
        """
        is_pressing = self.until_ns is None and self.severity > Severity.NOTICE
        return is_pressing, self.severity, self.ending is EndReason.EXPIRED, (self.until_ns or 0) - self.since_ns

    @property
    def is_length_unknown(self) -> bool:
        """Whether the fault can have been shorter than its times say, and also longer."""
        return self.is_past and not self.is_begin_seen

    @property
    def is_proved_stop(self) -> bool:
        """Whether the member's process is known to have been down."""
        return self.cause == "stopped" and not self.is_probable

    @property
    def cause_text(self) -> str:
        """The cause in a few words, such as `probably frozen`."""
        cause = _CAUSE_WORDS.get(self.cause) or self.cause.replace("_", " ")
        return f"probably {cause}" if self.is_probable else cause

    def record(self) -> dict[str, object]:
        """Return a JSON object with `node_id`, `cause`, `probable`, `detail`, and `since` and `until` in RFC 3339.

        `node_id` is None for the cluster, and `until` is None while the fault lasts.
        """
        return {
            "node_id": self.node or None,
            "cause": self.cause,
            "probable": self.is_probable,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "detail": plain_numbers(self.detail) or None,
        }


class Title(Struct, frozen=True, gc=False):
    """The faults of an incident in one phrase, such as `n1 was stopped, then n2 was frozen`.

    Attributes:
        present: The phrase for an incident that lasts.
        past: The phrase for an incident that is over.
        timed: `past` with the duration of each part.
        has_duration: False for a point in time, and for an outage, whose duration is a range.
    """

    present: str = ""
    past: str = ""
    timed: str = ""
    has_duration: bool = True


class Incident(Struct, frozen=True, gc=False, kw_only=True):
    """`incident`, `outage` and `incident_*`: one unbroken period of bad health. A closed incident never changes.

    Points in time are in nanoseconds since the epoch.
    """

    subject: str
    """What the incident is about, with a suffix if needed to make it unique among open incidents. Part of `key`."""
    opened_ns: EpochNs
    is_closed: bool = False

    # What was observed. It is only ever added to.
    active_ns: EpochNs = 0
    """The last time at which a span or an outage was open."""
    spans: Annotated[tuple[FindingSpan, ...], Meta(max_length=MAX_SPANS)] = ()
    outages: tuple[Outage, ...] = ()
    """The periods without writes, oldest first. Each outage belongs to only one incident."""
    withdrawn_outages: tuple[Outage, ...] = ()
    """The guessed outages that nothing supported afterwards. They were moved here from `outages`."""
    unlisted_outages: int = 0
    """How many outages are missing from `outages`. Recordings of version 0.2.0 have only the longest outage."""
    clues: tuple[Clue, ...] = ()
    new_leader: str | None = None
    """The last leader, if a member had a fault and the leader has changed."""
    votes: Votes | None = None
    """The votes at the time when the fewest voters were left; None if unknown."""
    wrote: bool = False
    """Whether any writes were seen during the incident."""
    slow_s: int = 0
    """For how many seconds writes were slow."""
    unknown_s: int = 0
    """For how many seconds it was unknown whether writes worked."""
    saw_outage: bool = False
    """Writes were stopped meanwhile, even if that belongs to another incident."""

    # What follows from the spans. It is stored, so that a later version shows the incident as it was recorded.
    faults: Annotated[tuple[Fault, ...], Meta(min_length=1)]
    """The faults, in the order in which they began."""
    title: Title = Title()
    is_planned: bool = False
    """All faults look like maintenance."""

    @property
    def key(self) -> tuple[str, int]:
        """The pair (`subject`, `opened_ns`), which identifies the incident in all its events."""
        return self.subject, self.opened_ns

    @property
    def topic(self) -> str:
        """Its `subject`, without the plus signs that tell incidents of one topic apart while several are open."""
        return self.subject.rstrip("+")

    @property
    def main(self) -> Fault:
        """The most important fault, as ranked by `Fault.weight`."""
        return max(self.faults, key=lambda fault: fault.weight)

    @property
    def cause(self) -> str:
        """The cause of the main fault. Other members can have other causes."""
        return self.main.cause

    @property
    def nodes(self) -> tuple[str, ...]:
        """The members of all faults, sorted."""
        return nodes_of(self.faults)

    @property
    def names(self) -> tuple[str, ...]:
        """The members that its sentences can begin with, and which must not be capitalised."""
        return (*self.nodes, *(node for outage in self.outages for node in outage.observed))

    @property
    def node(self) -> str:
        """The member of the first fault that has one; "" for the cluster."""
        return next((fault.node for fault in self.faults if fault.node), "")

    def alike(self, fault: Fault) -> list[Fault]:
        """Return the faults that have the same cause and the same status (lasting or over) as `fault`."""
        same_cause = (other for other in self.faults if other.cause == fault.cause)
        return [other for other in same_cause if (other.until_ns is None) == (fault.until_ns is None)]

    @property
    def severity(self) -> Severity:
        """The highest severity of the faults and spans so far. Planned work and notes are a NOTICE, and get no alert.

        An outage that `is_serious` makes the incident CRITICAL.
        """
        if any(outage.is_serious for outage in self.outages):
            return Severity.CRITICAL
        return max([*(fault.severity for fault in self.faults), *(span.severity for span in self.upheld_spans)])

    @property
    def upheld_spans(self) -> tuple[FindingSpan, ...]:
        """The spans, without the alarms about `withdrawn_outages`."""
        if not self.withdrawn_outages:
            return self.spans
        periods = [(outage.began_ns.earliest, outage.ended_ns or 0) for outage in self.withdrawn_outages]

        def is_withdrawn(span: FindingSpan) -> bool:
            return span.cause == "silent_quorum" and any(since <= span.found_ns <= until for since, until in periods)

        return tuple(span for span in self.spans if not is_withdrawn(span))

    @property
    def since_ns(self) -> EpochNs:
        """When the first fault or outage began, in epoch nanoseconds. It can change while the incident is open."""
        if not self.outages:
            return self.faults[0].since_ns
        return min(self.faults[0].since_ns, self.outages[0].began_ns.latest)

    @property
    def is_begin_seen(self) -> bool:
        """Whether the start of the first fault was observed. If not, the incident may have begun before `since_ns`."""
        return self.faults[0].is_begin_seen

    @property
    def over_ns(self) -> EpochNs | None:
        """When the last fault or outage ended, in nanoseconds since the epoch; None while any trouble lasts."""
        ends_ns = [fault.until_ns for fault in self.faults] + [outage.ended_ns for outage in self.outages]
        if not self.is_closed and (None in ends_ns or any(span.is_lasting for span in self.spans)):
            return None
        return max(filter(None, ends_ns), default=self.since_ns)

    @property
    def until_ns(self) -> EpochNs | None:
        """When the last fault or outage ended, in nanoseconds since the epoch; None while the incident is open."""
        return self.over_ns if self.is_closed else None

    @property
    def back_ns(self) -> EpochNs | None:
        """When the trouble of an incident that is still open seemed to end, in nanoseconds since the epoch.

        None while any fault or outage lasts, and once the incident is closed (see `until_ns`).
        """
        return None if self.is_closed else self.over_ns

    @property
    def ending(self) -> EndReason | None:
        """How the last fault ended; None while the incident is open."""
        if not self.is_closed:
            return None
        return max(self.faults, key=lambda fault: fault.until_ns or 0).ending

    @property
    def outage(self) -> Outage | None:
        """The outage that has not ended, or else the worst by `Outage.weight`; None if there was no outage."""
        return max(self.outages, key=lambda outage: (outage.ended_ns is None, outage.weight), default=None)

    @property
    def worst_ns(self) -> EpochNs:
        """The middle of the longest outage, or else of the main fault, since the Unix epoch."""
        outage = self.outage
        if outage is not None and outage.shortest_ns:
            return outage.began_ns.latest + outage.shortest_ns // 2
        fault = self.main
        return (fault.since_ns + (fault.until_ns or fault.since_ns)) // 2

    @property
    def outage_count(self) -> int:
        """How many outages there were."""
        return count_interruptions(self.outages) + self.unlisted_outages

    def lasted_until_ns(self, found_ns: EpochNs) -> EpochNs:
        """Return the time until which the incident is known to have lasted; never before `since_ns`.

        The argument and the result are in nanoseconds since the epoch.

        Args:
            found_ns: When the incident's rules last fired. If `over_ns` is None, this time is used instead, minus the
                time for which the rules keep firing after a fault (`FindingSpan.lingers_ns`).
        """
        lingers_ns = min((span.lingers_ns for span in self.spans if span.is_lasting), default=0)
        return max(self.since_ns, self.over_ns or found_ns - lingers_ns)

    def cut_off(self, found_ns: EpochNs) -> Self:
        """Return a closed copy of the incident, for a recording that stopped at `found_ns` (epoch nanoseconds).

        Faults that still lasted end at `lasted_until_ns(found_ns)`, with `is_end_seen` False.
        """
        until_ns = self.lasted_until_ns(found_ns)
        faults = (
            fault if fault.until_ns else replace(fault, until_ns=max(fault.since_ns, until_ns), is_end_seen=False)
            for fault in self.faults
        )

        outages = []
        for outage in self.outages:
            if outage.ended_ns is None and outage.shortest_ns:
                # Without `is_begin_seen`, the duration has no upper limit.
                outages.append(replace(outage, ended_ns=outage.lasted_until_ns, is_begin_seen=False))
            else:
                outages.append(outage)
        return replace(self, is_closed=True, faults=tuple(faults), outages=tuple(outages))

    def faults_of(self, node: str, since_ns: EpochNs, until_ns: EpochNs) -> list[Fault]:
        """Return the faults of `node` ("" for the cluster) that overlap the range from `since_ns` to `until_ns`.

        Both times are in nanoseconds since the epoch. A fault that only touches an end of the range is left out.
        """
        faults = (fault for fault in self.faults if fault.node == node)
        return [fault for fault in faults if fault.since_ns < until_ns and since_ns < (fault.until_ns or until_ns)]

    @property
    def is_countdown(self) -> bool:
        """Whether the title says how much time is left. A duration beside that would only confuse."""
        return self.cause == "certificate"

    @property
    def has_failed_writes(self) -> bool:
        """Whether writes were seen to fail while they were slow."""
        return any(clue.kind == FAILED_CLUE for clue in self.clues)

    @property
    def writes_text(self) -> str:
        """The incident's effect on writes, as a sentence for the user.

        Examples are `Writes were slow.` and `Writes continued.` The text does not describe the periods in `outages`,
        and is "" if nothing else is known.
        """
        if self.saw_outage and not self.outages:
            return "Writes were stopped for part of the time."
        if self.slow_s >= NOTICEABLE_S:
            return "Writes were slow or failed." if self.has_failed_writes else "Writes were slow."
        if self.outages or self.withdrawn_outages or self.new_leader is not None:
            return ""
        is_proved = self.wrote and self.is_begin_seen and self.unknown_s < NOTICEABLE_S
        return "Writes continued." if is_proved else ""

    @property
    def sentence(self) -> str:
        """The summary from `text()` with a full stop, capitalised unless it begins with the name of a member."""
        return as_sentence(self.text(), *self.names)

    def summary(self, _event_type: str) -> str:
        """Return `text`, with the durations of the faults if the incident is closed."""
        return self._worded(self.title.timed) if self.is_closed else self.text()

    def text(self) -> str:
        """Return what happened, who took over, and for how long writes were stopped; the worst of that first."""
        return self._worded(self.title.present if self.over_ns is None else self.title.past)

    def _worded(self, title: str) -> str:
        what, outage = self.clauses(title)
        if self.worst_outage:
            return f"{self.worst_outage}: {what}"
        return "; ".join(filter(None, (what, outage)))

    @property
    def data_risks(self) -> set[tuple[str, str]]:
        """The cause and the node of each finding about lost or endangered data."""
        return {(span.cause, span.node) for span in self.spans if span.cause in _ABOUT_DATA}

    @property
    def worst_outage(self) -> str:
        """A phrase such as `writes are stopped` if a harmful outage is the worst part of the incident; otherwise "".

        Danger to the data is worse. An ended outage counts only if it lasted at least `NOTICEABLE_S`.
        """
        outage = self.outage
        is_about_data = any(fault.cause in _ABOUT_DATA for fault in self.faults)
        if outage is None or not outage.is_harmful or is_about_data:
            return ""

        if outage.ended_ns is not None:
            if outage.shortest_ns < NOTICEABLE_S * NS:
                return ""
            _what, phrase = self.clauses("")
            return phrase

        is_live_alarm = self.over_ns is None and self.severity is Severity.CRITICAL
        is_cluster_stopped = outage.is_lasting and outage.certainty is not Certainty.LOCAL
        if is_live_alarm and is_cluster_stopped and self.cause not in _ABOUT_WRITES:
            return f"writes are {outage.verb}"
        return ""

    def clauses(self, title: str) -> tuple[str, str]:
        """Return the two clauses of the incident's text.

        Args:
            title: One of the forms in `Incident.title`.

        Returns:
            The title, with who took over if that is clear; and the phrase for the longest outage. The second clause is
            "" if there is no outage, the outage lasts, only some faults are over, or the first clause covers it.
        """
        lasting_count = sum(fault.until_ns is None for fault in self.faults)
        if 0 < lasting_count < len(self.faults):
            return title, ""  # the effects of an earlier fault would seem to be those of the present fault

        has_led = any(fault.was_leader for fault in self.alike(self.faults[-1]))
        has_successor = has_led and self.new_leader not in (None, *self.nodes)
        what = title
        if has_successor and all(outage.ended_ns for outage in self.outages):
            what += f"; {self.new_leader} took over"

        outage = self.outage
        if outage is None or outage.ended_ns is None:
            return what, ""
        among = outage.among(self.outages, self.unlisted_outages)
        return what, outage.phrase + among

    def record(self) -> dict[str, object]:
        """Return the incident as a JSON object, with times in RFC 3339 and None for missing values.

        The keys are `id`, `node_ids`, `since`, `until`, `ending`, `planned`, `new_leader` and `votes`; `cause`,
        `probable`, `detail` and `value` from `main`; `outage_s` and `outage_proved` from `outage`; and the lists
        `faults` and `outages`, with the `record` of each.
        """
        main = self.main
        outage = self.outage
        votes = self.votes
        ending = self.ending

        return {
            "id": f"{self.subject}-{self.opened_ns // NS}",
            "cause": main.cause,
            "node_ids": list(self.nodes),
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "ending": None if ending is None else ending.value,
            "probable": main.is_probable,
            "planned": self.is_planned,
            "new_leader": self.new_leader,
            "outage_s": None if outage is None else outage.range_s,
            "outage_proved": None if outage is None else outage.is_proved,
            "votes": None if votes is None else {"left": votes.left, "voters": votes.voters, "quorum": votes.quorum},
            "detail": plain_numbers(main.detail) or None,
            "value": main.value,
            "faults": [fault.record() for fault in self.faults],
            "outages": [outage.record() for outage in self.outages],
        }


def nodes_of(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Return the members of the faults, sorted."""
    return tuple(sorted_names({fault.node for fault in faults} - {""}))
