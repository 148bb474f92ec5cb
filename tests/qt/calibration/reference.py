"""Compute reference values from raw messages, without importing any product code."""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple


class Entry(NamedTuple):
    """A message from a node, or a connection event (`opened`, `closed`, `metrics off` or `metrics on`)."""

    at_s: float
    node: str
    type: str
    data: Any = None


class Value(NamedTuple):
    """A value that is valid from its message's time, `at_s`, to `until_s`."""

    at_s: float
    value: float
    until_s: float


Log = Sequence[Entry]


def value_at(values: Sequence[Value], at_s: float) -> float | None:
    """Return the value of the last message at or before a time, if it is still valid."""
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
    entries = (entry for entry in log if entry[1:3] == (node, "custom_metrics") and name in entry.data)
    events = [entry for entry in log if entry.data is None]  # searching the whole log for each message takes seconds
    return [
        Value(entry.at_s, entry.data[name]["value"], _end_s(events, entry, "closed", "metrics off"))
        for entry in entries
    ]


def _runs(totals: Sequence[Value]) -> list[list[Value]]:
    """Split a counter at its gaps and resets. Each total is valid until the next."""
    runs: list[list[Value]] = []
    for total in totals:
        if not runs:
            runs.append([total])
            continue
        last = runs[-1][-1]
        runs[-1][-1] = last._replace(until_s=min(last.until_s, total.at_s))
        if total.at_s < last.until_s and total.value >= last.value:
            runs[-1].append(total)
        else:
            runs.append([total])
    return runs


def _rate_at(run: Sequence[Value], at_s: float) -> float:
    """Return the per-second rate over the 5 s before `at_s`, weighting each interval by its overlap."""
    first, last = (bisect_left(run, edge_s, key=lambda total: total.at_s) for edge_s in (at_s - 5, at_s))
    growth = 0.0
    for old, new in pairwise(run[max(0, first - 1) : last + 1]):
        overlap_s = max(0, min(new.at_s, at_s) - max(old.at_s, at_s - 5))
        growth += (new.value - old.value) * overlap_s / (new.at_s - old.at_s)
    age_s = at_s - run[0].at_s
    return growth / (age_s if 4.5 <= age_s < 5 else 5)


def rate(log: Log, node: str, name: str) -> list[Value]:
    """Return a counter's rate at each message. In the first seconds, only messages followed by a pause have a rate."""
    rates = []
    for run in _runs(metric(log, node, name)):
        for old, new in pairwise(run):
            overdue_s = _overdue_s(old.at_s, new.at_s)
            if new.at_s - run[0].at_s >= 4.5 or overdue_s < min(new.until_s, log[-1].at_s):
                rates.append(Value(new.at_s, _rate_at(run, new.at_s), min(new.until_s, overdue_s)))
    return rates


def quiet_rate(log: Log, node: str, name: str) -> list[Value]:
    """Return a counter's rate while a message is overdue: the rate at the next message, or 0 if there is none."""
    rates = []
    for run in _runs(metric(log, node, name)):
        previous_s = float("-inf")
        for total in run:
            overdue_s = _overdue_s(previous_s, total.at_s)
            if overdue_s < total.until_s:
                rates.append(Value(overdue_s, 0 if total is run[-1] else _rate_at(run, total.until_s), total.until_s))
            previous_s = total.at_s
    return rates


def mean_latency(log: Log) -> list[Value]:
    """Return the mean latency of the calls between consecutive messages.

    A node has no means until three message pairs have confirmed its totals.
    """
    means = []
    for node in {entry.node for entry in log}:
        entries = [
            (entry, entry.data["aggregated"]["append_entries"]) for entry in log if entry[1:3] == (node, "latency")
        ]
        with_calls = [(entry, old, new) for (_, old), (entry, new) in pairwise(entries) if new["count"] > old["count"]]
        if len(with_calls) < 3:
            continue
        for (before, *_), (entry, old, new) in pairwise([with_calls[0], *with_calls]):
            total_ms = new["count"] * new["avg_value_ms"] - old["count"] * old["avg_value_ms"]
            until_s = min(_end_s(log, entry, "closed"), _overdue_s(before.at_s, entry.at_s))
            means.append(Value(entry.at_s, total_ms / (new["count"] - old["count"]), until_s))
    return sorted(means)
