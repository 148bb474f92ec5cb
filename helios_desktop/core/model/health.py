"""The one view of a cluster: who leads, who takes part, whether writes work, and what is wrong.

`view.py` computes it, and the state keeps it. Window, terminal, page, alerts, API and report only print it.
"""

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final, Self

from msgspec import Struct

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Clue, Votes
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.report import Role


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

    Unreachable: it does not respond to them. Partitioned: its process is known to run, but is cut off from them.
    """

    REACHABLE = "reachable"
    PARTITIONED = "partitioned"
    UNREACHABLE = "unreachable"
    UNKNOWN = "unknown"


LOST: Final = frozenset({Reachability.PARTITIONED, Reachability.UNREACHABLE})


class Reason(Struct, frozen=True, gc=False):
    """One reason for the health of the cluster.

    level:    HEALTHY if it shows that the cluster is healthy, or is only a note
    about:    the member that it is about, "" for the cluster
    evidence: the observation that shows it; None if it follows only from missing messages
    predicate: for the state of a member, `text` without its subject, such as `does not respond to node1`
    """

    text: str
    level: Health
    about: str = ""
    evidence: Observation | None = None
    predicate: str = ""

    @classmethod
    def of_member(cls, node: str, predicate: str, level: Health, evidence: Observation | None) -> Self:
        """Return the reason for the state of a member."""
        return cls(f"{node} {predicate}.", level, node, evidence, predicate)

    @property
    def at_ns(self) -> int | None:
        """When the reason was last reported."""
        return None if self.evidence is None else self.evidence.received_ns


class MemberHealth(Struct, frozen=True, gc=False):
    """What is known about one member at present.

    role:     LEADER only for the leader of the cluster; a learner stays one while it is lost
    since_ns: since when it is lost; None if it is not, or if that is unknown
    label:    what is wrong with it, in a few words, such as `Probably stopped` or `Slow disk`; "" if nothing is
    is_begin_seen: False if it was never seen to take part, so that it may have been lost long before `since_ns`
    is_stopped: its process is known to have ended, and no better cause was found
    """

    id: str
    role: Role = Role.UNKNOWN
    reachability: Reachability = Reachability.UNKNOWN
    reason: Reason | None = None
    since_ns: int | None = None
    label: str = ""
    is_begin_seen: bool = True
    is_stopped: bool = False

    @property
    def took_part_ns(self) -> int | None:
        """For a lost member: the last time at which it is known to have taken part; None if there is none."""
        return self.since_ns if self.is_begin_seen else None

    @property
    def is_lost(self) -> bool:
        """Whether the member takes no part in the cluster."""
        return self.reachability in LOST

    @property
    def lost_text(self) -> str:
        """One word for a lost member. One that is known to be stopped is not merely unreachable."""
        return "Stopped" if self.is_stopped else self.reachability.value.capitalize()


class Finding(Struct, frozen=True, gc=False, kw_only=True):
    """What a rule has found. The rule sets the fields up to `clues`; `Rule` adds the others.

    nodes:    the members that it is about; empty for the cluster
    text:     a sentence with the evidence
    level:    HEALTHY for a note, and for what is already over
    since_ns: when it began, or the time of the last report before that; None for now
    until_ns: when the trouble ended, if it is only found afterwards
    detail:   what was measured, in a few words; value: the number in it
    severity: of its alert, if that does not follow from `level`
    lingers_ns: as in `Rule`, if it depends on what was found
    clues:    what its incident keeps as evidence; by default `text` and `evidence`
    label:    see `MemberHealth`
    """

    nodes: tuple[str, ...] = ()
    text: str
    level: Health = Health.DEGRADED
    evidence: Observation | None = None
    since_ns: int | None = None
    until_ns: int | None = None
    is_probable: bool = False
    detail: str = ""
    value: float | None = None
    severity: Severity | None = None
    lingers_ns: int = 0
    clues: tuple[Clue, ...] = ()
    cause: str = ""
    headline: str = ""
    label: str = ""


class ClusterHealth(Struct, frozen=True, gc=False):
    """What is known about the cluster at present.

    headline:        one line: what, and who
    detail:          sentences: the evidence, and what it means for writes
    since_ns:        since when it has had this level, as far as it was observed
    writes_text:     the verdict as a sentence, such as `No writes for 40 s.`
    has_leader:      None if that is unknown; `leader` can be None although there is one
    leader_since_ns: when it was elected; None if the election was not seen
    term:            the leader's. The higher term of an isolated candidate belongs to that candidate
    votes:           None before the members are known
    tolerance:       how many more members can fail before writes stop; None if that is unknown
    findings:        most important first
    reasons:         the findings and what is known about each member: most severe first
    blind_spot:      sentences: what the monitor cannot see although the members respond, and what helps; "" for nothing
    is_partial:      nothing is wrong in the part of the cluster that is seen. The level is unknown, and the headline
                     says what is known
    """

    level: Health = Health.UNKNOWN
    headline: str = "Unknown"
    detail: str = "Waiting for the first status."
    since_ns: int | None = None
    writes: Writes = Writes.UNKNOWN
    writes_text: str = "It is unknown whether writes work."
    has_leader: bool | None = None
    leader: str | None = None
    leader_since_ns: int | None = None
    term: int | None = None
    votes: Votes | None = None
    tolerance: int | None = None
    members: Mapping[str, MemberHealth] = MappingProxyType({})
    findings: tuple[Finding, ...] = ()
    reasons: tuple[Reason, ...] = ()
    blind_spot: str = ""
    is_partial: bool = False

    @property
    def text(self) -> str:
        """Headline and detail in one line."""
        return f"{self.headline}. {self.detail}" if self.detail else self.headline
