"""The log of a member says that it was started although it had been removed from the cluster."""

from helios_desktop.core.cluster.rules.rule import Step
from helios_desktop.etcd.rules.startup.start_failures import ADD_AGAIN, BACK_UP, cannot_run

_LIST = "{etcdctl} member list -w table"

RULE = cannot_run(
    "removed_member",
    "Removed",
    "an earlier removal from the cluster",
    why="a cluster never accepts the ID of a removed member again",
    advice=(
        Step(
            "Check whether {node} should be a member.",
            "If not, just disable its service. If it is listed as unstarted, skip adding it.",
            _LIST,
        ),
        BACK_UP,
        ADD_AGAIN,
    ),
    review=Step("Check that the member list is the intended one.", command=_LIST),
)
