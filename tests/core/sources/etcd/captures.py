"""Plays captured responses of a real etcd cluster. What was done to it, and when, is in the captures."""

import json
from collections.abc import Iterator
from pathlib import Path

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd.metrics import Metrics, format_metrics, increase_since, read_metrics
from helios_desktop.core.sources.etcd.reader import METRICS

CAPTURES = Path(__file__).parents[3] / "fixtures/etcd"
START_NS = 1_800_000_000 * NS
PORTS = {"n1": 12379, "n2": 22379, "n3": 32379, "n4": 42379}
LIMITS = [*(f"{2**power / 1000:g}" for power in range(14)), "+Inf"]
"""The upper limits of the buckets in a histogram."""


def observations(name: str) -> Iterator[Observation]:
    """Yield what a session for each member would have observed, with a tick per second."""
    phases: dict[str, tuple[Phase, Cause]] = {}
    metrics: dict[str, Metrics] = {}
    last_tick = 0
    for line in (CAPTURES / f"{name}.jsonl").read_text().splitlines():
        record = json.loads(line)
        at_ns = START_NS + round(record["t"] * NS)
        while last_tick < int(record["t"]):
            last_tick += 1
            yield tick(START_NS + last_tick * NS)
        if "ctl" in record or record.get("error") == "TimeoutError":
            continue  # while a member does not respond in time, the connection stays open
        address = f"127.0.0.1:{PORTS[record['node']]}"
        phase = (Phase.BACKOFF, Cause.REFUSED) if "error" in record else (Phase.LIVE, Cause.NONE)
        if phases.get(address) != phase:
            phases[address] = phase
            yield connection_observation(
                address, 1, at_ns, ConnectionChange(*phase, status_period_ns=NS, is_member=True)
            )
        if "error" in record:
            continue
        text = record["raw"]
        if record["source"] == METRICS:
            found = _with_all_buckets(read_metrics(text))
            text, metrics[address] = format_metrics(increase_since(metrics.get(address), found)), found
        yield Observation(address, 1, at_ns, Kind.REST, text, record["source"], record["status"])


def _with_all_buckets(metrics: Metrics) -> Metrics:
    """Return metrics with the buckets that the captures leave out, because they have the same number as the last."""
    complete = dict(metrics)
    for family in {name.partition("{")[0] for name in metrics if "{le=" in name}:
        count = 0.0
        for limit in LIMITS:
            name = f'{family}{{le="{limit}"}}'
            count = complete[name] = metrics.get(name, count)
    return complete


def played(name: str) -> Iterator[tuple[float, ClusterState, tuple[Event, ...]]]:
    """Yield the time in seconds, the state and the events after each observation."""
    state = ClusterState(now_ns=START_NS)
    for observation in observations(name):
        state, events = fold(state, observation)
        yield (observation.received_ns - START_NS) / NS, state, events


def state_at(name: str, at_s: float) -> ClusterState:
    """Return the state at that time."""
    return [state for t, state, _events in played(name) if t <= at_s][-1]
