"""What changed between two points in time: as table rows, as plain text, and as one JSON object."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.diff import (
    Difference,
    FactChange,
    FactKey,
    FactKind,
    LeadershipSummary,
    ProcessRun,
    UnknownFacts,
    Value,
)
from helios_desktop.core.cluster.state import ClusterState, assess, is_state_old
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import UNKNOWN, Clock, count_text, duration_text, latency_text, rate_text
from helios_desktop.core.model.messages import Stats
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.sentences import names_text, plural
from helios_desktop.core.model.timestamps import NS, timestamp_or_none

_INDICES: Final = frozenset({FactKind.COMMIT_INDEX, FactKind.APPLIED_INDEX})
_COUNTS: Final = frozenset({*_INDICES, FactKind.SNAPSHOT, FactKind.METRIC})
"""Large numbers: their difference says more than the values."""


class ChangeRow(Struct, frozen=True, gc=False):
    """One row of the table of changes.

    what:    the name of the field
    subject: its node or server; "" for the cluster
    how:     the difference as a number, or how often it changed; "" if neither applies
    """

    change: FactChange
    what: str
    subject: str
    before: str
    after: str
    how: str = ""


def change_rows(found: Difference) -> tuple[ChangeRow, ...]:
    """Return the rows in the order of the changes.

    A commit index and an applied index with the same values become one row, and so does a metric with the same values
    on several nodes.
    """
    groups: dict[object, list[FactChange]] = {}
    for change in found.changes:
        groups.setdefault(_group_key(change), []).append(change)
    rows = []
    for changes in groups.values():
        first = changes[0]
        has_both_indices = len({change.key.kind for change in changes}) > 1
        subjects = list(dict.fromkeys(_subject(change.key) for change in changes))
        before, after = _value_texts(first)
        rows.append(
            ChangeRow(
                first,
                "Commit and applied index" if has_both_indices else _field_title(first),
                names_text(subjects) if len(subjects) < 3 else f"{len(subjects)} nodes",
                before,
                after,
                _difference_text(first, found.leadership),
            )
        )
    return tuple(rows)


def _group_key(change: FactChange) -> object:
    """Return what the changes in one row have in common."""
    key, values = change.key, (change.before.value, change.after.value)
    match key.kind:
        case FactKind.METRIC:
            return key.name, values
        case FactKind.COMMIT_INDEX | FactKind.APPLIED_INDEX:
            return FactKind.COMMIT_INDEX, key.node, values
        case _:
            return key


def _subject(key: FactKey) -> str:
    return key.name if key.kind is FactKind.CONNECTION else key.node


def _field_title(change: FactChange) -> str:
    match change.key.kind:
        case FactKind.INCIDENT:
            return f"Incident: {change.key.name.replace('_', ' ')}"
        case FactKind.LATENCY:
            return "Latency " + " / ".join(name for name, _old, _new in _latency_values(change))
        case FactKind.MEMBER:
            return "Member"
        case FactKind.RESTART:
            return "Restart"
        case FactKind.CONNECTION:
            return "Connection"
        case FactKind.METRIC:
            return change.key.name
        case aspect:
            name = aspect_name(aspect)
            return name[:1].upper() + name[1:]


def aspect_name(aspect: FactKind) -> str:
    """Return the name of a field as it is written within a sentence."""
    return {
        FactKind.INCIDENT: "incidents",
        FactKind.LEADER: "leader",
        FactKind.WRITES: "writes",
        FactKind.ROLE: "role",
        FactKind.MEMBER: "members",
        FactKind.RESTART: "uptime",
        FactKind.CRASHES: "crashes",
        FactKind.TERM: "term",
        FactKind.LAG: "lag",
        FactKind.LATENCY: "latency",
        FactKind.CONNECTION: "connections",
        FactKind.SNAPSHOT: "snapshot",
        FactKind.COMMIT_INDEX: "commit index",
        FactKind.APPLIED_INDEX: "applied index",
        FactKind.METRIC: "metrics",
    }[aspect]


def _value_texts(change: FactChange) -> tuple[str, str]:
    latencies = _latency_values(change)
    if latencies:
        return (
            " / ".join(latency_text(old) for _name, old, _new in latencies),
            " / ".join(latency_text(new) for _name, _old, new in latencies),
        )
    aspect = change.key.kind
    return _value_text(aspect, change.before.value), _value_text(aspect, change.after.value)


def _latency_values(change: FactChange) -> list[tuple[str, float, float]]:
    """Return name, old and new value in ms of each statistic that both latencies have; nothing for other fields."""
    old, new = change.before.value, change.after.value
    if not isinstance(old, Stats) or not isinstance(new, Stats):
        return []
    percentiles = (
        ("p50", old.p50_value_ms, new.p50_value_ms),
        ("p90", old.p90_value_ms, new.p90_value_ms),
        ("p99", old.p99_value_ms, new.p99_value_ms),
    )
    reported = [
        (name, before, after) for name, before, after in percentiles if before is not None and after is not None
    ]
    return [
        *(reported or [("average", old.avg_value_ms, new.avg_value_ms)]),
        ("max", old.max_value_ms, new.max_value_ms),
    ]


def _value_text(aspect: FactKind, value: Value) -> str:
    match aspect, value:
        case FactKind.LEADER, None:
            return "no leader"
        case FactKind.MEMBER, _:
            return "no member" if value is None else "member"
        case FactKind.ROLE, str(role):
            return role.capitalize()
        case FactKind.CONNECTION, _:
            return _phase_text(value)
        case FactKind.INCIDENT, _:
            return "yes" if value else "no"
        case _, None:
            return "none"
        case _, ProcessRun(uptime_ns=uptime_ns):
            return f"uptime {duration_text(uptime_ns)}"
        case _, int():
            return count_text(value)
        case _, float():
            return f"{value:g}"
        case _:
            return str(value)


def _phase_text(phase: Value) -> str:
    match phase:
        case None:
            return "none"
        case Phase.LIVE:
            return "live"
        case Phase.POLLING:
            return "polling over REST"
        case Phase.BACKOFF:
            return "retrying"
        case Phase.REJECTED:
            return "access denied"
        case Phase.CLOSED:
            return "disconnected"
        case _:
            return "connecting"


def _difference_text(change: FactChange, leadership: LeadershipSummary) -> str:
    match change.before.value, change.after.value:
        case _ if change.key.kind is FactKind.LEADER:
            return _leadership_text(leadership)
        case Stats(), Stats():
            return " / ".join(
                f"×{new / old:.2g}" if old > 0 else UNKNOWN for _name, old, new in _latency_values(change)
            )
        case ProcessRun(session=int(first)), ProcessRun(session=int(last)) if last > first:
            return plural(last - first, "time")
        case int() | float() as old, int() | float() as new if change.key.kind in _COUNTS:
            return _increase_text(new - old, change)
        case _:
            return ""


def _leadership_text(leadership: LeadershipSummary) -> str:
    parts = []
    if leadership.elections > 1:
        parts.append(f"{count_text(leadership.elections)} changes")
    if leadership.outages:
        longest = max(leadership.outages, key=lambda outage: outage.weight)
        parts.append(f"no leader{longest.for_text}{longest.among(len(leadership.outages))}")
    return ", ".join(parts)


def _increase_text(increase: float, change: FactChange) -> str:
    """Return the signed difference, and the rate if it is an index of the log."""
    amount = count_text(abs(increase)) if isinstance(increase, int) else f"{abs(increase):.4g}"
    text = ("+" if increase >= 0 else "\N{MINUS SIGN}") + amount
    if change.key.kind not in _INDICES or increase < 0 or change.passed_ns < NS:  # a rate needs at least a second
        return text
    return f"{text}, {rate_text(increase / change.passed_ns * NS)}"


def closing_sentences(found: Difference) -> tuple[str, ...]:
    """Return what did not change, what is unknown, and whether there may have been more changes in between."""
    sentences = [] if found.changes else ["No changes found."]
    if found.same:
        unchanged = names_text([_unchanged_name(aspect) for aspect in found.same])
        sentences.append(f"Unchanged: {unchanged}.")
    sentences += _unknown_sentences(found.unknown)
    if found.leadership.unknown_ns:
        no_data = (
            f"No data for {duration_text(found.leadership.unknown_ns)} in between: there may have been more changes."
        )
        sentences.append(no_data)
    elif not found.leadership.is_complete:
        sentences.append("Part of the time in between is missing: there may have been more changes.")
    return tuple(sentences)


def _unchanged_name(aspect: FactKind) -> str:
    match aspect:
        case FactKind.RESTART:
            return "uptime (no restarts)"
        case FactKind.LATENCY | FactKind.LAG:
            return f"{aspect_name(aspect)} (except for noise)"
        case _:
            return aspect_name(aspect)


def _unknown_sentences(unknown: Sequence[UnknownFacts]) -> Iterator[str]:
    """Yield one sentence for all nodes with the same unknown fields."""
    groups: dict[tuple[bool, tuple[FactKind, ...]], list[str]] = {}
    for facts in unknown:
        groups.setdefault((facts.is_missing_first, facts.kinds), []).append(facts.node)
    for (is_before, aspects), nodes in groups.items():
        if not aspects:
            yield "Before: no data from any server." if is_before else "After: no data from any server."
            continue
        fields = names_text([aspect_name(aspect) for aspect in aspects])
        if nodes != [""]:
            fields = f"{fields} of {names_text(nodes)}"
        yield f"Unknown {'before' if is_before else 'after'}: {fields}."


def change_lines(
    found: Difference, before: ClusterState, after: ClusterState, clock: Clock, mark: Callable[[Severity], str]
) -> Iterator[str]:
    """Yield plain text for a terminal or the clipboard: the health at both times, the changes in columns, and the rest.

    `mark` returns the sign of a severity.
    """
    for title, state in (("Before", before), ("After", after)):
        yield f"{title:6}  {clock.full(state.now_ns)}  {assess(state).text}"
    rows = change_rows(found)
    if rows:
        yield ""
    cells = [(row.what, row.subject, f"{row.before} → {row.after}") for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for row, texts in zip(rows, cells, strict=True):
        columns = [text.ljust(size) for text, size in zip(texts, widths, strict=True)]
        yield f"{mark(row.change.severity)} {'  '.join(columns)}  {row.how}".rstrip()
    yield ""
    yield from closing_sentences(found)


def missing_data_warning(state: ClusterState, requested_ns: int, clock: Clock) -> str:
    """Return a warning if nothing was recorded at `requested_ns` and `state` is from another time; otherwise ""."""
    if is_state_old(state, requested_ns):
        return f"Nothing was recorded at {clock.full(requested_ns)}; showing the last state before it."
    if state.now_ns > requested_ns:
        return f"Nothing was recorded at {clock.full(requested_ns)}; showing the first state after it."
    return ""


def change_record(found: Difference, before: ClusterState, after: ClusterState) -> dict[str, object]:
    """Return the JSON object of `changes --json`. Its keys are a contract (docs/reference/events.md).

    A null value means "there is none". Unknown values are listed under `unknown`.
    """
    return {
        "type": "changes",
        "before": {"at": timestamp_or_none(found.since_ns), "health": assess(before).level.value},
        "after": {"at": timestamp_or_none(found.until_ns), "health": assess(after).level.value},
        "changes": [
            {
                "field": change.key.kind.value,
                "node": change.key.node or None,
                "name": change.key.name or None,
                "severity": change.severity.name.lower(),
                "before": _json_value(change.key.kind, change.before.value),
                "after": _json_value(change.key.kind, change.after.value),
                "reported_at": timestamp_or_none(change.after.at_ns or None),
            }
            for change in found.changes
        ],
        "unchanged": [aspect.value for aspect in found.same],
        "unknown": [
            {
                "side": "before" if facts.is_missing_first else "after",
                "node": facts.node or None,
                "fields": [aspect.value for aspect in facts.kinds],
            }
            for facts in found.unknown
        ],
        "leadership": {
            "changes": found.leadership.elections,
            "leaderless_s": found.leadership.leaderless_ns / NS,
            "unknown_s": found.leadership.unknown_ns / NS,
            "complete": found.leadership.is_complete,
        },
    }


def _json_value(aspect: FactKind, value: Value) -> object:
    match value:
        case Stats():
            return {
                "p50_value_ms": value.p50_value_ms,
                "p90_value_ms": value.p90_value_ms,
                "p99_value_ms": value.p99_value_ms,
                "max_value_ms": value.max_value_ms,
                "avg_value_ms": value.avg_value_ms,
            }
        case ProcessRun():
            return {"uptime_s": value.uptime_ns / NS, "session": value.session}
        case str() if aspect is FactKind.ROLE:
            return value.capitalize()  # spelled as in the data of `status` and `state_change`
        case _:
            return value
