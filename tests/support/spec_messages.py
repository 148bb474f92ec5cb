"""A `ReducerDriver` with one gateway that follows the guide."""

from typing import Any

from helios_desktop.core.cluster.history.series import Series, SeriesKey, Stat
from helios_desktop.core.model.observation import Cause, Phase
from tests.support.reducer_driver import NS, ReducerDriver
from tests.support.spec_server import EXAMPLES

GATEWAY = "gateway:8080"


class Guide(ReducerDriver):
    """A driver to which node1 sends the guide's status every 5 s."""

    def __init__(self, **fields: Any) -> None:
        super().__init__()
        self.data = EXAMPLES["status"] | fields
        self.live(GATEWAY)
        self.run(10)

    def run(self, seconds: int) -> None:
        """Let time pass, with a write before each status."""
        for _period in range(seconds // 5):
            index = self.data["commit_index"] + 1
            self.data |= {"commit_index": index, "last_applied": index}
            self.frame(GATEWAY, "status", self.data)
            self.wait(5)

    def latency(self, rpc: str, stat: Stat) -> Series:
        """Return a line of a latency graph."""
        series = self.series.get(SeriesKey("rpc_range", rpc, stat))
        assert series is not None
        return series


def reconnect(guide: Guide, gap_s: int = 30) -> None:
    guide.phase(GATEWAY, Phase.BACKOFF, Cause.SERVER_CLOSED)
    guide.wait(gap_s)
    guide.live(GATEWAY)


def restart(guide: Guide) -> None:
    guide.now_ns += 3 * NS
    guide.frame(GATEWAY, "uptime", {"current_uptime": "1s", "total_sessions": 6})


UNSUBSCRIBE_FRAME = '{"type":"unsubscribe"}'
