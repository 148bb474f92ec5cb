"""A member takes no part in the cluster, and nothing shows why."""

from collections.abc import Iterator

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding
from helios_desktop.core.cluster.losses import loss, lost_members
from helios_desktop.core.cluster.rule import Rule, Step


def _find(facts: Facts) -> Iterator[Finding]:
    for member in lost_members(facts):
        text = f"{member.id} does not respond to the others: it is down, or cut off from them."
        yield loss(member, text)


RULE = Rule(
    name="unreachable",
    condition=_find,
    rank=45,
    label="Unreachable",
    active="{nodes} {is} unreachable",
    resolved="{nodes} {was} unreachable{duration}",
    question="Was the member down, or cut off?",
    advice=(
        Step("Check that {nodes} and the machine run.", command="ping -c 3 {host}"),
        Step("If they do, check the network to {peers},", "in both directions."),
    ),
)
