"""Record the history of gateways that send only the guide's messages, with values that a test chooses."""

import asyncio
import math
import random
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.journaling import describe_run
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.json_codec import encode
from helios_protocol.timestamps import NS, format_timestamp

DAY_S = 86_400
Values = Callable[[int, random.Random], Mapping[str, float]]
"""Returns what is sent at a time in epoch seconds: `latency`, counters whose names end in `_total`, and gauges."""


def record_plain(path: Path, runs: Iterable[tuple[int, int]], values: Values, gateway: str = "node1:8080") -> Path:
    """Append a run to a journal for each start and end in epoch seconds.

    `gateway` may list up to three addresses, separated by commas. The first is the leader's.
    """
    for since_s, until_s in runs:
        asyncio.run(_record_run(path, range(since_s, until_s, 5), values, gateway))
    return path


async def _record_run(path: Path, times_s: range, values: Values, gateway: str) -> None:
    start_ns = times_s[0] * NS
    rng = random.Random(times_s[0])
    config = ClusterConfig("prod", parse_addresses(gateway), Credentials())
    appender = JournalAppender(path, describe_run(config, start_ns), limits=lambda: RetentionLimits(age_s=1e10))
    await appender.open()
    monitor = Monitor(config, now_ns=lambda: start_ns, rng=rng, appender=appender)
    names = gateway.split(",")
    monitor.apply(*(connection_observation(name, 1, start_ns, ConnectionChange(Phase.LIVE)) for name in names))

    for number, at_s in enumerate(times_s):
        frames = [
            frame for place, name in enumerate(names) for frame in plain_frames(at_s, values(at_s, rng), name, place)
        ]
        monitor.apply(*frames, tick(at_s * NS + NS // 2), tick((at_s + 3) * NS))
        if number % 500 == 0:
            await monitor.flush_recording()
    await monitor.flush_recording()
    assert await monitor.close_recording() == 0


def plain_frames(at_s: int, values: Mapping[str, float], gateway: str, place: int = 0) -> list[Observation]:
    """Return a status and the messages with `values`, as in `Values`, of the node at `place`. The first leads."""
    texts = (
        encode({"type": kind, "timestamp": format_timestamp(at_s * NS), "data": data}).decode()
        for kind, data in _messages(at_s, dict(values), place)
    )
    return [Observation(gateway, 1, at_s * NS, Kind.FRAME, text) for text in texts]


def _messages(at_s: int, values: dict[str, float], place: int) -> Iterator[tuple[str, object]]:
    index = round(12 * (at_s - 1_690_000_000) - 40_000 * math.cos(2 * math.pi * at_s / DAY_S))
    peers = ["node1", "node2", "node3"]
    node = peers.pop(place)
    role = {"node_id": node, "state": "Follower" if place else "Leader", "term": 5, "leader": "node1", "peers": peers}
    yield "status", role | {"commit_index": index, "last_applied": index}

    if (mean_ms := values.pop("latency", None)) is not None:
        stats = {"count": 100, "avg_value_ms": mean_ms, "min_value_ms": mean_ms / 3, "max_value_ms": 3 * mean_ms}
        yield "latency", {"aggregated": {"append_entries": stats}}
    if values:
        kinds = {name: "counter" if name.endswith("_total") else "gauge" for name in values}
        yield "custom_metrics", {name: {"type": kinds[name], "value": value} for name, value in values.items()}
