"""Test doubles for CLI tests: monitors that replay scripted observations, and a fake output stream."""

import asyncio
import io
import os
import random
from collections.abc import Sequence

from helios_desktop.cli.live_cluster import LiveCluster
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
)
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.settings import settings_in

OBSERVER = "gw:8080"
START_NS = 1_705_314_600_123_456_789
STATUS = (
    '{"type":"status","timestamp":"2024-01-15T10:30:00Z","data":{"node_id":"node1","state":"Leader","term":5,'
    '"commit_index":10,"last_applied":10,"leader":"node1","peers":["node2","node3"]}}'
)


class OutputStream(io.StringIO):
    """A stream that can raise an error, claim to be a terminal, or have another encoding."""

    def __init__(self, *, is_terminal: bool = False, breaks_with: int | None = None, encoding: str = "utf-8") -> None:
        super().__init__()
        self._is_terminal = is_terminal
        self._breaks_with = breaks_with
        self._encoding = encoding

    @property
    def encoding(self) -> str:
        """The simulated encoding."""
        return self._encoding

    def isatty(self) -> bool:
        """Return whether the stream simulates a terminal."""
        return self._is_terminal

    def write(self, text: str) -> int:
        """Write the text, or raise `OSError` if `breaks_with` was given."""
        if self._breaks_with is not None:
            raise OSError(self._breaks_with, os.strerror(self._breaks_with))
        return super().write(text)

    def fileno(self) -> int:
        """Raise `OSError`, since the stream has no file descriptor."""
        raise OSError("no descriptor")


class ScriptedMonitor(Monitor):
    """A monitor that replays `script` instead of connecting to a server."""

    def __init__(
        self,
        script: Sequence[Observation | str],
        topics: frozenset[Topic],
        gateways: str,
        appender: JournalAppender | None = None,
    ) -> None:
        config = ClusterConfig("Test", parse_addresses(gateways), Credentials("ops", "hunter2"), topics=topics)
        super().__init__(config, now_ns=lambda: START_NS, rng=random.Random(1), appender=appender)
        self._script = [
            Observation(OBSERVER, 1, START_NS, Kind.FRAME, part) if isinstance(part, str) else part for part in script
        ]
        self.has_played = asyncio.Event()

    async def run(self) -> None:
        """Apply one observation per event loop iteration, then wait until cancelled."""
        for observation in self._script:
            self.apply(observation)
            await asyncio.sleep(0)
        self.has_played.set()
        await asyncio.Event().wait()


def monitor_of(
    *script: Observation | str, topics: frozenset[Topic] = ALL_TOPICS, gateways: str = OBSERVER
) -> ScriptedMonitor:
    """Create a scripted monitor from observations or raw frames."""
    return ScriptedMonitor(script, topics, gateways)


class ScriptedCluster(LiveCluster):
    """A cluster with scripted monitors. `monitor` is the most recently created instance."""

    monitor: ScriptedMonitor


def cluster_of(*script: Observation | str, gateways: str = OBSERVER) -> ScriptedCluster:
    """Create a recordable cluster from observations or raw frames."""

    def make_monitor(appender: JournalAppender | None) -> Monitor:
        monitor = ScriptedMonitor(script, ALL_TOPICS, gateways, appender)
        object.__setattr__(cluster, "monitor", monitor)
        return monitor

    config = ClusterConfig("Test", parse_addresses(gateways), Credentials("ops", "hunter2"))
    cluster = ScriptedCluster(config, lambda: START_NS, make_monitor, settings_in())
    return cluster


def phase(entered: Phase, cause: Cause = Cause.NONE, detail: str = "", observer: str = OBSERVER) -> Observation:
    """Build an observation of a connection phase change."""
    return connection_observation(observer, 1, START_NS, ConnectionChange(entered, cause, detail))
