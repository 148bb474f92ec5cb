"""Ground truth for a run, derived from the probe, the fault script's marks and the member logs.

Times are seconds since the fault began.
"""

import json
import math
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

from msgspec import Struct


class Write(Struct, frozen=True, array_like=True):
    """A probe write sent through member `node`. `error` is "" if it succeeded."""

    began: float
    took_s: float
    node: str
    error: str = ""

    @property
    def is_fast(self) -> bool:
        """Whether the write succeeded within a second."""
        return not self.error and self.took_s < 1


class Mark(Struct, frozen=True):
    """An action taken by the fault script. `phase` is `fault` (once), `step` or `repair`: see `Lab.begin`."""

    at: float
    text: str
    phase: str
    blamed: tuple[str, ...] = ()
    involved: tuple[str, ...] = ()

    @property
    def suspects(self) -> frozenset[str]:
        """The members that may be blamed. Empty if the cluster is, or may be, healthy."""
        return frozenset(self.blamed + self.involved)


class Leadership(Struct, frozen=True):
    """A member's tenure as leader. `until` is when it stepped down or exited, or None if it never did."""

    node: str
    since: float
    until: float | None = None


class Alert(Struct, frozen=True):
    """The time at which a Prometheus alert first became `pending` or `firing`."""

    at: float
    name: str
    state: str


class Truth(Struct, frozen=True, kw_only=True):
    """Ground truth for one run.

    zero_ns:  wall-clock time at which the fault began
    period_s: probe interval, or None if the probe sent nothing
    late:     start time of the late monitor, or None if there was none
    alerts:   Prometheus alerts, or None if Prometheus did not run
    """

    fault: str
    zero_ns: int
    end: float
    period_s: float | None
    marks: tuple[Mark, ...]
    writes: tuple[Write, ...]
    leaders: tuple[Leadership, ...]
    late: float | None = None
    alerts: tuple[Alert, ...] | None = None


def read_lines(path: Path) -> list[dict[str, Any]]:
    """Return the lines of a file that are JSON objects."""
    lines = path.read_text(errors="replace").splitlines()
    return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("}")]


def read_truth(folder: Path) -> Truth:
    """Load the ground truth from a run's directory. Raise `ValueError` if the run did not finish."""
    rows = read_lines(folder / "truth.jsonl")
    if not rows or rows[-1]["kind"] != "complete":
        raise ValueError("the run is incomplete: see lab.log")
    return truth_of(rows, {log.stem: read_lines(log) for log in sorted(folder.glob("n?.log"))})


def truth_of(rows: list[dict[str, Any]], logs: dict[str, list[dict[str, Any]]]) -> Truth:
    """Build the ground truth from the entries in `truth.jsonl` and the members' logs."""
    zero = next(row["t"] for row in rows if row.get("phase") == "fault")

    def of_kind(kind: str) -> list[tuple[float, dict[str, Any]]]:
        return [(round(row["t"] - zero, 2), row) for row in rows if row["kind"] == kind]

    writes = [
        Write(round(row["began"] - zero, 2), round(row["t"] - row["began"], 2), row["node"], row["error"][:50])
        for _at, row in of_kind("write")
    ]
    alerts: dict[tuple[str, str], Alert] = {}
    for at, row in of_kind("alerts"):
        for name, state in row["alerts"]:
            alerts.setdefault((name, state), Alert(at, name, state))
    leaders: list[Leadership] = []
    for node, log in logs.items():
        changes = [(at, False) for at, row in of_kind("ended") if row["node"] == node]
        changes += [
            (round(datetime.fromisoformat(line["ts"]).timestamp() - zero, 2), " became leader " in line["msg"])
            for line in log
            if " became leader at term" in line["msg"] or " became follower at term" in line["msg"]
        ]
        leaders += _leaderships(node, sorted(changes, key=lambda change: change[0]))
    return Truth(
        fault=of_kind("fault")[0][1]["name"],
        zero_ns=round(zero * 1e9),
        end=of_kind("end")[0][0],
        period_s=of_kind("probe")[-1][1]["period_s"],
        marks=tuple(
            Mark(at, row["text"], row["phase"], tuple(row["blamed"]), tuple(row["involved"]))
            for at, row in of_kind("mark")
        ),
        writes=tuple(sorted(writes, key=lambda write: write.began)),
        leaders=tuple(sorted(leaders, key=lambda item: item.since)),
        late=next((at for at, _row in of_kind("late")), None),
        alerts=tuple(alerts.values()) if of_kind("alerts") else None,
    )


def _leaderships(node: str, changes: list[tuple[float, bool]]) -> Iterator[Leadership]:
    for index, (at, is_leader) in enumerate(changes):
        if is_leader:
            yield Leadership(node, at, next((later for later, _is_leader in changes[index + 1 :]), None))


def gaps(truth: Truth) -> list[tuple[float, float]]:
    """Return the intervals between consecutive successful writes. The last interval is open-ended."""
    ends = sorted(write.began + write.took_s for write in truth.writes if not write.error)
    return list(zip(ends, [*ends[1:], math.inf], strict=False))


def was_slow_before(truth: Truth) -> bool:
    """Return whether writes were slow in the 10 s before the first mark, which invalidates the run."""
    first = truth.marks[0].at
    return any(not write.is_fast for write in truth.writes if first - 10 <= write.began <= first - 1)
