"""Whether the gateway does its job for a cluster. `/readyz`, heartbeat, metrics, web page and systemd report this."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.incident import Incident


class Check(StrEnum):
    """What the gateway does for a real cluster. The values are used in `/readyz?exclude=` and in names of metrics."""

    OBSERVING = "observing"
    RECORDING = "recording"
    DELIVERING = "delivering"
    SHARING = "sharing"

    @property
    def is_required(self) -> bool:
        """Whether the gateway is not ready without it. Without NATS, it still works alone."""
        return self is not Check.SHARING


@dataclass(frozen=True, slots=True)
class ClusterReadiness:
    """What the gateway does for one real cluster at present, and what it knows.

    checks: why each check fails, as sentences without secrets; "" if it passes. One that does not apply is left out
    due:    per channel that is set, how many notifications it has not accepted yet
    slowdown: its members are polled this many times less often than usual
    health, incidents: the view and the open incidents, which can be old while the cluster is not observed
    is_watched, is_alerting: whether its monitor runs here, and whether this recorder sends its alerts

    A cluster that other recorders are responsible for has no checks.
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
