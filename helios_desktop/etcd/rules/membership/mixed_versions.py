"""Detect an unfinished upgrade: members run different versions, and none has restarted for an hour.

A difference in the patch version alone is only informational.
"""

import re
from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Rule, Scope, Step
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.text.sentences import members_text
from helios_desktop.etcd.rules import procedures
from helios_protocol.timestamps import NS

_UPGRADE_NS: Final = 3_600 * NS
"""Assumed maximum time between restarts in a rolling upgrade, including draining and rebooting the host."""
_VERSION: Final = re.compile(r"v?([0-9]{1,9})\.([0-9]{1,9})\.([0-9]{1,9})")


def _versions(context: RuleContext) -> dict[str, tuple[int, ...]]:
    versions = {}
    for node in sorted(context.members):
        status = context.evidence.status(node)
        if status is not None and (match := _VERSION.match(status.version)):
            versions[node] = tuple(map(int, match.groups()))
    return versions


def _running_since_ns(context: RuleContext, node: str) -> int:
    """Return the time since which a member is known to have run without a restart.

    Use the process start time if the member has reported it over the monitor's current connection. Otherwise, use the
    time that connection was opened or, failing that, the current time.
    """
    observer = context.evidence.valid_observers[node]
    start = observer.report.started_ns
    opened_ns = observer.connection.opened_ns
    if start is not None and start.at_ns >= (opened_ns or 0):
        return start.value
    return opened_ns or context.now_ns


def _find(context: RuleContext) -> Iterator[Finding]:
    versions = _versions(context)
    if len(set(versions.values())) < 2:
        return

    changes_ns = [_running_since_ns(context, node) for node in versions]
    if len(versions) < len(context.members):
        # A member may be down because it is being upgraded.
        lost_members = (member for member in context.members.values() if member.is_lost)
        changes_ns += (member.since_ns or 0 for member in lost_members)
    is_upgrading = context.now_ns - max(changes_ns) < _UPGRADE_NS
    if is_upgrading and context.recent(cause="mixed_versions") is None:
        return

    nodes_by_version: dict[str, list[str]] = {}
    for node, version in sorted(versions.items(), key=lambda item: item[1]):
        nodes_by_version.setdefault(".".join(map(str, version)), []).append(node)
    listing = "; ".join(f"{version} on {members_text(nodes)}" for version, nodes in nodes_by_version.items())
    clues = tuple(
        Clue(
            kind=f"mixed_versions:{version}",
            text=f"{nodes[0]} reports version {version}.",
            message=context.evidence.valid_observers[nodes[0]].report.last_report,
        )
        for version, nodes in nodes_by_version.items()
    )

    oldest = min(versions.values())
    newest = max(versions.values())
    outdated_nodes = tuple(node for node, version in versions.items() if version != newest)
    yield Finding(
        nodes=outdated_nodes,
        text=f"The versions differ: {listing}.",
        # The cluster uses the protocol of its oldest minor version, which etcd only supports during upgrades.
        level=Health.HEALTHY if oldest[:2] == newest[:2] else Health.DEGRADED,
        detail=" and ".join(nodes_by_version),
        clues=clues,
    )


RULE = Rule(
    name="mixed_versions",
    condition=_find,
    reads="the version and the uptime of each member",
    scope=Scope.CONDITION,
    rank=65,
    label="Older version",
    active="members run different versions ({detail})",
    resolved="members ran different versions{duration} ({detail})",
    why="until an upgrade is finished, a cluster has only the features and the fixes of its oldest member",
    advice=(
        Step("Compare the versions of all members.", command="{etcdctl} endpoint status --cluster -w table"),
        Step(
            "Back up the data into a new file.",
            "Once all members have a new minor version, there is no easy way back.",
            link=procedures.BACK_UP,
        ),
        Step("Upgrade {nodes}, or roll the others back.", "Restart only one member at a time."),
    ),
    review=(
        Step(
            "Check that all members run the intended version.", command="{etcdctl} endpoint status --cluster -w table"
        ),
    ),
    can_see=lambda context, _node: _versions(context).keys() >= context.evidence.observers.keys(),
)
