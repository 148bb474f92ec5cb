"""The members whose logs were read have no leader. The others are either down, or go on without them."""

from dataclasses import replace

from helios_desktop.core.cluster.rules.consensus import no_quorum_seen

RULE = replace(
    no_quorum_seen.RULE,
    name="no_quorum_logged",
    condition=lambda _facts: (),
    reads="the logs of fewer members than a quorum",
    active="the members with a log have no leader ({detail})",
    resolved="the members with a log had no leader ({detail})",
)
