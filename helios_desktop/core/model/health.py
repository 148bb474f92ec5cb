"""Data types for cluster health: leadership, member reachability, write availability and findings.

Health is computed by `diagnosis/evaluation.py` and stored in the cluster state. All front ends, alerts and reports
display this same result.
"""

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final, Self

from msgspec import Struct

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.incident import Votes
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.times import RangeNs
from helios_protocol.timestamps import DurationNs, EpochNs


class Health(StrEnum):
    """Overall health level.

    DEGRADED means that writes work but something needs attention. CRITICAL means that writes have stopped or there is a
    risk of data loss.
    """

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    CRITICAL = "critical"
    UNKNOWN = "unknown"


class Writes(StrEnum):
    """Write availability of the cluster. Having a leader does not guarantee that writes are applied."""

    WORKING = "working"  # writes were applied recently
    SLOW = "slow"  # writes are applied, but are delayed or partly failing
    STOPPED = "stopped"  # confirmed for the whole cluster
    IDLE = "idle"  # there is a leader and nothing is pending, but no recent write was observed
    UNKNOWN = "unknown"  # also used if the responding members cannot write but the rest could form a quorum


class Reachability(StrEnum):
    """A member's reachability within the cluster.

    Reachability is normally evaluated from the peers' point of view. If no server reports on its peers, the monitor's
    own connection to the member is used instead.

    UNREACHABLE means that the member does not respond. PARTITIONED means that the member's process is known to be
    running but has no network contact with its peers.
    """

    REACHABLE = "reachable"
    PARTITIONED = "partitioned"
    UNREACHABLE = "unreachable"
    UNKNOWN = "unknown"


LOST: Final = frozenset({Reachability.PARTITIONED, Reachability.UNREACHABLE})


class Reason(Struct, frozen=True, gc=False):
    """A factor that contributes to the cluster's health status.

    Attributes:
        text: The user-facing message.
        level: The implied health level. Informational notes use HEALTHY.
        about: The affected member, or "" for the cluster.
        evidence: The supporting observation, or None if the reason is inferred from missing messages.
        predicate: The part of `text` after the member's name, such as `is not responding to node1`. Only set if the
            reason describes a member's state.
    """

    text: str
    level: Health
    about: str = ""
    evidence: Observation | None = None
    predicate: str = ""

    @classmethod
    def of_member(cls, node: str, predicate: str, level: Health, evidence: Observation | None) -> Self:
        """Create a reason that describes a member's state.

        Args:
            node: The member, which is the subject of the sentence.
            predicate: The rest of the sentence without a full stop, such as `is not responding to node1`.
            level: The implied health level.
            evidence: The supporting observation, or None if the reason is inferred from missing messages.
        """
        return cls(f"{node} {predicate}.", level, node, evidence, predicate)

    @property
    def at_ns(self) -> EpochNs | None:
        """Arrival time of the supporting observation, in nanoseconds since the epoch, or None if there is none."""
        return None if self.evidence is None else self.evidence.received_ns


class Silence(Struct, frozen=True, gc=False):
    """Details of a server's failure to report its member's status to the monitor.

    Attributes:
        gone_ns: The latest time at which the failure can have started. The member itself is not necessarily down, but
            if it is, it went down no later than this.
        is_refused: Whether the server refuses connections.
        error: The error returned instead of the member's status, or "" if there is no response.
    """

    gone_ns: EpochNs
    is_refused: bool
    error: str = ""


class MemberHealth(Struct, frozen=True, gc=False):
    """Current health of a cluster member.

    Attributes:
        id: The member's name.
        role: The Raft role. LEADER means that the member actually leads the cluster, not just that it claims to. A
            learner remains a learner while it is unreachable or partitioned.
        reachability: The member's reachability from its peers.
        reason: The evidence for `reachability`, if any.
        since_ns: The time the member was lost (became unreachable or partitioned), in nanoseconds since the epoch. None
            if it is not lost or the time is unknown.
        label: A short problem description such as `Probably stopped` or `Slow disk`, or "".
        is_begin_seen: False if the member was never seen participating, so it may have been lost long before
            `since_ns`.
        is_stopped: Whether the problem described by `label` is a confirmed process exit. False if `label` names a more
            specific cause, even if the process has exited.
        silence: Failure details, set if the member does not respond to the monitor and no peer reports are available.
            The member itself may still be working.
        other_role: The raw state reported by the server if it is not a known `Role`, otherwise "".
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
    """Time at which the member's absence was last confirmed, or 0 if not applicable.

    Only applies to a member that is considered unreachable because it fails to report. Every report that arrives from
    another member in the meantime confirms the absence, even if it does not mention this member.
    """

    @property
    def took_part_ns(self) -> EpochNs | None:
        """The time an unreachable or partitioned member last participated, in nanoseconds since the epoch.

        None if the member is still participating, was never seen participating, or the time is unknown.
        """
        return self.since_ns if self.is_begin_seen else None

    @property
    def is_lost(self) -> bool:
        """Whether the member is unreachable or partitioned from its peers."""
        return self.reachability in LOST

    @property
    def is_unknown(self) -> bool:
        """Whether neither the member's role nor its reachability is currently known."""
        return self.role is Role.UNKNOWN and self.reachability is Reachability.UNKNOWN and not self.other_role

    @property
    def lost_text(self) -> str:
        """The label for an unreachable or partitioned member, such as `Down`, `Not responding` or `Partitioned`.

        If the member still responds to the monitor and reports a state that is not a known role, that state is the
        label.
        """
        if self.is_stopped:
            return self.label or "Down"
        return "Not responding" if self.silence else self.other_role or self.reachability.value.capitalize()


class Finding(Struct, frozen=True, gc=False, kw_only=True):
    """A problem detected by a diagnostic rule.

    `Rule` fills in `cause`, `headline` and `label`. The rule's function sets the other fields. Times are in nanoseconds
    since the epoch.

    Attributes:
        nodes: The affected members, or empty for the whole cluster.
        text: A message describing the evidence.
        level: The implied health level. HEALTHY for informational notes and problems that have already ended.
        evidence: The supporting observation, if any.
        since_ns: The start of the problem. If the exact start is unknown, the time of the last report before the
            problem. None means now.
        until_ns: The end of the problem, if it was already over when it was detected.
        is_probable: Whether the diagnosis is uncertain, because another cause could produce the same symptoms.
        detail: A short description of what the rule measured, such as `p99 WAL fsync up to 480 ms`.
        value: The measurement in `detail` as a number. The unit depends on the rule.
        severity: The alert severity, or None to derive it from `level`.
        lingers_ns: How long the rule keeps firing after the problem ends, for example until the next measurement
            arrives. This delay is excluded from the problem's duration. Prefer `Rule.lingers_ns` unless this varies by
            finding.
        clues: The evidence to store in the incident. Defaults to `text` and `evidence`.
        cause: The rule name.
        headline: A one-line summary of the problem and the affected members.
        label: A short problem description for the affected members, such as `Slow disk`.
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


AVAILABLE: Final = "Available"
"""The headline while `ClusterHealth.is_available`."""


class ClusterHealth(Struct, frozen=True, gc=False):
    """Current health of the cluster. Times are in nanoseconds since the epoch.

    Attributes:
        level: The overall health level.
        headline: A one-line summary of the state or problem and the affected members.
        detail: A description of the evidence and the impact on writes.
        since_ns: The time the cluster entered this level, as far as observed.
        writes: The write availability.
        writes_text: A message describing `writes`, such as `No writes for 40 s.`
        is_second_hand: Whether `writes` is WORKING only because a minority of followers receives commits. They may be
            catching up, so no text may say that writes work.
        has_leader: Whether there is a leader, or None if unknown.
        leader: The leader's name, or None if there is no leader or its name is unknown.
        leader_since_ns: The time the leader was elected, or None if the election was not observed.
        term: The leader's term. An isolated candidate's higher term is ignored.
        votes: The voter counts and quorum size, or None until the members are known.
        tolerance: The number of further member failures the cluster can tolerate, or None if unknown.
        members: The health of each member, by name.
        findings: The rule findings, most important first.
        reasons: The findings and per-member explanations, most severe first.
        blind_spot: A message that describes what the monitor cannot observe, such as unmonitored members or missing
            metrics, or "". It may include advice.
        is_partial: Whether only part of the cluster is visible and that part is healthy. The level is then UNKNOWN, and
            the headline describes what is known.
        is_available: Whether the leader or a quorum of a partly monitored cluster shows steady commits.
    """

    level: Health = Health.UNKNOWN
    headline: str = "Unknown"
    detail: str = "Waiting for the first status."
    since_ns: EpochNs | None = None
    writes: Writes = Writes.UNKNOWN
    writes_text: str = "Write status unknown."
    is_second_hand: bool = False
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
    is_available: bool = False
    was_healthy_ns: RangeNs | None = None
    """Start and end of the healthy period that ended when `level` became UNKNOWN.

    None at any other level, or if the cluster was not healthy just before.
    """

    @property
    def is_untroubled(self) -> bool:
        """Whether no problem was found in a partly monitored cluster, and it is known to have a leader."""
        return self.is_partial and (bool(self.has_leader) or self.writes is Writes.WORKING)

    @property
    def text(self) -> str:
        """Headline and detail in one line."""
        return f"{self.headline}. {self.detail}" if self.detail else self.headline
