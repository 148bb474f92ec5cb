"""Decides what in an incident is worth waking somebody up for. `docs/explanation/incidents.md` says it for users."""

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.alerts.alert import Trouble
from helios_desktop.core.cluster.incidents.faults import FOR_S, covered_ns, runs
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import HEALTH, Scope
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident, Span
from helios_protocol.timestamps import NS, EpochNs

SLOW_FOR_S: Final = 60
"""Mere slowness must fill this much of twice that time. Cloud disks stall for seconds on any ordinary day."""
_FAILING_FOR_S: Final = 15
"""The same if writes fail, and no other trouble explains that. Our choice: twice etcd's request timeout of 7 s."""
_MAX_REPEATS: Final = 2
"""Within an incident, the same trouble is announced at most this often, unless it is critical."""
_SLOW: Final = "slow"
_NETWORK: Final = "network"
PAST_OUTAGE: Final = "past outage"


class Urgency(NamedTuple):
    """The trouble of an incident that was found at the last tick.

    Attributes:
        severity: The highest severity that has lasted long enough; NOTICE if none has.
        due: The troubles that have lasted long enough for a notification.
        named: `due`, and the other troubles that a notification would mention now. A trouble that was mentioned needs
            no notification of its own.
    """

    severity: Severity
    due: frozenset[Trouble]
    named: frozenset[Trouble]


def find_urgency(incident: Incident, now_ns: EpochNs) -> Urgency:
    """Return the troubles of an incident that call for a notification, and their severity.

    Args:
        incident: An open incident.
        now_ns: The exact time of the last tick. A trouble counts only if its rule fired at that tick, except for past
            outages that were not announced.
    """
    troubles = _troubles(incident)
    slow_for_s = _FAILING_FOR_S if incident.has_failed_writes and len(troubles) == 1 else SLOW_FOR_S
    troubles = {name: spans for name, spans in troubles.items() if _is_current(spans, now_ns)}
    severity, due, named = _slowness(troubles.pop(_SLOW, []), slow_for_s, now_ns)
    for name, spans in troubles.items():
        if name == _NETWORK:  # links fail and recover all the time if packets are lost
            trouble = Trouble(name)
            has_lasted = _has_lasted(spans)
        else:
            *earlier, last = runs(spans)
            times = min(1 + sum(map(_has_lasted, earlier)), _MAX_REPEATS)
            has_lasted = _has_lasted(spans if times == 1 else last)
            # An earlier blip may have been mentioned beside other trouble, which must not mute this loss.
            is_critical = any(span.severity is Severity.CRITICAL for span in last)
            trouble = Trouble(name, times + (len(earlier) if is_critical else bool(earlier)))
        if has_lasted:
            severity = max(severity, _severity(spans))
            due = due | {trouble}
        named |= {trouble}
    if missed := _unannounced_outages(incident):
        return Urgency(Severity.CRITICAL, due | {Trouble(PAST_OUTAGE, missed)}, named | {Trouble(PAST_OUTAGE, missed)})
    return Urgency(severity, due, named)


def _unannounced_outages(incident: Incident) -> int:
    """Return how many serious outages were only proved when they were over, by uptimes or by the commit index."""
    critical = [span for span in incident.spans if span.severity is Severity.CRITICAL]
    return sum(
        not _has_lasted([span for span in critical if outage.began_ns[0] <= span.last_ns and span.found_ns <= end_ns])
        for outage in incident.outages
        if outage.is_serious and (end_ns := outage.ended_ns) is not None
    )


def may_continue(incident: Incident, announced: Collection[str]) -> bool:
    """Return whether an incident may be the continuation of an alert that an earlier monitoring run has sent.

    Any incident above NOTICE qualifies, except one with only slowness if the alert did not announce slowness.

    Args:
        incident: An open incident.
        announced: The `Notification.troubles` of the earlier alert.
    """
    is_hiccup = set(_troubles(incident)) == {_SLOW} and _SLOW not in announced
    return incident.severity > Severity.NOTICE and not is_hiccup


def _slowness(spans: Sequence[Span], for_s: int, now_ns: int) -> Urgency:
    """Return the urgency of slowness: that of the cluster as a whole, and that of each further member."""
    if not _is_slow_for(spans, for_s, now_ns):
        return Urgency(Severity.NOTICE, frozenset(), frozenset())
    nodes = {span.node for span in spans if span.node and span.last_ns >= now_ns}
    members = {f"{_SLOW} {node}": [span for span in spans if span.node == node] for node in nodes}
    due = (name for name, own in members.items() if _is_slow_for(own, SLOW_FOR_S, now_ns))
    return Urgency(_severity(spans), frozenset(map(Trouble, (_SLOW, *due))), frozenset(map(Trouble, (_SLOW, *members))))


def _troubles(incident: Incident) -> dict[str, list[Span]]:
    troubles: dict[str, list[Span]] = {}
    for span in incident.spans:
        if span.severity > Severity.NOTICE and span.cause in RULES:
            troubles.setdefault(_trouble(span), []).append(span)
    return troubles


def _trouble(span: Span) -> str:
    rule = RULES[span.cause]
    if rule.is_permanent or (span.severity is Severity.CRITICAL and rule.scope is Scope.CAUSE):
        return rule.name
    if "stopped" in rule.explains:  # a member that cannot run is worse news than a member that is down
        return f"{rule.name} {span.node}"
    if span.is_lost:
        return f"lost {span.node}"
    if rule.is_slowness:
        return _SLOW
    if rule.scope is Scope.EFFECT:
        return "outage"
    topic = rule.incident_topic
    return _NETWORK if rule.is_about_network else f"{rule.name if topic == HEALTH else topic} {span.node}"


def _is_current(spans: Sequence[Span], now_ns: int) -> bool:
    return any(span.last_ns >= now_ns for span in spans)


def _severity(spans: Sequence[Span]) -> Severity:
    is_critical = _has_lasted([span for span in spans if span.severity is Severity.CRITICAL])
    return Severity.CRITICAL if is_critical else Severity.WARNING


def _has_lasted(spans: Sequence[Span]) -> bool:
    nodes = {span.node for span in spans}
    return any(sum(span.held_s for span in spans if span.node == node) >= FOR_S for node in nodes)


def _is_slow_for(spans: Sequence[Span], for_s: int, now_ns: int) -> bool:
    first_ns = now_ns - 2 * for_s * NS
    observed = ((max(first_ns, span.last_ns - round(span.held_s * NS)), span.until_ns) for span in spans)
    return covered_ns(observed) >= for_s * NS
