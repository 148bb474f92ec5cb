"""The true values of a stream of raw messages. It imports nothing from the product."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple


class Entry(NamedTuple):
    """A message of a node. The types `opened`, `closed`, `metrics off` and `metrics on` are about its connection."""

    at_s: float
    node: str
    type: str
    data: Any = None


class Value(NamedTuple):
    """A number, from its message until it no longer holds."""

    at_s: float
    value: float
    until_s: float


Log = Sequence[Entry]


def value_at(values: Sequence[Value], at_s: float) -> float | None:
    """Return the value of the last message at or before a time, if it still holds."""
    last = max((value for value in values if value.at_s <= at_s), default=None)
    return last.value if last and at_s < last.until_s else None


def status_at(log: Log, node: str, at_s: float) -> dict[str, Any]:
    return dict([entry for entry in log if entry[1:3] == (node, "status") and entry.at_s <= at_s][-1].data)


def _end_s(log: Log, sent: Entry, *types: str) -> float:
    ends = (entry.at_s for entry in log if entry.node == sent.node and entry.type in types and entry.at_s > sent.at_s)
    return min(ends, default=float("inf"))


def _overdue_s(first_s: float, second_s: float) -> float:
    return second_s + min(max(7.5, 1.5 * (second_s - first_s)), 90)


def metric(log: Log, node: str, name: str) -> list[Value]:
    """Return a gauge, or the total of a counter."""
    sent = (entry for entry in log if entry[1:3] == (node, "custom_metrics") and name in entry.data)
    return [Value(entry.at_s, entry.data[name]["value"], _end_s(log, entry, "closed", "metrics off")) for entry in sent]


def rate(log: Log, node: str, name: str) -> list[Value]:
    """Return the increase of a counter per second. A reset has none, and ends the rate before it."""
    pairs = list(pairwise(metric(log, node, name)))
    resets_s = [new.at_s for old, new in pairs if new.value < old.value]
    return [
        Value(
            new.at_s,
            (new.value - old.value) / (new.at_s - old.at_s),
            min(new.until_s, _overdue_s(old.at_s, new.at_s), *(at_s for at_s in resets_s if at_s > new.at_s)),
        )
        for old, new in pairs
        if new.at_s < old.until_s and new.value >= old.value
    ]


def mean_latency(log: Log) -> list[Value]:
    """Return the mean of the calls between two messages. The first two pairs of a node only prove its totals."""
    found = []
    for node in {entry.node for entry in log}:
        sent = [(entry, entry.data["aggregated"]["append_entries"]) for entry in log if entry[1:3] == (node, "latency")]
        with_calls = [(entry, old, new) for (_, old), (entry, new) in pairwise(sent) if new["count"] > old["count"]]
        for (before, *_), (entry, old, new) in pairwise(with_calls[1:]):
            total_ms = new["count"] * new["avg_value_ms"] - old["count"] * old["avg_value_ms"]
            until_s = min(_end_s(log, entry, "closed"), _overdue_s(before.at_s, entry.at_s))
            found.append(Value(entry.at_s, total_ms / (new["count"] - old["count"]), until_s))
    return sorted(found)
