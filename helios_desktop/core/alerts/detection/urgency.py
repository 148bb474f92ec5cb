"""Decide which problems in an incident warrant a notification. See `docs/explanation/incidents.md`."""

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.alerts.alert import AlertProblem
from helios_desktop.core.diagnosis.incidents.faults import FOR_S, covered_ns, is_pattern, runs
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.diagnosis.rules.consensus import no_quorum_seen, silent_quorum
from helios_desktop.core.diagnosis.rules.rule import HEALTH, Scope
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import FindingSpan
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.outage import Outage
from helios_protocol.timestamps import NS, EpochNs

SLOW_FOR_S: Final = 60
"""Total seconds of slowness that trigger an alert, counted over a sliding window twice this long.

Shorter periods are ignored, because cloud disks routinely stall for a few seconds.
"""
_FAILING_FOR_S: Final = 15
"""Seconds of slowness that trigger an alert if writes have also failed during the incident.

Replaces `SLOW_FOR_S`, unless the incident has another problem to alert on, such as a lost member. The value is about
twice etcd's 7 s request timeout.
"""
_MAX_REPEATS: Final = 2
"""Maximum number of notifications for the same non-critical problem within an incident."""
_SLOW: Final = "slow"
_LOST: Final = "lost"
_NETWORK: Final = "network"
PAST_OUTAGE: Final = "past outage"
_QUORUM_CAUSES: Final = frozenset({silent_quorum.RULE.name, no_quorum_seen.RULE.name})
"""Rules that infer an outage from missing members. They fire at about the time that those members' alert is due."""


class Urgency(NamedTuple):
    """An incident's problems and their severity as of the last evaluation tick.

    Attributes:
        severity: The highest severity that has persisted long enough to trigger a notification, or NOTICE if none has.
        due: Problems that have persisted long enough to trigger a notification.
        named: `due`, plus any other problems that a notification sent now would mention. Once mentioned, a problem
            needs no separate notification.
    """

    severity: Severity
    due: frozenset[AlertProblem]
    named: frozenset[AlertProblem]


def find_urgency(incident: Incident, now_ns: EpochNs) -> Urgency:
    """Return the problems in an incident that warrant a notification, and their severity.

    Args:
        incident: An open incident.
        now_ns: Cutoff for ongoing problems, normally the exact time of the last evaluation tick. Problems last detected
            before the cutoff are ignored, except for outages that were never announced.
    """
    troubles = _spans_by_problem(incident)
    slow_for_s = _FAILING_FOR_S if incident.has_failed_writes and len(troubles) == 1 else SLOW_FOR_S
    troubles = {name: spans for name, spans in troubles.items() if _is_current(spans, now_ns)}

    severity, due, named = _slowness(troubles.pop(_SLOW, []), slow_for_s, now_ns)
    for name, spans in troubles.items():
        if name == _NETWORK:  # links flap constantly under packet loss
            problem = AlertProblem(name)
            is_sustained = _is_sustained(spans)
        else:
            *earlier_runs, last_run = runs(spans)
            earlier_runs = [run for run in earlier_runs if not _has_ended_in_sleep(run[-1], incident)]
            occurrence = min(1 + sum(map(_is_sustained, earlier_runs)), _MAX_REPEATS)
            is_sustained = _is_sustained(spans if occurrence == 1 else last_run)
            # An earlier blip may have been mentioned alongside another problem. That must not suppress this loss.
            if any(span.severity is Severity.CRITICAL for span in last_run):
                occurrence += len(earlier_runs)
            elif earlier_runs:
                occurrence += 1
            problem = AlertProblem(name, occurrence)

        if is_sustained:
            severity = max(severity, _severity(spans))
            due |= {problem}
        named |= {problem}

    if outage_count := sum(outage.is_serious for outage in unalerted_outages(incident)):
        past_outage = AlertProblem(PAST_OUTAGE, outage_count)
        return Urgency(Severity.CRITICAL, due | {past_outage}, named | {past_outage})
    return Urgency(severity, due, named)


def named_severity(incident: Incident, now_ns: EpochNs) -> Severity:
    """Return the minimum severity of a notification that is sent at `now_ns`, the cutoff of `find_urgency`.

    A notification about lost members also says that they leave no quorum. As a warning, it would be repeated as
    critical a moment later.
    """
    spans = [span for span in incident.spans if span.cause in _QUORUM_CAUSES and span.severity is Severity.CRITICAL]
    return Severity.CRITICAL if _is_current(spans, now_ns) else Severity.NOTICE


def is_held_back(cause: str, severity: Severity | None) -> bool:
    """Return whether a finding is a suspected outage that alerts do not mention until it becomes critical."""
    return cause in _QUORUM_CAUSES and severity is Severity.WARNING


def _has_ended_in_sleep(span: FindingSpan, incident: Incident) -> bool:
    """Return whether a span's end is hidden by a sleep, so that a later span may be the same occurrence."""
    return not span.is_end_seen and bool(incident.sleeps_during(span.last_ns, None))


def unalerted_outages(incident: Incident) -> list[Outage]:
    """Return the incident's outages that ended without triggering a critical alert, except for possible pauses.

    Even a long outage triggers no alert at the time if the evidence for it, such as the members' uptimes or the commit
    index, only arrives afterwards.
    """
    critical = [span for span in incident.spans if span.severity is Severity.CRITICAL]
    outages = []
    for outage in incident.outages:
        if not outage.is_harmful or outage.ended_ns is None:
            continue
        spans = [
            span for span in critical if outage.began_ns.earliest <= span.last_ns and span.found_ns <= outage.ended_ns
        ]
        if not _is_sustained(spans):
            outages.append(outage)
    return outages


def may_continue(incident: Incident, announced: Collection[str]) -> bool:
    """Return whether an incident could belong to an alert that was sent before monitoring restarted.

    The incident must be more severe than NOTICE. If its only problem is slowness, the earlier alert must also have
    reported slowness.

    Args:
        incident: An open incident.
        announced: Names of the problems that the earlier alert reported.
    """
    is_hiccup = set(_spans_by_problem(incident)) == {_SLOW} and _SLOW not in announced
    return incident.severity > Severity.NOTICE and not is_hiccup


def _slowness(spans: Sequence[FindingSpan], for_s: int, now_ns: int) -> Urgency:
    """Decide whether the cluster or its members have been slow for long enough to trigger a notification.

    Args:
        spans: The periods in which a rule reported the cluster or a member as slow.
        for_s: Seconds that the spans must cover together, within a sliding window twice this long.
        now_ns: The end of the window, normally the time of the last evaluation tick.

    Returns:
        NOTICE with no problems if the threshold is not reached. Otherwise, the problem "slow" is due, and each member
        that is still slow is mentioned, as in "slow n1". A member's problem is itself due once that member alone has
        been slow for `SLOW_FOR_S`.
    """
    if not _is_slow_for(spans, for_s, now_ns):
        return Urgency(Severity.NOTICE, frozenset(), frozenset())

    due = {AlertProblem(_SLOW)}
    named = {AlertProblem(_SLOW)}
    slow_nodes = {span.node for span in spans if span.node and span.last_ns >= now_ns}
    for node in slow_nodes:
        problem = AlertProblem(f"{_SLOW} {node}")
        named.add(problem)
        if _is_slow_for([span for span in spans if span.node == node], SLOW_FOR_S, now_ns):
            due.add(problem)
    return Urgency(_severity(spans), frozenset(due), frozenset(named))


def _spans_by_problem(incident: Incident) -> dict[str, list[FindingSpan]]:
    troubles: dict[str, list[FindingSpan]] = {}
    for span in incident.spans:
        if span.severity > Severity.NOTICE and span.cause in RULES and not is_held_back(span.cause, span.severity):
            troubles.setdefault(_problem_name(span), []).append(span)

    # The notification for a recurring fault, such as a crash loop, covers all further losses of the same member.
    for span in incident.spans:
        if span.is_lasting and is_pattern(span):
            troubles.pop(f"{_LOST} {span.node}", None)
    return troubles


def _problem_name(span: FindingSpan) -> str:
    rule = RULES[span.cause]
    if rule.is_permanent or rule.is_pattern or (span.severity is Severity.CRITICAL and rule.scope is Scope.CAUSE):
        return rule.name
    if "stopped" in rule.explains:  # a member that cannot start is more serious than one that is merely down
        return f"{rule.name} {span.node}"
    if span.is_lost:
        return f"{_LOST} {span.node}"
    if rule.is_slowness:
        return _SLOW
    if rule.scope is Scope.EFFECT:
        return rule.name if rule.has_own_row else "outage"
    if rule.is_about_network:
        return _NETWORK
    if rule.incident_topic == HEALTH:
        return f"{rule.name} {span.node}"
    return f"{rule.incident_topic} {span.node}"


def _is_current(spans: Sequence[FindingSpan], now_ns: int) -> bool:
    return any(span.last_ns >= now_ns for span in spans)


def _severity(spans: Sequence[FindingSpan]) -> Severity:
    is_critical = _is_sustained([span for span in spans if span.severity is Severity.CRITICAL])
    return Severity.CRITICAL if is_critical else Severity.WARNING


def _is_sustained(spans: Sequence[FindingSpan]) -> bool:
    """Return whether a problem has lasted long enough to alert on.

    `spans` are the periods in which the problem was detected. Their durations are summed per node, and at least one
    total must reach `FOR_S`.
    """
    nodes = {span.node for span in spans}
    return any(sum(span.held_s for span in spans if span.node == node) >= FOR_S for node in nodes)


def _is_slow_for(spans: Sequence[FindingSpan], for_s: int, now_ns: int) -> bool:
    """Return whether the periods of slowness cover at least half of the last `2 * for_s` seconds."""
    first_ns = now_ns - 2 * for_s * NS
    periods = ((max(first_ns, span.last_ns - round(span.held_s * NS)), span.until_ns) for span in spans)
    return covered_ns(periods) >= for_s * NS
