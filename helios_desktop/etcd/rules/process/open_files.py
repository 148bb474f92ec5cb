"""Detect a member that is running out of file descriptors.

etcd stops accepting clients when only 150 descriptors remain below its open file limit. An informational note is raised
earlier, at 80% of the limit. The alert is critical if no member is known to accept clients.
"""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Graph, Rule, Scope, Step
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.member_report import RESERVED_FILES, Measurement, MemberReport
from helios_desktop.core.text.formatting import count_text
from helios_desktop.etcd.rules.metrics import measured_members

_NEAR_PERCENT: Final = 80
"""Percentage of the open file limit at which an informational finding is raised. etcd logs a warning there too."""
_FAR_PERCENT: Final = 70
"""Percentage of the open file limit below which an active finding is resolved."""


def limit_text(name: str, latest: Measurement) -> str:
    """Return a message if a member has no file descriptors left for new clients, otherwise "".

    For example: "node1 has 900 of 1,024 open files, and etcd reserves the last 150 for storage and peers."

    Args:
        name: The subject of the sentence: the member's name, or a pronoun such as "It".
        latest: The member's latest measurement.
    """
    if not latest.is_at_file_limit:
        return ""
    return (
        f"{name} has {_counts(latest)} open files, and etcd reserves the last {RESERVED_FILES} for storage and peers."
    )


def _counts(latest: Measurement) -> str:
    return f"{count_text(latest.open_files or 0)} of {count_text(latest.max_open_files or 0)}"


def _percent(report: MemberReport) -> float | None:
    latest = report.measurements[-1]
    return (
        None
        if latest.open_files is None or not latest.max_open_files
        else 100 * latest.open_files / latest.max_open_files
    )


def _find(context: RuleContext) -> Iterator[Finding]:
    are_all_full = all(report.measurements[-1].is_at_file_limit for _node, report in measured_members(context))
    for node, report in measured_members(context):
        latest = report.measurements[-1]
        percent = _percent(report) or 0
        min_percent = _FAR_PERCENT if context.recent(node, "open_files") else _NEAR_PERCENT
        if text := limit_text(node, latest):
            level = Health.DEGRADED
            detail = "new clients have to wait"
        elif percent >= min_percent:
            level = Health.HEALTHY
            detail = _counts(latest)
            text = f"{node} has {detail} open files."
        else:
            continue

        yield Finding(
            nodes=(node,),
            text=text,
            level=level,
            evidence=report.measured,
            since_ns=latest.at_ns,
            detail=detail,
            value=latest.open_files,
            # Connected clients keep working, but could not reconnect after a restart.
            severity=Severity.CRITICAL if are_all_full else None,
        )


def _counts_files(context: RuleContext, node: str) -> bool:
    """Return whether the member currently reports its open file count.

    etcd needs a free file descriptor to count its open files. A member that reports no count may therefore still be at
    its limit.
    """
    measurements = context.evidence.measurements(node)
    return bool(measurements) and measurements[-1].open_files is not None


RULE = Rule(
    name="open_files",
    condition=_find,
    reads="how many files and connections each member has open, and its limit",
    scope=Scope.CONDITION,
    rank=61,
    label="Many open files",
    active="{nodes} {is} running out of open files ({detail})",
    resolved="{nodes} {was} running out of open files{duration}",
    why="each connection needs a file descriptor, and a member close to its limit accepts no new client",
    advice=(
        Step(
            "Find the client that has the most connections to {node}, and restart it.",
            "It probably opens new ones without closing the old ones.",
            ON_HOST + "ss -Htn state established sport = :{port} | tr -s ' ' | cut -d' ' -f4 | grep -o '.*:'"
            " | sort | uniq -c | sort -n | tail",
        ),
        Step(
            "If the clients need that many connections, raise the limit, and restart the members one at a time.",
            "With systemd, it is LimitNOFILE.",
            ON_HOST + "systemctl show {unit} -p LimitNOFILESoft",
        ),
    ),
    review=(
        Step(
            "Check which client was restarted or updated at {at}.", "A client that leaks connections will do so again."
        ),
    ),
    graphs=(
        Graph(
            key="open_files",
            title="Open files",
            unit="%",
            explanation="The share of its open file limit that each member uses. Each connection counts as a file.",
            value=_percent,
            threshold=_NEAR_PERCENT,
        ),
    ),
    can_see=_counts_files,
)
