"""Which members do not respond to the monitor? That only counts if no server reports on its peers.

It is then the only sign of a dead member. The words must leave open whether the node or only its gateway is down.
A gateway that sends errors in place of statuses is no sign of its node either.
"""

from typing import Final

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.monitor_stalls import awake_since_ns
from helios_desktop.core.cluster.state import NO_ANSWER, ClusterState, ObserverState
from helios_desktop.core.model.observation import Cause, Phase
from helios_protocol.timestamps import NS

_MARGIN_NS: Final = 5 * NS // 2
"""The monitor connects again within 2 s, and then knows whether only its token had expired."""


def silent_servers(evidence: Evidence) -> dict[str, ObserverState]:
    """Return the server of each watched member that does not respond while others report, by node id.

    A server names its member only when it responds. So the members that have never reported count only if there are at
    least as many silent servers without a name, of which each gets the one that was lost last.
    """
    if evidence.has_peer_reports or not evidence.valid_observers:
        return {}

    servers = {node: observer for node, observer in evidence.observers.items() if _is_silent(observer, evidence)}
    nameless = [other for other in evidence.state.active_observers if not other.node and _is_silent(other, evidence)]
    unseen_nodes = evidence.state.members.keys() - evidence.observers.keys()
    if nameless and len(nameless) >= len(unseen_nodes):
        servers |= dict.fromkeys(unseen_nodes, max(nameless, key=lambda observer: observer.gone_ns))
    return servers


def due_for_retry(state: ClusterState) -> list[str]:
    """Return the names of the gateways that did not answer about a status period ago, while others report.

    Unless a leader reports on them, nothing but another attempt would reveal their return.
    """
    if all(observer.freshness.is_stale for observer in state.active_observers):
        return []

    names = []
    for observer in state.active_observers:
        connection = observer.connection
        is_unanswered = connection.phase is Phase.BACKOFF and connection.failure in NO_ANSWER
        is_due = state.now_ns - (connection.since_ns or 0) >= observer.capabilities.status_period_ns - NS
        if is_unanswered and is_due and not observer.capabilities.is_own_process:
            names.append(observer.name)
    return names


def _is_silent(observer: ObserverState, evidence: Evidence) -> bool:
    state = evidence.state
    last_ns = observer.freshness.last_status_ns
    if observer.is_excused or not observer.gone_ns or evidence.now_ns - (last_ns or 0) <= observer.valid_ns:
        return False
    if last_ns is None and observer.capabilities.lists_servers:
        return False  # the monitor has found this address by itself, and may never be able to reach it

    period_ns = observer.capabilities.status_period_ns
    blind_until_ns = (state.blind_spans[-1].until_ns or evidence.now_ns) if state.blind_spans else 0
    if observer.connection.failure is Cause.REFUSED:
        # By then, each of the others has reported again, which shows what the loss means for writes.
        return evidence.now_ns > max(observer.gone_ns, blind_until_ns + _MARGIN_NS) + period_ns

    watched_ns = max(blind_until_ns, awake_since_ns(state)) + period_ns
    if observer.answers_without_status:
        return evidence.now_ns > watched_ns + _MARGIN_NS

    # If the monitor has lost its own network, or has slept, the others are just as silent.
    others_ns = max(other.traffic.last_ns or 0 for other in evidence.valid_observers.values())
    return others_ns > max(observer.gone_ns, watched_ns) + _MARGIN_NS
