"""Some requests of the leader keep failing while others work. Responses that come too late would look the same."""

from collections.abc import Iterator

from helios_desktop.core.cluster.health.round_trips import (
    LASTS_NS,
    failed_share,
    find_intervals,
    find_trouble,
    lossy_intervals,
)
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.rule import DELAYS, ON_HOST, Rule, Step, has_round_trips
from helios_desktop.core.model.formatting import with_unit
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.sentences import members_text


def _find(facts: Facts) -> Iterator[Finding]:
    evidence, leader = facts.evidence, facts.leadership.leader
    links = find_intervals(evidence, leader, facts.members)
    found = find_trouble(evidence, leader, links, lossy_intervals)
    if found is None:
        return
    percent = round(100 * failed_share([interval for peer in found.peers for interval in links[peer]]))
    share = with_unit(max(1, percent), "%")
    text = f"Up to {share} of the requests from {found.leader} to {members_text(found.peers)} fail."
    if found.nodes == (found.leader,):
        text += " All of its followers are affected."
    yield Finding(
        nodes=found.nodes,
        text=text,
        evidence=found.shown_by,
        since_ns=found.since_ns,
        is_probable=True,
        clues=(Clue(kind="packet_loss", text=text, message=found.shown_by, value=float(percent)),),
    )


RULE = Rule(
    name="packet_loss",
    condition=_find,
    reads="the leader's counts of requests that worked and failed, per follower",
    rank=33,
    label="Losing packets",
    active="{nodes} {is} {probably}losing packets",
    resolved="{nodes} {was} {probably}losing packets{duration}",
    why="lost packets have to be sent again, which delays the messages to and from a member",
    begins="Requests began to fail",
    ends="Requests worked again",
    advice=(
        Step("Measure the packet loss between {ends}.", command="ping -c 50 -i 0.2 {host}"),
        Step("Look for errors and dropped packets on its network interface.", command=ON_HOST + "ip -s link"),
    ),
    review=(
        Step(
            "Check what changed in the network at {at},",
            "such as a cable, a route or a switch.",
            ON_HOST + "journalctl {period}",
        ),
        Step("Look for errors and dropped packets on its network interface.", command=ON_HOST + "ip -s link"),
    ),
    can_see=has_round_trips,
    disturbs=True,
    lingers_ns=LASTS_NS,
    is_about_network=True,
    is_slowness=True,
    explains=DELAYS,
)
