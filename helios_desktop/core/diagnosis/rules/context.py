"""Read-only input passed to every diagnostic rule."""

from collections.abc import Mapping
from dataclasses import dataclass

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.leader import Leadership
from helios_desktop.core.diagnosis.health.writes import WriteVerdict
from helios_desktop.core.model.fault import KEEP_FIRING_NS, FindingSpan
from helios_desktop.core.model.health import MemberHealth
from helios_protocol.timestamps import EpochNs


@dataclass(frozen=True)
class RuleContext:
    """Read-only input passed to every rule.

    Leadership, reachability and write availability have already been evaluated, and rules must not recompute them.

    Attributes:
        state: The cluster state. Its leaderships, outages, changes and data losses are up to date, but its `health` is
            still from the previous evaluation.
            Rules must not read its incidents.
        evidence: The currently valid reports.
        leadership: The result of the leadership evaluation.
        members: The role and reachability of each member, by ID.
        writes: The write availability.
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
        """The start time of the most recent write outage, whether ongoing or ended, or None if there has been none.

        An outage's start is only known to lie within a time range. The end of that range is used.
        """
        return self.state.outages[-1].began_ns.latest if self.state.outages else None

    def recent(self, node: str = "", cause: str = "", within_ns: int = KEEP_FIRING_NS) -> FindingSpan | None:
        """Return a matching finding from an earlier evaluation, or None.

        Rules use this for hysteresis: a rule that fired recently applies a lower threshold, so that it does not flap.
        Findings about faults that were already over when detected are ignored.

        Args:
            node: The member, or "" for any.
            cause: The rule name, or "" for any.
            within_ns: The maximum time since the rule last fired.
        """
        for span in self.state.recent_findings:
            is_current = self.now_ns - span.last_ns <= within_ns and not span.is_past
            if is_current and cause in ("", span.cause) and node in ("", span.node):
                return span
        return None

    def during_loss(self, node: str, cause: str) -> FindingSpan | None:
        """Return a finding from the period in which a member has been unreachable or partitioned, or None.

        Args:
            node: The ID of that member, which must still belong to the cluster.
            cause: The name of the rule that produced the finding, such as "stopped".
        """
        return self.recent(node, cause, self.now_ns - (self.members[node].since_ns or self.now_ns))
