"""The probable cause of a fault that was too short, or too unclear, to be recognized while it lasted."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.health.replication import SLOW_MS
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.lost_members import SETTLED_NS
from helios_desktop.core.cluster.state import LeadershipSpan, ObserverState
from helios_desktop.core.model.health import Finding, Health, Reachability
from helios_desktop.core.model.incident import CALM_NS
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS

_DEPOSED: Final = (Role.FOLLOWER, Role.CANDIDATE)
_TAKEOVER_NS: Final = 2 * SETTLED_NS
"""For this long after an election, reports can show why the old leader was replaced."""


def in_hindsight(facts: Facts, cause: str) -> Iterator[Finding]:
    """Yield a finding for each member that takes part again, and probably had a fault with this cause."""
    for found, node, since_ns, until_ns, text in (*_returned(facts), *_replaced(facts)):
        if found == cause:
            yield Finding(
                nodes=(node,), text=text, level=Health.HEALTHY, since_ns=since_ns, until_ns=until_ns, is_probable=True
            )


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


def _returned(facts: Facts) -> Iterator[tuple[str, str, int, int, str]]:
    """Yield the cause, once, for each member that seemed stopped, and is back without a restart.

    A gateway reports the same error for a node that is stopped and for a node that does not respond to it.
    """
    recent = facts.state.recent_findings
    for lost in recent:
        if not (lost.is_lost and lost.cause == "stopped" and facts.now_ns - lost.last_ns < CALM_NS):
            continue
        is_known = any(span.is_past and span.node == lost.node and span.last_ns > lost.since_ns for span in recent)
        observer = _has_run_since(facts, lost.node, lost.since_ns)
        started = None if observer is None else observer.report.started_ns
        if observer is None or started is None or started.at_ns < lost.last_ns - NS or is_known:
            continue
        # If the connection stayed open, the process paused. Otherwise its machine was cut off from us, too.
        cause = "frozen" if (observer.connection.opened_ns or 0) <= lost.since_ns else "partitioned"
        yield cause, lost.node, lost.since_ns, lost.last_ns, f"{lost.node} is back, and its process was not restarted."


def _replaced(facts: Facts) -> Iterator[tuple[str, str, int, int, str]]:
    """Yield the cause of the last election, if the old leader did not hand over."""
    if len(facts.state.leaderships) < 2 or facts.evidence.duplicates:
        return
    old, new = facts.state.leaderships[-2:]
    if new.elected_ns is None or facts.now_ns - new.elected_ns > _TAKEOVER_NS or old.leader == new.leader:
        return
    since_ns = old.until_ns or new.elected_ns
    was_lost = facts.recent(new.leader, within_ns=facts.now_ns - since_ns + SETTLED_NS) is not None
    if was_lost or new.elected_ns - since_ns > _TAKEOVER_NS:
        return  # it was not replaced: the others were lost, and with them its majority
    if facts.recent(old.leader, "stopped", facts.now_ns - since_ns):
        return  # only a later uptime can refute that: see `_returned`
    observer = _has_run_since(facts, old.leader, since_ns)
    found = None if observer is None else _takeover_cause(facts, observer, old, new)
    if found is not None:
        yield found[0], old.leader, since_ns, new.elected_ns, f"{old.leader} {found[1]}."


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
