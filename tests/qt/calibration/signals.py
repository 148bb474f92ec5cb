"""Three servers that send synthetic signals with known values, using only Helios protocol messages."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from hypothesis import strategies as st

from tests.qt.calibration.reference import Entry

NODES: Final = ("node1", "node2", "node3")
LENGTH_S: Final = 280
_STEP_S: Final = 40
_AWAY_S: Final = 25


@dataclass(frozen=True)
class Plan:
    """The signals that the servers send. Times are in seconds from the start.

    Attributes:
        levels: The `queue` gauge, `requests` counter rate and latency for each 40 s period. 0 is a pause.
        others: Number of constant metrics sent before `queue` and `requests`.
        crash_s: When the leader, node1, crashes. node2 takes over, and node1 returns after 25 s.
        off_s: When custom metrics are turned off for 25 s.
    """

    period_s: int
    levels: tuple[float, ...]
    sends_only_changes: bool
    others: int
    crash_s: int
    off_s: int
    spike_s: int
    reset_s: int


_TIMES_S: Final = st.integers(12, LENGTH_S + 100)
PLANS: Final = st.builds(
    Plan,
    st.sampled_from((1, 2, 5, 10, 30, 60)) | st.integers(1, 60),
    st.tuples(*[st.sampled_from((0, 0, 3, 99.96, 100, 900))] * (LENGTH_S // _STEP_S)),
    st.booleans(),
    st.sampled_from((0, 43, 70)),
    *[_TIMES_S] * 4,
)


def entries(plan: Plan) -> list[Entry]:
    """Return all entries for the plan, oldest first. The nodes report at different times."""
    return sorted((entry for node in NODES for entry in _Server(plan, node).run()), key=lambda entry: entry.at_s)


class _Server:
    def __init__(self, plan: Plan, node: str) -> None:
        self._plan = plan
        self._node = node
        self._number = NODES.index(node)
        self._requests = 0.0
        self._calls = 7
        self._total_ms = 7.1234567
        self._sent: dict[str, Any] = {}

    def run(self) -> Iterator[Entry]:
        for second in range(LENGTH_S):
            for step, (entry_type, data) in enumerate(self._at(second), 1):
                yield Entry(second + self._number / 8 + step / 64, self._node, entry_type, data)

    def _at(self, second: int) -> Iterator[tuple[str, Any]]:
        plan = self._plan
        down_s = second - self._plan.crash_s if self._node == "node1" else -1
        if second in (plan.off_s, plan.off_s + _AWAY_S):
            yield "metrics off" if second == plan.off_s else "metrics on", None
        if down_s == 0:
            self._requests = 0
            self._sent = {}
            yield "closed", None
        if 0 <= down_s < _AWAY_S:
            return
        is_new = second == 0 or down_s == _AWAY_S
        if is_new:
            yield "opened", None
        leader, term = ("node1", 1) if second < plan.crash_s else ("node2", 2)
        if is_new or second == plan.crash_s or second % 5 == self._number:
            status = {"node_id": self._node, "state": "Leader" if leader == self._node else "Follower", "term": term}
            peers = [node for node in NODES if node != self._node]
            indices = {"commit_index": 10 * second + 2, "last_applied": 10 * second + 1}
            yield "status", status | indices | {"leader": leader, "peers": peers}
        yield from self._measurements(second, is_leader=leader == self._node)

    def _measurements(self, second: int, *, is_leader: bool) -> Iterator[tuple[str, Any]]:
        plan = self._plan
        level = 5_000 if second == plan.spike_s else plan.levels[second // _STEP_S]
        self._requests = 0 if second == plan.reset_s else self._requests + round(level) * is_leader
        if level and is_leader:
            self._calls, self._total_ms = self._calls + 10, self._total_ms + 10 * level
        if second % plan.period_s:
            return
        stats = {"count": self._calls, "avg_value_ms": self._total_ms / self._calls, "min_value_ms": 0.5}
        if is_leader and self._wanted({"latency": stats}):
            yield "latency", {"aggregated": {"append_entries": stats | {"max_value_ms": 6_000}}}
        table = {f"z_{number}": {"type": "gauge", "value": 1.0} for number in range(plan.others)}
        table["queue"] = {"type": "gauge", "value": level * self._number / 2}
        table["requests"] = {"type": "counter", "value": self._requests}
        metrics = self._wanted(table)
        if not 0 <= second - plan.off_s <= _AWAY_S:
            yield "custom_metrics", metrics

    def _wanted(self, table: dict[str, Any]) -> dict[str, Any]:
        changes = {name: value for name, value in table.items() if value != self._sent.get(name)}
        self._sent |= table
        return changes if self._plan.sends_only_changes else table
