"""Assign clusters and alert leases to recorders by rendezvous hashing.

Only the recorder that holds a cluster's lease sends its alerts. Each recorder computes the assignment independently.
This module performs no I/O.
"""

from collections.abc import Mapping
from hashlib import blake2b
from itertools import islice
from typing import Final, NamedTuple

from msgspec import Struct

from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.health import Health

WATCHERS: Final = 2


class WatchQuality(NamedTuple):
    """Quality of a recorder's view of a cluster. Better views compare greater.

    Attributes:
        has_data: Whether the recorder knows the cluster's current state.
        is_warm: Whether the recorder has been monitoring long enough to detect pre-existing faults.
    """

    has_data: bool = False
    is_warm: bool = False


class Presence(Struct, frozen=True):
    """The liveness record that each recorder publishes to NATS.

    Attributes:
        configuration: Digest of the recorder's configured cluster names.
        watched: Monitoring quality for each assigned cluster, keyed by the cluster's name in NATS.
        alerting: The clusters for which the recorder holds the lease and has open alerts.
        unstored: The clusters with recent history that the recorder has yet to upload.
        is_ready: Whether the recorder's own readiness checks pass.
        health: The health level of each cluster in `watched`.
        alerts: The kinds of open alerts of those clusters that have any.
        partial: Those clusters whose health is unknown only because some nodes are not monitored.
    """

    configuration: str
    watched: dict[str, WatchQuality]
    alerting: frozenset[str] = frozenset()
    unstored: frozenset[str] = frozenset()
    is_ready: bool = False
    health: dict[str, Health] = {}
    alerts: dict[str, frozenset[AlertKind]] = {}
    partial: frozenset[str] = frozenset()

    def changed_clusters(self, old: Presence) -> set[str]:
        """Return the clusters whose assignment or lease may have changed since `old`."""
        requalified = {cluster for cluster, _quality in self.watched.items() ^ old.watched.items()}
        return requalified | (self.alerting ^ old.alerting)


def should_watch(recorder: str, cluster: str, live: Mapping[str, Presence]) -> bool:
    """Return whether a recorder should monitor a cluster.

    Rendezvous hashing ranks the recorders configured for the cluster, and the top two start monitoring it. A recorder
    that drops out of the top two keeps monitoring until two higher-ranked recorders have taken over. Both must first
    have at least as good a view of the cluster (`WatchQuality`), and its open alerts must be resolved.

    Args:
        recorder: The name of a recorder that has the cluster in its configuration.
        cluster: The cluster's name in NATS, such as "helios-prod".
        live: All live recorders by name, including `recorder`.
    """
    own = live[recorder]
    if cluster in own.alerting:
        return True
    own_rank = _rank(recorder, cluster)

    def replaces(other: Presence) -> bool:
        if cluster in own.watched:
            return cluster in other.watched and other.watched[cluster] >= own.watched[cluster]
        return cluster in other.watched or other.configuration == own.configuration

    replacements = (name for name, other in live.items() if replaces(other) and _rank(name, cluster) > own_rank)
    return len(list(islice(replacements, WATCHERS))) < WATCHERS


def watchers(cluster: str, live: Mapping[str, Presence]) -> list[str]:
    """Return the names of the recorders monitoring a cluster. The first holds the cluster's alert lease.

    The recorder with the best view of the cluster (`WatchQuality`) comes first. Among equals, the sender of open
    alerts keeps the lease, because a newcomer has missed part of the incident. Rendezvous hashing breaks other ties.

    Args:
        cluster: The cluster's name in NATS, such as "helios-prod".
        live: The presence of each live recorder, by name.
    """

    def priority(name: str) -> tuple[WatchQuality, bool, bytes]:
        return live[name].watched[cluster], cluster in live[name].alerting, _rank(name, cluster)

    names = (name for name, presence in live.items() if cluster in presence.watched)
    return sorted(names, key=priority, reverse=True)


def _rank(recorder: str, cluster: str) -> bytes:
    return blake2b(f"{recorder}\n{cluster}".encode(), digest_size=8).digest()
