"""Detect packet loss between members.

Fires if a fraction of the leader's requests keeps failing, or if a follower briefly loses its leader twice in 20 s.
Also fires if a follower receives heartbeats but no entries for 4 s, or if a member cannot send anything for 4 s. These
last two symptoms usually mean that large packets are being dropped (an MTU problem).
"""

import dataclasses
from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.network import packet_loss
from helios_desktop.core.diagnosis.rules.network.blame import blame
from helios_desktop.core.diagnosis.rules.rule import is_participating
from helios_desktop.core.model.health import Finding
from helios_desktop.etcd.rules.metrics import blocked_sending, is_sustained, measured_members, start_ns, streak
from helios_protocol.timestamps import NS


def _find(context: RuleContext) -> Iterator[Finding]:
    if (leader := context.leadership.leader) is not None:
        yield from _missing_entries(context, leader)
    yield from packet_loss.RULE.condition(context)
    for node, report in measured_members(context):
        if is_sustained(context, blocked := blocked_sending(context, node, report)):
            text = f"{node} is receiving its peers' messages, but its own are not arriving."
            yield Finding(
                nodes=(node,), text=text, evidence=report.measured, since_ns=start_ns(blocked), is_probable=True
            )


def _missing_entries(context: RuleContext, leader: str) -> Iterator[Finding]:
    leader_status = context.evidence.status(leader)
    reports = dict(measured_members(context))
    do_writes_wait = any(report.measurements[-1].pending for report in reports.values())
    findings = {}
    is_good = {}
    for node, report in reports.items():
        status = context.evidence.status(node)
        if node == leader or leader_status is None or status is None:
            continue
        if status.leader != leader or status.term != leader_status.term:
            continue

        without_syncs = streak(
            report, lambda last: last.sent_bytes and not last.syncs and not last.is_receiving_snapshot
        )
        is_good[node] = bool(report.measurements[-1].syncs)
        is_behind = (leader_status.commit_index or 0) > (status.commit_index or 0)
        if not is_sustained(context, without_syncs) or not (do_writes_wait or is_behind):
            continue

        # The entry must have had time to arrive.
        since_ns = start_ns(without_syncs) - NS // 2
        until_ns = without_syncs[-1].at_ns - NS
        syncs = (measurement for measurement in context.evidence.measurements(leader) if measurement.syncs)
        leader_syncs = [sync for sync in syncs if since_ns <= (sync.since_ns or 0) and sync.at_ns <= until_ns]
        if leader_syncs:
            text = f"{node} is responding to {leader}, but receiving none of its entries."
            findings[node] = Finding(
                text=text, evidence=report.measured, since_ns=start_ns(leader_syncs), is_probable=True
            )
    return blame(context, "packet_loss", findings, is_good)


def _has_traffic(context: RuleContext, node: str) -> bool:
    has_synced = any(measurement.syncs for measurement in context.evidence.measurements(node)[-2:])
    return (has_synced and is_participating(context, node)) or packet_loss.RULE.can_see(context, node)


RULE = dataclasses.replace(
    packet_loss.RULE,
    condition=_find,
    reads="the leader's counts of failed requests; each member's log syncs, commit index, sent bytes and links",
    graphs=("syncs",),
    can_see=_has_traffic,
)
