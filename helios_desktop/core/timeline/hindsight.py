"""The cluster at a past time, as the timeline's rows tell it.

A rule needs seconds to find a fault, and to find that it is over. So the health that was recorded for a time can
contradict the rows, which have the true beginning and end. Here the rows decide, and nothing is judged again.
"""

from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.history.roles import leadership_at
from helios_desktop.core.cluster.incidents.faults import covered_ns
from helios_desktop.core.cluster.incidents.title import parts_by_cause, phrase, rule_of
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import Scope
from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import age_text, count_text
from helios_desktop.core.model.health import (
    ClusterHealth,
    Finding,
    Health,
    MemberHealth,
    Reachability,
    Reason,
    Silence,
    Writes,
)
from helios_desktop.core.model.incident import Certainty, Fault, Incident, Outage, nodes_of
from helios_desktop.core.model.observation import RECEIVING
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.sentences import as_sentence, capitalized, plural
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import NS, EpochNs

NO_DATA_FOR: Final = "No data for"
_UNSEEN: Final = frozenset({"no_data", "monitor_suspended"})
_DISCONNECTED: Final = frozenset({"connection_lost", "connection_failed"})
_RISE: Final = "latency_rise"
_SUMMED_UP_NS: Final = 15 * NS
"""A server's percentiles cover its last requests, and so stay high for about this long."""
_LEVELS: Final = {Severity.CRITICAL: Health.CRITICAL, Severity.WARNING: Health.DEGRADED}
_WRITES: Final = {
    Writes.WORKING: "Writes worked.",
    Writes.SLOW: "Writes were slow.",
    Writes.IDLE: "No write was seen.",
    Writes.UNKNOWN: "It is unknown whether writes worked.",
}


class Hindsight(NamedTuple):
    """What is known afterwards about one time.

    Attributes:
        health: The cluster and its members, in the past tense.
        duration: How long what the headline names lasted in all, such as `for 33 s`; or "".
        incident: The incident of the headline, if any.
    """

    health: ClusterHealth
    duration: str = ""
    incident: Incident | None = None


def hindsight(state: ClusterState, at_ns: EpochNs, periods: Sequence[Row], latest: ClusterState) -> Hindsight:
    """Return how the cluster was at a time.

    Args:
        state: The recorded state at that time. It supplies roles and writes, as far as no row says otherwise.
        at_ns: The time.
        periods: The result of `Timeline.periods`.
        latest: The newest state. As far back as it remembers, it knows when each leader was last seen.
    """
    recorded = assess(state, at_ns)
    rows = [row for row in periods if row.covers(at_ns)]
    troubles = sorted(filter(is_trouble, rows), key=_importance, reverse=True)
    faults = [row.fault for row in troubles if row.fault]
    members = {node: _member(recorded.members.get(node) or MemberHealth(node), troubles) for node in state.nodes}
    near = (row for row in periods if row.outage and _may_cover(row, row.outage, at_ns))
    outage = max(near, key=lambda row: row.covers(at_ns), default=None)
    is_connected = any(observer.connection.phase in RECEIVING for observer in state.observers.values())
    is_unseen = any(row.type in _UNSEEN or (row.type in _DISCONNECTED and not is_connected) for row in rows)
    health = replace(
        ClusterHealth() if is_unseen else recorded,
        members=members,
        findings=tuple(map(_finding, faults)),
        reasons=tuple(member.reason for member in members.values() if member.reason),
    )
    health = _with_writes(_with_leader(health, outage, at_ns, latest), outage, at_ns)
    is_same = not outage and _lost(members.values()) == _lost(recorded.members.values())
    sentences = [f"{row.text.removesuffix('.')}." for row in rows if row.type in {*_UNSEEN, *_DISCONNECTED, _RISE}]
    sentences.append(_consequence(health, health.tolerance if is_same else None))
    if not troubles:
        health = _without_trouble(health, state, is_unseen=is_unseen)
        is_high = any(row.type == _RISE for row in rows)
        lingering = _lingering(periods, at_ns)
        if health.level is Health.HEALTHY and (is_high or lingering):
            headline = "Latency was high" if is_high else "The cluster had just recovered"
            health = replace(health, level=Health.UNKNOWN, headline=headline, is_partial=True)
        earlier = (f"{text} until a few seconds earlier." for text in _named(lingering))
        return Hindsight(replace(health, detail=" ".join([*earlier, *sentences])))
    main = troubles[0]
    (headline, *others) = list(_named(faults)) or [health.writes_text.removesuffix(".")]
    level = _LEVELS.get(max(row.severity for row in troubles), Health.DEGRADED)
    detail = " ".join([*(f"{other}." for other in others), *sentences])
    duration = main.duration and f"for {main.duration}{' so far' if main.is_lasting else ''}"
    health = replace(health, level=level, headline=headline, detail=detail, is_partial=False)
    return Hindsight(health, duration, main.incident)


def is_trouble(row: Row) -> bool:
    """Return whether a row is a fault or an outage. A planned restart is, but not an election that went well."""
    return row.incident is not None and row.severity >= Severity.WARNING


def _scope(fault: Fault) -> Scope:
    return RULES[fault.cause].scope if fault.cause in RULES else Scope.CAUSE


def _importance(row: Row) -> tuple[bool, Severity, bool, int]:
    return row.fault is not None, row.severity, row.is_loss, row.at_ns


def _may_cover(row: Row, outage: Outage, at_ns: int) -> bool:
    return row.covers(at_ns) or outage.began_ns[0] <= at_ns < (outage.ended_ns or row.until_ns)


def _lost(members: Iterable[MemberHealth]) -> set[str]:
    return {member.id for member in members if member.is_lost}


def _named(faults: Sequence[Fault]) -> Iterator[str]:
    for part in parts_by_cause(faults):
        nodes = nodes_of(part)
        first = part[0]
        unknown = f"{', '.join(nodes) or 'the cluster'}: {first.cause_text}"
        # How it ended, and its figures, are in its row.
        text = phrase([replace(fault, ending=None) for fault in part]) if first.cause in RULES else unknown
        yield capitalized(text.removesuffix(f" ({first.detail})"), *nodes)


def _finding(fault: Fault) -> Finding:
    (text,) = _named([fault])
    label = rule_of([fault]).label if fault.cause in RULES else fault.cause_text
    return Finding(
        nodes=nodes_of([fault]),
        text=f"{text}.",
        level=_LEVELS.get(fault.severity, Health.DEGRADED),
        detail=fault.detail,
        cause=fault.cause,
        label=f"Probably {label[:1].lower()}{label[1:]}" if fault.is_probable else label,
    )


def _member(recorded: MemberHealth, troubles: Sequence[Row]) -> MemberHealth:
    row = max(
        (row for row in troubles if row.fault and row.fault.node == recorded.id),
        key=attrgetter("is_loss"),
        default=None,
    )
    if row is None or (fault := row.fault) is None:
        return MemberHealth(recorded.id) if recorded.is_lost else replace(recorded, label="")
    finding = _finding(fault)
    if not row.is_loss:
        is_back = recorded.is_lost and _scope(fault) is not Scope.CAUSE
        return replace(MemberHealth(recorded.id) if is_back else recorded, label=finding.label)
    found = Reachability.PARTITIONED if fault.cause == "partitioned" else Reachability.UNREACHABLE
    return MemberHealth(
        recorded.id,
        reachability=recorded.reachability if recorded.is_lost and fault.cause != "partitioned" else found,
        reason=Reason(finding.text, finding.level, recorded.id),
        since_ns=fault.since_ns,
        label=finding.label,
        is_begin_seen=fault.is_begin_seen,
        is_stopped=fault.cause == "stopped" and not fault.is_probable,
        silence=Silence(fault.since_ns, is_refused=False) if fault.cause == "silent" else None,
    )


def _with_leader(health: ClusterHealth, row: Row | None, at_ns: int, latest: ClusterState) -> ClusterHealth:
    """A leader was still believed for a while after it had gone."""
    outage = None if row is None else row.outage
    is_leaderless = outage is not None and outage.is_leaderless and not outage.had_leader
    lane = leadership_at(latest, at_ns)
    has_led = not is_leaderless if lane is None else lane.leader == health.leader
    if health.leader and has_led and health.leader not in _lost(health.members.values()):
        return health
    is_inside = row is not None and row.kind is RowKind.OUTAGES and row.covers(at_ns)
    is_proved = is_leaderless and is_inside and outage is not None and outage.certainty is not Certainty.LOCAL
    deposed = {
        node: MemberHealth(node, label=old.label) for node, old in health.members.items() if old.role is Role.LEADER
    }
    return replace(health, leader=None, has_leader=False if is_proved else None, members={**health.members, **deposed})


def _with_writes(health: ClusterHealth, row: Row | None, at_ns: int) -> ClusterHealth:
    if row is None or (outage := row.outage) is None:
        writes = health.writes if health.writes in _WRITES else Writes.UNKNOWN
        return replace(health, writes=writes, writes_text=_WRITES[writes])
    if not (row.covers(at_ns) and is_trouble(row)):
        return replace(health, writes=Writes.UNKNOWN, writes_text="Writes may have paused.")
    text = as_sentence(outage.past_effect, *outage.observed)
    return replace(health, writes=Writes.STOPPED if outage.is_proved else Writes.UNKNOWN, writes_text=text)


def _consequence(health: ClusterHealth, tolerance: int | None) -> str:
    text = health.writes_text
    if tolerance is not None and health.writes is not Writes.UNKNOWN:
        more = "more " if _lost(health.members.values()) else ""
        spare = plural(tolerance, f"{more}failure") if tolerance else f"no {more}failures"
        text = f"{text[:-1]}, and the cluster could tolerate {spare}."
    if health.leader is not None:
        return f"{health.leader} was leader. {text}"
    return f"There was no leader. {text}" if health.has_leader is False else text


def _without_trouble(health: ClusterHealth, state: ClusterState, *, is_unseen: bool) -> ClusterHealth:
    """It was only healthy if the reports of that time show that."""
    is_whole = all(member.reachability is Reachability.REACHABLE for member in health.members.values())
    is_working = health.writes in (Writes.WORKING, Writes.IDLE)
    if is_whole and is_working and health.level is not Health.UNKNOWN:
        return replace(health, level=Health.HEALTHY, headline="The cluster was healthy")
    if is_working or (health.leader and state.has_hindsight):
        headline = "No fault was logged" if state.has_hindsight else "No fault was seen"
        return replace(health, level=Health.UNKNOWN, headline=headline, is_partial=is_working)
    headline = "Nothing was reported" if is_unseen else "The health was unknown"
    return replace(health, level=Health.UNKNOWN, headline=headline, is_partial=False)


def _lingering(periods: Sequence[Row], at_ns: int) -> list[Fault]:
    """Return the faults that are over at this time, but can still show as a spike in the graphs."""
    ended = (row.fault for row in periods if row.fault and 0 < at_ns - row.until_ns <= _SUMMED_UP_NS)
    return [fault for fault in ended if fault.cause in RULES and RULES[fault.cause].is_slowness]


def doubts(rows: Iterable[Row], within: EventFilter | None = None) -> list[str]:
    """Return as headlines what forbids calling a time calm although it has no incident.

    Args:
        rows: The result of `Timeline.periods`, or any rows that include it.
        within: Only the time range of this filter counts.
    """
    within = within or EventFilter()
    periods = [row for row in rows if row.kind is not RowKind.STEPS and row.overlaps(within)]
    unseen_ns, lost_ns = (
        covered_ns(
            (max(row.at_ns, within.since_ns or 0), min(row.until_ns, within.until_ns or row.until_ns))
            for row in periods
            if row.type in types
        )
        for types in (_UNSEEN, _DISCONNECTED)
    )
    lost, rises = (sum(row.type in types for row in periods) for types in (_DISCONNECTED, {_RISE}))
    found = (
        (unseen_ns >= NS, f"{NO_DATA_FOR} {age_text(unseen_ns)}"),
        (lost, f"A connection was down {_times(lost)}" + (f", for {age_text(lost_ns)}" if lost_ns >= NS else "")),
        (rises, f"Latency rose sharply {_times(rises)}"),
    )
    return [text for is_true, text in found if is_true]


def _times(count: int) -> str:
    return "once" if count == 1 else count_text(count, "time")
