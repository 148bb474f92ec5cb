"""Per-cluster readiness types, reported through `/readyz`, the heartbeat, metrics, the web page and systemd."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from helios_desktop.core.alerts.alert import AlertKey
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.incident import Incident


class Check(StrEnum):
    """A readiness check for a real cluster. The values are used in `/readyz?exclude=` and in metric names.

    Attributes:
        OBSERVING: The recorder knows the cluster's current state.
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
        """Whether this check must pass for the gateway to be ready.

        Only the NATS check (`SHARING`) is optional, because the recorder also works without NATS.
        """
        return self is not Check.SHARING


@dataclass(frozen=True, slots=True)
class ClusterReadiness:
    """A snapshot of the recorder's readiness checks and health data for one cluster.

    Attributes:
        checks: The failure message of each applicable check, or "" if it passes. Messages contain no secrets. No checks
            apply to a cluster that is assigned to other recorders.
        due: Number of pending notifications per configured channel.
        slowdown: Multiplier applied to the normal polling interval.
        health: The cluster's health. May be stale while the cluster is not being observed.
        incidents: The open incidents, which may also be stale.
        alert_severities: The severity of each incident's active alert, by `Incident.subject`.
        alert_keys: The kind and subject of each alert for `helios_cluster_alert`. They may also be stale.
        is_watched: Whether this recorder is monitoring the cluster.
        is_alerting: Whether this recorder sends the cluster's alerts.
    """

    checks: Mapping[Check, str]
    due: Mapping[str, int]
    slowdown: int = field(default=1, kw_only=True)
    health: ClusterHealth = field(default_factory=ClusterHealth)
    incidents: tuple[Incident, ...] = ()
    alert_severities: Mapping[str, Severity] = field(default_factory=dict, kw_only=True)
    alert_keys: tuple[AlertKey, ...] = field(default=(), kw_only=True)
    is_watched: bool = True
    is_alerting: bool = True

    @property
    def problems(self) -> dict[Check, str]:
        """A one-line message for each failing check."""
        return {check: " ".join(f"Not {check}: {why}".split()) for check, why in self.checks.items() if why}
