"""Round trips between members take 150 to 500 ms, and were never seen to be much faster. This is only a note."""

from collections.abc import Iterator

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.network.long_links import FADES_NS, find_long_links, has_round_trips_to_peers
from helios_desktop.core.cluster.rules.rule import Rule, Scope, Step
from helios_desktop.core.model.health import Finding, Health


def _find(facts: Facts) -> Iterator[Finding]:
    was_slow = any(facts.recent("", cause, FADES_NS) for cause in ("slow_link", "slow_network"))
    if was_slow and not facts.recent(cause="distant_members"):
        return  # the average still shows a delay that is over
    links = [link for link in find_long_links(facts) if link.is_distance]
    if longest := max(links, key=lambda link: link.ms, default=None):
        yield Finding(
            text=longest.text, level=Health.HEALTHY, evidence=longest.evidence, detail=longest.detail, value=longest.ms
        )


RULE = Rule(
    name="distant_members",
    condition=_find,
    reads="the round trips that each member measures to its peers",
    mixin_alerts=("etcdMemberCommunicationSlow",),
    scope=Scope.CONDITION,
    rank=72,
    label="Far apart",
    active="members are far apart ({detail})",
    resolved="members were far apart{duration} ({detail})",
    why="each write waits for a round trip to a majority",
    begins="Long round trips were measured",
    ends="They were no longer measured",
    advice=(
        Step(
            "If the members are in different regions, check that the election timeout is at least ten round trips.",
            "Otherwise, check the network between them.",
        ),
    ),
    review=None,
    graphs=("round_trip",),
    can_see=has_round_trips_to_peers,
)
