"""Which guessed outages does nothing support afterwards? Only the gateways may have been down.

The nodes can also have been frozen, so a withdrawal does not say that writes worked.
"""

from typing import Final

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.leader import Leadership
from helios_desktop.core.cluster.health.writes import WriteVerdict
from helios_desktop.core.model.incident import CALM_NS, Certainty, Outage
from helios_desktop.core.model.timestamps import NS

_RETURN_NS: Final = 12 * NS
"""A node that is back can commit before the monitor has found it. Our choice: two attempts to connect, 5 s apart."""


def without_unsupported_guesses(
    evidence: Evidence, leadership: Leadership, verdict: WriteVerdict, outages: tuple[Outage, ...]
) -> tuple[Outage, ...]:
    """Return `outages` without those that are withdrawn now.

    That is only possible until `CALM_NS` after the members were silent, because a closed incident never changes.

    Args:
        evidence: The valid reports.
        leadership: The result of `find_leadership`.
        verdict: The result of `judge_writes`.
        outages: The outages so far, oldest first.
    """
    recent = (span for span in evidence.state.recent_findings if evidence.now_ns - span.last_ns < CALM_NS)
    silent_ns = min((span.since_ns for span in recent if span.cause == "silent"), default=None)
    if silent_ns is None:
        return outages

    def is_withdrawn(outage: Outage) -> bool:
        if not outage.is_probable or outage.ended_ns is None or outage.ended_ns < silent_ns:
            return False
        if outage.is_leaderless or not _has_same_leader(outage, evidence, leadership):
            return False  # an election shows that more than a gateway has failed
        return _has_committed_while_silent(outage, evidence, verdict) or _have_all_kept_running(outage, evidence)

    kept = tuple(outage for outage in outages if not is_withdrawn(outage))
    return outages if len(kept) == len(outages) else kept


def _has_same_leader(outage: Outage, evidence: Evidence, leadership: Leadership) -> bool:
    """Return whether no other leader or term has been seen since just before the outage."""
    seen = {(leadership.leader, leadership.term)} if leadership.leader else set()
    for span in reversed(evidence.state.leaderships):
        seen.add((span.leader, span.term))
        if span.since_ns <= outage.began_ns[0]:
            break
    return len(seen) <= 1


def _has_committed_while_silent(outage: Outage, evidence: Evidence, verdict: WriteVerdict) -> bool:
    """Return whether a commit has ended the outage, while the silence that suggested it goes on."""
    is_same_silence = 0 < verdict.silent_ns <= outage.lasted_until_ns
    has_committed = any(rise.at_ns > outage.lasted_until_ns for rise in evidence.state.writes.rises)
    would_be_back = evidence.now_ns - (outage.ended_ns or 0) >= _RETURN_NS
    return is_same_silence and has_committed and would_be_back


def _have_all_kept_running(outage: Outage, evidence: Evidence) -> bool:
    """Return whether the cluster was idle, and each watched voter still has the process that it had before."""
    watched = filter(evidence.is_watched, evidence.voters)
    return outage.certainty is Certainty.SUSPECTED and all(
        _has_kept_running(node, outage, evidence) for node in watched
    )


def _has_kept_running(node: str, outage: Outage, evidence: Evidence) -> bool:
    observer, since_ns = evidence.valid.get(node), outage.began_ns[1]
    started = None if observer is None else observer.report.started_ns
    has_old_uptime = started is not None and started.value < since_ns and started.at_ns > outage.lasted_until_ns
    return has_old_uptime or evidence.is_running(node, since_ns)
