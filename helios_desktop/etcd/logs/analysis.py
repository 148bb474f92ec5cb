"""Reads the history of clusters from their logs. Pure.

In `timeline/`, `identities.py` finds out who wrote what, and `clocks.py` corrects the times. `members.py` reads each
member's log alone, and `leaders.py` lays them side by side. In `findings/`, `elections.py` and `interruptions.py` find
the outages, and `symptoms.py` and `alarms.py` add what single lines show.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.report import Role
from helios_desktop.core.model.times import RangeNs, TimeBounds
from helios_desktop.etcd.logs.findings.alarms import find_alarms
from helios_desktop.etcd.logs.findings.churn import (
    crash_loop_faults,
    data_faults,
    election_faults,
    membership_faults,
)
from helios_desktop.etcd.logs.findings.contacts import contact_faults, leader_pauses
from helios_desktop.etcd.logs.findings.elections import LeaderTransition, find_transitions
from helios_desktop.etcd.logs.findings.excerpts import unexplained_faults
from helios_desktop.etcd.logs.findings.interruptions import find_interruptions
from helios_desktop.etcd.logs.findings.stops import ProcessEnd, Stops
from helios_desktop.etcd.logs.findings.symptoms import MemberLines, find_symptoms
from helios_desktop.etcd.logs.findings.warnings import with_warnings
from helios_desktop.etcd.logs.history import LoggedFault, LoggedMember, LoggedOutage, LogHistory, RaftStep
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.clocks import correct_clocks
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag, as_id
from helios_desktop.etcd.logs.timeline.identities import ClusterLogs, identify
from helios_desktop.etcd.logs.timeline.leaders import ClusterPast, FaultTimes
from helios_desktop.etcd.logs.timeline.members import MemberTimeline, Run
from helios_protocol.timestamps import NS

_SLOWNESS: Final = frozenset({"slow_disk", "disk_hangs"})
_CUT_OFF: Final = frozenset({"partitioned", "broken_link", "unreachable"})


def read_history(files: Sequence[LogFile], known: Mapping[str, str] | None = None) -> list[LogHistory]:
    """Return the history of each cluster in the files, the one with most evidence first.

    Args:
        files: The parsed logs, of any members and clusters.
        known: The names of the present members by their ids; None if the cluster was not asked.
    """
    histories = [with_warnings(_history(cluster), cluster, files) for cluster in identify(files, known)]
    return [_with_strays(history, histories) for history in histories]


def _with_strays(history: LogHistory, histories: Sequence[LogHistory]) -> LogHistory:
    """Add why a member does not come back if it was started with another cluster id. Its log is in that history."""
    names = {member.name for member in history.members if member.covered}
    other_faults = chain.from_iterable(other.faults for other in histories if other is not history)
    strays = [fault for fault in other_faults if fault.cause == "wrong_cluster_id" and names.issuperset(fault.members)]
    if not strays:
        return history

    faults = [fault for fault in history.faults if fault.cause != "cluster_ids_differ"] + strays
    return replace(history, faults=tuple(sorted(faults, key=lambda fault: fault.since_ns)))


def _history(cluster: ClusterLogs) -> LogHistory:
    correct_clocks(cluster)
    past = ClusterPast(cluster)
    cluster.remarks += (
        f"The clock of {name} was probably set back, so incidents can have wrong times or appear twice. "
        "Open the logs without that one to compare."
        for name in past.clocks_set_back
    )

    stops = Stops(past)
    transitions = find_transitions(past, stops)
    steps = [step for timeline in past.timelines.values() for step in _steps(past, stops, timeline)]
    outages = [transition.outage for transition in transitions if transition.outage is not None]
    outages += find_interruptions(past, stops, transitions, leader_pauses(past))
    outages.sort(key=lambda outage: outage.began_ns)

    faults = _faults(past, stops, transitions, outages)
    if merged_times := _merged_times(cluster):
        since_ns, until_ns = merged_times
        faults = [
            replace(fault, is_probable=True) if since_ns <= fault.since_ns <= until_ns else fault for fault in faults
        ]
        outages = [
            replace(outage, is_proved=False) if since_ns <= outage.began_ns.latest <= until_ns else outage
            for outage in outages
        ]
        cluster.remarks.append(
            "There are too many elections or restarts to keep each one, so causes and outages are uncertain. "
            "Open a shorter part of the logs for all details."
        )

    members = _member_lines(cluster)
    faults += find_symptoms(members, cluster.names)
    for fault, outage in find_alarms(members):
        last_ns = fault.lines[-1].at_ns
        is_watched = any(log.covers(last_ns, past.end_ns - NS) for log in cluster.logs.values())
        if fault.until_ns is not None or is_watched:
            faults.append(fault)
            outages.append(outage)
        else:
            faults.append(fault.known_until(last_ns))
            outages.append(replace(outage, ended_ns=TimeBounds(last_ns, last_ns), is_end_seen=False))

    faults += unexplained_faults(past, faults)
    faults = list(_without_symptoms(faults))
    return LogHistory(
        cluster_id=cluster.cluster_id,
        members=tuple(_members(cluster)),
        steps=tuple(sorted(steps, key=lambda step: step.at_ns)),
        faults=tuple(sorted(faults, key=lambda fault: fault.since_ns)),
        outages=tuple(sorted(outages, key=lambda outage: outage.began_ns)),
        remarks=tuple(cluster.remarks),
    )


def _without_symptoms(faults: list[LoggedFault]) -> Iterator[LoggedFault]:
    """Yield the faults that are not just what another one looks like."""
    frozen = FaultTimes(fault for fault in faults if fault.cause == "frozen")
    losses = (fault for fault in faults if fault.is_lost)
    start_failures = FaultTimes(fault for fault in losses if fault.cause not in {"stopped", "frozen", *_CUT_OFF})

    for fault in faults:
        since_ns = fault.since_ns
        until_ns = fault.until_ns
        if fault.cause in _SLOWNESS:
            # Whatever a process did when it froze takes that long, too.
            ends = (since_ns, until_ns or max(line.at_ns for line in fault.lines))
            is_symptom = any(
                all(frozen.overlap(name, at_ns - 2 * NS, at_ns + 2 * NS) for at_ns in ends) for name in fault.members
            )
        else:
            # A member that cannot start says why, which its peers and its restarts do not.
            is_vague = fault.cause in {"crash_loop", "data_lost", *_CUT_OFF}
            is_symptom = is_vague and any(start_failures.overlap(name, since_ns, until_ns) for name in fault.members)
        if not is_symptom:
            yield fault


def _merged_times(cluster: ClusterLogs) -> RangeNs | None:
    """Return the time in which a line stands for several changes of a member, as in a very long log."""
    entries = (entry for log in cluster.logs.values() for entry in log.entries)
    changes = (entry.line for entry in entries if entry.tag in {Tag.START, Tag.LEADER, Tag.ELECTED, Tag.LOST})
    merged_lines = [line for line in changes if line.count > 1]
    if not merged_lines:
        return None
    return min(line.first_ns for line in merged_lines), max(line.last_ns for line in merged_lines)


def _faults(
    past: ClusterPast, stops: Stops, transitions: list[LeaderTransition], outages: list[LoggedOutage]
) -> list[LoggedFault]:
    faults = [stop.fault(past) for stop in stops.all if stop.ending is not ProcessEnd.REMOVED]
    faults += contact_faults(past, transitions, outages, faults)
    faults += election_faults(past, transitions, faults)
    return [*faults, *crash_loop_faults(past, stops), *membership_faults(past), *data_faults(past)]


def _member_lines(cluster: ClusterLogs) -> list[MemberLines]:
    """Return the lines per name. A member that replaced another ends the faults of that one."""
    lines_by_name: dict[str, list[LogLine]] = {}
    for log in cluster.logs.values():
        lines_by_name.setdefault(log.name, []).extend(log.lines)
    end_ns = max(log.covered[-1][1] for log in cluster.logs.values())
    return [
        MemberLines(name, sorted(lines, key=lambda line: line.at_ns), end_ns)
        for name, lines in lines_by_name.items()
        if lines
    ]


def _members(cluster: ClusterLogs) -> Iterator[LoggedMember]:
    """Yield one member per name. A member that replaced another continues its history."""
    ids_by_name: dict[str, list[str]] = {}
    for member_id, name in cluster.names.items():
        ids_by_name.setdefault(name, []).append(member_id)

    for name, ids in sorted(ids_by_name.items()):
        logs = [cluster.logs[member_id] for member_id in ids if member_id in cluster.logs]
        if not logs:
            yield LoggedMember(name, as_id(ids[-1]))
            continue

        logs.sort(key=lambda log: log.covered)
        last_log = logs[-1]
        covered = merge_spans((span for log in logs for span in log.covered), 0)
        yield LoggedMember(name, as_id(last_log.member_id), last_log.host, tuple(covered), last_log.offset_ns)


def _steps(past: ClusterPast, stops: Stops, timeline: MemberTimeline) -> Iterator[RaftStep]:
    member = timeline.log.member_id
    stops_by_run = {stop.run: stop for stop in stops.by_member[member]}
    for run in timeline.runs:
        # A new member list is a step too, with the term and the leader of the step before it.
        changes: list[tuple[int, LineEntry, tuple[int, str] | None]]
        changes = [(state.at_ns, state.entry, (state.term, state.leader)) for state in run.states]
        changes += ((entry.at_ns, entry, None) for entry, _config in run.changes)
        term_and_leader = None
        for at_ns, entry, new_term_and_leader in sorted(changes, key=lambda change: change[0]):
            term_and_leader = new_term_and_leader or term_and_leader
            if term_and_leader is not None:
                yield _step(past, member, run, at_ns, entry, term_and_leader)

        stop = stops_by_run.get(run)
        has_ended = stop is not None or run.end is not None or run is not timeline.runs[-1]
        if run.states and has_ended:
            at_ns = run.last_ns
            entry = run.last
            if stop is not None:
                # If no peer noticed the end, the state is unknown from its last line on.
                at_ns = stop.ended.earliest if stop.ending is ProcessEnd.UNNOTICED else stop.since_ns
                entry = stop.evidence[0]
            last_ns = max([run.states[-1].at_ns, *(change.at_ns for change, _config in run.changes)])
            yield _step(past, member, run, max(at_ns, last_ns), run.end or entry, None)


def _step(
    past: ClusterPast, member: str, run: Run, at_ns: int, entry: LineEntry, state: tuple[int, str] | None
) -> RaftStep:
    config = past.config(member, at_ns)
    term, leader = state or (None, "")
    if state is None:
        role = Role.UNKNOWN
    elif leader == member:
        role = Role.LEADER
    elif member in config.learners:
        role = Role.LEARNER
    elif leader:
        role = Role.FOLLOWER
    else:
        role = Role.CANDIDATE

    return RaftStep(
        at_ns=at_ns,
        member=past.name(member),
        role=role,
        term=term,
        leader=past.name(leader) if leader else None,
        line=entry.line,
        members=tuple(sorted({past.name(member) for member in config.members})),
        learners=tuple(sorted({past.name(learner) for learner in config.learners})),
        version=run.version,
    )
