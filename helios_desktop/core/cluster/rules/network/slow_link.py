"""Both ends of a link have twice measured round trips of 500 ms, or of 150 ms and three times as long as before.

That takes up to a minute. Lost packets look the same. A link between two followers is only a note.
"""

from collections.abc import Iterator

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.network.long_links import find_long_links, has_round_trips_to_peers
from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.timestamps import NS


def _find(facts: Facts) -> Iterator[Finding]:
    for link in find_long_links(facts):
        if not link.is_distance:
            yield Finding(
                nodes=link.ends,
                text=link.text,
                # Followers send each other nothing until there is an election.
                level=Health.DEGRADED if facts.leadership.leader in (None, *link.ends) else Health.HEALTHY,
                evidence=link.evidence,
                detail=link.detail,
                value=link.ms,
            )


RULE = Rule(
    name="slow_link",
    condition=_find,
    reads="the round trips that each member measures to its peers, and publishes twice per minute",
    mixin_alerts=("etcdMemberCommunicationSlow",),
    rank=37,
    label="Slow link",
    active="the network between {nodes} is slow ({detail})",
    resolved="the network between {nodes} was slow{duration} ({detail})",
    why="on a slow link, messages arrive late, or are lost and sent again",
    begins="Round trips were slow at both ends",
    ends="They were no longer slow",
    advice=(
        Step(
            "Measure the delay and the packet loss between {ends}.",
            "Run this on the machine at the other end of the link from {host}.",
            "ping -c 50 -i 0.2 {host}",
        ),
        Step("Look for errors and dropped packets on their network interfaces.", command=ON_HOST + "ip -s link"),
        Step(
            "If the link has to stay that slow, set the election timeout of all members to ten round trips,",
            "and the heartbeat interval to one.",
        ),
    ),
    review=(
        Step(
            "Check what changed in the network before {at},",
            "such as a route, or a transfer that filled the link.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    graphs=("round_trip",),
    can_see=has_round_trips_to_peers,
    disturbs=True,
    lingers_ns=15 * NS,  # half the time between two values
    is_about_network=True,
    is_slowness=True,
    explains={"slow_network"},
)
