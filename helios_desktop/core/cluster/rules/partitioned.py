"""The process of a member runs, but is cut off from the others."""

from collections.abc import Iterator

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding, Reachability
from helios_desktop.core.cluster.hindsight import in_hindsight
from helios_desktop.core.cluster.losses import loss, lost_members
from helios_desktop.core.cluster.rule import Rule, Step


def _find(facts: Facts) -> Iterator[Finding]:
    for member in lost_members(facts, Reachability.PARTITIONED):
        yield loss(member, f"{member.id} runs, but takes no part." if member.reason is None else member.reason.text)
    yield from in_hindsight(facts, "partitioned")


RULE = Rule(
    name="partitioned",
    condition=_find,
    rank=30,
    label="Partitioned",
    active="{nodes} {is} {probably}partitioned",
    resolved="{nodes} {was} {probably}partitioned{duration}",
    question="What interrupted the network between the members?",
    advice=(
        Step(
            "Check the network from {host} to {peers},",
            "in both directions: firewall rules, routes, a switch.",
            "nft list ruleset; ip route",
        ),
        Step("Do not restart {nodes}.", "A member that runs catches up by itself."),
    ),
)
