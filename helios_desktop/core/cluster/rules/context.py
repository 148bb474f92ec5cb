"""What a rule may read: the valid reports, and the answers that the view has already given."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.cluster.health.writes import WriteVerdict
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.incident import FindingSpan
from helios_protocol.timestamps import NS, EpochNs

KEEP_FIRING_NS: Final = 8 * NS
"""A finding that comes back within four of etcd's measurements is the same, as with Prometheus' `keep_firing_for`."""


@dataclass(frozen=True)
class RuleContext:
    """The input of all rules. None of them decides again who leads, who takes part, or whether writes work.

    Attributes:
        state: Has the current leaderships, outages, changes and data losses, but the previous `health`. No rule reads
            incidents.
        evidence: The reports that are valid now.
        leadership: Who leads.
        members: The role and the reachability of each member, by id.
        writes: Whether writes work.
    """

    state: ClusterState
    evidence: Evidence
    leadership: Leadership
    members: Mapping[str, MemberHealth]
    writes: WriteVerdict

    @property
    def now_ns(self) -> EpochNs:
        """The time at which the rules are evaluated (`state.now_ns`)."""
        return self.state.now_ns

    @property
    def outage_since_ns(self) -> EpochNs | None:
        """The time by which the latest outage, even if it is over, had certainly begun; None without any outage."""
        return self.state.outages[-1].began_ns.latest if self.state.outages else None

    def recent(self, node: str = "", cause: str = "", within_ns: int = KEEP_FIRING_NS) -> FindingSpan | None:
        """Return a matching finding of an earlier tick; None if there is none.

        A rule can then use a lower threshold, so that it does not flap. Findings made in hindsight do not count.

        Args:
            node: The member; "" matches any.
            cause: The name of the rule; "" matches any.
            within_ns: The maximum time since the finding was last made.
        """
        for span in self.state.recent_findings:
            is_current = self.now_ns - span.last_ns <= within_ns and not span.is_past
            if is_current and cause in ("", span.cause) and node in ("", span.node):
                return span
        return None

    def during_loss(self, node: str, cause: str) -> FindingSpan | None:
        """Return a finding that the rule named `cause` has made about `node` since the member was lost; else None.

        `node` must be a key of `members`. The loss began at the member's `MemberHealth.since_ns`.
        """
        return self.recent(node, cause, self.now_ns - (self.members[node].since_ns or self.now_ns))
