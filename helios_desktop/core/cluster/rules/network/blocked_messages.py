"""For 4 s, a follower gets heartbeats but no entries, or a member receives messages but can send none.

Mostly, large packets are dropped (MTU).
"""

from collections.abc import Iterator

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.metrics import blocked_sending, covers, measured_members, start_ns, streak
from helios_desktop.core.cluster.rules.rule import DELAYS, ON_HOST, Rule, Step, takes_part
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.timestamps import NS


def _find(facts: Facts) -> Iterator[Finding]:
    found, leader = list(_followers_without_entries(facts)), facts.leadership.leader
    yield from found
    for node, report in measured_members(facts):
        if covers(facts, blocked := blocked_sending(facts, node, report)):
            text = f"{node} gets the messages of its peers, but its own do not arrive."
            yield Finding(
                nodes=(node,), text=text, evidence=report.measured, since_ns=start_ns(blocked), is_probable=True
            )
    # Then nothing singles out the followers: the leader is at one end of each path that fails.
    if leader is not None and found and len(found) == len(facts.members) - 1:
        yield Finding(
            nodes=(leader,),
            text=f"No follower gets the entries of {leader}. That does not single it out: only a leader sends entries.",
            evidence=facts.evidence.observers[leader].report.measured,
            since_ns=found[0].since_ns,
            is_probable=True,
        )


def _followers_without_entries(facts: Facts) -> Iterator[Finding]:
    leader = facts.leadership.leader
    led = None if leader is None else facts.evidence.status(leader)
    if leader is None or led is None:
        return
    reports = dict(measured_members(facts))
    do_writes_wait = any(report.measurements[-1].pending for report in reports.values())
    for node, report in reports.items():
        status = facts.evidence.status(node)
        if node == leader or status is None or (status.leader, status.term) != (leader, led.term):
            continue
        empty = streak(
            report,
            lambda measurement: (
                measurement.sent_bytes and not measurement.syncs and not measurement.is_receiving_snapshot
            ),
        )
        if not covers(facts, empty) or not (do_writes_wait or (led.commit_index or 0) > (status.commit_index or 0)):
            continue
        # The entry must have had time to arrive.
        within = (
            measurement
            for measurement in facts.evidence.measurements(leader)
            if measurement.at_ns <= empty[-1].at_ns - NS
        )
        if synced := [
            measurement
            for measurement in within
            if measurement.syncs and (measurement.since_ns or 0) >= start_ns(empty) - NS // 2
        ]:
            yield Finding(
                nodes=(node,),
                text=f"{node} responds to {leader}, but gets none of its entries.",
                evidence=report.measured,
                since_ns=start_ns(synced),
                is_probable=True,
            )


def _gets_entries(facts: Facts, node: str) -> bool:
    """Return whether entries arrive again, and the loss has not just moved to another member."""
    is_whole = all(takes_part(facts, member) for member in (node, *facts.evidence.valid))
    return is_whole and any(measurement.syncs for measurement in facts.evidence.measurements(node)[-2:])


RULE = Rule(
    name="blocked_messages",
    condition=_find,
    reads="the log syncs and the commit index of each member, the bytes that it sends, and its links",
    rank=31,
    label="Losing packets",
    active="packets to or from {nodes} are {probably}lost",
    resolved="packets to or from {nodes} were {probably}lost{duration}",
    why="a link that drops large packets delivers heartbeats, but not entries",
    begins="Entries stopped arriving",
    ends="Entries arrived again",
    advice=(
        Step(
            "Send a large packet to {host} from the machines of the other members.",
            "If only small ones arrive, the MTU is too high for a tunnel or a switch on the way.",
            "ping -c 3 -M do -s 1472 {host}",
        ),
        Step("Compare the MTU of the members with that of the path,", "and let ICMP through.", "tracepath {host}"),
    ),
    review=(
        Step(
            "Check what changed in the network between {ends} at {at},",
            "such as a firewall rule, a route or a switch.",
            ON_HOST + "journalctl {period}",
        ),
        Step(
            "Check that large packets arrive now.",
            "Run this on the machines of the other members.",
            "ping -c 3 -M do -s 1472 {host}",
        ),
    ),
    graphs=("syncs",),
    can_see=_gets_entries,
    disturbs=True,
    is_about_network=True,
    explains=DELAYS | {"broken_link"},
)
