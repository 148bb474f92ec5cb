"""An incident: what happened, to which members, why, for how long, and whether it is over."""

from enum import StrEnum
from typing import Final

from msgspec import Struct

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import duration_range_text, duration_text, length_text, plain_numbers
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.sentences import as_sentence
from helios_desktop.core.model.timestamps import NS, timestamp_or_none

NOTICEABLE_S: Final = 3
"""A shorter time is within the uncertainty of the reports."""
FAILED_CLUE: Final = "slow_writes:failed"
_UNKNOWN_DURATION: Final = "unknown duration"
_CAUSE_WORDS: Final = {"disk_hangs": "hung disk", "data_differs": "different data"}
"""For the causes whose names do not fit after "probably"."""


class Outage(Struct, frozen=True, gc=False):
    """A time in which the cluster could not write. It is measured once, and shown the same everywhere.

    began_ns:      it began between these two times
    lasted_ns:     it certainly lasted until then
    ended_ns:      it was over by then; None while it lasts
    is_leaderless: there was no leader. Otherwise there was one, which committed nothing
    is_proved:     False if it is only known for the observed members, while the others could form a quorum
    is_begin_seen: False if it may have begun before `began_ns`, when the monitor could not see the cluster
    had_leader:    there was a leader for seconds of it, even if it ended with an election
    is_refused:    an alarm refused the writes. They are still committed to the log, but not applied
    is_unapplied:  the leader had committed many entries that waited to be applied
    """

    began_ns: tuple[int, int]
    lasted_ns: int
    ended_ns: int | None = None
    is_leaderless: bool = False
    is_proved: bool = True
    is_begin_seen: bool = True
    had_leader: bool = False
    is_refused: bool = False
    is_unapplied: bool = False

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
        """What happened to writes: `stopped` or `refused`."""
        return "refused" if self.is_refused else "stopped"

    @property
    def shortest_ns(self) -> int:
        """How long it lasted at least."""
        return max(0, self.lasted_ns - self.began_ns[1])

    @property
    def longest_ns(self) -> int | None:
        """How long it lasted at most; None while it lasts, or if its beginning was not seen."""
        if self.ended_ns is None or not self.is_begin_seen:
            return None
        return max(self.shortest_ns, self.ended_ns - self.began_ns[0])

    @property
    def weight(self) -> tuple[bool, int]:
        """Orders outages. Only the range with the highest upper limit is sure to contain the longest duration.

        But a pause that is only possible must not hide an outage that is certain.
        """
        return self.shortest_ns >= NOTICEABLE_S * NS, self.longest_ns or self.shortest_ns

    @property
    def text(self) -> str:
        """Its duration: `0.9 to 2.1 s`, `up to 2.1 s`, or `at least 14 s` while it lasts. Rounded outwards."""
        step_ns = NS // 10 if (self.longest_ns or self.shortest_ns) < 60 * NS else NS
        shortest_ns = self.shortest_ns // step_ns * step_ns
        if self.longest_ns is None:
            return f"at least {duration_text(shortest_ns)}" if shortest_ns else _UNKNOWN_DURATION
        return duration_range_text(shortest_ns, -(-self.longest_ns // step_ns) * step_ns)

    @property
    def for_text(self) -> str:
        """Its duration for the end of a phrase: ` for 0.9 to 2.1 s`; "" if nothing is known about it."""
        return "" if self.text == _UNKNOWN_DURATION else f" for {self.text}"

    def among(self, count: int) -> str:
        """Return what follows its phrase if it is the longest of `count` outages."""
        return f" ({'longest' if self.for_text else 'one'} of {count} interruptions)" if count > 1 else ""

    @property
    def phrase(self) -> str:
        """What it meant for writes, such as `writes were stopped for 0.9 to 2.1 s`."""
        if not self.is_proved:
            return f"the observed members could not write{self.for_text}"
        if self.ended_ns is None:
            return f"writes {'have been' if self.for_text else 'are'} {self.verb}{self.for_text}"
        what = f"were {self.verb}" if self.shortest_ns else "may have paused"
        return f"writes {what}{self.for_text}"

    @property
    def leaderless_phrase(self) -> str:
        """What logs prove of it. Writes can have been stopped for longer, while there was a leader."""
        return f"{'there was' if self.is_proved else 'the observed members had'} no leader{self.for_text}"


class Ending(StrEnum):
    """Why an incident is over."""

    RECOVERED = "recovered"  # reports show that all is well again
    RESTARTED = "restarted"  # the same, from a new process
    REMOVED = "removed"  # its members were removed from the cluster
    EXPIRED = "expired"  # it cannot be undone, and was reported for long enough


class Votes(Struct, frozen=True, gc=False):
    """How many of the `voters` were not lost, and how many of them a leader needs."""

    left: int
    voters: int
    quorum: int


class Clue(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """Something that was observed during an incident. It keeps one of each `kind` per member.

    kind:    the name of the rule that found it, with a suffix after `:` if that finds several kinds; or one of ours
    at_ns:   since when it was so. If a rule leaves it out, it is that of the finding
    text:    sentences in the present tense, of which the first is the gist; "" if it is only a mark
    message: the raw message that shows it; None if it follows from missing messages
    value:   a clue with a higher one replaces it
    mark:    a few words in the past tense, if its time belongs in the timeline
    graph:   the key of the graph that shows it
    """

    kind: str
    node: str = ""
    at_ns: int = 0
    text: str = ""
    message: Observation | None = None
    value: float = 0
    mark: str = ""
    graph: str = ""

    @property
    def cause(self) -> str:
        """Its kind without the suffix."""
        return self.kind.partition(":")[0]


class Incident(Struct, frozen=True, gc=False, kw_only=True):
    """`incident`, `outage` and `incident_*`: events that belong together, in one sentence.

    subject:      its first member, or its first cause. It never changes, and two open incidents never have the same
    cause:        the name of the rule that explains it best. It can become clearer while the incident lasts
    nodes:        the affected members, sorted; empty for the cluster
    since_ns:     when it began, or the time of the last report before that. It never changes
    until_ns:     when it was over; None while it lasts
    phrases:      the rule's words for the present and the past, with `{duration}` in place of a duration
    severity:     the highest so far. Planned work and notes are a NOTICE, and get no alert
    is_probable:  another cause would look the same
    is_planned:   it looks like maintenance
    was_leader:   one of `nodes` was leader when it began
    new_leader:   the member that took over
    outage:       the longest time without writes that belongs to it; outages: how many there were
    votes:        the fewest votes that were left while it lasted, until a member of a later incident was lost
    wrote:        writes were seen while it lasted
    detail:       what was measured, such as `p99 WAL fsync up to 480 ms`; value: the number in it, if it has one
    times:        how often it came back soon after it seemed to be over, plus one
    back_ns:      while it is open: since when it has seemed to be over
    lingers_ns:   for how long its cause is still found after it is over
    is_begin_seen: False if `since_ns` is only when it was first seen, so that it may be older
    slow_s, unknown_s: for how many seconds writes were slow, and for how many it is unknown whether they worked
    saw_outage:   writes were stopped while it lasted, also if that belongs to another incident
    is_logged:    it is known from logs, and not from a monitor
    clues:        what was observed, oldest first
    """

    subject: str
    cause: str
    nodes: tuple[str, ...] = ()
    since_ns: int
    until_ns: int | None = None
    phrases: tuple[str, str]
    severity: Severity = Severity.WARNING
    ending: Ending | None = None
    is_probable: bool = False
    is_planned: bool = False
    was_leader: bool = False
    new_leader: str | None = None
    outage: Outage | None = None
    outages: int = 0
    votes: Votes | None = None
    wrote: bool = False
    detail: str = ""
    value: float | None = None
    times: int = 1
    back_ns: int | None = None
    lingers_ns: int = 0
    is_begin_seen: bool = True
    slow_s: int = 0
    unknown_s: int = 0
    saw_outage: bool = False
    is_logged: bool = False
    clues: tuple[Clue, ...] = ()

    @property
    def key(self) -> tuple[str, int]:
        """Identifies it in all its events. One that was resolved can continue, for example in a crash loop."""
        return self.subject, self.since_ns

    @property
    def node(self) -> str:
        """The first affected member; "" for the cluster."""
        return self.nodes[0] if self.nodes else ""

    @property
    def over_ns(self) -> int | None:
        """When it was over, or since when it has seemed to be; None while it lasts."""
        return self.until_ns or self.back_ns

    def lasted_until_ns(self, found_ns: int) -> int:
        """Return when it was over, or else until when it certainly lasted if it was still found at `found_ns`."""
        return max(self.since_ns, self.over_ns or found_ns - self.lingers_ns)

    @property
    def is_countdown(self) -> bool:
        """Whether its sentence says how much time is left. Its own duration beside that would only confuse."""
        return self.cause == "certificate"

    @property
    def has_failed_writes(self) -> bool:
        """Whether writes were seen to fail while they were slow."""
        return any(clue.kind == FAILED_CLUE for clue in self.clues)

    @property
    def writes_text(self) -> str:
        """What it meant for writes apart from its own outage, as a sentence; "" if that is unknown."""
        if self.saw_outage and self.outage is None:
            return "Writes were stopped for part of the time."
        if self.slow_s >= NOTICEABLE_S:
            return "Writes were slow or failed." if self.has_failed_writes else "Writes were slow."
        is_proved = self.wrote and self.outage is None and self.unknown_s < NOTICEABLE_S and self.new_leader is None
        return "Writes continued." if is_proved and self.is_begin_seen else ""

    @property
    def cause_text(self) -> str:
        """The cause in a few words, such as `probably frozen`."""
        cause = _CAUSE_WORDS.get(self.cause) or self.cause.replace("_", " ")
        return f"probably {cause}" if self.is_probable else cause

    @property
    def sentence(self) -> str:
        """What happened, without its own duration."""
        return as_sentence(self.text(), self.node)

    def summary(self, _event_type: str) -> str:
        """Return what happened, with its duration if it is over."""
        until_ns = self.until_ns or self.since_ns
        word = "for" if self.times == 1 else "on and off for"
        word += " at least" if self.is_logged and not self.is_begin_seen else ""
        return self.text(f" {word} {length_text(self.since_ns, until_ns)}" if until_ns - self.since_ns >= NS else "")

    def text(self, duration: str = "") -> str:
        """Return the summary with this duration."""
        is_over = self.until_ns is not None or self.back_ns is not None
        parts = [self.phrases[is_over].replace("{duration}", duration)]
        if self.ending is Ending.REMOVED:
            parts[0] += ", until it was removed" if len(self.nodes) == 1 else ", until they were removed"
        if self.new_leader not in (None, *self.nodes):
            parts.append(f"{self.new_leader} took over")
        if (outage := self.outage) is not None and outage.ended_ns is not None:
            phrase = outage.leaderless_phrase if self.is_logged and outage.is_leaderless else outage.phrase
            if phrase.startswith("writes were refused") and parts[-1].endswith(" blocked writes"):
                phrase = parts[-1] + outage.for_text
            parts = [part for part in parts if not phrase.startswith(part)]
            parts.append(phrase + outage.among(self.outages))
        return "; ".join(parts)

    def record(self) -> dict[str, object]:
        """Return the JSON object."""
        outage, votes = self.outage, self.votes
        longest_ns = None if outage is None else outage.longest_ns
        return {
            "cause": self.cause,
            "node_ids": list(self.nodes),
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "ending": None if self.ending is None else self.ending.value,
            "probable": self.is_probable,
            "planned": self.is_planned,
            "new_leader": self.new_leader,
            "outage_s": outage and [outage.shortest_ns / NS, None if longest_ns is None else longest_ns / NS],
            "outage_proved": outage and outage.is_proved,
            "votes": votes and {"left": votes.left, "voters": votes.voters, "quorum": votes.quorum},
            "detail": plain_numbers(self.detail) or None,
            "value": self.value,
        }
