"""Script what one gateway of three sends before and after a night in which the monitor sleeps."""

import json
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_protocol.timestamps import NS, format_timestamp
from tests.support.fakes import START_S

NIGHT_S: Final = 20 * 3_600
CHANGES: Final = "20 h not monitored: node1 restarted twice, term 5 → 14, node3 left."
"""The line after `eventful_night`, without no-break spaces."""


@dataclass
class Night:
    """The gateway of node1, which leads. Change the fields between calls to `watch`."""

    now_s: int = START_S
    term: int = 5
    peers: tuple[str, ...] = ("node2", "node3")
    started_s: int = START_S - 90_000
    sessions: int = 5
    observations: list[Observation] = field(default_factory=list)
    epoch: int = 0
    is_leading: bool = True
    index: int = 0

    def watch(self, seconds: int, *, is_silent: bool = False) -> None:
        """Tick every second, and report every five unless `is_silent`."""
        for second in range(seconds):
            self.now_s += 1
            self.observations.append(tick(self.now_s * NS))
            if second % 5 == 0 and not is_silent:
                index = self.index = self.now_s - START_S if self.is_leading else self.index
                role = {"node_id": "node1", "state": "Leader", "leader": "node1", "peers": self.peers}
                role |= {} if self.is_leading else {"state": "Candidate", "leader": ""}
                self._send("status", role | {"term": self.term, "commit_index": index, "last_applied": index})
                uptime = f"{self.now_s - self.started_s}s"
                self._send("uptime", {"current_uptime": uptime, "total_sessions": self.sessions})

    def sleep(self) -> None:
        """Let the night pass, and connect again."""
        self.now_s += NIGHT_S
        self.observations.append(tick(self.now_s * NS))
        self._change(ConnectionChange(Phase.BACKOFF, Cause.SLEPT, attempt=1))
        self.connect()

    def connect(self) -> None:
        """Open a new connection."""
        self.epoch += 1
        self._change(ConnectionChange(Phase.LIVE))

    def _change(self, change: ConnectionChange) -> None:
        self.observations.append(connection_observation("node1", self.epoch, self.now_s * NS, change))

    def _send(self, message_type: str, data: object) -> None:
        at_ns = self.now_s * NS + NS // 10
        text = json.dumps({"type": message_type, "timestamp": format_timestamp(at_ns), "data": data})
        self.observations.append(Observation("node1", self.epoch, at_ns, Kind.FRAME, text))


def evening() -> Night:
    """Return a cluster that has been watched, at the moment of waking."""
    night = Night()
    night.connect()
    night.watch(30)
    night.sleep()
    return night


def eventful_night() -> Night:
    """Return a cluster whose `CHANGES` have been found."""
    night = evening()
    night.term = 14
    night.peers = ("node2",)
    night.started_s = night.now_s - 5 * 3_600
    night.sessions += 2
    night.watch(20)
    return night
