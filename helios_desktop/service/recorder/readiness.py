"""Whether the gateway does its job for a cluster. `/readyz`, heartbeat, metrics, web page and systemd report this."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.incident import Incident


class Check(StrEnum):
    """A readiness check for a real cluster. The values are used in `/readyz?exclude=` and in names of metrics.

    Attributes:
        OBSERVING: The gateway knows the cluster's current state.
        RECORDING: The journal is being written.
        DELIVERING: Alerts can be delivered.
        SHARING: NATS can be used to coordinate with other recorders.
    """

    OBSERVING = "observing"
    RECORDING = "recording"
    DELIVERING = "delivering"
    SHARING = "sharing"

    @property
    def is_required(self) -> bool:
        """Whether a failure of this check makes the gateway not ready. False only for SHARING: NATS is optional."""
        return self is not Check.SHARING


@dataclass(frozen=True, slots=True)
class ClusterReadiness:
    """What the gateway does for one real cluster at present, and what it knows.

    Attributes:
        checks: Why each check fails, as sentences without secrets; "" if it passes. Checks that do not apply are left
            out, so a cluster that other recorders are responsible for has none.
        due: Per configured channel, how many notifications the channel has not accepted yet.
        slowdown: The members are polled this many times less often than usual.
        health: The cluster's health, which can be stale while the cluster is not observed.
        incidents: The open incidents, which can be stale too.
        is_watched: Whether the cluster's monitor runs in this recorder.
        is_alerting: Whether this recorder sends the cluster's alerts.
    """

    checks: Mapping[Check, str]
    due: Mapping[str, int]
    slowdown: int = field(default=1, kw_only=True)
    health: ClusterHealth = field(default_factory=ClusterHealth)
    incidents: tuple[Incident, ...] = ()
    is_watched: bool = True
    is_alerting: bool = True

    @property
    def problems(self) -> dict[Check, str]:
        """One line for each check that fails."""
        return {check: " ".join(f"Not {check}: {why}".split()) for check, why in self.checks.items() if why}
