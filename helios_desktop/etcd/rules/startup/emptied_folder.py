"""The log of a member says that it lacks data which the cluster knows it had: its data folder is empty or old."""

from helios_desktop.core.cluster.rules.rule import ON_HOST, Step
from helios_desktop.etcd.rules.startup.start_failures import REPLACE, cannot_run

RULE = cannot_run(
    "emptied_folder",
    "Empty data folder",
    "an empty or outdated data folder",
    why="a cluster does not take a member back without the entries that it has confirmed",
    advice=(
        Step(
            "Check that the disk of {node} is mounted, and that --data-dir is right.",
            "If its data is still there, start it with that, and skip the other steps.",
            ON_HOST + "findmnt --real",
        ),
        *REPLACE,
    ),
    review=Step("Find out what emptied the data folder of {node},", "such as a volume that is not persistent."),
)
