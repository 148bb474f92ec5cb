"""Shared logic for the database space rules: growth forecasts, root cause analysis and remedies.

A space shortage is reported as a single incident. It is attributed to new keys or missing compaction once the cause is
known, and to low space or growth until then. Only the fullest database is checked, since all are about the same size.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Step, Variant
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import STABLE_NS
from helios_desktop.core.model.member_report import MemberReport, Usage
from helios_desktop.core.text.formatting import age_text, count_text, rough_age_text, size_text, with_unit
from helios_desktop.etcd.rules import procedures
from helios_desktop.etcd.rules.metrics import NEARLY_FULL, find_alarm, measured_members, quota_share
from helios_desktop.etcd.rules.trend import SteadyGrowth, steady_growth
from helios_protocol.timestamps import DAY_NS, MINUTE_NS, NS

KEYS: Final = "keys"
HISTORY: Final = "history"
GAPS: Final = "gaps"

_HOUR_NS: Final = 60 * MINUTE_NS
_LONG_NS: Final = 15 * MINUTE_NS
"""Longest window over which database growth is measured.

Growth only counts if usage rises from each third of the window to the next. Kubernetes compacts every 5 min by default,
so each third includes a compaction, and growth that compaction reclaims is ignored.
"""
_HORIZONS_NS: Final = {_LONG_NS: 4 * _HOUR_NS, 3 * MINUTE_NS: 30 * MINUTE_NS, 30 * NS: 3 * MINUTE_NS}
"""Map from the length of a growth window to how far ahead its growth is extrapolated.

For example, a finding is raised if the growth rate of the last 15 min would fill the database within 4 h. The 4 h value
matches etcd's own Prometheus alert rules. The others are heuristics to detect rapid growth sooner.
"""
_MAX_FORECAST_NS: Final = 60 * DAY_NS  # heuristic: minutes of growth say little about later months
_ENOUGH_SPACE: Final = 0.75
"""Fraction of the quota below which a space shortage clears. Lower than the trigger threshold to prevent flapping."""
_URGENT_NS: Final = 15 * NS  # heuristic: a database that fills suddenly has raised its alarm by then
_URGENT_PERCENT: Final = 95  # as in `etcdDatabaseQuotaLowSpace` of etcd's mixin
_ROOT_CAUSES: Final = ("key_flood", "no_compaction")
_CAUSES: Final = (*_ROOT_CAUSES, "low_space", "filling_up")

_BACK_UP: Final = Step("Back up the data.", "Use a new file, and keep all earlier backups.", link=procedures.BACK_UP)
_COMPACT: Final = Step(
    "Compact the history.", "That deletes the old versions of all keys for good.", link=procedures.COMPACT
)
_DEFRAGMENT: Final = Step(
    "Then defragment one member at a time, the leader last.",
    "Only that makes the file smaller. A member does not respond while it is being defragmented.",
    link=procedures.FREE_SPACE,
)
FREE_SPACE: Final = (_BACK_UP, _COMPACT, _DEFRAGMENT)
COUNT_KEYS: Final = Step(
    "Find the prefix with the most keys, and stop the client that creates them.",
    "A compaction does not remove keys that still exist. Listing all keys can slow a member down.",
    "{etcdctl} --command-timeout=5m get --from-key / --keys-only"
    " | grep . | sed -E 's,/[^/]*$|[0-9]+$,,' | cut -d/ -f1-3 | sort | uniq -c | sort -rn | head",
)
COMPACT_REGULARLY: Final = Step(
    "Check when it was last compacted. Turn on automatic compaction on all members, or shorten its retention.",
    "That is --auto-compaction-retention=1h. In Kubernetes the API server compacts: check --etcd-compaction-interval.",
    ON_HOST + "{whole_log} | grep 'finished scheduled compaction' | tail -n 3",
)
REMEDIES: Final = {
    KEYS: (
        COUNT_KEYS,
        _BACK_UP,
        Step(
            "Delete the keys that are not needed, if possible through their application.",
            "If all are needed, raise --quota-backend-bytes on all members instead.",
        ),
        _COMPACT._replace(what="Only after that, compact the history."),
        _DEFRAGMENT,
    ),
    HISTORY: (*FREE_SPACE, COMPACT_REGULARLY),
    GAPS: (_BACK_UP, _DEFRAGMENT),
}
"""Remediation steps for each kind of space usage: keys, old revisions or fragmentation."""
CHECK_SIZES: Final = Step("Check how large the databases are now.", "", "{etcdctl} endpoint status --cluster -w table")


class SpaceUse(NamedTuple):
    """The main consumer of database space.

    Attributes:
        kind: `KEYS` for current values, `HISTORY` for old revisions, or `GAPS` for free space left by compaction.
        text: The evidence to show the user, such as "Within 3 min, the number of keys rose from 100 to 900."
        cause: The rule that reports this problem, such as `key_flood`, or "" if the evidence is insufficient.
        is_probable: Whether `kind` is only likely rather than certain.
    """

    kind: str
    text: str
    cause: str = ""
    is_probable: bool = False


class _Forecast(NamedTuple):
    growth: SteadyGrowth
    left_ns: int


def quota_shares(context: RuleContext) -> dict[str, float]:
    """Return the fraction of its quota that each member uses, where known."""
    shares = {node: quota_share(report) for node, report in measured_members(context)}
    return {node: share for node, share in shares.items() if share is not None}


def fullest(context: RuleContext) -> tuple[float, str]:
    """Return the highest quota usage as (fraction, member), or (0, "") if unknown."""
    shares = ((share, node) for node, share in quota_shares(context).items())
    return max(shares, default=(0.0, ""))


def _forecast(report: MemberReport, span_ns: int, *, is_open: bool = False) -> _Forecast | None:
    """Forecast when the database will be full, based on the recent growth of the space in use.

    Free space within the database file counts as available, since new data fills it first.

    Args:
        report: The member's report.
        span_ns: The length of the window over which to measure growth.
        is_open: Whether a space finding is already active. If so, the growth of the file size is used as a fallback
            when the space in use is not growing steadily.

    Returns:
        The forecast, or None if growth is not steady, or if the usage or quota is unknown.
    """
    latest = report.measurements[-1]
    growth = steady_growth(report.trend, lambda usage: usage.used_bytes, span_ns)
    if growth is None and is_open:
        # Frequent compactions can temporarily hide growth, so treat it as ongoing while the file keeps growing.
        growth = steady_growth(report.trend, lambda usage: usage.size_bytes, span_ns)
    if growth is None or latest.used_bytes is None or not latest.quota_bytes:
        return None
    return _Forecast(growth, round(max(0, latest.quota_bytes - latest.used_bytes) / growth.per_ns))


def _imminent_forecast(report: MemberReport, *, is_open: bool) -> _Forecast | None:
    """Return the forecast if the database will be full soon, otherwise None.

    `is_open` means that a space finding is already active. The forecast then looks twice as far ahead, so that the
    finding does not flap.
    """
    latest = report.measurements[-1]
    margin = 2 if is_open else 1
    used_bytes = latest.used_bytes or 0
    quota_bytes = latest.quota_bytes or 0
    growth = used_bytes - min((usage.used_bytes or 0 for usage in report.trend), default=used_bytes)
    if growth * margin * _HORIZONS_NS[_LONG_NS] // _LONG_NS < quota_bytes - used_bytes:
        return None  # fast path for the common case

    for span_ns, horizon_ns in _HORIZONS_NS.items():
        forecast = _forecast(report, span_ns, is_open=is_open)
        if forecast is None or forecast.left_ns > margin * horizon_ns:
            continue
        if is_open or not _may_be_undone(report, forecast, span_ns):
            return forecast
    return None


def _may_be_undone(report: MemberReport, forecast: _Forecast, span_ns: int) -> bool:
    """Return whether upcoming compactions might stop the database's growth before the quota is reached.

    Args:
        report: The member's report.
        forecast: The forecast that the database will be full soon.
        span_ns: The length of the window over which the forecast measured growth.
    """
    first, last, _per_ns = forecast.growth
    content = _late_growth_content(report, forecast.growth)
    is_key_flood = content is not None and content.kind == KEYS and not content.is_probable
    if is_key_flood or last.compact_revision == 0:
        return False
    if (last.size_bytes or 0) <= (first.size_bytes or 0):
        return True  # it has been this full before
    if span_ns < _LONG_NS and forecast.left_ns > min(_HORIZONS_NS.values()):
        return True
    if last.compact_revision == first.compact_revision:
        return False

    # After the write rate increases, the history keeps growing for one retention period.
    earlier = [usage for usage in report.trend if usage.at_ns <= first.at_ns]
    return steady_growth(earlier, lambda usage: usage.used_bytes, span_ns) is None


def _left_text(left_ns: int) -> str:
    # Round coarsely to avoid false precision.
    if left_ns < 2 * _HOUR_NS:
        unit_ns = MINUTE_NS
    elif left_ns < 2 * DAY_NS:
        unit_ns = _HOUR_NS
    else:
        unit_ns = DAY_NS
    return f"full in {age_text(max(1, left_ns // unit_ns) * unit_ns)}"


def forecast_text(report: MemberReport) -> str:
    """Format the forecast, such as `full in 3 h`, or return "" if the database is not growing steadily."""
    if not report.measurements:
        return ""
    forecast = _imminent_forecast(report, is_open=False) or _forecast(report, _LONG_NS)
    if forecast is None or forecast.left_ns >= _MAX_FORECAST_NS:
        return ""
    return _left_text(forecast.left_ns)


def _late_growth_content(report: MemberReport, growth: SteadyGrowth) -> SpaceUse | None:
    """Classify a period of growth as new keys or old revisions, or return None if unclear.

    The first third of the period is ignored, because a client may create its keys first and then only update them.
    """
    since_ns = (2 * growth.first.at_ns + growth.last.at_ns) // 3
    first = next(usage for usage in report.trend if usage.at_ns >= since_ns)
    return _growth_content(first, growth.last)


def _growth_content(first: Usage, last: Usage) -> SpaceUse | None:
    """Classify the database growth between two samples as new keys or old revisions, or return None if unclear.

    The result is estimated from the numbers of keys and writes, so it can be wrong if a few values are very large.
    """
    if first.keys is None or last.keys is None or first.revision is None or last.revision is None:
        return None
    new_keys = last.keys - first.keys
    writes = last.revision - first.revision
    if writes <= 0 or first.compact_revision is None or last.compact_revision is None:
        return None

    was_compacted = last.compact_revision > first.compact_revision
    is_history_short = last.compact_revision - first.compact_revision >= writes / 2
    within = f"Within {rough_age_text(last.at_ns - first.at_ns)}"
    if new_keys >= writes / 3 or (is_history_short and new_keys >= max(writes, first.keys) / 100):
        text = f"{within}, the number of keys rose from {count_text(first.keys)} to {count_text(last.keys)}."
        growth = (last.used_bytes or 0) / (first.used_bytes or 1) - 1
        is_in_step = new_keys >= first.keys * growth / 2
        is_certain = new_keys >= writes / 2 or (is_history_short and is_in_step)
        return SpaceUse(KEYS, text, "key_flood", is_probable=not is_certain)

    if new_keys <= writes / 50 and not was_compacted:
        when = "in that time" if last.compact_revision else "then or before"
        text = f"{within}, {count_text(writes, 'write')} added old versions, but hardly any keys."
        return SpaceUse(HISTORY, f"{text} There was no compaction {when}.", "no_compaction")
    return None


def _current_content(last: Usage) -> SpaceUse | None:
    if last.keys is None or last.revision is None or last.compact_revision is None:
        return None

    writes = last.revision - last.compact_revision
    since = "since the last compaction" if last.compact_revision else "that were never compacted"
    counts = f"it has {count_text(last.keys, 'key')}, and the history of {count_text(writes, 'write')} {since}."
    if writes >= 10 * last.keys:
        cause = "" if last.compact_revision else "no_compaction"
        return SpaceUse(HISTORY, f"Old versions are probably filling the database: {counts}", cause, is_probable=True)
    min_keys_per_write = 4 if last.compact_revision else 0.8
    if last.keys >= min_keys_per_write * writes:
        return SpaceUse(KEYS, f"Live keys are probably filling the database: {counts}", is_probable=True)
    return None


def find_content(report: MemberReport) -> SpaceUse | None:
    """Determine the main consumer of space in a nearly full database, or return None if unknown."""
    if not report.trend:
        return None
    last = report.trend[-1]
    used = last.used_bytes or 0
    size = last.size_bytes or 0
    if 0 < used <= size / 2:
        return SpaceUse(GAPS, f"Most of the file is free space: only {size_text(used, size)} are in use.")

    for usage in reversed(report.trend):
        if 0 < (usage.used_bytes or 0) <= used / 2:  # the data has doubled since then
            return _growth_content(usage, last)
    return _current_content(last)


def content_clues(rule: str, content: SpaceUse | None, report: MemberReport) -> tuple[Clue, ...]:
    """Return a clue that describes what fills the database, or an empty tuple if that is unknown.

    The clue is tagged with the rule and the kind of space usage, such as `low_space:keys`, so that the user gets
    matching advice.

    Args:
        rule: The name of the rule whose finding will include the clue.
        content: The main consumer of space, or None if unknown.
        report: The member's report, whose latest metrics are cited as the source.
    """
    if content is None:
        return ()
    return (Clue(kind=f"{rule}:{content.kind}", text=content.text, message=report.measured),)


def find_space_shortage(context: RuleContext, rule: str) -> Iterator[Finding]:
    """Yield a finding if the database is nearly full or will be full soon.

    Several rules call this function, each passing its own name as `rule`. Only the rule that matches the cause gets a
    finding, so the shortage is reported once.
    """
    share, node = fullest(context)
    open_cause = next((cause for cause in _CAUSES if context.recent("", cause, STABLE_NS)), "")
    if not node or (open_cause in _ROOT_CAUSES and open_cause != rule):
        return

    report = context.evidence.observers[node].report
    is_nearly_full = share >= (_ENOUGH_SPACE if open_cause else NEARLY_FULL)
    threat = _imminent_forecast(report, is_open=bool(open_cause))
    if not (threat or is_nearly_full):
        return
    # Keep an existing finding, since a full database has not recovered. Do not open a new one during or just after the
    # alarm, because sizes may be stale after a repair.
    if not open_cause and (find_alarm(context, "no_space") or context.recent(cause="no_space")):
        return

    content = find_content(report) if threat is None else _late_growth_content(report, threat.growth)
    if open_cause in _ROOT_CAUSES:
        cause = open_cause
    elif content is not None and content.cause:
        cause = content.cause
    elif share >= NEARLY_FULL or open_cause == "low_space":
        cause = "low_space"
    else:
        cause = "filling_up"
    if cause != rule:
        return

    latest = report.measurements[-1]
    percent = round(100 * share)
    sizes = size_text(latest.size_bytes or 0, latest.quota_bytes)
    text = f"{node}'s database is using {with_unit(percent, '%')} of its quota ({sizes})."
    forecast = forecast_text(report) if threat is None else _left_text(threat.left_ns)
    if forecast and share < 1:
        text += f" At the current growth rate, it will be {forecast}."
    yield Finding(
        text=text if content is None else f"{text} {content.text}",
        evidence=report.measured,
        since_ns=latest.at_ns,
        is_probable=content is not None and content.cause == rule and content.is_probable,
        detail=f"{sizes} on {node}",
        value=percent,
        severity=Severity.CRITICAL if _is_urgent(context, report) else None,
        clues=(
            Clue(kind=rule, text=text, message=report.measured, value=percent),
            *content_clues(rule, content, report),
        ),
    )


def _is_urgent(context: RuleContext, report: MemberReport) -> bool:
    """Return whether the database uses at least `_URGENT_PERCENT` of its quota, and already did `_URGENT_NS` ago.

    Return False during a NOSPACE alarm, because the alarm raises its own alert.
    """
    latest = report.measurements[-1]
    earlier = [usage for usage in report.trend if usage.at_ns <= latest.at_ns - _URGENT_NS]
    if not earlier:
        return False

    sustained_bytes = min(earlier[-1].size_bytes or 0, latest.size_bytes or 0)
    percent = round(100 * sustained_bytes / (latest.quota_bytes or 1))
    return percent >= _URGENT_PERCENT and not find_alarm(context, "no_space")


def remedies(*last: Step) -> dict[str, Variant]:
    """Return the rule variants with advice for freeing space, keyed by what fills the database, such as "history".

    The steps in `last` are appended to each variant's advice.
    """
    return {kind: Variant(advice=(*steps, *last)) for kind, steps in REMEDIES.items()}
