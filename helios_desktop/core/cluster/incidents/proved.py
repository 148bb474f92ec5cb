"""The incidents of a source with hindsight. Its conditions begin and end at their true times, so nothing settles."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.proved import outage_key
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.lost_members import AT_ONCE_NS
from helios_desktop.core.cluster.rules.rule import Scope
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import Ending, Incident
from helios_desktop.core.model.timestamps import NS

TOGETHER_NS: Final = 10 * NS
"""What begins this close together is one event."""


def find_proved_incident(finding: Finding, candidates: Sequence[Incident], facts: Facts) -> Incident | None:
    """Return the incident to which a finding belongs. `candidates` has the open ones first, and the latest first."""
    rule, now_ns = RULES[finding.cause], facts.now_ns
    known = [incident for incident in candidates if incident.cause in RULES]
    lasting = [incident for incident in known if incident.until_ns is None]
    if rule.scope is Scope.EFFECT:
        best = max(lasting, key=lambda incident: _fit(incident, finding, facts), default=None)
        return best if best is not None and _fit(best, finding, facts) else None
    same = [incident for incident in known if incident.cause == finding.cause]
    own = (
        incident for incident in same if incident.until_ns is None and not set(finding.nodes).isdisjoint(incident.nodes)
    )
    together = (
        incident
        for incident in same
        if (
            incident.until_ns is None
            and (not _is_lost(finding.nodes, facts) or now_ns - incident.since_ns <= AT_ONCE_NS)
        )
        # Planned work goes from member to member.
        or (rule.is_planned and now_ns - (incident.until_ns or now_ns) <= TOGETHER_NS)
    )
    # The cause of an election can be dated a moment after it began. A member that is down can then fail to start.
    earlier = (
        incident
        for incident in lasting
        if (RULES[incident.cause].scope is Scope.EFFECT and now_ns - incident.since_ns <= TOGETHER_NS)
        or (_is_lost(finding.nodes, facts) and incident.nodes == finding.nodes and incident.cause == "stopped")
    )
    return next(own, None) or next(together, None) or (next(earlier, None) if rule.scope is Scope.CAUSE else None)


def proved_part(finding: Finding, node: str, facts: Facts) -> Finding:
    """Return the part of a finding that is about one member, with the time at which it began there."""
    own = next(condition for condition in facts.evidence.conditions[finding.cause] if node in condition.nodes)
    return replace(finding, nodes=(node,), since_ns=own.since_ns, detail=own.detail, value=own.value)


def _is_lost(nodes: Sequence[str], facts: Facts) -> bool:
    return any(facts.members[node].is_lost for node in nodes if node in facts.members)


def _fit(incident: Incident, effect: Finding, facts: Facts) -> int:
    """Return how well an incident explains an election or an outage; 0 if it does not."""
    rule, outage = RULES[incident.cause], incident.outage
    is_refusal = effect.cause == "writes_stopped"
    if outage is not None and outage.ended_ns is None and outage.is_refused == is_refusal:
        return 5
    if is_refusal:
        return int(rule.disturbs and not rule.is_planned) * (1 + (rule.rank <= RULES["no_space"].rank))
    began_ns, votes = effect.since_ns or facts.now_ns, facts.state.health.votes
    old = [span.leader for span in facts.state.leaderships[-20:] if span.since_ns < began_ns][-1:]
    if old and old[0] in incident.nodes and (rule.scope is Scope.CAUSE or rule.disturbs):
        return 4
    if _is_lost(incident.nodes, facts) and votes is not None and votes.left < votes.quorum:
        return 3
    is_disturbing = rule.disturbs and not rule.is_planned and not (outage is not None and outage.is_refused)
    return 2 if is_disturbing else int(rule.scope is Scope.EFFECT)


def with_proved_outage(incident: Incident, findings: Sequence[Finding], facts: Facts) -> Incident:
    """Return the incident with the longest of the outages that its findings are about."""
    conditions = (condition for finding in findings for condition in facts.evidence.conditions.get(finding.cause, ()))
    keys = {outage_key(condition.outage) for condition in conditions if condition.outage is not None}
    longest, count = incident.outage, incident.outages
    for outage in facts.state.outages[-100:] if keys else ():
        if outage_key(outage) in keys:
            is_longer = longest is None or longest.ended_ns is None or outage.shortest_ns > longest.shortest_ns
            longest = outage if is_longer else longest
            count += outage.ended_ns is not None
    return replace(incident, outage=longest, outages=count)


def with_proved_end(incident: Incident, findings: Sequence[Finding], facts: Facts) -> Incident:
    """Return the incident with the time at which its cause was over. It is resolved when its effects are, too."""
    rule, now_ns = RULES[incident.cause], facts.now_ns
    causes = [
        finding
        for finding in findings
        if finding.cause == incident.cause or RULES[finding.cause].scope is not Scope.EFFECT
    ]
    # A better cause hides this one for a while, but does not end it.
    hidden = (
        condition
        for condition in facts.evidence.conditions.get(incident.cause, ())
        if condition.severity > Severity.NOTICE
    )
    if causes or any(
        set(condition.nodes) & set(incident.nodes) and (condition.since_ns or 0) < now_ns for condition in hidden
    ):
        # The incident can have begun with an effect, while the beginning of its cause is unknown.
        is_dated = all(finding.since_ns is not None for finding in causes if finding.cause == incident.cause)
        return replace(incident, back_ns=None, is_begin_seen=incident.is_begin_seen and is_dated)
    back_ns = incident.back_ns or now_ns
    if findings:
        return replace(incident, back_ns=back_ns)
    restarts = (
        change for change in facts.state.changes if change.kind == "restarted" and change.at_ns >= incident.since_ns
    )
    ending = Ending.RECOVERED
    if rule.is_permanent:
        ending = Ending.EXPIRED
    elif rule.scope is Scope.CAUSE and incident.nodes and facts.state.members.keys().isdisjoint(incident.nodes):
        ending = Ending.REMOVED
    elif rule.scope is Scope.CAUSE and any(change.node in incident.nodes for change in restarts):
        ending = Ending.RESTARTED
    return replace(incident, until_ns=back_ns, back_ns=None, ending=ending)
