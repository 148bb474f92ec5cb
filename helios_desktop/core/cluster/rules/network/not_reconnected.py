"""A member is back and has all its links, but after 30 s a peer still misses one, as it has since the member left."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.metrics import measured_members
from helios_desktop.core.cluster.rules.rule import DELAYS, ON_HOST, Rule, Step, takes_part
from helios_desktop.core.model.health import LOST, Finding
from helios_desktop.core.model.report import MemberReport
from helios_desktop.core.model.timestamps import NS

RECONNECT_NS: Final = 30 * NS
"""After a member is back, its peers usually give up their old connections to it within this time. It can be minutes."""


def awaited_peers(facts: Facts, node: str, report: MemberReport) -> dict[str, int]:
    """Return the peers whose return can explain the links that a member misses, and when each one came back."""
    evidence = facts.evidence
    if not evidence.missing_links(node) or facts.recent(node, "broken_link") is not None:
        return {}
    linked_ns = report.measurements[-1].linked_ns or 0
    peers = (peer for peer in facts.members if takes_part(facts, peer) and not evidence.missing_links(peer))
    returns = {peer: _back_ns(facts, peer) for peer in peers}
    return {peer: at_ns for peer, at_ns in returns.items() if at_ns > max(linked_ns, _back_ns(facts, node))}


def _back_ns(facts: Facts, node: str) -> int:
    """Return when a member last came back after it was lost; 0 if that was not seen."""
    changes = pairwise(reversed(facts.state.role_spans.get(node, ())))
    return next((span.since_ns for span, before in changes if before.reachability in LOST), 0)


def _find(facts: Facts) -> Iterator[Finding]:
    lost = sum(member.is_lost for member in facts.members.values())
    for node, report in measured_members(facts):
        awaited = awaited_peers(facts, node, report)
        if not awaited or facts.members[node].is_lost or facts.evidence.missing_links(node) <= lost:
            continue
        peer = max(awaited, key=awaited.__getitem__)
        if facts.now_ns - awaited[peer] > RECONNECT_NS:
            yield Finding(
                nodes=(peer,),
                text=f"{node} has not had all its links since {peer} came back.",
                evidence=report.measured,
                since_ns=awaited[peer],
                is_probable=True,  # the metrics count the links, but do not name them
            )


def _has_all_links(facts: Facts, node: str) -> bool:
    """Return whether the member's peers have all links that they can have."""
    present = [peer for peer, member in facts.members.items() if not member.is_lost]
    lost = len(facts.members) - len(present)
    return takes_part(facts, node) and all(
        facts.evidence.missing_links(peer) <= lost and _is_counted(facts, peer) for peer in present
    )


def _is_counted(facts: Facts, node: str) -> bool:
    """Return False if a member that has counted its links does not do so at the moment."""
    observer = facts.evidence.observers.get(node)
    if observer is None or not observer.report.measurements:
        return True
    return any(measurement.links is not None for measurement in facts.evidence.measurements(node)[-1:])


RULE = Rule(
    name="not_reconnected",
    condition=_find,
    reads="the bytes of the heartbeats on each member's links, and when members came back",
    rank=34,
    label="Not reconnected",
    active="links to {nodes} are {probably}still down after {its} return",
    resolved="links to {nodes} {probably}stayed down{duration} after {its} return",
    why="a running member cannot take part until the others have reconnected to it",
    begins="It was back, but links to it were not",
    ends="All links worked again",
    advice=(
        Step(
            "Give the other members two minutes to reconnect to {nodes}.",
            "After a power loss or a partition, they keep their old connections until TCP gives up.",
        ),
        Step(
            "If it takes longer, check that the peer port of {nodes} is open.",
            "A restart can bring back old firewall rules.",
            ON_HOST + "nft list ruleset",
        ),
    ),
    review=(
        Step(
            "If the links came back on their own, there is nothing to do.",
            "After a power loss or a partition, members keep their old connections until TCP gives up.",
        ),
    ),
    graphs=("links",),
    can_see=_has_all_links,
    disturbs=True,
    is_about_network=True,
    explains=DELAYS,
)
