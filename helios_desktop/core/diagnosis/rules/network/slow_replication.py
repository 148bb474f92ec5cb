"""Detect unusually high replication latency between members.

Fires if a link's recent median `append_entries` latency reaches a threshold. The threshold is four times the lowest
latency seen on that link, clamped to between 250 ms and 350 ms. Requests that hung while the member was lost are
ignored.
"""

from collections.abc import Iterator
from statistics import median

from msgspec.structs import replace

from helios_desktop.core.diagnosis.health.round_trips import find_intervals, is_fast, slow_intervals
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.network.blame import blame
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Step, has_round_trips
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.text.formatting import latency_text, two_digits
from helios_protocol.timestamps import EpochNs


def slow_link(node: str, peer: str, ms: float, evidence: Observation, since_ns: EpochNs | None = None) -> Finding:
    """Create a finding for a slow link between two members, without attributing it to either.

    Args:
        node: The member that measured the round trips.
        peer: The member at the other end.
        ms: The typical round trip time.
        evidence: The report with the measurement.
        since_ns: When the link became slow, or None if unknown.
    """
    took = latency_text(two_digits(ms))
    text = f"Round-trip time (RTT) between {node} and {peer} is about {took}."
    return Finding(text=text, evidence=evidence, since_ns=since_ns, detail=f"RTT {took}", value=ms)


def _find(context: RuleContext) -> Iterator[Finding]:
    leader = context.leadership.leader or ""
    links = find_intervals(context.evidence, leader, context.members)
    bad = {}
    for peer, intervals in links.items():
        if slow := slow_intervals(intervals):
            ms = median(interval.typical_ms for interval in slow)
            report = slow[-1].latest_report
            since_ns = max(slow[0].since_ns - slow[0].delay_ns, intervals[0].since_ns)
            bad[peer] = replace(slow_link(leader, peer, ms, report, since_ns), lingers_ns=slow[-1].delay_ns)
    # A link that is only just below the threshold does not rule out the leader as the cause.
    good_ms = min((finding.value or 0 for finding in bad.values()), default=0) / 2
    is_good = {peer: is_fast(intervals, good_ms) for peer, intervals in links.items()}
    return blame(context, "slow_replication", bad, is_good)


RULE = Rule(
    name="slow_replication",
    condition=_find,
    reads="the round trips that the leader measures to its followers",
    rank=39,
    label="Slow",
    active="replication is {probably}slow {where} ({detail})",
    resolved="replication was {probably}slow {where}{duration} ({detail})",
    why="the cause is a slow disk or a slow network",
    advice=(
        Step(
            "Measure latency and packet loss between {ends}.",
            "The election timeout should be at least 10 times the RTT.",
            "ping -c 50 -i 0.2 {host}",
        ),
        Step(
            "Check the disk{pl} of {nodes}.", "Each entry is written before it is confirmed.", ON_HOST + "iostat -x 1 5"
        ),
    ),
    review=(
        Step(
            "Look for heavy load at {at} on the disks or on the network between {ends},",
            "for example from a backup.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    graphs=("latency", "round_trip"),
    can_see=has_round_trips,
    is_about_network=True,
    disturbs=True,
    is_slowness=True,
)
