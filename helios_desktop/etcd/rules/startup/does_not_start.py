"""The log of a member says that its start ends with a fatal error, for which no other rule has a reason."""

from dataclasses import replace

from helios_desktop.core.cluster.rules.rule import Step
from helios_desktop.etcd.rules.startup.start_failures import READ_LOG, cannot_run

_READ = Step("Read the last error in the log of {node}.", "Its level is `fatal` or `panic`.", READ_LOG)

RULE = replace(
    cannot_run(
        "does_not_start",
        "Does not start",
        "an error at startup ({detail})",
        why="the process{es} of {who} exited before joining the cluster",
        advice=(
            _READ,
            Step("Check what was changed before {at},", "such as its options, its version, or the owner of its files."),
            Step("Leave its data folder as it is.", "Nothing shows that the data is damaged."),
        ),
        review=_READ,
    ),
    rank=9,
)
