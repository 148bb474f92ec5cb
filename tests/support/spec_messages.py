"""A `ReducerDriver` fed with the example messages from the Helios protocol docs."""

from collections.abc import Iterable
from typing import Any

from helios_desktop.core.model.observation import Cause, Observation, Phase
from helios_desktop.core.projection.history.series import Series, SeriesKey, Stat
from tests.support.reducer_driver import NS, ReducerDriver
from tests.support.spec_server import EXAMPLES, latency_example

GATEWAY = "gateway:8080"
CALM = [2.5] * 5
"""Average latencies in milliseconds that establish a baseline."""


class SpecDriver(ReducerDriver):
    """A driver that receives the documented example status from node1 every 5 s."""

    def __init__(self, **fields: Any) -> None:
        super().__init__()
        self.data = EXAMPLES["status"] | fields
        self.live(GATEWAY)
        self.run(10)

    def run(self, seconds: int) -> None:
        """Advance the clock, incrementing the commit index before each status."""
        for _period in range(seconds // 5):
            index = self.data["commit_index"] + 1
            self.data |= {"commit_index": index, "last_applied": index}
            self.frame(GATEWAY, "status", self.data)
            self.wait(5)

    def latency(self, rpc: str, stat: Stat) -> Series:
        """Return the latency series for an RPC type and statistic."""
        series = self.series.get(SeriesKey("rpc_range", rpc, stat))
        assert series is not None
        return series


def send_latency(driver: SpecDriver, average_ms: float, count: int = 100) -> None:
    stats = {"count": count, "avg_value_ms": average_ms, "min_value_ms": 0.1, "max_value_ms": 2_000}
    driver.frame(GATEWAY, "latency", {"aggregated": {"append_entries": stats}})
    driver.run(5)


def send_latencies(averages_ms: Iterable[float], calls: int = 0) -> SpecDriver:
    """Send each average latency, advancing the call count by `calls` each time, and return the driver."""
    driver = SpecDriver()
    for number, average_ms in enumerate(averages_ms):
        send_latency(driver, average_ms, 100 + calls * number)
    return driver


def headlines_while_writing(driver: SpecDriver, commits: Iterable[int]) -> list[str]:
    """Send a status with each number of new commits, and return the headline of every second."""
    headlines = []
    for count in commits:
        index = driver.data["commit_index"] + count
        driver.data |= {"commit_index": index, "last_applied": index}
        driver.frame(GATEWAY, "status", driver.data)
        for _second in range(5):
            driver.wait(1)
            headlines.append(driver.state.health.headline)
    return headlines


def spike_story() -> list[Observation]:
    """Return what one gateway sends during a latency spike of 10 s, a later election and a later membership change."""
    driver = SpecDriver()
    for step in range(26):
        if step == 9:
            driver.frame(GATEWAY, "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 6})
            driver.data |= {"state": "Follower", "leader": "node2", "term": 6}
        if step == 18:
            driver.frame(GATEWAY, "peer_change", EXAMPLES["peer_change"])
            driver.data |= {"peers": ["node2", "node3", "node4"]}
        driver.frame(GATEWAY, "latency", latency_example(80 if step in (5, 6) else 2.5))
        driver.run(5)
    return driver.observations


def reconnect(driver: SpecDriver, gap_s: int = 30) -> None:
    driver.phase(GATEWAY, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(gap_s)
    driver.live(GATEWAY)


def restart(driver: SpecDriver) -> None:
    driver.now_ns += 3 * NS
    driver.frame(GATEWAY, "uptime", {"current_uptime": "1s", "total_sessions": 6})


UNSUBSCRIBE_FRAME = '{"type":"unsubscribe"}'
