"""Decides which recorders watch a cluster, and which of them sends its alerts. Pure: each computes it for itself."""

from collections.abc import Mapping
from hashlib import blake2b
from itertools import islice
from typing import Final, NamedTuple

from msgspec import Struct

WATCHERS: Final = 2


class WatchQuality(NamedTuple):
    """How well a recorder knows a cluster that it watches. Greater is better.

    Attributes:
        has_data: Whether the recorder knows the cluster's current state.
        is_warm: Whether the recorder has watched for long enough to have found the faults that began before.
    """

    has_data: bool = False
    is_warm: bool = False


class Presence(Struct, frozen=True):
    """What a live recorder publishes.

    Attributes:
        configuration: A digest of the names of all clusters that the recorder can watch.
        watched: How well the recorder knows each cluster that it is responsible for, by the cluster's name in NATS.
    """

    configuration: str
    watched: dict[str, WatchQuality]


def should_watch(recorder: str, cluster: str, live: Mapping[str, Presence]) -> bool:
    """Return whether a recorder must watch a cluster.

    A recorder starts if it is among the first two by rendezvous hashing, of the recorders that are known to have the
    cluster. It stops only when two higher-ranked recorders know the cluster at least as well.

    Args:
        recorder: The name of a recorder that has the cluster in its configuration.
        cluster: The cluster's name in NATS, from `shared_name`.
        live: All live recorders by name, including `recorder`.
    """
    own = live[recorder]
    own_rank = _rank(recorder, cluster)

    def replaces(other: Presence) -> bool:
        if cluster in own.watched:
            return cluster in other.watched and other.watched[cluster] >= own.watched[cluster]
        return cluster in other.watched or other.configuration == own.configuration

    replacements = (name for name, other in live.items() if replaces(other) and _rank(name, cluster) > own_rank)
    return len(list(islice(replacements, WATCHERS))) < WATCHERS


def watchers(cluster: str, live: Mapping[str, Presence]) -> list[str]:
    """Return the names of the recorders that watch a cluster. The first holds the lease for the cluster's alerts.

    The highest `WatchQuality` comes first, and rendezvous hashing breaks ties.

    Args:
        cluster: The cluster's name in NATS, from `shared_name`.
        live: What each live recorder has published, by the recorder's name.
    """
    names = (name for name, presence in live.items() if cluster in presence.watched)
    return sorted(names, key=lambda name: (live[name].watched[cluster], _rank(name, cluster)), reverse=True)


def _rank(recorder: str, cluster: str) -> bytes:
    return blake2b(f"{recorder}\n{cluster}".encode(), digest_size=8).digest()
