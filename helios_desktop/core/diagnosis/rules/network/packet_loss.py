"""Detect packet loss between members.

Fires if a fraction of the leader's requests keeps failing, or if a follower briefly loses its leader twice in 20 s.
"""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.health.round_trips import (
    MIN_DURATION_NS,
    failed_share,
    find_intervals,
    lossy_intervals,
)
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.network.blame import blame
from helios_desktop.core.diagnosis.rules.network.dropouts import dropouts_ns
from helios_desktop.core.diagnosis.rules.rule import DELAYS, ON_HOST, Rule, Step, has_round_trips, is_participating
from helios_desktop.core.model.health import Finding, Reachability
from helios_desktop.core.text.formatting import with_unit


def _find(context: RuleContext) -> Iterator[Finding]:
    if (leader := context.leadership.leader) is not None:
        yield from _failing_requests(context, leader)
        yield from _repeated_dropouts(context, leader)


def _failing_requests(context: RuleContext, leader: str) -> Iterator[Finding]:
    bad = {}
    is_good = {}
    for peer, intervals in find_intervals(context.evidence, leader, context.members).items():
        is_good[peer] = len(intervals) > 1 and not failed_share(intervals)
        if lossy := lossy_intervals(intervals):
            percent = max(1, round(100 * failed_share(intervals)))
            bad[peer] = Finding(
                text=f"Up to {with_unit(percent, '%')} of requests from {leader} to {peer} are failing.",
                evidence=intervals[-1].latest_report,
                since_ns=lossy[0].since_ns,
                is_probable=True,  # late responses are indistinguishable from lost ones
                value=float(percent),
                lingers_ns=MIN_DURATION_NS,
            )
    return blame(context, "packet_loss", bad, is_good)


def _repeated_dropouts(context: RuleContext, leader: str) -> Iterator[Finding]:
    found = {node: dropouts_ns(context, node) for node in context.evidence.valid_observers if node != leader}
    steady_followers = (context.members[node] for node, times_ns in found.items() if not times_ns)
    if not any(member.reachability is Reachability.REACHABLE for member in steady_followers):
        return  # the leader itself may be stalling
    for node, times_ns in found.items():
        if len(times_ns) > 1:
            yield Finding(
                nodes=(node,),
                text=f"{node} keeps losing contact with {leader} for a moment.",
                evidence=context.evidence.valid_observers[node].report.last_report,
                since_ns=times_ns[0],
                is_probable=True,
                lingers_ns=context.now_ns - times_ns[-1],
            )


def _can_see(context: RuleContext, node: str) -> bool:
    """Return whether packet loss would still show. A plain server may never report round trips, only dropouts."""
    if has_round_trips(context, node):
        return True
    if context.evidence.has_peer_reports or context.leadership.leader is None:
        return False

    last_finding = context.recent(node, "packet_loss", within_ns=context.now_ns)
    had_dropouts = last_finding is not None and last_finding.value is None  # failed requests have a percentage
    return had_dropouts and node in context.evidence.valid_observers and is_participating(context, node)


RULE = Rule(
    name="packet_loss",
    condition=_find,
    reads="the leader's counts of failed requests, and the role of each member",
    rank=31,
    label="Packet loss",
    active="packets are {probably}being lost {where}",
    resolved="packets were {probably}lost {where}{duration}",
    why="lost packets delay messages, and a link that drops large packets delivers heartbeats, but not entries",
    advice=(
        Step("Measure the packet loss between {ends}.", command="ping -c 50 -i 0.2 {host}"),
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
    can_see=_can_see,
    is_slowness=True,
    disturbs=True,
    is_about_network=True,
    explains=DELAYS | {"broken_link"},
)
