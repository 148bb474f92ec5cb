"""An event: one row of the timeline, received from a server or inferred from several observations.

`event_types.py` declares every type with its severity and explanation; `docs/events.md` lists them with their keys.
"""

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import Any, Final, get_args

import msgspec
from msgspec import Struct

from helios_desktop.core.model.event_types import Severity, severity_of
from helios_desktop.core.model.formatting import age_text, duration_range_text, duration_text, plain_numbers
from helios_desktop.core.model.messages import Body
from helios_desktop.core.model.observation import Cause, ClockChange, Observation, Phase
from helios_desktop.core.model.sentences import as_sentence, plural
from helios_desktop.core.model.timestamps import NS, format_timestamp
from helios_desktop.core.model.topics import Topic


def timestamp_or_none(at_ns: int | None) -> str | None:
    """Return the time as RFC 3339 in UTC; None for None."""
    return None if at_ns is None else format_timestamp(at_ns)


def _with_term(text: str, term: int | None) -> str:
    return text if term is None else f"{text}, term {term}"


_PHASE_TEXTS: Final = {
    Phase.SYNCING: "connected, waiting for the first message",
    Phase.POLLING: "polling over REST",
    Phase.BACKOFF: "retrying",
    Phase.CLOSED: "disconnected",
}
_CAUSE_TEXTS: Final = {
    Cause.REFUSED: "connection refused",
    Cause.NOT_ADMIN: "admin role required",
    Cause.SERVER_CLOSED: "closed by the server",
}


class ConnectionEvent(Struct, frozen=True, gc=False):
    """`connection`, `connection_lost`, `connection_rejected`: the monitor's connection entered another phase."""

    phase: Phase
    cause: Cause
    detail: str
    attempt: int
    retry_at_ns: int | None

    def summary(self, _event_type: str) -> str:
        text = _PHASE_TEXTS.get(self.phase, self.phase.value)
        if self.phase is Phase.BACKOFF and self.attempt:
            text += f" (attempt {self.attempt})"
        cause = "" if self.cause is Cause.ASKED else _CAUSE_TEXTS.get(self.cause, self.cause.value.replace("_", " "))
        if not self.detail:
            return f"{text}: {cause}" if cause else text
        # The message of the system often contains the cause already.
        return f"{text}: {self.detail}" if cause in self.detail.lower() else f"{text}: {cause} ({self.detail})"

    def record(self) -> dict[str, object]:
        return {
            "phase": self.phase.value,
            "cause": self.cause.value or None,
            "detail": plain_numbers(self.detail) or None,
            "attempt": self.attempt,
            "retry_at": timestamp_or_none(self.retry_at_ns),
        }


class Gap(Struct, frozen=True, gc=False):
    """`gap`: a period in which data is missing, or may be. It is also part of the state while it lasts.

    cause:    "disconnected", "lost" or "topic_off"
    until_ns: None while it lasts
    topic:    None if all topics are missing
    lost:     how many messages are missing, None if that is unknown. 0 after a reconnect means that the gateway sent
              all of them later
    """

    observer: str
    cause: str
    since_ns: int
    until_ns: int | None = None
    topic: Topic | None = None
    lost: int | None = None

    def summary(self, _event_type: str) -> str:
        duration = "" if self.until_ns is None else f" for {duration_text(self.until_ns - self.since_ns)}"
        if self.cause == "disconnected":
            return f"no connection{duration}" + (", no messages missed" if self.lost == 0 else "")
        if self.cause == "lost":
            count = "at least 1 message" if self.lost is None else plural(self.lost, "message")
            return f"{count} dropped within {duration.removeprefix(' for ') or 'an unknown time'}"
        if self.cause == "topic_off":
            return f"{self.topic.value if self.topic else 'topic'} was turned off{duration}"
        return f"{self.cause}{duration}"

    def record(self) -> dict[str, object]:
        return {
            "reported_by": self.observer,
            "cause": self.cause,
            "topic": None if self.topic is None else self.topic.value,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "lost": self.lost,
        }


class LeaderChange(Struct, frozen=True, gc=False):
    """`leader_change`: another node is leader, or the same one in a later term. `old_leader` None: none was known."""

    old_leader: str | None
    new_leader: str
    term: int | None

    def summary(self, _event_type: str) -> str:
        is_same = self.old_leader is None or self.old_leader == self.new_leader
        return _with_term(
            f"{self.new_leader} is leader" if is_same else f"{self.old_leader} → {self.new_leader}", self.term
        )

    def record(self) -> dict[str, object]:
        return {"old_leader": self.old_leader, "new_leader": self.new_leader, "term": self.term}


class LeaderLost(Struct, frozen=True, gc=False):
    """`leader_lost`: no reachable node is leader."""

    leader: str
    term: int | None
    reason: str

    def summary(self, _event_type: str) -> str:
        return _with_term(f"{self.leader} lost leadership", self.term) + f": {self.reason}"

    def record(self) -> dict[str, object]:
        return {"leader": self.leader, "term": self.term, "reason": self.reason}


class TermChange(Struct, frozen=True, gc=False):
    """`term_change`: the highest known term of the cluster rose."""

    old_term: int
    new_term: int

    def summary(self, _event_type: str) -> str:
        return f"term {self.old_term} → {self.new_term}"

    def record(self) -> dict[str, object]:
        return {"old_term": self.old_term, "new_term": self.new_term}


class NodeReach(Struct, frozen=True, gc=False):
    """`node_unreachable`, `node_reachable`, `status_timeout`, `status_resumed`: a node was lost, or is back."""

    node_id: str
    reason: str
    since_ns: int | None = None

    def summary(self, event_type: str) -> str:
        words = {
            "node_unreachable": "is unreachable",
            "node_reachable": "is reachable again",
            "status_timeout": "stopped reporting",
            "status_resumed": "is reporting again",
        }
        return f"{self.node_id} {words.get(event_type, event_type)}" + (f": {self.reason}" if self.reason else "")

    def record(self) -> dict[str, object]:
        return {
            "node_id": self.node_id,
            "reason": plain_numbers(self.reason),
            "since": timestamp_or_none(self.since_ns),
        }


class NodeRestarted(Struct, frozen=True, gc=False):
    """`node_restarted`: the uptime of the process went back."""

    node_id: str
    old_uptime_ns: int
    new_uptime_ns: int

    def summary(self, _event_type: str) -> str:
        uptime, before = age_text(self.new_uptime_ns), age_text(self.old_uptime_ns)
        return f"{self.node_id} restarted: up {uptime}, before {before}"

    def record(self) -> dict[str, object]:
        return {
            "node_id": self.node_id,
            "old_uptime_s": self.old_uptime_ns / NS,
            "new_uptime_s": self.new_uptime_ns / NS,
        }


class DataLost(Struct, frozen=True, gc=False):
    """`data_lost`: a node, or the whole cluster (`node_id` ""), came back with less than it had on disk."""

    node_id: str
    old_term: int
    new_term: int
    old_commit_index: int | None = None
    new_commit_index: int | None = None

    def summary(self, _event_type: str) -> str:
        who = self.node_id or "the cluster"
        index = ""
        if self.old_commit_index is not None and (self.new_commit_index or 0) < self.old_commit_index:
            index = f", commit index from {self.old_commit_index} to {self.new_commit_index or 0}"
        term = f", term from {self.old_term} to {self.new_term}" if self.new_term < self.old_term else ""
        return f"{who} came back with older data or none{term}{index}"

    def record(self) -> dict[str, object]:
        return {
            "node_id": self.node_id or None,
            "old_term": self.old_term,
            "new_term": self.new_term,
            "old_commit_index": self.old_commit_index,
            "new_commit_index": self.new_commit_index,
        }


class IncidentCause(StrEnum):
    """What happened, as far as the reports show it."""

    STOPPED = "stopped"  # the process ended
    FROZEN = "frozen"  # it continued later, with the old uptime
    PARTITIONED = "partitioned"  # it ran, but did not take part
    UNREACHABLE = "unreachable"  # stopped, frozen or partitioned: it is unknown which
    SLOW = "slow"  # its responses came so late that another node took over
    TRANSFERRED = "leadership_transferred"
    NO_LEADER = "no_leader"  # although no member is known to be lost
    FLAPPING = "flapping"
    SPLIT_BRAIN = "split_brain"
    DUPLICATE_ID = "duplicate_id"  # two nodes have one id: a configuration error
    DATA_LOST = "data_lost"
    NOT_STARTED = "not_started"  # a member that was added, and never ran
    SLOW_DISK = "slow_disk"
    LOW_SPACE = "low_space"  # the database has nearly reached its quota
    NO_SPACE = "no_space"  # it has reached it, so that writes are refused
    DATA_DIFFERS = "data_differs"  # members have different data at one revision
    DEFRAGMENTATION = "defragmentation"
    CAUGHT_UP = "caught_up"  # a learner that can be promoted
    CERTIFICATE = "certificate"  # it expires soon
    OTHER_CLUSTER = "other_cluster"  # an address that belongs to another cluster


LOSSES: Final = frozenset(
    {
        IncidentCause.STOPPED,
        IncidentCause.FROZEN,
        IncidentCause.PARTITIONED,
        IncidentCause.UNREACHABLE,
        IncidentCause.NOT_STARTED,
    }
)
"""The causes for which a member takes no part in the cluster."""
PROBLEMS: Final = frozenset(
    {
        IncidentCause.SLOW_DISK,
        IncidentCause.LOW_SPACE,
        IncidentCause.NO_SPACE,
        IncidentCause.DATA_DIFFERS,
        IncidentCause.DEFRAGMENTATION,
        IncidentCause.CAUGHT_UP,
        IncidentCause.CERTIFICATE,
        IncidentCause.OTHER_CLUSTER,
    }
)
"""The causes for which a member needs attention although it takes part. It can have several, and be lost as well."""


_TEMPLATES: Final = {
    IncidentCause.NOT_STARTED: (
        "{node} was added, and has not been started{duration}",
        "{node} was added, and not started{duration}",
    ),
    IncidentCause.SLOW_DISK: (
        "{node}'s disk is slow{duration} ({detail})",
        "{node}'s disk was slow{duration} ({detail})",
    ),
    IncidentCause.LOW_SPACE: (
        "the database is nearly full{duration} ({detail})",
        "the database was nearly full{duration} ({detail})",
    ),
    IncidentCause.NO_SPACE: (
        "the database is full, and writes are refused{duration}",
        "the database was full, and writes were refused{duration}",
    ),
    IncidentCause.DATA_DIFFERS: (
        "data differs between members{duration} ({detail})",
        "data differed between members{duration} ({detail})",
    ),
    IncidentCause.DEFRAGMENTATION: (
        "{node} is being defragmented{duration}",
        "{node} was defragmented{duration} ({detail})",
    ),
    IncidentCause.CAUGHT_UP: (
        "{node} has caught up, and can be promoted",
        "{node} had caught up, and could be promoted{duration}",
    ),
    IncidentCause.CERTIFICATE: (
        "{node}'s certificate expires on {detail}",
        "{node}'s certificate was valid until {detail}, and was renewed",
    ),
    IncidentCause.OTHER_CLUSTER: (
        "{detail} belongs to another cluster",
        "{detail} belonged to another cluster{duration}",
    ),
}
"""The templates for an open incident and for a resolved one."""


class Incident(Struct, frozen=True, gc=False):
    """`incident`, `outage`, `incident_resolved`: events that belong together, in one sentence.

    node:        the affected node; "" for the cluster
    since_ns:    when it began, or the time of the last report before that
    until_ns:    when it was over; None while it lasts
    is_probable: another cause would look the same
    new_leader:  the node that took over, and after how long: at least `takeover_ns[0]`, at most `takeover_ns[1]`
    elections:   for FLAPPING, how often the leader changed
    detail:      for `PROBLEMS`, what was measured, such as `p99 WAL fsync 480 ms`: the worst, or the latest
    value:       the number in it, if it has one: milliseconds, percent of the quota, or days until it expires
    """

    cause: IncidentCause
    node: str
    since_ns: int
    until_ns: int | None = None
    is_probable: bool = False
    new_leader: str | None = None
    takeover_ns: tuple[int, int] | None = None
    elections: int = 0
    detail: str = ""
    value: float | None = None

    @property
    def subject(self) -> str:
        """The node, or the cause if it happened to the cluster. Two open incidents never have the same one."""
        if self.cause is IncidentCause.DUPLICATE_ID or self.cause in PROBLEMS:
            return f"{self.cause.value}:{self.node}"  # the node can have an incident as well
        return self.node or self.cause.value

    @property
    def cause_text(self) -> str:
        """The cause in one or two words, such as `probably frozen`."""
        cause = self.cause.value.replace("_", " ")
        return f"probably {cause}" if self.is_probable else cause

    @property
    def sentence(self) -> str:
        """What happened, without a duration."""
        return as_sentence(self.text(), self.node)

    def summary(self, _event_type: str) -> str:
        return self.text("" if self.until_ns is None else f" for {duration_text(self.until_ns - self.since_ns)}")

    def text(self, duration: str = "") -> str:
        """Return the summary with this duration."""
        probably = "probably " if self.is_probable else ""
        verb = "is" if self.until_ns is None else "was"
        match self.cause:
            case IncidentCause.TRANSFERRED:
                return f"leadership was {probably}transferred from {self.node} to {self.new_leader}"
            case IncidentCause.DATA_LOST:
                return f"{self.node or 'the cluster'} came back with older data or none"
            case IncidentCause.NO_LEADER:
                text = f"no leader{duration}"
            case IncidentCause.FLAPPING:
                text = f"leadership {verb} unstable{duration}: {self.elections} elections"
            case IncidentCause.SPLIT_BRAIN:
                text = f"split brain{duration}: two leaders in one term"
            case IncidentCause.DUPLICATE_ID:
                text = f"configuration error{duration}: two nodes claim the id {self.node}"
            case cause if cause in _TEMPLATES:
                sentence = _TEMPLATES[cause][self.until_ns is not None]
                text = sentence.format(node=self.node, duration=duration, detail=self.detail)
            case _:
                who = self.node or "the network"
                text = f"{who} {verb} {self.cause_text}{duration}"
        if self.new_leader is None:
            return text
        text += f"; {self.new_leader} took over"
        # Below 50 ms, the old leader was lost only after the takeover, as far as it is known.
        if self.takeover_ns is None or self.takeover_ns[1] < NS // 20:
            return text
        return f"{text} after {duration_range_text(*self.takeover_ns)}"

    def record(self) -> dict[str, object]:
        takeover_s = None if self.takeover_ns is None else [at_ns / NS for at_ns in self.takeover_ns]
        return {
            "cause": self.cause.value,
            "node_id": self.node or None,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "probable": self.is_probable,
            "new_leader": self.new_leader,
            "takeover_s": takeover_s,
            "elections": self.elections or None,
            "detail": plain_numbers(self.detail) or None,
            "value": self.value,
        }


class CommitProgress(Struct, frozen=True, gc=False):
    """`commit_stalled`, `commit_resumed`: entries are waiting and the commit index does not move, or moves again."""

    commit_index: int
    stalled_ns: int

    def summary(self, event_type: str) -> str:
        what = "stalled for" if event_type == "commit_stalled" else "moves again after"
        return f"commit index {self.commit_index} {what} {duration_text(self.stalled_ns)}"

    def record(self) -> dict[str, object]:
        return {"commit_index": self.commit_index, "stalled_s": self.stalled_ns / NS}


class NodeCrashed(Struct, frozen=True, gc=False):
    """`node_crashed`: the gateway counts one more crash, which it found when the process started again."""

    node_id: str
    old_crashes: int
    new_crashes: int

    def summary(self, _event_type: str) -> str:
        count = self.new_crashes - self.old_crashes
        crashes = "a crash" if count == 1 else f"{count} crashes"
        return f"{self.node_id} started after {crashes}, {self.new_crashes} in total"

    def record(self) -> dict[str, object]:
        return {"node_id": self.node_id, "old_crashes": self.old_crashes, "new_crashes": self.new_crashes}


class MonitorSuspended(Struct, frozen=True, gc=False):
    """`monitor_suspended`: ticks are missing, because this machine was asleep or the program was frozen."""

    since_ns: int
    until_ns: int

    def summary(self, _event_type: str) -> str:
        return f"Helios Desktop was suspended for {duration_text(self.until_ns - self.since_ns)}"

    def record(self) -> dict[str, object]:
        return {"since": timestamp_or_none(self.since_ns), "until": timestamp_or_none(self.until_ns)}


class Claim(Struct, frozen=True, gc=False):
    """What one gateway reports in a conflict: `text` in plain English, since when, and when it was last repeated."""

    observer: str
    node: str
    text: str
    since_ns: int
    last_ns: int
    observation: Observation


class ConflictKind(StrEnum):
    """What the reports of one cluster can conflict about. It is also the type of the event."""

    SPLIT_BRAIN = "split_brain"  # two leaders in one term, which Raft rules out (paper, figure 3: election safety)
    TERM_MISMATCH = "term_mismatch"  # a node is in another term than the others, although it was asked later
    MEMBERSHIP_MISMATCH = "membership_mismatch"  # nodes list different members
    COMMIT_INDEX_REGRESSED = "commit_index_regressed"  # the commit index of a node fell without a restart


_CONFLICT_TEXTS: Final = {
    ConflictKind.SPLIT_BRAIN: "split brain, two leaders in one term",
    ConflictKind.TERM_MISMATCH: "nodes are in different terms",
    ConflictKind.MEMBERSHIP_MISMATCH: "nodes list different members",
    ConflictKind.COMMIT_INDEX_REGRESSED: "a commit index went back",
}


class Disagreement(Struct, frozen=True, gc=False):
    """Conflicting reports. While they last, they are also part of the state.

    kind:     what they are about, which is also the type of the event
    subject:  distinguishes conflicts of one kind: the term or the node; "" if there can be only one
    claims:   who reports what, by gateway; at least two
    until_ns: when the conflict was resolved; the type of the event is then `conflict_resolved`
    """

    kind: ConflictKind
    subject: str
    since_ns: int
    claims: tuple[Claim, ...]
    until_ns: int | None = None

    def summary(self, _event_type: str) -> str:
        what = _CONFLICT_TEXTS[self.kind]
        if self.until_ns is not None:
            return f"resolved after {duration_text(self.until_ns - self.since_ns)}: {what}"
        return f"{what}: " + "; ".join(f"{claim.node or claim.observer} reports {claim.text}" for claim in self.claims)

    def record(self) -> dict[str, object]:
        return {
            "kind": self.kind.value,
            "subject": self.subject or None,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "claims": [
                {
                    "reported_by": claim.observer,
                    "node_id": claim.node or None,
                    "claim": claim.text,
                    "since": timestamp_or_none(claim.since_ns),
                    "last": timestamp_or_none(claim.last_ns),
                }
                for claim in self.claims
            ],
        }


Fact = (
    Body
    | ConnectionEvent
    | Gap
    | LeaderChange
    | LeaderLost
    | TermChange
    | NodeReach
    | NodeRestarted
    | NodeCrashed
    | DataLost
    | Incident
    | CommitProgress
    | MonitorSuspended
    | ClockChange
    | Disagreement
)


class Event(Struct, frozen=True, gc=False):
    """One row of the timeline.

    type:        as received; `malformed` for a frame that is not a message; otherwise one of our own types
    at_ns:       when the observation that showed it was received: its place on the time axis
    timestamp:   the server's own text, "" if there is none
    observer:    the gateway that reported it
    node:        the node that it is about, "" for the cluster or the connection
    observation: the observation that showed it, with the raw text
    evidence:    for an inferred event, the observations that it follows from, oldest first: the last one that still
                 showed the old state, and the one that showed the new one. For a pushed event, those that completed it
    after_ns:    an inferred event happened after this time and until `at_ns`; None if there is no earliest time
    completes:   the earlier event about the same change, which this one replaces
    is_pushed:   a server reported it, perhaps after it had been inferred
    """

    type: str
    at_ns: int
    timestamp: str
    observer: str
    node: str
    body: Fact
    observation: Observation
    evidence: tuple[Observation, ...] = ()
    after_ns: int | None = None
    completes: "Event | None" = None
    is_pushed: bool = False

    @property
    def is_derived(self) -> bool:
        """Whether it was inferred, and no server reported it."""
        return bool(self.evidence) and not self.is_pushed

    @property
    def severity(self) -> Severity:
        """The severity of its type."""
        return severity_of(self.type)


_FACT_TYPES: Final = {fact.__name__: fact for fact in get_args(Fact)}
"""Recordings contain these names: if a class is renamed, their format changes."""
_encode: Final = msgspec.json.Encoder().encode


class StoredFact(Struct, frozen=True, gc=False):
    """The body of an event as it is stored: the name of its type, and its JSON."""

    type: str
    body: msgspec.Raw


def store_fact(fact: Fact) -> StoredFact:
    """Return the body as it is stored."""
    return StoredFact(type(fact).__name__, msgspec.Raw(_encode(fact)))


def restore_fact(stored: StoredFact) -> Fact:
    """Return the stored body. Raises `msgspec.MsgspecError` if it is damaged or unknown to this version."""
    known: Any = _FACT_TYPES.get(stored.type)
    if known is None:
        raise msgspec.ValidationError(f"unknown type of event body: {stored.type!r}")
    fact: Fact = msgspec.json.decode(stored.body, type=known)
    return fact


MAX_CHARACTERS: Final = 300
_MAX_SCANNED_CHARACTERS: Final = 10 * MAX_CHARACTERS  # a frame can have millions of characters
_SPACES_AND_CONTROLS: Final = re.compile(r"[\x00-\x20\x7f-\x9f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]+")


def summary(event: Event) -> str:
    """Return what happened, in at most `MAX_CHARACTERS`, without control characters and changes of direction."""
    text = event.body.summary(event.type)[:_MAX_SCANNED_CHARACTERS]
    text = _SPACES_AND_CONTROLS.sub(" ", text).strip()
    return text if len(text) <= MAX_CHARACTERS else text[: MAX_CHARACTERS - 1] + "…"


class RecordedObservation(Struct, frozen=True, gc=False):
    """An observation, its events, and their numbers in the event log."""

    observation: Observation
    events: tuple[Event, ...]
    numbers: Sequence[int]
