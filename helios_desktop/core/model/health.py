"""The one view of a cluster: who leads, who takes part, whether writes work, and what is wrong.

`view_context.py` computes it, and the state keeps it. Window, terminal, page, alerts, API and report only print it.
"""

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final, Self

from msgspec import Struct

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Clue, Votes
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.times import RangeNs
from helios_protocol.timestamps import DurationNs, EpochNs


class Health(StrEnum):
    """Degraded: writes work, but something needs attention. Critical: writes have stopped, or data may be lost."""

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    CRITICAL = "critical"
    UNKNOWN = "unknown"


class Writes(StrEnum):
    """Whether the cluster applies writes. Having a leader does not prove that."""

    WORKING = "working"  # writes were applied just now
    SLOW = "slow"  # they are applied, but wait or partly fail
    STOPPED = "stopped"  # proved for the whole cluster
    IDLE = "idle"  # there is a leader and nothing waits, but no write was seen lately
    UNKNOWN = "unknown"  # also if the members that respond cannot write, while the others could form a quorum


class Reachability(StrEnum):
    """Whether a member takes part in the cluster, according to its peers. The monitor may not reach it either way.

    Unreachable: it does not respond to them, or to the monitor if no server reports on its peers. Partitioned: its
    process is known to run, but is cut off from them.
    """

    REACHABLE = "reachable"
    PARTITIONED = "partitioned"
    UNREACHABLE = "unreachable"
    UNKNOWN = "unknown"


LOST: Final = frozenset({Reachability.PARTITIONED, Reachability.UNREACHABLE})


class Reason(Struct, frozen=True, gc=False):
    """One reason for the health of the cluster.

    Attributes:
        text: The reason as a sentence.
        level: The health that follows from the reason; HEALTHY also for a mere note.
        about: The member that the reason is about; "" for the cluster.
        evidence: The observation that shows the reason; None if it follows only from missing messages.
        predicate: For the state of a member, `text` without its subject, such as `does not respond to node1`.
    """

    text: str
    level: Health
    about: str = ""
    evidence: Observation | None = None
    predicate: str = ""

    @classmethod
    def of_member(cls, node: str, predicate: str, level: Health, evidence: Observation | None) -> Self:
        """Return the reason for the state of a member.

        Args:
            node: The member, which is the subject of the sentence.
            predicate: The rest of the sentence without a full stop, such as `does not respond to node1`.
            level: The health that follows from the reason.
            evidence: The observation that shows the reason; None if it follows only from missing messages.
        """
        return cls(f"{node} {predicate}.", level, node, evidence, predicate)

    @property
    def at_ns(self) -> EpochNs | None:
        """When `evidence` was received, in nanoseconds since the epoch; None without evidence."""
        return None if self.evidence is None else self.evidence.received_ns


class Silence(Struct, frozen=True, gc=False):
    """How the server of a member does not respond to the monitor.

    Attributes:
        gone_ns: If the member is down, it was by this time.
        is_refused: The server refuses connections.
        error: What the server sends in place of the member's status; "" if it does not answer.
    """

    gone_ns: EpochNs
    is_refused: bool
    error: str = ""


class MemberHealth(Struct, frozen=True, gc=False):
    """What is known about one member at present.

    Attributes:
        id: The name of the member.
        role: LEADER only for the leader of the cluster. A learner stays a learner while it is lost.
        reachability: Whether the member takes part in the cluster.
        reason: The evidence for that state, if any.
        since_ns: Since when the member is lost (unreachable or partitioned), in nanoseconds since the epoch; None if it
            is not lost, or the time is unknown.
        label: What is wrong, in a few words, such as `Probably stopped` or `Slow disk`; "" if nothing is.
        is_begin_seen: False if the member was never seen to take part, and may have been lost long before `since_ns`.
        is_stopped: Its process is known to have ended, and no better cause was found.
        silence: Set if the member is unreachable only because it does not respond to the monitor. Its node may work.
        other_role: The state as its server wrote it, if that is no `Role`; otherwise "".
    """

    id: str
    role: Role = Role.UNKNOWN
    reachability: Reachability = Reachability.UNKNOWN
    reason: Reason | None = None
    since_ns: EpochNs | None = None
    label: str = ""
    is_begin_seen: bool = True
    is_stopped: bool = False
    silence: Silence | None = None
    other_role: str = ""
    absent_ns: EpochNs = 0
    """If its state rests on its absence: when another member last reported meanwhile. Otherwise 0."""

    @property
    def took_part_ns(self) -> EpochNs | None:
        """When an unreachable or partitioned member last took part in the cluster, in nanoseconds since the epoch.

        None if the member still takes part, was never seen to take part, or the time is unknown.
        """
        return self.since_ns if self.is_begin_seen else None

    @property
    def is_lost(self) -> bool:
        """Whether the member's `reachability` is PARTITIONED or UNREACHABLE."""
        return self.reachability in LOST

    @property
    def is_unknown(self) -> bool:
        """Whether neither the member's role nor its reachability is currently known."""
        return self.role is Role.UNKNOWN and self.reachability is Reachability.UNKNOWN and not self.other_role

    @property
    def lost_text(self) -> str:
        """The label of a lost member, such as `Down`, `Not responding`, `Unreachable`, or its own state."""
        if self.is_stopped:
            return self.label or "Down"
        return "Not responding" if self.silence else self.other_role or self.reachability.value.capitalize()


class Finding(Struct, frozen=True, gc=False, kw_only=True):
    """What a rule has found. The rule sets the fields up to `clues`; `Rule` adds the others.

    Points in time are in nanoseconds since the epoch.

    Attributes:
        nodes: The affected members; empty for the cluster.
        text: A sentence with the evidence.
        level: The health that follows; HEALTHY for a note, and for what is already over.
        evidence: The observation that shows the trouble, if any.
        since_ns: When the trouble began, or the time of the last report before that; None for now.
        until_ns: When the trouble ended, if it is only found afterwards.
        is_probable: Whether another cause would look the same.
        detail: What was measured, in a few words.
        value: The number in `detail`.
        severity: The severity of the alert; None if it follows from `level`.
        lingers_ns: For how long the rule keeps firing after the trouble is over. Set it only if that depends on the
            finding; otherwise set `Rule.lingers_ns`.
        clues: What the incident keeps as evidence; by default `text` and `evidence`.
        cause: The name of the rule.
        headline: One line about what is wrong, and with which members.
        label: A few words for `MemberHealth.label`.
    """

    nodes: tuple[str, ...] = ()
    text: str
    level: Health = Health.DEGRADED
    evidence: Observation | None = None
    since_ns: EpochNs | None = None
    until_ns: EpochNs | None = None
    is_probable: bool = False
    detail: str = ""
    value: float | None = None
    severity: Severity | None = None
    lingers_ns: DurationNs = 0
    clues: tuple[Clue, ...] = ()
    cause: str = ""
    headline: str = ""
    label: str = ""


class ClusterHealth(Struct, frozen=True, gc=False):
    """What is known about the cluster at present. Points in time are in nanoseconds since the epoch.

    Attributes:
        level: The overall verdict.
        headline: One line that names the state or the problem, and the affected members.
        detail: Sentences with the evidence, and what it means for writes.
        since_ns: Since when the cluster has had this level, as far as it was observed.
        writes: Whether the cluster applies writes.
        writes_text: `writes` as a sentence, such as `No writes for 40 s.`
        has_leader: Whether there is a leader; None if unknown.
        leader: The name of the leader. It can be None although there is a leader.
        leader_since_ns: When the leader was elected; None if the election was not seen.
        term: The leader's term. The higher term of an isolated candidate belongs to that candidate.
        votes: The voters and the quorum; None before the members are known.
        tolerance: How many more members can fail before writes stop; None if unknown.
        members: The health of each member, by name.
        findings: What the rules have found, most important first.
        reasons: The findings and what is known about each member, most severe first.
        blind_spot: Sentences about what the monitor cannot see although the members respond, and what helps; or "".
        is_partial: Nothing is wrong in the part of the cluster that is seen. The level is unknown, and the headline
            says what is known.
    """

    level: Health = Health.UNKNOWN
    headline: str = "Unknown"
    detail: str = "Waiting for the first status."
    since_ns: EpochNs | None = None
    writes: Writes = Writes.UNKNOWN
    writes_text: str = "It is unknown whether writes work."
    has_leader: bool | None = None
    leader: str | None = None
    leader_since_ns: EpochNs | None = None
    term: int | None = None
    votes: Votes | None = None
    tolerance: int | None = None
    members: Mapping[str, MemberHealth] = MappingProxyType({})
    findings: tuple[Finding, ...] = ()
    reasons: tuple[Reason, ...] = ()
    blind_spot: str = ""
    is_partial: bool = False
    was_healthy_ns: RangeNs | None = None
    """While the level is unknown: start and end of the healthy time just before, if there was one."""

    @property
    def text(self) -> str:
        """Headline and detail in one line."""
        return f"{self.headline}. {self.detail}" if self.detail else self.headline
