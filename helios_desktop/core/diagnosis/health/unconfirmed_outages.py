"""Withdraw suspected write outages that lack evidence, and restore them if evidence arrives later.

When gateways go silent, the monitor suspects an outage even though the nodes behind them may be fine. Withdrawing the
outage only means that there is no evidence for it: the nodes could still have been frozen.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.leader import Leadership
from helios_desktop.core.diagnosis.health.writes import WriteVerdict
from helios_desktop.core.model.incident import STABLE_NS
from helios_desktop.core.model.outage import Certainty, Outage
from helios_protocol.timestamps import NS

_MAX_WITHDRAWN: Final = 100
_RETURN_NS: Final = 12 * NS
"""Time allowed for the monitor to reconnect to a recovered node: two attempts, 5 s apart.

Until then, the node may be helping to commit entries while it still appears unresponsive.
"""


def withdraw_unconfirmed_outages(
    state: ClusterState, evidence: Evidence, leadership: Leadership, verdict: WriteVerdict
) -> ClusterState:
    """Withdraw suspected write outages that have ended and may have been only gateway failures.

    Outages without supporting evidence move from `state.outages` to `state.withdrawn_outages`. Only outages in open
    incidents are considered, because closed incidents are immutable.

    Args:
        state: The state with its outages already updated for this evaluation.
        evidence: The members' current reports.
        leadership: The cluster's current leader and term.
        verdict: The current write availability.
    """

    def is_unsupported(outage: Outage) -> bool:
        has_election = outage.is_leaderless or not _has_same_leader(outage, evidence, leadership)
        if has_election or _has_restart(outage, state):
            return False  # not just a gateway failure
        return _has_committed_while_silent(outage, evidence, verdict) or _have_all_kept_running(outage, evidence)

    outages = (outage for incident in state.open_incidents for outage in incident.outages)
    unconfirmed = (outage for outage in outages if outage.is_probable and outage.ended_ns and outage in state.outages)
    withdrawn = tuple(filter(is_unsupported, unconfirmed))
    if not withdrawn:
        return state
    return replace(
        state,
        outages=tuple(outage for outage in state.outages if outage not in withdrawn),
        withdrawn_outages=(*state.withdrawn_outages, *withdrawn)[-_MAX_WITHDRAWN:],
    )


def restore_withdrawn_outages(state: ClusterState) -> ClusterState:
    """Restore suspected write outages that were withdrawn for lack of evidence, if a node restart now supports them.

    An outage in an open incident is restored if a node's process started during the outage. The restart shows that the
    node itself was down, not just its gateway. It may be detected late, because nodes can recover before their gateways
    do.
    """
    withdrawn = (outage for incident in state.open_incidents for outage in incident.withdrawn_outages)
    restored = [outage for outage in withdrawn if outage in state.withdrawn_outages and _has_restart(outage, state)]
    if not restored:
        return state
    return replace(
        state,
        outages=tuple(sorted((*state.outages, *restored), key=lambda outage: outage.began_ns)),
        withdrawn_outages=tuple(outage for outage in state.withdrawn_outages if outage not in restored),
    )


def _has_restart(outage: Outage, state: ClusterState) -> bool:
    starts = filter(None, (observer.report.started_ns for observer in state.observers.values()))
    # Uptimes have one-second resolution.
    return any(outage.began_ns.earliest < started.value <= (outage.ended_ns or 0) + NS for started in starts)


def _has_same_leader(outage: Outage, evidence: Evidence, leadership: Leadership) -> bool:
    """Return whether the observed leader and term have stayed the same since just before the outage."""
    leaderships = {(leadership.leader, leadership.term)} if leadership.leader else set()
    for span in reversed(evidence.state.leaderships):
        leaderships.add((span.leader, span.term))
        if span.since_ns <= outage.began_ns.earliest:
            break
    return len(leaderships) <= 1


def _has_committed_while_silent(outage: Outage, evidence: Evidence, verdict: WriteVerdict) -> bool:
    """Return whether the cluster has committed although the members blamed for the outage are still unresponsive.

    Such a commit shows that their silence is no evidence of a lost quorum. However, a member that has just recovered
    also appears unresponsive until the monitor reconnects. To rule that out, the outage must have ended at least
    `_RETURN_NS` ago.
    """
    is_same_silence = 0 < verdict.silent_ns <= outage.lasted_until_ns
    has_committed = any(advance.at_ns > outage.lasted_until_ns for advance in evidence.state.writes.advances)
    would_be_back = evidence.now_ns - (outage.ended_ns or 0) >= _RETURN_NS
    return is_same_silence and has_committed and would_be_back


def _have_all_kept_running(outage: Outage, evidence: Evidence) -> bool:
    """Return whether every monitored voter is known to have kept running through a suspected outage.

    This check is for outages in an idle cluster, where unresponsive members are the only evidence. It returns False for
    any other outage.
    """
    if outage.certainty is not Certainty.SUSPECTED:
        return False

    lost_members = (member for member in evidence.state.health.members.values() if member.is_lost)
    long_before_ns = outage.began_ns.earliest - STABLE_NS
    # Ignore members that were lost long before the outage, since the cluster had a quorum without them.
    long_lost = {member.id for member in lost_members if (member.since_ns or 0) < long_before_ns}
    watched_voters = filter(evidence.is_watched, evidence.voters - long_lost)
    return all(_has_kept_running(node, outage, evidence) for node in watched_voters)


def _has_kept_running(node: str, outage: Outage, evidence: Evidence) -> bool:
    observer = evidence.valid_observers.get(node)
    since_ns = outage.began_ns.latest
    started = None if observer is None else observer.report.started_ns
    has_old_uptime = started is not None and started.value < since_ns and started.at_ns > outage.lasted_until_ns
    return has_old_uptime or evidence.is_running(node, since_ns)
