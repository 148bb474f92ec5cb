"""What a rule may read: the valid reports, and the answers that the view has already given."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.cluster.health.writes import WriteVerdict
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.incident import Span
from helios_desktop.core.model.timestamps import NS

KEEP_FIRING_NS: Final = 8 * NS
"""A finding that comes back within four of etcd's measurements is the same, as with Prometheus' `keep_firing_for`."""


@dataclass(frozen=True)
class Facts:
    """The input of all rules. None of them decides again who leads, who takes part, or whether writes work.

    state: with the present leaderships, outages, changes and data losses, but the last view. No rule reads incidents
    """

    state: ClusterState
    evidence: Evidence
    leadership: Leadership
    members: Mapping[str, MemberHealth]
    writes: WriteVerdict

    @property
    def now_ns(self) -> int:
        """The present time."""
        return self.state.now_ns

    @property
    def outage_since_ns(self) -> int | None:
        """Since when the present outage has certainly lasted."""
        return self.state.outages[-1].began_ns[1] if self.state.outages else None

    def recent(self, node: str = "", cause: str = "", within_ns: int = KEEP_FIRING_NS) -> Span | None:
        """Return a finding of this member and cause that was made within that time; "" matches any.

        A threshold can be lower then, so that the rule does not flap.
        """
        for span in self.state.recent_findings:
            is_current = self.now_ns - span.last_ns <= within_ns and not span.is_past
            if is_current and cause in ("", span.cause) and node in ("", span.node):
                return span
        return None

    def during_loss(self, node: str, cause: str) -> Span | None:
        """Return a finding of this cause that was made since the member was lost."""
        return self.recent(node, cause, self.now_ns - (self.members[node].since_ns or self.now_ns))
