"""The fullest database uses at least 80 % of its quota. The databases of all members are about as large."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding
from helios_desktop.core.cluster.measured import FREE_SPACE, NEARLY_FULL, find_alarm, measured_members, quota_share
from helios_desktop.core.cluster.rule import Graph, Rule, Scope, Step, is_measured
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import age_text, size_text, with_unit
from helios_desktop.core.model.report import MemberReport
from helios_desktop.core.model.timestamps import NS

MIN_GROWTH_NS: Final = 300 * NS
"""A forecast needs to know the growth for at least this time."""
_ENOUGH_SPACE: Final = 0.75
"""Below this share, it is resolved."""
_URGENT_PERCENT: Final = 95
_DAY_NS: Final = 86_400 * NS
_MAX_FORECAST_NS: Final = 60 * _DAY_NS


def full_in_ns(report: MemberReport) -> int | None:
    """Return when the database is full if it keeps growing as in the last hour; None if it does not, or in months.

    New data first fills the space that became free within the file.
    """
    if not report.measurements or not report.growth:
        return None
    (known_ns, known), latest = report.growth[0], report.measurements[-1]
    used, quota, passed_ns = latest.used_bytes, latest.quota_bytes, latest.at_ns - known_ns
    if used is None or not quota or passed_ns < MIN_GROWTH_NS or used <= known:
        return None
    left_ns = max(0, quota - used) * passed_ns // (used - known)
    return left_ns if left_ns < _MAX_FORECAST_NS else None


def forecast_text(report: MemberReport) -> str:
    """Return the forecast as a phrase, such as `full in 3 h`; "" without one."""
    left_ns = full_in_ns(report)
    if left_ns is None:
        return ""
    # More digits would pretend that the forecast is exact.
    unit_ns = 60 * NS if left_ns < 7_200 * NS else 3_600 * NS if left_ns < 2 * _DAY_NS else _DAY_NS
    return f"full in {age_text(left_ns // unit_ns * unit_ns)}"


def _find(facts: Facts) -> Iterator[Finding]:
    reports = dict(measured_members(facts))
    share, node = max(((quota_share(report) or 0.0, node) for node, report in reports.items()), default=(0.0, ""))
    is_open = facts.incident(cause="low_space") is not None
    # A database that gets full has not recovered, so an open incident stays. After a repair, the sizes can be old.
    is_full = find_alarm(facts, "no_space") or facts.incident(cause="no_space")
    if share < (_ENOUGH_SPACE if is_open else NEARLY_FULL) or (not is_open and is_full):
        return
    latest, percent = reports[node].measurements[-1], round(100 * share)
    sizes = size_text(latest.size_bytes or 0, latest.quota_bytes)
    text = f"The database of {node} uses {with_unit(percent, '%')} of its quota ({sizes})."
    if forecast := forecast_text(reports[node]):
        text += f" At its present growth, it is {forecast}."
    yield Finding(
        text=text,
        evidence=reports[node].measured,
        since_ns=latest.at_ns,
        detail=f"{sizes} on {node}",
        value=percent,
        severity=Severity.CRITICAL if percent >= _URGENT_PERCENT else None,
    )


def _percent(report: MemberReport) -> float | None:
    share = quota_share(report)
    return None if share is None else 100 * share


RULE = Rule(
    name="low_space",
    condition=_find,
    reads="the size of each database, its growth, and its quota",
    mixin_alerts=("etcdDatabaseQuotaLowSpace",),
    scope=Scope.CONDITION,
    rank=62,
    label="Nearly full",
    active="the database is nearly full",
    resolved="the database was nearly full{duration} ({detail})",
    why="the database is close to its quota, at which it would reject all writes",
    begins="The database came close to its quota",
    ends="It no longer counted as nearly full",
    advice=(
        *FREE_SPACE,
        Step("If the data needs that much space, raise the quota.", "It is the same for all members."),
    ),
    review=(
        Step(
            "Check that the history is compacted regularly,",
            "and how large the databases are now.",
            "{etcdctl} endpoint status --cluster -w table",
        ),
    ),
    graphs=(
        Graph(
            "quota",
            "Database",
            "%",
            "How much of its quota the database of each member uses. At the quota, writes are refused.",
            _percent,
            high=100 * NEARLY_FULL,
        ),
    ),
    can_see=is_measured,
)
