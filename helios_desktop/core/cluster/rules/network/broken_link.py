"""A member misses links to peers that run and take part. A cut and heavy packet loss look the same."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.metrics import measured_members
from helios_desktop.core.cluster.rules.network.not_reconnected import RECONNECT_NS, awaited_peers
from helios_desktop.core.cluster.rules.rule import DELAYS, ON_HOST, Graph, Rule, Step, is_measured
from helios_desktop.core.model.health import LOST, Finding
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.report import MemberReport
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS

_FIRST_LINK_NS: Final = 6 * NS
"""After a member is back, its links can take this long even if all were counted: the count is only an upper limit."""
_IN_TURN_NS: Final = 20 * NS
"""Links that fail within this time have one cause."""


def _find(facts: Facts) -> Iterator[Finding]:
    found = list(_missing_links(facts))
    yield from found
    back = {node for node, report in measured_members(facts) if _has_link_again(facts, node, report)} if found else ()
    # One link has two ends, and a cut does not move.
    if len(back) > 1 and len(nodes := sorted({*back, *(finding.nodes[0] for finding in found)})) > 2:
        text = "Links fail in turn, for seconds at a time, probably because of packet loss."
        clue = Clue(kind="broken_link:in_turn", text=text, message=found[0].evidence)
        yield replace(found[0], nodes=tuple(nodes), text=text, clues=(clue,))


def _has_link_again(facts: Facts, node: str, report: MemberReport) -> bool:
    """Return whether the member has lately lost a link and got it back, while all members took part."""
    peers = sum(member.is_started for member in facts.state.members.values()) - 1
    recent = [
        measurement
        for measurement in report.measurements
        if measurement.links is not None and facts.now_ns - measurement.at_ns <= _IN_TURN_NS
    ]
    lost_ns = [
        measurement.at_ns
        for measurement, after in pairwise(recent)
        if (after.links or 0) < peers <= (measurement.links or 0)
    ]
    if not lost_ns or facts.evidence.missing_links(node):
        return False
    return all(_took_part(facts, member, lost_ns[-1], lost_ns[-1] - _FIRST_LINK_NS) for member in facts.members)


def _missing_links(facts: Facts) -> Iterator[Finding]:
    for node, report in measured_members(facts):
        missing, since_ns = facts.evidence.missing_links(node), report.measurements[-1].links_since_ns
        if not missing or since_ns is None or len(report.measurements) < 2:
            continue
        # The link to a member that fails is missing before anything else shows that, so the first count is not enough.
        before, peers = report.measurements[-2], sum(member.is_started for member in facts.state.members.values()) - 1
        if facts.recent(node, "broken_link") is None and (before.links is None or before.links >= peers):
            continue
        linked_ns = report.measurements[-1].linked_ns or 0
        settled_ns = min(since_ns - _FIRST_LINK_NS, max(facts.now_ns - RECONNECT_NS, linked_ns))
        absent = {member for member in facts.members if not _took_part(facts, member, since_ns, settled_ns)}
        absent |= {
            member for member, observer in facts.evidence.valid.items() if observer.report.reported_ns <= before.at_ns
        }
        absent |= awaited_peers(facts, node, report).keys()
        if node not in absent and missing > len(absent):
            text = f"{node} has no connection to {plural(missing - len(absent), 'running member')}."
            yield Finding(nodes=(node,), text=text, evidence=report.measured, since_ns=since_ns)


def _took_part(facts: Facts, node: str, since_ns: int, settled_ns: int) -> bool:
    """Return whether a member has responded since `since_ns`, and was neither lost nor started after `settled_ns`."""
    if facts.members[node].is_lost or not facts.evidence.is_running(node, since_ns):
        return False
    if facts.leadership.exists and facts.evidence.has_no_leader(node):
        return False  # it is about to count as partitioned
    started = facts.evidence.observers[node].report.started_ns
    if started is not None and started.value > settled_ns:
        return False
    for span in reversed(facts.state.role_spans.get(node, ())):
        if span.role is None or span.reachability in LOST:
            return False
        if span.since_ns <= settled_ns:
            break
    return True


def _counts_links(facts: Facts, node: str) -> bool:
    """Return whether the member has all links that it can have."""
    if not is_measured(facts, node) or facts.evidence.measurements(node)[-1].links is None:
        return False
    return facts.evidence.missing_links(node) <= sum(member.is_lost for member in facts.members.values())


RULE = Rule(
    name="broken_link",
    condition=_find,
    reads="the bytes of the heartbeats on each member's links",
    rank=32,
    label="Links fail",
    active="links of {nodes} are failing",
    resolved="links of {nodes} failed{duration}",
    why="members with a broken link between them keep running, but cannot reach each other",
    begins="Links began to fail",
    ends="All links worked again",
    advice=(
        Step(
            "Check the peer connections of {nodes} for packet loss and firewall rules,",
            "in both directions. An election may need these links.",
            "ping -c 50 -i 0.2 {host}",
        ),
        Step(
            "Look for rejected connections in the log of {node}.",
            command=ON_HOST + "{log} | grep -i peer | tail",
        ),
        Step("Do not restart the leader in the meantime.", "The others may be unable to elect a new one."),
    ),
    review=(
        Step(
            "Check what changed in the network at {at},",
            "such as a firewall rule, a route or a switch.",
            ON_HOST + "journalctl {period}",
        ),
        Step(
            "Look for rejected peer connections in the log of {node}.",
            command=ON_HOST + "{log} | grep -i peer",
        ),
        Step("Look for errors and dropped packets on its network interface.", command=ON_HOST + "ip -s link"),
    ),
    graphs=(
        Graph(
            "links",
            "Links",
            "",
            "The most peer links that each member can have working, judging by their heartbeats.",
            lambda report: report.measurements[-1].links,
            is_low_bad=True,
        ),
    ),
    can_see=_counts_links,
    disturbs=True,
    is_about_network=True,
    explains=DELAYS,
)
