"""Some messages of a member arrive, but others do not.

Some of the leader's requests keep failing. Or, for 4 s, a follower gets heartbeats but no entries, or a member can send
nothing: then mostly large packets are dropped (MTU). Or one follower loses its leader for a moment, twice in 20 s.
"""

import dataclasses
from collections.abc import Iterator

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.network import packet_loss
from helios_desktop.core.cluster.rules.network.blame import blame
from helios_desktop.core.cluster.rules.rule import has_round_trips, takes_part
from helios_desktop.core.model.health import Finding
from helios_desktop.etcd.rules.metrics import blocked_sending, covers, measured_members, start_ns, streak
from helios_protocol.timestamps import NS


def _find(facts: Facts) -> Iterator[Finding]:
    if (leader := facts.leadership.leader) is not None:
        yield from _missing_entries(facts, leader)
    yield from packet_loss.RULE.condition(facts)
    for node, report in measured_members(facts):
        if covers(facts, blocked := blocked_sending(facts, node, report)):
            text = f"{node} gets the messages of its peers, but its own do not arrive."
            yield Finding(
                nodes=(node,), text=text, evidence=report.measured, since_ns=start_ns(blocked), is_probable=True
            )


def _missing_entries(facts: Facts, leader: str) -> Iterator[Finding]:
    led = facts.evidence.status(leader)
    reports = dict(measured_members(facts))
    do_writes_wait = any(report.measurements[-1].pending for report in reports.values())
    bad = {}
    is_good = {}
    for node, report in reports.items():
        status = facts.evidence.status(node)
        if node == leader or led is None or status is None or (status.leader, status.term) != (leader, led.term):
            continue
        empty = streak(report, lambda last: last.sent_bytes and not last.syncs and not last.is_receiving_snapshot)
        is_good[node] = bool(report.measurements[-1].syncs)
        if not covers(facts, empty) or not (do_writes_wait or (led.commit_index or 0) > (status.commit_index or 0)):
            continue
        # The entry must have had time to arrive.
        due = (sent for sent in facts.evidence.measurements(leader) if sent.at_ns <= empty[-1].at_ns - NS)
        if synced := [sent for sent in due if sent.syncs and (sent.since_ns or 0) >= start_ns(empty) - NS // 2]:
            text = f"{node} responds to {leader}, but gets none of its entries."
            bad[node] = Finding(text=text, evidence=report.measured, since_ns=start_ns(synced), is_probable=True)
    return blame(facts, "packet_loss", bad, is_good)


def _has_traffic(facts: Facts, node: str) -> bool:
    has_synced = any(measurement.syncs for measurement in facts.evidence.measurements(node)[-2:])
    return (has_synced and takes_part(facts, node)) or has_round_trips(facts, node)


RULE = dataclasses.replace(
    packet_loss.RULE,
    condition=_find,
    reads="the leader's counts of failed requests; each member's log syncs, commit index, sent bytes and links",
    graphs=("syncs",),
    can_see=_has_traffic,
)
