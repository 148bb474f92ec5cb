"""Faults that began before the logs do, as in the few lines that somebody has copied into a ticket. Pure.

With their beginning, the other modules know more. So these count only for what no other fault explains.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from helios_desktop.core.model.sentences import members_text
from helios_desktop.etcd.logs.findings.contacts import STARTING_CAMPAIGNS
from helios_desktop.etcd.logs.history import LoggedFault
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag
from helios_desktop.etcd.logs.timeline.leaders import DELAY_NS, ClusterPast, FaultTimes, in_series
from helios_desktop.etcd.logs.timeline.members import NEVER, PROBE_NS, MemberTimeline
from helios_protocol.timestamps import NS

_PAUSE_NS: Final = 60 * NS


def unexplained_faults(past: ClusterPast, faults: Sequence[LoggedFault]) -> list[LoggedFault]:
    """Return the faults that add to those which were found already."""
    losses = [fault for fault in faults if fault.is_lost]
    data_losses = [fault for fault in faults if fault.cause == "data_lost"]
    explained_times = FaultTimes([*losses, *data_losses])

    mismatches = [
        fault for timeline in past.timelines.values() for fault in _mismatches(past, timeline, explained_times)
    ]
    leaderless = _without_first_leader(past, FaultTimes([*losses, *mismatches]))
    return [*mismatches, *leaderless, *_first_change(past), *_removed(past, explained_times)]


def _mismatches(past: ClusterPast, timeline: MemberTimeline, explained_times: FaultTimes) -> Iterator[LoggedFault]:
    """Yield the mismatches of cluster ids. Both sides log the same, so the lines do not show which one is wrong."""
    name = timeline.log.name
    entries = (entry for entry in timeline.log.entries if entry.line.msg.endswith("cluster ID mismatch"))
    for series in in_series(entries, lambda entry, other: other.line.first_ns - entry.line.last_ns <= _PAUSE_NS):
        peers = sorted({past.name(entry.peer) for entry in series if entry.peer})
        since_ns = series[0].line.first_ns
        last_ns = series[-1].line.last_ns
        until_ns = last_ns if past.end_ns - last_ns > _PAUSE_NS else None
        suspects = [name, *peers] if peers else [name, ""]  # "" stands for any member
        if not any(explained_times.overlap(member, since_ns, until_ns) for member in suspects):
            detail = members_text(peers) if peers else "a peer"
            text = f"{name} has a different cluster ID from {detail}, so they ignore each other's messages."
            yield LoggedFault(
                cause="cluster_ids_differ",
                members=(name,),
                since_ns=since_ns,
                until_ns=until_ns,
                text=text,
                lines=(series[0].line,),
                detail=detail,
            )


def _without_first_leader(past: ClusterPast, explained_times: FaultTimes) -> Iterator[LoggedFault]:
    """Yield the time before the first leader that any log shows, if the members that ran kept looking for one."""
    end_ns = min((leadership.since_ns for leadership in past.leaderships), default=NEVER)
    campaigns_by_member: dict[str, list[LineEntry]] = {}
    for member, timeline in past.timelines.items():
        campaigns = timeline.campaigns(0, end_ns - DELAY_NS)
        if not campaigns or explained_times.overlap(timeline.log.name, campaigns[0].at_ns, campaigns[-1].at_ns):
            continue

        # The members of a new cluster wait for each other.
        is_new = not timeline.has_joined(campaigns[0].at_ns) or any(entry.term == 1 for entry in campaigns)
        if is_new and past.leaderships:
            continue

        min_count = STARTING_CAMPAIGNS if timeline.runs[0].is_begin_seen else 2
        is_lasting = campaigns[-1].line.last_ns - campaigns[0].line.first_ns >= past.timers(member).shortest_ns
        if is_lasting and sum(entry.line.count for entry in campaigns) >= min_count:
            campaigns_by_member[member] = campaigns
    if not campaigns_by_member:
        return

    since_ns = min(campaigns[0].line.first_ns for campaigns in campaigns_by_member.values())
    last_ns = max(campaigns[-1].line.last_ns for campaigns in campaigns_by_member.values())
    for member, timeline in past.timelines.items():
        is_quiet = member not in campaigns_by_member and timeline.log.covers(since_ns, last_ns)
        if is_quiet and not explained_times.overlap(timeline.log.name, since_ns, last_ns):
            return  # it has a leader, or it would campaign, too

    names = members_text([past.name(member) for member in campaigns_by_member])
    text = f"The campaigns of {names} get no majority. Writes are stopped, unless the other members have a quorum."
    lines = tuple(campaigns[0].line for campaigns in campaigns_by_member.values())
    if min(end_ns, past.end_ns) - last_ns > PROBE_NS:
        until_ns = last_ns
    elif end_ns == NEVER:
        until_ns = None
    else:
        until_ns = end_ns
    yield LoggedFault("no_quorum_logged", (), since_ns, until_ns, text, lines, is_begin_seen=False)


def _first_change(past: ClusterPast) -> Iterator[LoggedFault]:
    """Yield a change of the leader with which the logs begin, as they do after `grep leader`."""
    if not past.leaderships:
        return

    leadership = past.leaderships[0]
    stay = leadership.stays[0]
    entries = past.timelines[stay.member].log.between(stay.run.since_ns, stay.since_ns)
    loss = next((entry for entry in entries if entry.tag is Tag.LOST), None)
    if loss is not None and loss.peer != leadership.leader:
        old_name = past.name(loss.peer)
        yield LoggedFault(
            cause="leader_change",
            members=(),
            since_ns=loss.at_ns,
            until_ns=stay.since_ns,
            text=f"{past.name(stay.member)} lost the leader {old_name}. The lines before that are missing.",
            lines=(loss.line, stay.first.line),
            detail=f"leadership moved from {old_name} to {past.name(leadership.leader)}",
        )


def _removed(past: ClusterPast, explained_times: FaultTimes) -> Iterator[LoggedFault]:
    """Yield the members that ended because of a removal which no log shows."""
    entries = (entry for timeline in past.timelines.values() for entry in timeline.log.entries)
    logged_removals = {entry.peer for entry in entries if entry.tag is Tag.REMOVED}
    for member, timeline in past.timelines.items():
        end = timeline.runs[-1].end if timeline.runs else None
        if end is None or not end.line.msg.startswith("data-dir") or member in logged_removals:
            continue

        name = timeline.log.name
        if not explained_times.overlap(name, end.at_ns, end.at_ns):
            yield LoggedFault(
                cause="removed_member",
                members=(name,),
                since_ns=end.at_ns,
                until_ns=None,
                text=f"{name} has shut down, because it was removed from the cluster.",
                lines=(end.line,),
                is_lost=True,
            )
