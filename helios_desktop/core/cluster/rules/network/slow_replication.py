"""Round trips from the leader take far longer than usual, or 350 ms. They include the disks at both ends."""

from collections.abc import Iterator
from statistics import median
from typing import Final

from helios_desktop.core.cluster.health.round_trips import find_intervals, find_trouble, slow_intervals
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step, has_round_trips
from helios_desktop.core.model.formatting import latency_text, two_digits
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.sentences import members_text

_DISK_CLUE: Final = "slow_replication:disk"


def _find(facts: Facts) -> Iterator[Finding]:
    evidence, leader = facts.evidence, facts.leadership.leader
    found = find_trouble(evidence, leader, find_intervals(evidence, leader, facts.members), slow_intervals)
    if found is None:
        return
    typical_ms = median(interval.slow_ms for interval in found.intervals)
    took = latency_text(two_digits(typical_ms))
    text = f"Round trips from {found.leader} to {members_text(found.peers)} take about {took}."
    if found.nodes == (found.leader,):
        text += " All of its followers are affected."
    clues = [Clue(kind="slow_replication", text=text, message=found.shown_by, value=typical_ms)]
    earlier = facts.recent(found.nodes[0], "slow_replication")
    for node in found.nodes:
        if _applies_late(facts, node, found.since_ns if earlier is None else earlier.since_ns):
            shown, report = (
                f"{node} applies committed entries late. That does not involve the network.",
                evidence.valid[node].report,
            )
            clues.append(Clue(kind=_DISK_CLUE, node=node, text=shown, message=report.last_report))
    is_disk = len(clues) > len(found.nodes) or (earlier is not None and earlier.value is not None)
    yield Finding(
        nodes=found.nodes,
        text=text,
        evidence=found.shown_by,
        since_ns=found.since_ns,
        detail="probably the disk" if is_disk else "the disk or the network",
        value=typical_ms if is_disk else None,
        clues=tuple(clues),
    )


def _applies_late(facts: Facts, node: str, since_ns: int) -> bool:
    """Return whether entries waited to be applied in its last three statuses, and not in all before `since_ns`."""
    statuses = facts.evidence.valid[node].report.statuses if node in facts.evidence.valid else ()
    is_new = any(not status.unapplied for status in statuses if status.at_ns <= since_ns)
    return is_new and len(statuses) > 3 and all(status.unapplied for status in statuses[-3:])


RULE = Rule(
    name="slow_replication",
    condition=_find,
    reads="the round trips of the leader's requests",
    rank=39,
    label="Slow",
    active="replication is slow on {nodes} ({detail})",
    resolved="replication was slow on {nodes}{duration} ({detail})",
    why="a slow disk or network delays the messages to and from a member. The cause was {detail}",
    begins="Round trips became slow",
    ends="New round trips were fast again",
    advice=(
        Step(
            "Check the disk{pl} of {nodes}.", "Each entry is written before it is confirmed.", ON_HOST + "iostat -x 1 5"
        ),
        Step("Check the network between {ends}.", command="ping -c 20 {host}"),
    ),
    review=(
        Step(
            "Check what was loading the disk or the network of {host} at {at},",
            "such as a backup.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    graphs=("latency",),
    can_see=has_round_trips,
    disturbs=True,
    is_slowness=True,
)
