"""An event: one row of the timeline, received from a server or inferred from several observations.

`event_types.py` declares every type with its severity and explanation; `docs/reference/events.md` has their keys.
"""

import re
from collections.abc import Sequence
from typing import Any, Final, get_args

import msgspec
from msgspec import Struct

from helios_desktop.core.model.event_types import Severity, severity_of
from helios_desktop.core.model.formatting import age_text, duration_text, latency_text, plain_numbers, two_digits
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.message_summaries import message_summary
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Cause, ClockChange, Observation, Phase
from helios_desktop.core.model.text_utils import members_text, plural
from helios_protocol.message_types import SUBSCRIPTIONS
from helios_protocol.messages import Body, PeerChange, Snapshot, StateChange
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, DurationNs, EpochNs, timestamp_or_none
from helios_protocol.topics import Topic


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
    Cause.BAD_CREDENTIALS: "no valid login",  # also if none was sent
    Cause.NOT_HELIOS: "unexpected response",
    Cause.NOT_ADMIN: "access denied",
    Cause.SERVER_CLOSED: "closed by the server",
    Cause.UNAPPROVED: "approval needed",
    Cause.UNSUPPORTED: "not supported by this installation",
}


class ConnectionEvent(Struct, frozen=True, gc=False):
    """The body of `connection` and `connection_*`: the monitor's connection entered another phase.

    Attributes:
        phase: The new phase.
        cause: Why the phase changed.
        detail: The error of the system or the server, or "".
        attempt: How many attempts have failed in a row.
        retry_at_ns: When the next attempt is due; None if none is scheduled.
    """

    phase: Phase
    cause: Cause
    detail: str
    attempt: int
    retry_at_ns: EpochNs | None

    def summary(self, _event_type: str) -> str:
        """Return the new phase in words, such as `retrying (attempt 2)`, followed by `reason` if there is one."""
        text = _PHASE_TEXTS.get(self.phase, self.phase.value)
        if self.phase is Phase.BACKOFF and self.attempt:
            text += f" (attempt {self.attempt})"
        return f"{text}: {self.reason}" if self.reason else text

    @property
    def reason(self) -> str:
        """The cause and its detail, as a phrase; "" if there are none."""
        cause = "" if self.cause is Cause.ASKED else _CAUSE_TEXTS.get(self.cause, self.cause.value.replace("_", " "))
        if not self.detail:
            return cause
        # The message of the system often contains the cause already.
        return self.detail if cause in self.detail.lower() else f"{cause} ({self.detail})"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `phase`, `cause`, `detail`, `attempt` and `retry_at` (RFC 3339 or None)."""
        return {
            "phase": self.phase.value,
            "cause": self.cause.value or None,
            "detail": plain_numbers(self.detail) or None,
            "attempt": self.attempt,
            "retry_at": timestamp_or_none(self.retry_at_ns),
        }


class Gap(Struct, frozen=True, gc=False):
    """`gap`: a period in which data is missing, or may be. It is also part of the state while it lasts.

    As the body of a `subscription` event, it is the period in which a topic is turned off.

    Attributes:
        observer: The server whose data is missing; "" for all servers.
        cause: "disconnected", "lost", "topic_off", or "unwatched" if all watched nodes have left the cluster.
        until_ns: The end; None while the gap lasts.
        topic: The missing topic; None if all topics are missing.
        lost: How many messages are missing; None if unknown. After a reconnect, 0 means that the gateway sent all of
            them later.
    """

    observer: str
    cause: str
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    topic: Topic | None = None
    lost: int | None = None

    def summary(self, event_type: str) -> str:
        """Return a line like `no connection for 12.4 s`; for a `subscription` event, the topic turned off or on."""
        if event_type == "subscription" and self.topic is not None:
            return f"Subscription turned {'off' if self.until_ns is None else 'on'}: {SUBSCRIPTIONS[self.topic].name}"
        length = "" if self.until_ns is None else duration_text(self.until_ns - self.since_ns)
        duration = f" for {length}" if length else ""
        if self.cause == "disconnected":
            return f"no connection{duration}" + (", no messages missed" if self.lost == 0 else "")
        if self.cause == "unwatched":
            return f"no present member was watched{duration}"
        if self.cause == "lost":
            count = "at least 1 message" if self.lost is None else plural(self.lost, "message")
            return f"{count} dropped within {length or 'an unknown time'}"
        if self.cause == "topic_off":
            return f"{self.topic.value if self.topic else 'topic'} was turned off{duration}"
        return f"{self.cause}{duration}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `reported_by`, `cause`, `topic`, `lost`, and `since` and `until` in RFC 3339."""
        return {
            "reported_by": self.observer,
            "cause": self.cause,
            "topic": None if self.topic is None else self.topic.value,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
            "lost": self.lost,
        }


class LeaderChange(Struct, frozen=True, gc=False):
    """The body of a `leader_change` event: another node is leader, or the same node in a later term.

    Attributes:
        old_leader: The id of the previous leader; None if no leader was known.
        new_leader: The id of the new leader.
        term: The new leader's term; None if unknown.
    """

    old_leader: str | None
    new_leader: str
    term: int | None

    def summary(self, _event_type: str) -> str:
        """Return `node1 → node2, term 5`, or `node2 is leader, term 5` if the old leader is the same or unknown."""
        is_same = self.old_leader is None or self.old_leader == self.new_leader
        return _with_term(
            f"{self.new_leader} is leader" if is_same else f"{self.old_leader} → {self.new_leader}", self.term
        )

    def record(self) -> dict[str, object]:
        """Return a JSON object with `old_leader`, `new_leader` and `term`; unknown values are None."""
        return {"old_leader": self.old_leader, "new_leader": self.new_leader, "term": self.term}


class LeaderLost(Struct, frozen=True, gc=False):
    """The body of a `leader_lost` event: no reachable node is leader.

    Attributes:
        leader: The id of the former leader.
        term: The former leader's term; None if unknown.
        reason: Why that node no longer counts as the leader, as a phrase.
    """

    leader: str
    term: int | None
    reason: str

    def summary(self, _event_type: str) -> str:
        """Return a line like `node1 lost leadership, term 5`, followed by the reason."""
        return _with_term(f"{self.leader} lost leadership", self.term) + f": {self.reason}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `leader` (the former leader's id), `term` and `reason`."""
        return {"leader": self.leader, "term": self.term, "reason": self.reason}


class TermChange(Struct, frozen=True, gc=False):
    """`term_change`: the highest known term of the cluster rose."""

    old_term: int
    new_term: int

    def summary(self, _event_type: str) -> str:
        """Return a line like `term 4 → 5`."""
        return f"term {self.old_term} → {self.new_term}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `old_term` and `new_term`."""
        return {"old_term": self.old_term, "new_term": self.new_term}


class NodeReach(Struct, frozen=True, gc=False):
    """The body of the events `node_unreachable`, `node_reachable`, `status_timeout` and `status_resumed`.

    Attributes:
        node_id: The node that was lost, or is back.
        reason: The evidence as a phrase, such as `no status for 12 s`; "" for none.
        since_ns: When the node was found to be lost; for `status_*`, when its last status before the silence arrived;
            None if unknown. The events of a loss and of its end have the same value.
        is_stopped: Only for `node_unreachable`: the node's process is known to have ended.
    """

    node_id: str
    reason: str
    since_ns: EpochNs | None = None
    is_stopped: bool = False

    def summary(self, event_type: str) -> str:
        """Return a line like `node1 is unreachable`, with the reason if there is one.

        Args:
            event_type: "node_unreachable", "node_reachable", "status_timeout" or "status_resumed".
        """
        words = {
            "node_unreachable": "is unreachable",
            "node_reachable": "is reachable again",
            "status_timeout": "is not responding",
            "status_resumed": "is reporting again",
        }
        return f"{self.node_id} {words.get(event_type, event_type)}" + (f": {self.reason}" if self.reason else "")

    def record(self) -> dict[str, object]:
        """Return a JSON object with `node_id`, `reason` and `since` (RFC 3339 or None)."""
        return {
            "node_id": self.node_id,
            "reason": plain_numbers(self.reason),
            "since": timestamp_or_none(self.since_ns),
        }


class NodeRestarted(Struct, frozen=True, gc=False):
    """The body of a `node_restarted` event: a node's uptime fell from `old_uptime_ns` to `new_uptime_ns`."""

    node_id: str
    old_uptime_ns: DurationNs
    new_uptime_ns: DurationNs

    def summary(self, _event_type: str) -> str:
        """Return a line like `node1 restarted: up 3 s, before at least 2 h`."""
        uptime = age_text(self.new_uptime_ns)
        before = age_text(self.old_uptime_ns)
        return f"{self.node_id} restarted: up {uptime}, before at least {before}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `node_id`, `old_uptime_s` and `new_uptime_s`."""
        return {
            "node_id": self.node_id,
            "old_uptime_s": self.old_uptime_ns / NS,
            "new_uptime_s": self.new_uptime_ns / NS,
        }


class NodeCrashed(Struct, frozen=True, gc=False):
    """`node_crashed`: the gateway counts one more crash, which it found when the process started again.

    `old_crashes` and `new_crashes` are the node's total number of crashes before and after.
    """

    node_id: str
    old_crashes: int
    new_crashes: int

    def summary(self, _event_type: str) -> str:
        """Return a line like `node1 started after a crash, 3 in total`."""
        count = self.new_crashes - self.old_crashes
        crashes = "a crash" if count == 1 else f"{count} crashes"
        return f"{self.node_id} started after {crashes}, {self.new_crashes} in total"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `node_id`, and the counts `old_crashes` and `new_crashes`."""
        return {"node_id": self.node_id, "old_crashes": self.old_crashes, "new_crashes": self.new_crashes}


class ClusterReset(Struct, frozen=True, gc=False):
    """`cluster_reset`: the members have the same names as before, but a lower term."""

    old_term: int
    new_term: int
    old_commit_index: int
    new_commit_index: int

    def summary(self, _event_type: str) -> str:
        """Return a warning that the cluster may have been replaced or restored, with the figures that fell."""
        text = f"this may be another cluster, or a restored one: the term fell from {self.old_term} to {self.new_term}"
        indices = f", and the commit index from {self.old_commit_index} to {self.new_commit_index}"
        return text + indices if self.new_commit_index < self.old_commit_index else text

    def record(self) -> dict[str, object]:
        """Return a JSON object with `old_term`, `new_term`, `old_commit_index` and `new_commit_index`."""
        return msgspec.structs.asdict(self)


class OtherCluster(Struct, frozen=True, gc=False):
    """`unknown_members` and `simulation_began`: the addresses no longer lead to the known members."""

    members: tuple[str, ...] = ()
    is_simulated: bool = False

    def summary(self, _event_type: str) -> str:
        """Return a warning with the new members, or that they are simulated."""
        if self.is_simulated:
            return "a demo server responds in place of the cluster: its messages are simulated, and raise no alert"
        return f"this may be another cluster: it has {members_text(sorted_names(self.members))}, all of them unknown"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `members`, which is empty for a simulation."""
        return {"members": list(self.members)}


class LatencyRise(Struct, frozen=True, gc=False):
    """`latency_rise` and `latency_rise_ended`: the latency that a server reports is far above its usual one.

    Attributes:
        node_id: Who reported it, which need not be who is slow.
        rpc: The kind of RPC, as the server names it; "" for the mix of all kinds.
        peak_ms: The highest average so far, or mean between two messages if the averages are totals.
        usual_ms: The median before the rise.
        since_ns: When the first high value arrived.
        until_ns: When the first usual value arrived, or else the last high one; None while it lasts.
        is_end_seen: False if the reports ended while the latency was high.
        peer: The follower that the RPCs went to; "" for all. With a peer, the values are medians instead of averages.
    """

    node_id: str
    rpc: str
    peak_ms: float
    usual_ms: float
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    is_end_seen: bool = False
    peer: str = ""

    def summary(self, _event_type: str) -> str:
        """Return a line with the peak and the usual latency while the rise lasts, and afterwards how the rise ended."""
        if self.peer:
            what = f"Median latency from {self.node_id} to {self.peer}"
        else:
            what = f"Latency of {self.rpc} on {self.node_id}"

        if self.until_ns is None:
            return f"{what} rose to {latency_text(self.peak_ms)} (usually {latency_text(two_digits(self.usual_ms))})"
        return f"{what} {'fell again' if self.is_end_seen else 'is no longer reported'}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `node_id`, `peer_id`, `rpc`, `peak_ms`, `usual_ms`, `since` and `until`."""
        return {
            "node_id": self.node_id,
            "peer_id": self.peer or None,
            "rpc": self.rpc,
            "peak_ms": self.peak_ms,
            "usual_ms": self.usual_ms,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns),
        }


class MonitorSuspended(Struct, frozen=True, gc=False):
    """The body of a `monitor_suspended` event: this machine was asleep, or the program was frozen.

    Nothing was observed from `since_ns` to `until_ns`.
    """

    since_ns: EpochNs
    until_ns: EpochNs

    def summary(self, _event_type: str) -> str:
        """Return a line like `Helios Desktop was suspended for 12.4 s`."""
        return f"Helios Desktop was suspended for {duration_text(self.until_ns - self.since_ns)}"

    def record(self) -> dict[str, object]:
        """Return a JSON object with `since` and `until` in RFC 3339."""
        return {"since": timestamp_or_none(self.since_ns), "until": timestamp_or_none(self.until_ns)}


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
    | ClusterReset
    | OtherCluster
    | LatencyRise
    | Incident
    | MonitorSuspended
    | ClockChange
)
_CHANGES: Final = (StateChange, LeaderChange, TermChange, PeerChange, Snapshot)


class Event(Struct, frozen=True, gc=False):
    """Something that a server reported, or that was inferred from observations.

    Attributes:
        type: The type as received; `malformed` for a frame that is not a message; otherwise one of our own types.
        at_ns: When the observation that showed the event was received, in nanoseconds since the epoch.
        timestamp: The server's own timestamp text; "" if there is none.
        observer: The gateway that reported the event.
        node: The node that the event is about; "" for the cluster or the connection.
        body: The details, whose class depends on `type`.
        observation: The server's report of the event, otherwise the observation that showed it, with the raw text.
        evidence: For an inferred event, the last observation with the old state and the first with the new state,
            oldest first. For a pushed event, the observations that completed it.
        after_ns: An inferred event happened after this time and until `at_ns`; None if there is no earliest time.
        completes: The earlier event about the same change, which this event replaces.
        is_pushed: Whether a server reported the event, perhaps after it had been inferred.
    """

    type: str
    at_ns: EpochNs
    timestamp: str
    observer: str
    node: str
    body: Fact
    observation: Observation
    evidence: tuple[Observation, ...] = ()
    after_ns: EpochNs | None = None
    completes: "Event | None" = None
    is_pushed: bool = False

    @property
    def is_derived(self) -> bool:
        """Whether the event was inferred, and no server reported it."""
        return bool(self.evidence) and not self.is_pushed

    @property
    def follows_gap(self) -> bool:
        """Whether a change was not observed when it happened, so that it is only known to have happened by `at_ns`."""
        if not (self.is_derived and isinstance(self.body, _CHANGES)) or self.after_ns == self.at_ns:
            return False

        own_evidence = [report for report in self.evidence if report.observer == self.observation.observer]
        after_ns = own_evidence[-2].received_ns if len(own_evidence) > 1 else self.after_ns
        if isinstance(self.body, LeaderChange) and (self.body.old_leader is None or after_ns is None):
            return self.body.old_leader is not None  # the first leader is no change

        has_reconnected = len({report.epoch for report in own_evidence}) > 1
        unobserved_ns = self.at_ns - after_ns if after_ns else 0
        return has_reconnected or unobserved_ns > 2 * STATUS_PERIOD_NS

    @property
    def severity(self) -> Severity:
        """The severity of the event's type."""
        return severity_of(self.type)


_FACT_TYPES: Final = {fact.__name__: fact for fact in (*Body.__subclasses__(), *get_args(Fact)) if fact is not Body}
"""Recordings contain these names: if a class is renamed, their format changes."""
_encode: Final = msgspec.json.Encoder().encode


class SerializedBody(Struct, frozen=True, gc=False):
    """An event's body as `store_fact` encodes it: its class name (`type`, such as `Gap`) and its JSON (`body`)."""

    type: str
    body: msgspec.Raw


def store_fact(fact: Fact) -> SerializedBody:
    """Encode an event's body as its class name and its JSON, which `restore_fact` decodes."""
    return SerializedBody(type(fact).__name__, msgspec.Raw(_encode(fact)))


def restore_fact(stored: SerializedBody) -> Fact:
    """Decode an event's body that `store_fact` has encoded.

    Raises:
        msgspec.MsgspecError: The JSON is damaged, or the body's type is unknown to this version.
    """
    known: Any = _FACT_TYPES.get(stored.type)
    if known is None:
        raise msgspec.ValidationError(f"unknown type of event body: {stored.type!r}")
    fact: Fact = msgspec.json.decode(stored.body, type=known)
    return fact


BY_THEN: Final = "(by this time)"
MAX_CHARACTERS: Final = 300
_MAX_SCANNED_CHARACTERS: Final = 10 * MAX_CHARACTERS  # a frame can have millions of characters
_SPACES_AND_CONTROLS: Final = re.compile(r"[\x00-\x20\x7f-\x9f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]+")


def summary(event: Event) -> str:
    """Return the summary of the event's body, made safe by `sanitize_line` and cut to `MAX_CHARACTERS`.

    `(by this time)` is appended if `event.follows_gap`.
    """
    text = fact_summary(event)
    return sanitize_line(f"{text} {BY_THEN}" if event.follows_gap else text)


def fact_summary(event: Event) -> str:
    """Return the line about an event's body, which is not sanitized for display."""
    return message_summary(event.body) if isinstance(event.body, Body) else event.body.summary(event.type)


def sanitize_line(text: str, most: int = MAX_CHARACTERS) -> str:
    """Make an untrusted text safe to show in one line.

    Args:
        text: Any text. Each run of spaces, control characters and direction marks becomes one space.
        most: The maximum length of the result, including the `…` that ends a shortened text.
    """
    text = _SPACES_AND_CONTROLS.sub(" ", text[:_MAX_SCANNED_CHARACTERS]).strip()
    return text if len(text) <= most else text[: most - 1] + "…"


class RecordedObservation(Struct, frozen=True, gc=False):
    """An observation with its events, as `ClusterProjection.apply` returns it.

    Attributes:
        observation: The observation that was applied.
        events: The events that follow from the observation; can be empty.
        numbers: The number of each event in the event log, in the same order. An event that completes a dropped event
            has `NOT_KEPT` (-1).
    """

    observation: Observation
    events: tuple[Event, ...]
    numbers: Sequence[int]
