"""The log of a member says that it has not joined since its start, and that its peers have another cluster ID."""

from helios_desktop.core.cluster.rules.rule import Step
from helios_desktop.etcd.rules.startup.start_failures import REPLACE, cannot_run

RULE = cannot_run(
    "wrong_cluster_id",
    "Wrong cluster ID",
    "another cluster's ID",
    why="peers ignore a member whose data folder belongs to another cluster",
    advice=(
        Step(
            "Find out which members have the data that you need.",
            "A restore or a start as a new cluster changes the ID. Continue only if the others have your keys.",
            "{etcdctl} endpoint status -w table",
        ),
        *REPLACE,
    ),
    review=Step(
        "Check that {node} is set to --initial-cluster-state=existing,", "so that it never starts a new cluster."
    ),
)
