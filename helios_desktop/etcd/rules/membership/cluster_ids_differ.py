"""The log of a member says that a peer has another cluster ID, and nothing shows which of them is wrong."""

from helios_desktop.core.cluster.rules.rule import Rule, Scope, Step

_COMPARE = Step(
    "Compare the cluster IDs of all members.",
    "A member gets a new one if it starts with an empty data folder and --initial-cluster-state=new, or if it is "
    "restored from a backup.",
)

RULE = Rule(
    name="cluster_ids_differ",
    condition=lambda _facts: (),
    reads="the log of the member, from files",
    scope=Scope.CONDITION,
    rank=59,
    label="Cluster IDs differ",
    active="{nodes} {has} a different cluster ID from {detail}",
    resolved="{nodes} had a different cluster ID from {detail}",
    why="members with different cluster IDs ignore each other's messages",
    advice=(_COMPARE, Step("Do not remove any data until you know which members have the data that you need.")),
    review=(_COMPARE,),
    can_see=lambda _facts, _node: True,
)
