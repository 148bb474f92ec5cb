"""What a rule may read: the valid reports, and the answers that the view has already given."""

from collections.abc import Mapping
from dataclasses import dataclass

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.cluster.health.writes import WriteVerdict
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.incident import Incident


@dataclass(frozen=True)
class Facts:
    """The input of all rules. None of them decides again who leads, who takes part, or whether writes work.

    state: with the present leaderships, outages, changes and data losses, but the last view and incidents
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

    def incident(self, node: str = "", cause: str = "") -> Incident | None:
        """Return an open incident of this member and cause. A threshold can be lower then, so that it does not flap."""
        found = (
            incident
            for incident in self.state.open_incidents
            if cause in ("", incident.cause) and node in ("", *incident.nodes)
        )
        return next(found, None)
