"""Groups findings into incidents, once per second.

Whatever makes the cluster degraded or critical belongs to an incident, and one event is one incident. Its cause can
become clearer while it lasts: a process that stopped and one that is cut off look the same until they are back. It is
resolved only when reports show that all is well again, and continues if it comes back soon.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.incidents.proved import (
    TOGETHER_NS,
    find_proved_incident,
    proved_part,
    with_proved_end,
    with_proved_outage,
)
from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.rules.catalog import RULES, root_cause
from helios_desktop.core.cluster.rules.clues import LOST_CLUE, with_clues
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.lost_members import with_votes
from helios_desktop.core.cluster.rules.probable_cause import is_stop_refuted
from helios_desktop.core.cluster.rules.rule import Scope
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Finding, Health, Writes
from helios_desktop.core.model.incident import NOTICEABLE_S, Ending, Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.timestamps import NS

CONTINUES_NS: Final = 120 * NS
"""An incident that comes back within this time continues."""
_EFFECT_NS: Final = 30 * NS
"""An effect belongs to a cause that began or ended within this time."""
_RECONNECT_NS: Final = 35 * NS
"""After this time, a member's own server should be connected again, and has shown whether its process restarted."""
_BRIEF_NS: Final = 10 * NS
"""Packet loss cuts a member off for less than this."""
_FOUND_NS: Final = 4 * NS
"""What seems to begin this soon after the first status can be older."""
_AVERAGE_FADES_NS: Final = 60 * NS
"""For this long after a fault, the average round trips that members publish can still be high."""
_SETTLE_S: Final = (8, 20, 60)
"""How long all must be well until an incident is resolved: the first time, the second time, and from then on."""
_CONDITION_SETTLE_S: Final = 3
_SERIES_RANK: Final = 13
"""Below this rank, a rule can explain several earlier incidents, as a crash loop does."""
_UNEXPLAINED_RANK: Final = 45
"""From this rank on, a rule only describes what is seen, and any cause replaces it."""
_SEVERITIES: Final = {Health.CRITICAL: Severity.CRITICAL, Health.DEGRADED: Severity.WARNING}


def update_incidents(state: ClusterState, facts: Facts, observation: Observation) -> tuple[ClusterState, list[Event]]:
    """Return the state with its incidents, and the events of those that began, changed or ended."""
    if not (state.health.findings or state.open_incidents or state.recent_incidents):
        return state, []
    grouping = _Grouping(state, facts)
    for finding in sorted(
        state.health.findings, key=lambda finding: (_scope(finding.cause) is Scope.EFFECT, _rank(finding.cause))
    ):
        grouping.add(finding)
    before = {incident.key: incident for incident in state.open_incidents}
    known = {incident.key: incident for incident in state.recent_incidents}
    still_open: list[Incident] = []
    ended: list[Incident] = []
    events = []
    for incident in grouping.incidents:
        findings = grouping.findings.get(incident.key, [])
        updated = with_clues(_update(grouping.without_split_off(incident), findings, state, facts), findings, facts)
        old = before.get(incident.key)
        (still_open if updated.until_ns is None else ended).append(updated)
        if updated.until_ns is not None:
            events.append(_event("incident_resolved", updated, observation))
        elif old is None and incident.key not in known:
            events.append(_event(_first_type(updated), updated, observation))
        elif old is None or _gist(old) != _gist(updated):
            is_worse = (old or known[incident.key]).severity < updated.severity
            events.append(_event(_first_type(updated) if is_worse else "incident_changed", updated, observation))
    recent = (
        *(incident for incident in grouping.recent if state.now_ns - (incident.until_ns or 0) <= CONTINUES_NS),
        *ended,
    )
    return replace(state, open_incidents=tuple(still_open), recent_incidents=recent), events


def open_incident_events(state: ClusterState) -> Iterator[Event]:
    """Yield an event for each open incident, as if it had been noticed only now."""
    for incident in state.open_incidents:
        if state.last_tick is not None:
            yield _event(_first_type(incident), incident, state.last_tick)


def _event(event_type: str, incident: Incident, observation: Observation) -> Event:
    return inferred(event_type, incident.node, incident, observation, None)


def _first_type(incident: Incident) -> str:
    return {Severity.CRITICAL: "outage", Severity.WARNING: "incident"}.get(incident.severity, "incident_noted")


def _gist(incident: Incident) -> tuple[object, ...]:
    """Return what needs an event when it changes. If recording stops, the last event is all that is known."""
    is_slow = incident.slow_s >= NOTICEABLE_S
    is_disturbed = incident.outage is not None or incident.saw_outage or incident.unknown_s >= NOTICEABLE_S
    writes = is_slow, is_disturbed and incident.wrote  # either ends "Writes continued"
    what = incident.cause, incident.nodes, incident.severity, incident.is_probable, incident.new_leader
    ended_ns = incident.outage.ended_ns if incident.is_logged and incident.outage else None
    restarts = incident.value if incident.cause == "crash_loop" else None
    return *what, writes, ended_ns, restarts, incident.back_ns is None


def _scope(cause: str) -> Scope:
    return RULES[cause].scope if cause in RULES else Scope.CONDITION  # a checkpoint can name any cause


def _rank(cause: str) -> int:
    return RULES[cause].rank if cause in RULES else _UNEXPLAINED_RANK


def _are_network_symptoms(incident: Incident, finding: Finding) -> bool:
    """Return whether both can come from a network that loses packets, which cuts off now one member, now another."""
    old, new = RULES[incident.cause], RULES[finding.cause]
    is_unsettled = old.disturbs or (new.disturbs and incident.is_probable)
    return old.is_about_network and new.is_about_network and is_unsettled


class _Grouping:
    """Assigns each finding to an incident: an open one, one that was resolved lately, or a new one.

    findings: by the key of their incident, best first
    """

    def __init__(self, state: ClusterState, facts: Facts) -> None:
        self.incidents = list(state.open_incidents)
        self.recent = list(state.recent_incidents)
        self.findings: dict[tuple[str, int], list[Finding]] = {}
        self._facts = facts
        self._homes: dict[str, tuple[str, int]] = {}
        """The incident of each member's best finding."""

    def add(self, finding: Finding) -> None:
        """Assign a finding. Members that were lost at different times belong to different incidents."""
        if _scope(finding.cause) is not Scope.CAUSE or not finding.nodes:
            self._assign(finding, self._find(finding, ""))
            return
        if self._facts.evidence.capabilities.has_hindsight:
            for part in (proved_part(finding, node, self._facts) for node in finding.nodes):
                self._assign(part, self._find(part, ""))
            return
        nodes = sorted(
            finding.nodes, key=lambda node: not any(node in incident.nodes for incident in self._candidates())
        )
        for node in nodes:
            member = self._facts.members.get(node)
            since_ns = member.since_ns if member and member.is_lost and not RULES[finding.cause].is_planned else None
            part = replace(finding, nodes=(node,), since_ns=since_ns or finding.since_ns)
            home = self._homes.get(node) or (self._homes.get(nodes[0]) if since_ns is None else None)
            incident = next((incident for incident in self.incidents if incident.key == home), None) or self._find(
                part, node
            )
            self._homes.setdefault(node, self._assign(part, incident).key)

    def without_split_off(self, incident: Incident) -> Incident:
        """Return the incident without the members that turned out to have another cause."""
        nodes = tuple(node for node in incident.nodes if self._homes.get(node, incident.key) == incident.key)
        return incident if _scope(incident.cause) is not Scope.CAUSE or not nodes else replace(incident, nodes=nodes)

    def _candidates(self) -> list[Incident]:
        recent = [incident for incident in self.recent if incident.ending is not Ending.REMOVED]
        return [*reversed(self.incidents), *reversed(recent)]

    def _find(self, finding: Finding, node: str) -> Incident | None:
        candidates, scope = self._candidates(), _scope(finding.cause)
        if self._facts.evidence.capabilities.has_hindsight:
            return find_proved_incident(finding, [self._with_found(incident) for incident in candidates], self._facts)
        if scope is Scope.CONDITION:
            unexplained = (incident for incident in self.incidents if _scope(incident.cause) is Scope.EFFECT)
            same = next((incident for incident in candidates if incident.cause == finding.cause), None)
            if topic := RULES[finding.cause].topic:
                alike = (
                    incident
                    for incident in self.incidents
                    if incident.cause in RULES and RULES[incident.cause].topic == topic
                )
                same = next(alike, same)
            return same or (next(unexplained, None) if RULES[finding.cause].disturbs else None)
        if scope is Scope.EFFECT or not node:
            return next((incident for incident in candidates if self._explains(incident, finding)), None)
        fitting = [incident for incident in candidates if self._fits(incident, finding)]
        own = (incident for incident in fitting if node in incident.nodes and _scope(incident.cause) is Scope.CAUSE)
        return next(own, None) or next(
            (incident for incident in fitting if self._is_same_event(incident, finding)), None
        )

    def _with_found(self, incident: Incident) -> Incident:
        """Return the incident with the members of its findings, which one that has just begun does not have yet."""
        nodes = {node for finding in self.findings.get(incident.key, ()) for node in finding.nodes}
        return replace(incident, nodes=tuple(sorted({*incident.nodes, *nodes})))

    def _fits(self, incident: Incident, finding: Finding) -> bool:
        """Return False if another member has already given the incident another cause."""
        if not self._continues(incident, finding):
            return False
        best = next(iter(self.findings.get(incident.key, ())), finding)
        is_vague = finding.level is Health.HEALTHY or _rank(finding.cause) >= _UNEXPLAINED_RANK
        is_both = RULES[best.cause].disturbs and RULES[finding.cause].disturbs
        return _scope(incident.cause) is not Scope.CONDITION and (best.cause == finding.cause or is_vague or is_both)

    def _continues(self, incident: Incident, finding: Finding) -> bool:
        """Return whether the finding can belong to an incident whose cause is over: as its return, or its aftermath."""
        over_ns = incident.until_ns or incident.back_ns
        if over_ns is None or incident.cause not in RULES:
            return True
        old, new = RULES[incident.cause], RULES[finding.cause]
        if old.scope is Scope.EFFECT or new.rank < _SERIES_RANK:
            return True
        if old.disturbs and new.disturbs:
            # The symptoms of a bad network take turns. A disk that hung does not hang again if it is only slow.
            is_alike = old is new or (old.is_about_network and new.is_about_network)
            return is_alike or incident.until_ns is None or self._facts.now_ns - over_ns <= _EFFECT_NS
        lost = {node for node, member in self._facts.members.items() if member.is_lost}
        is_lost = not lost.isdisjoint(finding.nodes)
        if is_lost and incident.until_ns is not None and not old.disturbs:
            # Its sentence must be true again: about all its members, and with its cause.
            may_be_same = old is new or (new.rank >= _UNEXPLAINED_RANK and incident.ending is not Ending.RESTARTED)
            return lost.issuperset(incident.nodes) and (may_be_same or old.rank >= _UNEXPLAINED_RANK)
        if old is new:
            return True
        if is_lost:
            return not old.disturbs or self._facts.now_ns - over_ns <= TOGETHER_NS
        return incident.until_ns is None and self._facts.now_ns - over_ns <= _EFFECT_NS

    def _is_same_event(self, incident: Incident, finding: Finding) -> bool:
        now_ns = self._facts.now_ns
        if _scope(incident.cause) is Scope.EFFECT or not incident.nodes:
            within_ns = _EFFECT_NS if RULES[finding.cause].disturbs else TOGETHER_NS
            return (finding.since_ns or now_ns) - (incident.until_ns or now_ns) <= within_ns
        # A member that runs, and is silent for no known reason, suffers from what already disturbs the cluster.
        is_vague = _rank(finding.cause) == _UNEXPLAINED_RANK or (
            finding.is_probable and finding.level is Health.HEALTHY
        )
        is_symptom = is_vague and all(
            self._facts.evidence.is_running(node, incident.since_ns) for node in finding.nodes
        )
        old, new = RULES[incident.cause], RULES[finding.cause]
        if incident.until_ns is None and old.disturbs and (new.disturbs or is_symptom):
            return True
        if incident.until_ns is None and _are_network_symptoms(incident, finding):
            return True
        is_alike = (
            incident.cause == finding.cause or max(map(_rank, (incident.cause, finding.cause))) >= _UNEXPLAINED_RANK
        )
        return (
            is_alike
            and incident.until_ns is None
            and abs((finding.since_ns or now_ns) - incident.since_ns) <= TOGETHER_NS
        )

    def _explains(self, incident: Incident, finding: Finding) -> bool:
        now_ns, rule = self._facts.now_ns, RULES.get(incident.cause)
        if rule is None or (rule.scope is Scope.CONDITION and not rule.disturbs and not rule.is_planned):
            return False
        if now_ns - (incident.until_ns or now_ns) <= _EFFECT_NS and not set(finding.nodes).isdisjoint(incident.nodes):
            return True
        if incident.until_ns is not None:
            may_go_on = rule.scope is Scope.EFFECT or (rule.is_planned and rule.scope is Scope.CAUSE)
            return now_ns - incident.until_ns <= _EFFECT_NS and (may_go_on or rule.is_erratic)
        is_lasting = incident.outage is not None and now_ns - (incident.outage.ended_ns or now_ns) <= TOGETHER_NS
        present = [finding for finding in self.findings.get(incident.key, ()) if finding.level is not Health.HEALTHY]
        is_fresh = not present or any((finding.since_ns or now_ns) >= now_ns - _EFFECT_NS for finding in present)
        is_vague = rule.scope is Scope.EFFECT or rule.is_planned or not incident.nodes
        return rule.disturbs or is_vague or is_lasting or is_fresh or incident.back_ns is not None

    def _assign(self, finding: Finding, incident: Incident | None) -> Incident:
        if incident is None:
            incident = self._begin(finding)
            self.incidents.append(incident)
        elif incident.until_ns is not None:
            self.recent.remove(incident)
            if any(other_incident.subject == incident.subject for other_incident in self.incidents):
                return self._assign(finding, None)
            incident = replace(incident, until_ns=None, ending=None, back_ns=incident.until_ns)
            self.incidents.append(incident)
        self.findings.setdefault(incident.key, []).append(finding)
        return incident

    def _begin(self, finding: Finding) -> Incident:
        state = self._facts.state
        since_ns = min(finding.since_ns or state.now_ns, state.now_ns)
        subject = finding.nodes[0] if finding.nodes and _scope(finding.cause) is Scope.CAUSE else finding.cause
        while any(incident.subject == subject for incident in self.incidents):
            subject += "+"
        return Incident(
            subject=subject,
            cause=finding.cause,
            since_ns=since_ns,
            phrases=finding.phrases,
            severity=Severity.NOTICE,
            is_begin_seen=_is_begin_seen(finding, since_ns, self._facts),
            is_logged=state.has_hindsight,
        )


def _is_begin_seen(finding: Finding, since_ns: int, facts: Facts) -> bool:
    """Return whether it began at `since_ns`: the monitor watched before that, and would have found it earlier."""
    state = facts.state
    if state.has_hindsight:
        return finding.since_ns is not None
    is_loss = any(clue.kind == LOST_CLUE for clue in finding.clues)
    if is_loss and any(not member.is_begin_seen for node, member in facts.members.items() if node in finding.nodes):
        return False
    first_ns = min((spans[0].since_ns for spans in state.role_spans.values() if spans), default=since_ns)
    watched_ns = max([first_ns, *(span.until_ns or 0 for span in state.blind_spans[-1:])])
    if finding.since_ns is None:
        # A rule needs several reports to find a disturbance, so that it is older than its finding.
        is_gradual = RULES[finding.cause].disturbs or finding.cause == "slow_writes"
        return not is_gradual and since_ns >= watched_ns + TOGETHER_NS
    # A lost member is known to have taken part until then.
    return since_ns > first_ns and (is_loss or not watched_ns - NS <= since_ns < watched_ns + _FOUND_NS)


# --- One incident -----------------------------------------------------------------------------------------------------


def _update(incident: Incident, findings: Sequence[Finding], state: ClusterState, facts: Facts) -> Incident:
    """Return the incident as it is now. `until_ns` is set if it is over."""
    if findings:
        incident = _with_cause(incident, findings, facts)
    incident = _with_effects(incident, findings, state)
    if incident.is_logged and incident.cause in RULES:
        return with_proved_end(with_proved_outage(incident, findings, facts), findings, facts)
    is_condition = _scope(incident.cause) is Scope.CONDITION
    if _is_lasting(incident, findings, facts):
        times = incident.times + (incident.back_ns is not None and state.now_ns - incident.back_ns > NS)
        return replace(incident, back_ns=None, times=times)
    nodes = [node for node in incident.nodes if node in state.members]
    rule = RULES.get(incident.cause)
    if rule is None or (incident.nodes and not nodes and rule.scope is not Scope.EFFECT):
        return replace(incident, until_ns=state.now_ns, back_ns=None, ending=Ending.REMOVED)
    can_write = is_condition or incident.outage is None or facts.writes.writes in (Writes.WORKING, Writes.IDLE)
    if not (facts.evidence.valid and can_write and all(rule.can_see(facts, node) for node in nodes)):
        return incident
    back_ns = incident.back_ns or max(state.now_ns - incident.lingers_ns, incident.since_ns)
    if any(
        change.kind == "restarted" and change.node in nodes and change.after_ns > back_ns for change in state.changes
    ):
        back_ns = state.now_ns  # it was down again, too briefly to be seen
    if rule.is_erratic and incident.outage is not None and state.outages:
        back_ns = max(back_ns, state.outages[-1].ended_ns or 0)  # a network that still causes elections is not well
    has_restarted = any(
        change.kind == "restarted" and change.node in nodes and change.at_ns >= incident.since_ns
        for change in state.changes
    )
    times = max(incident.times, 2 if rule.is_erratic and len(nodes) > 1 else 1)  # expect it to come back
    settle_s = _SETTLE_S[min(times, len(_SETTLE_S)) - 1]
    if incident.times == 1 and is_condition:
        settle_s = _CONDITION_SETTLE_S
    is_settled = state.now_ns - back_ns >= settle_s * NS + incident.lingers_ns
    if findings or not is_settled or _awaits_uptime(incident, back_ns, facts):
        return replace(incident, back_ns=back_ns)
    ending = Ending.RESTARTED if has_restarted and not is_condition else Ending.RECOVERED
    if rule.is_permanent:
        ending = Ending.EXPIRED
    if ending is Ending.RESTARTED and incident.cause == "stopped":
        back_ns = _end_of_stop_ns(incident, back_ns, facts)
    return replace(incident, until_ns=max(back_ns, incident.since_ns), back_ns=None, ending=ending)


def _end_of_stop_ns(incident: Incident, back_ns: int, facts: Facts) -> int:
    """Return when the last of its processes started. The monitor needs some seconds more to connect again."""
    observers = (facts.evidence.observers.get(node) for node in incident.nodes)
    starts = [None if observer is None else observer.report.started_ns for observer in observers]
    starts_ns = [back_ns if start is None or start.value <= incident.since_ns else start.value for start in starts]
    ended_ns = max(*starts_ns, (incident.outage and incident.outage.ended_ns) or 0)
    return ended_ns if 0 < back_ns - ended_ns <= _RECONNECT_NS else back_ns


def _is_lasting(incident: Incident, findings: Sequence[Finding], facts: Facts) -> bool:
    """Return whether the cause is still there. Its aftermath only keeps the incident from being resolved."""
    if _scope(incident.cause) is Scope.CONDITION:
        return any(finding.cause == incident.cause for finding in findings)
    causes_ns = [
        finding.since_ns or 0 for finding in findings if finding.cause == incident.cause and not finding.is_probable
    ]
    if incident.back_ns is not None and max(causes_ns, default=0) > incident.back_ns:
        return True  # it happened again, although that is over as well
    present = [finding for finding in findings if finding.level is not Health.HEALTHY]
    if incident.cause != "slow_link" and facts.now_ns - (incident.back_ns or facts.now_ns) <= _AVERAGE_FADES_NS:
        present = [finding for finding in present if finding.cause != "slow_link"]
    is_lost = any(facts.members[node].is_lost for node in incident.nodes if node in facts.members)
    is_loss = not RULES[incident.cause].disturbs and _scope(incident.cause) is Scope.CAUSE and bool(incident.nodes)
    return bool(present) and (not is_loss or is_lost or any(finding.cause == incident.cause for finding in present))


def _awaits_uptime(incident: Incident, back_ns: int, facts: Facts) -> bool:
    """Return whether the next report of a member may show that its process was restarted."""
    is_vague = incident.is_probable or _rank(incident.cause) == _UNEXPLAINED_RANK or incident.cause == "stopped"
    observers = [facts.evidence.observers.get(node) for node in incident.nodes]
    starts = [observer.report.started_ns for observer in observers if observer is not None]
    is_awaited = any(start is not None and start.at_ns < back_ns - 2 * NS for start in starts)
    return is_vague and is_awaited and facts.now_ns - back_ns < _RECONNECT_NS


def _with_cause(incident: Incident, findings: Sequence[Finding], facts: Facts) -> Incident:
    """Return the incident with the best explanation so far."""
    best = next((finding for finding in findings if _is_better(finding, incident, facts)), None)
    severities = [_severity(finding) for finding in findings if not _is_covered(finding, findings)]
    if best is None:
        return replace(incident, severity=max([incident.severity, *severities]))
    rule, is_same = RULES[best.cause], best.cause == incident.cause
    nodes = {node for finding in findings if finding.cause == best.cause for node in finding.nodes}
    was_vague = _rank(incident.cause) == _UNEXPLAINED_RANK or (
        incident.is_probable and not RULES[incident.cause].disturbs
    )
    if rule.scope is not Scope.EFFECT and (is_same or (was_vague and nodes <= set(incident.nodes))):
        nodes |= set(incident.nodes)
    if incident.is_probable and not best.is_probable and set(best.nodes).isdisjoint(incident.nodes):
        # The guess was wrong, for example about which side of a partition was cut off.
        nodes = {
            node
            for finding in findings
            if finding.cause == best.cause and not finding.is_probable
            for node in finding.nodes
        }
    is_certain = is_same and bool(incident.nodes) and not incident.is_probable
    is_milder = is_same and rule.scope is Scope.CAUSE and (best.value or 0) < (incident.value or 0)
    best = replace(best, nodes=tuple(sorted(nodes)), is_probable=best.is_probable and not is_certain)
    best = rule.describe(replace(best, detail=incident.detail, value=incident.value) if is_milder else best)
    if root := root_cause(best.cause, incident.clues):
        # The incident began with its root cause, so it lasted longer than its present cause.
        active, resolved = (f"{phrase.replace('{duration}', '')} after {root.label.lower()}" for phrase in best.phrases)
        best = replace(best, phrases=(active, resolved))
    is_calmed = rule.is_planned and incident.severity is not Severity.CRITICAL
    return replace(
        incident,
        cause=best.cause,
        nodes=best.nodes,
        phrases=best.phrases,
        severity=max(Severity.NOTICE if is_calmed else incident.severity, *severities),
        is_probable=best.is_probable,
        is_planned=rule.is_planned,
        was_leader=incident.was_leader and nodes >= set(incident.nodes),
        detail=best.detail,
        value=best.value,
        lingers_ns=0 if incident.is_logged else best.lingers_ns or rule.lingers_ns,
        # An effect that was seen before its cause has not come back.
        back_ns=incident.back_ns if is_same or _scope(incident.cause) is not Scope.EFFECT else None,
    )


def _is_better(finding: Finding, incident: Incident, facts: Facts) -> bool:
    rank, old_rank = _rank(finding.cause), _rank(incident.cause)
    is_guess = finding.is_probable and finding.level is Health.HEALTHY
    if finding.cause == incident.cause or (is_guess and is_stop_refuted(facts, incident)):
        return True
    if RULES[finding.cause].refutes == incident.cause and not finding.is_probable:
        return set(finding.nodes) <= set(incident.nodes) and not any(
            finding.cause == incident.cause for finding in facts.state.health.findings
        )
    if incident.cause in RULES and RULES[incident.cause].disturbs and (is_guess or _is_too_late(finding, incident)):
        return False  # what was measured explains more
    if _is_passing_cut(finding, incident, facts):
        return False
    if rank < old_rank:
        return not (is_guess and not incident.is_probable and old_rank < _UNEXPLAINED_RANK)
    if _scope(finding.cause) is Scope.EFFECT:
        return False
    if incident.cause == "partitioned" and incident.back_ns is not None and _are_network_symptoms(incident, finding):
        return True  # the member is back, but the network is not well
    if rank == old_rank < _SERIES_RANK:
        # An attempt to repair a member can leave it with another reason not to start.
        return not any(finding.cause == incident.cause for finding in facts.state.health.findings)
    if incident.is_planned:
        # Planned work that takes too long is not planned any more.
        is_present = any(finding.cause == incident.cause for finding in facts.state.health.findings)
        return not is_present and finding.level is not Health.HEALTHY and incident.back_ns is None
    is_lost = any(facts.members[node].is_lost for node in finding.nodes if node in facts.members)
    return incident.is_probable and rank < _UNEXPLAINED_RANK and (is_guess or (is_lost and not finding.is_probable))


def _is_passing_cut(finding: Finding, incident: Incident, facts: Facts) -> bool:
    """Return whether a member is cut off only for a moment, in a network that had already failed for others."""
    if finding.cause != "partitioned" or incident.cause not in RULES or not _are_network_symptoms(incident, finding):
        return False
    is_wider = not set(incident.nodes) <= set(finding.nodes)
    return is_wider and (finding.since_ns or 0) > max(incident.since_ns + TOGETHER_NS, facts.now_ns - _BRIEF_NS)


def _is_too_late(finding: Finding, incident: Incident) -> bool:
    """Return whether a probable disturbance began too late to explain the incident, and is not a worse form of it."""
    old, new = RULES[incident.cause], RULES[finding.cause]
    if not (finding.is_probable and new.disturbs and old.scope is Scope.CAUSE and old.rank < _UNEXPLAINED_RANK):
        return False
    is_alike = new.is_about_network or (not old.is_about_network and set(finding.nodes) >= set(incident.nodes))
    return not is_alike and (finding.since_ns or 0) > incident.since_ns + TOGETHER_NS


def _is_covered(finding: Finding, findings: Sequence[Finding]) -> bool:
    """Return whether planned work explains the finding, so that it needs no alert."""
    return finding.level is not Health.CRITICAL and finding is not findings[0] and RULES[findings[0].cause].is_planned


def _severity(finding: Finding) -> Severity:
    if RULES[finding.cause].is_planned and finding.level is not Health.CRITICAL:
        return Severity.NOTICE
    return finding.severity or _SEVERITIES.get(finding.level, Severity.NOTICE)


def _with_effects(incident: Incident, findings: Sequence[Finding], state: ClusterState) -> Incident:
    """Return the incident with what it has meant for the cluster: the leader, the votes, and writes."""
    health, since_ns = state.health, incident.since_ns - TOGETHER_NS
    if _scope(incident.cause) is Scope.CONDITION and incident.outage is None and len(findings) < 2:
        return replace(incident, wrote=incident.wrote or health.writes is Writes.WORKING)
    is_lasting = any(finding.level is not Health.HEALTHY for finding in findings)
    incident = with_votes(incident, state) if is_lasting else incident
    if is_lasting and state.writes.rises and state.writes.rises[-1].after_ns > incident.since_ns:
        incident = replace(incident, wrote=True)
    led = [span for span in state.leaderships[-20:] if span.since_ns < incident.since_ns]
    led = [span for span in led if (span.elected_ns or 0) < incident.since_ns]  # it may have begun with an election
    if led and led[-1].leader in incident.nodes and (led[-1].until_ns or state.now_ns) >= since_ns:
        incident = replace(incident, was_leader=True)
    has_effect = any(_scope(finding.cause) is Scope.EFFECT for finding in findings)
    # The cause can be found after the change of the leader is no longer a finding.
    is_related = (
        has_effect and not (incident.is_logged and incident.outage and incident.outage.is_refused)
    ) or incident.was_leader
    if is_related and led and health.leader not in (None, led[-1].leader) and _scope(incident.cause) is Scope.CAUSE:
        incident = replace(incident, new_leader=None if incident.is_planned else incident.new_leader or health.leader)
    return incident if incident.is_logged else _with_outage(incident, state, has_effect=has_effect)


def _with_outage(incident: Incident, state: ClusterState, *, has_effect: bool) -> Incident:
    outage = incident.outage
    if has_effect or (outage is not None and outage.ended_ns is None):
        own = [outage for outage in state.outages[-100:] if (outage.ended_ns or state.now_ns) >= incident.since_ns]
        outage = max(own, key=lambda outage: (outage.ended_ns is None, outage.weight), default=outage)
        incident = replace(incident, outage=outage, outages=max(incident.outages, len(own)))
    restarted = {
        change.node for change in state.changes if change.kind == "restarted" and change.at_ns >= incident.since_ns
    }
    if outage is not None and not outage.is_proved and incident.nodes and restarted.issuperset(incident.nodes):
        incident = replace(incident, outage=replace(outage, is_proved=True))  # the others were not running
    return incident
