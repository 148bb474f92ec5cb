"""The log of a member says that it has ended because its file system is full. That is not the quota of its database."""

from helios_desktop.core.cluster.rules.rule import ON_HOST, Step
from helios_desktop.etcd.rules.startup.start_failures import cannot_run

_SPACE = ON_HOST + "df -h --output"

RULE = cannot_run(
    "full_disk",
    "Full disk",
    "a full disk",
    why="a member has to write each entry to disk before confirming it",
    advice=(
        Step("Check the file system of {node}.", "It may also have run out of inodes.", _SPACE),
        Step(
            "Enlarge it, or delete other files, such as logs and images.",
            "Delete nothing in the data folder: the member needs its WAL and snapshot files.",
        ),
        Step("Start {nodes}.", "A static pod restarts automatically."),
    ),
    review=Step("Find out what filled the disk of {node}.", "It needs a file system of its own.", _SPACE),
)
