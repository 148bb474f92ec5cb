"""What changed in a cluster between two points in time.

`known_facts` turns a state into facts; stale facts are left out. `difference` compares the facts of two states. A fact
that is known at only one of the times is reported as unknown, not as a change. Latency and lag always fluctuate: only a
difference that is larger than noise counts as a change.
"""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.health.replication import HIGH_LAG
from helios_desktop.core.cluster.history.roles import kept_since_ns, leaderless_ns, unknown_ns
from helios_desktop.core.cluster.state import (
    STALE_AFTER_NS,
    ClusterState,
    LeadershipSpan,
    NodeState,
    ObserverState,
    observers_by_node,
)
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import LOST, MemberHealth, Writes
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.messages import Stats
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.report import Role

_LATENCY_VALID_NS: Final = 2 * STALE_AFTER_NS
"""Latency is reported less often than the status."""
LATENCY_RATIO: Final = 1.5
"""Percentiles are over the last hundred RPCs, and the lower ones vary by less than this."""
TAIL_RATIO: Final = 2.0
"""The same for p99, which is the second slowest RPC. The slowest one alone says nothing."""
MIN_LATENCY_CHANGE_MS: Final = 0.1
MIN_LAG_CHANGE: Final = 10
_SAME_PERIOD_NS: Final = 500_000_000
"""The statuses from which a lag is computed can be this far apart."""
_UPTIME_TOLERANCE_NS: Final = 1_500_000_000
"""Uptimes are rounded to seconds, so a smaller step back means nothing."""


class FactKind(StrEnum):
    """What a fact is about, most important first. The values are part of the JSON output."""

    INCIDENT = "incident"
    LEADER = "leader"
    WRITES = "writes"
    ROLE = "role"
    MEMBER = "member"
    RESTART = "restart"
    CRASHES = "crashes"
    TERM = "term"
    LAG = "lag"
    LATENCY = "latency"
    CONNECTION = "connection"
    COMMIT_INDEX = "commit_index"
    APPLIED_INDEX = "last_applied"
    SNAPSHOT = "snapshot"
    METRIC = "metric"


class ProcessRun(Struct, frozen=True, gc=False):
    """One run of a node's process: its uptime when that was reported, and the number of the session."""

    uptime_ns: int
    session: int | None = None


Value = bool | int | float | str | Stats | ProcessRun | None
"""None means that there is none: no leader, not a member, no snapshot yet. For what is unknown there is no fact."""


class FactKey(Struct, frozen=True, gc=False, order=True):
    """Identifies a fact. `node` is "" for the cluster; `name` distinguishes several facts of one kind."""

    kind: FactKind
    node: str = ""
    name: str = ""


class Fact(Struct, frozen=True, gc=False):
    """A value, and when it was reported. `at_ns` is 0 for a fact that does not exist.

    severity: of an incident
    """

    value: Value
    at_ns: int
    severity: Severity = Severity.NOTICE


class FactSet(Struct, frozen=True, gc=False):
    """The known facts about a cluster at one point in time. Stale facts are left out.

    complete: kinds and nodes ("" for all) whose facts are complete, so that a missing one does not exist
    """

    facts: Mapping[FactKey, Fact]
    complete: frozenset[tuple[FactKind, str]]

    def get(self, key: FactKey) -> Fact | None:
        """Return the fact; None if it is unknown."""
        found = self.facts.get(key)
        if found is None and ((key.kind, key.node) in self.complete or (key.kind, "") in self.complete):
            return _ABSENT
        return found


_ABSENT: Final = Fact(None, 0)


def is_old(fact: Fact, now_ns: int) -> bool:
    """Return whether the fact was reported more than two status periods ago."""
    return now_ns - fact.at_ns > STALE_AFTER_NS


def has_data(state: ClusterState) -> bool:
    """Return whether the cluster is known, and at least one server is sending its status."""
    return bool(state.members or state.leaderships) and not (
        state.blind_spans and state.blind_spans[-1].until_ns is None
    )


def known_facts(state: ClusterState) -> FactSet:
    """Return all facts that are known at `state.now_ns`."""
    facts = dict(_connection_facts(state))
    complete = {(FactKind.CONNECTION, "")}
    if has_data(state):
        facts.update(_cluster_facts(state))
        complete.add((FactKind.INCIDENT, ""))
        if state.members:
            complete.add((FactKind.MEMBER, ""))
        observers = observers_by_node(state.observers.values())
        for node in state.nodes.values():
            member = state.health.members.get(node.id, MemberHealth(node.id))
            facts.update(_node_facts(state, node, member, state.now_ns))
            observer = observers.get(node.id)
            if observer is not None and not observer.is_stale and not node.is_stale:
                facts.update(_process_facts(node, observer))
                if observer.report.metrics is not None and observer.report.metrics.value.is_complete:
                    complete.add((FactKind.METRIC, node.id))
    return FactSet(facts, frozenset(complete))


def _connection_facts(state: ClusterState) -> Iterator[tuple[FactKey, Fact]]:
    for observer in state.observers.values():
        if observer.phase is not Phase.IDLE:
            yield FactKey(FactKind.CONNECTION, name=observer.name), Fact(observer.phase.value, observer.since_ns or 0)


def _cluster_facts(state: ClusterState) -> Iterator[tuple[FactKey, Fact]]:
    now_ns, health = state.now_ns, state.health
    for member in state.members:
        yield FactKey(FactKind.MEMBER, member), Fact(True, now_ns)
    for incident in state.open_incidents:
        key = FactKey(FactKind.INCIDENT, ", ".join(incident.nodes), incident.cause)
        yield key, Fact(True, incident.since_ns, incident.severity)
    if health.leader is not None or health.has_leader is False:
        yield FactKey(FactKind.LEADER), Fact(health.leader, health.leader_since_ns or now_ns)
    if health.term is not None:
        yield FactKey(FactKind.TERM), Fact(health.term, now_ns)
    if health.writes is not Writes.UNKNOWN:
        yield FactKey(FactKind.WRITES), Fact(health.writes.value, now_ns)


def _node_facts(
    state: ClusterState, node: NodeState, member: MemberHealth, now_ns: int
) -> Iterator[tuple[FactKey, Fact]]:
    is_lost = member.is_lost
    reported_ns = (member.reason and member.reason.at_ns) or now_ns
    if is_lost:
        yield FactKey(FactKind.ROLE, node.id), Fact(member.reachability.value, reported_ns)
    elif member.role is not Role.UNKNOWN:
        yield FactKey(FactKind.ROLE, node.id), Fact(state.role_text(member.role), reported_ns)
    if not node.is_stale:
        own_report_ns = node.reported_ns or now_ns
        for kind, index in ((FactKind.COMMIT_INDEX, node.commit_index), (FactKind.APPLIED_INDEX, node.last_applied)):
            if index is not None:
                yield FactKey(kind, node.id), Fact(index, own_report_ns)
        if node.snapshot is not None:
            yield FactKey(FactKind.SNAPSHOT, node.id), Fact(node.snapshot.value.index, node.snapshot.at_ns)
    if node.lag is not None and node.lag_ns is not None and not is_lost and now_ns - node.lag_ns <= STALE_AFTER_NS:
        yield FactKey(FactKind.LAG, node.id), Fact(node.lag, node.lag_ns)
    if (
        node.latency is not None
        and node.latency_ns is not None
        and not is_lost
        and now_ns - node.latency_ns <= _LATENCY_VALID_NS
    ):
        yield FactKey(FactKind.LATENCY, node.id), Fact(node.latency, node.latency_ns)


def _process_facts(node: NodeState, observer: ObserverState) -> Iterator[tuple[FactKey, Fact]]:
    """Yield what only the node's own server reports."""
    if observer.report.uptime is not None and node.uptime_ns is not None:
        run = ProcessRun(node.uptime_ns, observer.report.uptime.value.total_sessions)
        yield FactKey(FactKind.RESTART, node.id), Fact(run, observer.report.uptime.at_ns)
        statistics = observer.report.uptime.value.statistics
        if statistics is not None and statistics.total_crashes is not None:
            yield FactKey(FactKind.CRASHES, node.id), Fact(statistics.total_crashes, observer.report.uptime.at_ns)
    if observer.report.metrics is not None:
        for name, metric in observer.report.metrics.value.metrics.items():
            yield FactKey(FactKind.METRIC, node.id, name), Fact(metric.value, observer.report.metrics.at_ns)


# --- Differences ------------------------------------------------------------------------------------------------------

_ALWAYS_CHANGING: Final = frozenset(
    {FactKind.COMMIT_INDEX, FactKind.APPLIED_INDEX, FactKind.LAG, FactKind.METRIC, FactKind.SNAPSHOT}
)
"""These facts keep changing in a healthy cluster."""
_MEASURED_BY_LEADER: Final = frozenset({FactKind.LAG, FactKind.LATENCY})
"""Only a leader measures these, for its followers."""
_RARELY_REPORTED: Final = frozenset({FactKind.RESTART, FactKind.CRASHES})
"""These are reported once per minute or less often."""
_ORDER: Final = {kind: position for position, kind in enumerate(FactKind)}


class FactChange(Struct, frozen=True, gc=False):
    """A fact that is different at the second point in time."""

    key: FactKey
    before: Fact
    after: Fact

    @property
    def passed_ns(self) -> int:
        """The time between the two reports, to compute how fast a counter rose."""
        return self.after.at_ns - self.before.at_ns

    @property
    def severity(self) -> Severity:
        """How severe the new value is."""
        match self.key.kind, self.after.value:
            case FactKind.INCIDENT, _:
                return self.after.severity
            case (FactKind.LEADER, None) | (FactKind.WRITES, Writes.STOPPED) | (FactKind.CRASHES, _):
                return Severity.CRITICAL
            case FactKind.ROLE, str(role) if role in LOST:
                return Severity.CRITICAL
            case (FactKind.RESTART, _) | (FactKind.WRITES, Writes.SLOW):
                return Severity.WARNING
            case FactKind.CONNECTION, Phase.BACKOFF | Phase.REJECTED:
                return Severity.WARNING
            case FactKind.LAG, int(lag) if lag >= HIGH_LAG:
                return Severity.WARNING
            case FactKind.LATENCY, Stats() as stats if _is_slower(self.before.value, stats):
                return Severity.WARNING
            case kind, _:
                return Severity.INFO if kind in _ALWAYS_CHANGING else Severity.NOTICE


class UnknownFacts(Struct, frozen=True, gc=False):
    """What is unknown at one of the two points in time.

    node:             "" for the cluster
    kinds:            empty if no server was sending a status
    is_missing_first: whether it is unknown at the earlier time
    """

    node: str
    kinds: tuple[FactKind, ...]
    is_missing_first: bool


class LeadershipSummary(Struct, frozen=True, gc=False):
    """Statistics about the leaders between the two points in time.

    elections:     how often a leader was elected, including the same node in a later term
    leaderless_ns: how long there was no leader, at least
    unknown_ns:    how long no server sent a status
    is_complete:   False if the state does not reach back to the first point in time, so that these can be too low
    outages:       the times without a leader
    """

    elections: int = 0
    leaderless_ns: int = 0
    unknown_ns: int = 0
    is_complete: bool = True
    outages: tuple[Outage, ...] = ()


class Difference(Struct, frozen=True, gc=False):
    """The result of a comparison. `same` lists what is known at both points in time and did not change."""

    since_ns: int
    until_ns: int
    changes: tuple[FactChange, ...] = ()
    unknown: tuple[UnknownFacts, ...] = ()
    same: tuple[FactKind, ...] = ()
    leadership: LeadershipSummary = LeadershipSummary()


def difference(before: ClusterState, after: ClusterState) -> Difference:
    """Compare a state with a later one of the same cluster."""
    first, last = known_facts(before), known_facts(after)
    leadership = _leadership_summary(before, after)
    keys = _comparable(first, last)
    pairs = [(key, old, new) for key in keys if (old := first.get(key)) and (new := last.get(key))]
    min_lag = _lag_noise(before, after)
    changes = [
        FactChange(key, old, new)
        for key, old, new in pairs
        if _has_changed(key.kind, old, new, before.now_ns, min_lag)
        or (key.kind is FactKind.LEADER and leadership.elections)
    ]
    unsettled = {change.key.kind for change in changes}
    # A node that has just restarted may not have reported its new uptime yet.
    unsettled |= {key.kind for key, _old, new in pairs if key.kind in _RARELY_REPORTED and is_old(new, after.now_ns)}
    return Difference(
        before.now_ns,
        after.now_ns,
        tuple(sorted(changes, key=_sort_key)),
        tuple(_unknown_facts(before, after, first, last, keys)),
        tuple(sorted({key.kind for key, _old, _new in pairs} - unsettled, key=_ORDER.__getitem__)),
        leadership,
    )


def _comparable(first: FactSet, last: FactSet) -> list[FactKey]:
    """Return the keys of all facts to compare.

    For an added or removed node, that is only its membership. Lag and latency of a leader are left out.
    """
    keys = sorted(first.facts.keys() | last.facts.keys())
    leaders = [fact.value for side in (first, last) if (fact := side.get(FactKey(FactKind.LEADER))) is not None]
    moved = {
        key.node
        for key in keys
        if key.kind is FactKind.MEMBER
        if (old := first.get(key)) and (new := last.get(key)) and old.value != new.value
    }
    return [
        key
        for key in keys
        if (key.kind is FactKind.MEMBER or key.node not in moved)
        and not (key.kind in _MEASURED_BY_LEADER and key.node in leaders)
    ]


def _has_changed(kind: FactKind, old: Fact, new: Fact, since_ns: int, min_lag: float) -> bool:
    match old.value, new.value:
        case ProcessRun() as run, ProcessRun() as later:
            return _has_restarted(run, later, new.at_ns, since_ns)
        case Stats() as stats, Stats() as later_stats:
            return _is_beyond_noise(stats, later_stats)
        case int(lag), int(later_lag) if kind is FactKind.LAG:
            return abs(later_lag - lag) >= min_lag
        case value, other:
            return value != other


def _has_restarted(old: ProcessRun, new: ProcessRun, reported_ns: int, since_ns: int) -> bool:
    if old.session is not None and new.session is not None:
        return new.session != old.session
    # The uptime does not rise while the node's machine is suspended, so it only shows a restart if it is too low.
    return reported_ns - new.uptime_ns > since_ns + _UPTIME_TOLERANCE_NS or (
        new.uptime_ns < old.uptime_ns - _UPTIME_TOLERANCE_NS
    )


def _is_slower(old: Value, new: Stats) -> bool:
    """Return whether the median rose; the average if a median is unknown."""
    if not isinstance(old, Stats):
        return False
    was, now = old.p50_value_ms, new.p50_value_ms
    return new.avg_value_ms > old.avg_value_ms if was is None or now is None else now > was


def _is_beyond_noise(old: Stats, new: Stats) -> bool:
    percentiles = (
        (old.p50_value_ms, new.p50_value_ms, LATENCY_RATIO),
        (old.p90_value_ms, new.p90_value_ms, LATENCY_RATIO),
        (old.p99_value_ms, new.p99_value_ms, TAIL_RATIO),
    )
    known_pairs = [(was, now, ratio) for was, now, ratio in percentiles if was is not None and now is not None]
    return any(
        abs(now - was) >= MIN_LATENCY_CHANGE_MS and max(was, now) >= ratio * min(was, now)
        for was, now, ratio in known_pairs or [(old.avg_value_ms, new.avg_value_ms, LATENCY_RATIO)]
    )


def _lag_noise(before: ClusterState, after: ClusterState) -> float:
    """Return the lag that a healthy follower seems to have, as its status and the leader's are not simultaneous."""
    passed_ns = after.now_ns - before.now_ns
    first, last = (max((node.commit_index or 0 for node in one.nodes.values()), default=0) for one in (before, after))
    if not first or passed_ns <= 0:
        return MIN_LAG_CHANGE
    return max(MIN_LAG_CHANGE, (last - first) / passed_ns * _SAME_PERIOD_NS)


def _leadership_summary(before: ClusterState, after: ClusterState) -> LeadershipSummary:
    since_ns, until_ns = before.now_ns, after.now_ns
    spans = after.leaderships
    # An election can have been missed while there was no data. Another leader or term still proves it.
    elections = sum(
        since_ns < span.since_ns <= until_ns and (span.elected_ns is not None or _is_other_leadership(previous, span))
        for previous, span in zip((None, *spans), spans, strict=False)
    )
    first_ns = kept_since_ns(after) or (spans[0].since_ns if spans else since_ns)
    return LeadershipSummary(
        elections,
        leaderless_ns(after, since_ns, until_ns),
        unknown_ns(after, since_ns, until_ns),
        is_complete=first_ns <= since_ns,
        outages=tuple(
            outage
            for outage in after.outages
            if outage.is_leaderless and outage.is_proved and (outage.ended_ns is None or outage.ended_ns > since_ns)
        ),
    )


def _is_other_leadership(previous: LeadershipSpan | None, span: LeadershipSpan) -> bool:
    if previous is None:
        return False
    return previous.leader != span.leader or (None not in (previous.term, span.term) and previous.term != span.term)


def _unknown_facts(
    before: ClusterState, after: ClusterState, first: FactSet, last: FactSet, keys: list[FactKey]
) -> Iterator[UnknownFacts]:
    for one, other, state, is_missing_first in ((first, last, before, True), (last, first, after, False)):
        missing: dict[str, set[FactKind]] = {}
        for key in keys:
            if one.get(key) is None and other.get(key) is not None:
                missing.setdefault(key.node, set()).add(key.kind)
        if missing and not has_data(state):
            missing = {"": set()}
        for node, kinds in sorted(missing.items()):
            yield UnknownFacts(node, tuple(sorted(kinds, key=_ORDER.__getitem__)), is_missing_first)


def _sort_key(change: FactChange) -> tuple[int, int, FactKey]:
    """Sort key: most severe first, then by kind."""
    return -change.severity, _ORDER[change.key.kind], change.key
