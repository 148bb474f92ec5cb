"""The probable cause of a fault that was too short, or too unclear, to be recognized while it lasted."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.health.replication import SLOW_MS
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.lost_members import SETTLED_NS
from helios_desktop.core.cluster.state import LeadershipSpan, ObserverState
from helios_desktop.core.model.health import Finding, Health, Reachability
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS

_DEPOSED: Final = (Role.FOLLOWER, Role.CANDIDATE)
_TAKEOVER_NS: Final = 2 * SETTLED_NS
"""For this long after an election, reports can show why the old leader was replaced."""


def in_hindsight(facts: Facts, cause: str) -> Iterator[Finding]:
    """Yield a finding for each member that takes part again, and probably had a fault with this cause."""
    for found, node, since_ns, text in (*_returned(facts), *_replaced(facts)):
        if found == cause:
            yield Finding(nodes=(node,), text=text, level=Health.HEALTHY, since_ns=since_ns, is_probable=True)


def _has_run_since(facts: Facts, node: str, since_ns: int) -> ObserverState | None:
    """Return the observer of a member that takes part, if its process is known to have run since that time."""
    observer, member = facts.evidence.valid.get(node), facts.members.get(node)
    if observer is None or member is None or member.reachability is not Reachability.REACHABLE:
        return None
    started, opened_ns = observer.report.started_ns, observer.connection.opened_ns or facts.now_ns
    if started is None:
        return observer if opened_ns <= since_ns else None
    # An uptime can be in whole seconds.
    return observer if started.at_ns >= opened_ns and started.value < since_ns - NS else None


def is_stop_refuted(facts: Facts, incident: Incident) -> bool:
    """Return whether the members that seemed to be stopped are back with the uptime of their old processes.

    A gateway reports the same error for a node that is stopped and for one that does not respond to it.
    """
    if incident.cause != "stopped" or incident.back_ns is None:
        return False
    if any(clue.kind == "stopped:note" for clue in incident.clues):
        return False  # a quick restart is noticed late, so its new process can be older than the incident
    observers = [_has_run_since(facts, node, incident.since_ns) for node in incident.nodes]
    starts = [None if observer is None else observer.report.started_ns for observer in observers]
    return all(start is not None and start.at_ns >= incident.back_ns - 2 * NS for start in starts)


def _returned(facts: Facts) -> Iterator[tuple[str, str, int, str]]:
    """Yield the cause for each member that was unreachable or seemed stopped, and is back without a restart."""
    for incident in facts.state.open_incidents:
        for node in incident.nodes if incident.cause == "unreachable" or is_stop_refuted(facts, incident) else ():
            observer = _has_run_since(facts, node, incident.since_ns)
            if observer is None:
                continue
            # If the connection stayed open, the process paused. Otherwise its machine was cut off from us, too.
            cause = "partitioned"
            if (observer.connection.opened_ns or 0) <= incident.since_ns:
                cause = "slow_network" if observer.capabilities.detects_freeze else "frozen"
            yield cause, node, incident.since_ns, f"{node} is back, and its process was not restarted."


def _replaced(facts: Facts) -> Iterator[tuple[str, str, int, str]]:
    """Yield the cause of the last election, if the old leader did not hand over."""
    if len(facts.state.leaderships) < 2 or facts.evidence.duplicates:
        return
    old, new = facts.state.leaderships[-2:]
    if new.elected_ns is None or facts.now_ns - new.elected_ns > _TAKEOVER_NS or old.leader == new.leader:
        return
    since_ns = old.until_ns or new.elected_ns
    incidents = (*facts.state.open_incidents, *facts.state.recent_incidents)
    was_lost = any(
        new.leader in incident.nodes and (incident.until_ns or facts.now_ns) > since_ns - SETTLED_NS
        for incident in incidents
    )
    if was_lost or new.elected_ns - since_ns > _TAKEOVER_NS:
        return  # it was not replaced: the others were lost, and with them its majority
    observer = _has_run_since(facts, old.leader, since_ns)
    found = None if observer is None else _takeover_cause(facts, observer, old, new)
    if found is not None:
        yield found[0], old.leader, since_ns, f"{old.leader} {found[1]}."


def _takeover_cause(
    facts: Facts, observer: ObserverState, old: LeadershipSpan, new: LeadershipSpan
) -> tuple[str, str] | None:
    """Return the cause and its evidence; None if the old leader followed at once, as it does in a transfer."""
    if (observer.freshness.steady_ns or 0) > new.since_ns:
        return "frozen", f"did not respond when {new.leader} was elected"
    spans = [span for span in facts.state.role_spans.get(old.leader, ())[-10:] if span.since_ns > old.since_ns]
    if old.term is not None and any(span.role in _DEPOSED and span.term == old.term for span in spans):
        return "partitioned", "stepped down in its own term, as a leader does when it loses its majority"
    led_ns = max((status.after_ns for status in observer.report.statuses if status.role is Role.LEADER), default=0)
    if led_ns > new.since_ns + NS // 2:
        # Without messages, a server that checks its quorum would have stepped down by then.
        cause = "slow_network" if observer.capabilities.checks_quorum else "partitioned"
        return cause, f"still claimed leadership after {new.leader} was elected"
    latency = facts.state.nodes[old.leader].latency
    if latency is not None and (latency.p50_value_ms or 0) >= SLOW_MS:
        return "slow_network", f"responds slowly to {new.leader}"
    if latency is not None and (latency.p99_value_ms or 0) >= SLOW_MS:
        return "frozen", f"was late with its first responses to {new.leader}"
    return None
