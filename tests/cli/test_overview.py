"""`helios-desktop SOURCE` without a display."""

import asyncio
import signal

import pytest
from msgspec.structs import replace

from helios_desktop.cli.overview import _members, show_overview
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.observation import Observation, Phase, tick
from helios_system.tasks import in_background
from tests.support.etcd.captures import observations
from tests.support.etcd.fake_cluster import idle_cluster, without_metrics
from tests.support.scripted_monitor import START_NS, STATUS, OutputStream, monitor_of, phase


async def overview_of(*script: Observation | str) -> str:
    """Return the output printed while a monitor plays `script`."""
    monitor = monitor_of(*script)
    out = OutputStream()
    async with in_background(show_overview(monitor, out=out, err=OutputStream()), "overview"):
        await monitor.has_played.wait()
    return out.getvalue()


async def test_overview_ends_without_counters() -> None:
    monitor = monitor_of(phase(Phase.LIVE), STATUS)
    err = OutputStream()
    running = asyncio.create_task(show_overview(monitor, out=OutputStream(), err=err))
    await monitor.has_played.wait()

    signal.raise_signal(signal.SIGINT)
    await running

    assert "message" not in err.getvalue()


async def test_overview_has_headline_and_members_and_is_not_repeated() -> None:
    ticks = [tick(START_NS + second * 1_000_000_000) for second in (1, 2)]
    text = await overview_of(phase(Phase.LIVE), STATUS, *ticks)
    assert "  node1  ★ leader, term 5\n" in text
    assert not text[0].isdigit()  # the headline comes before the time
    assert "node2" in text
    assert text.count("node1  ★") == 1


@pytest.mark.slow
async def test_client_pause_prints_nothing_to_pipe() -> None:
    cluster = idle_cluster(3)
    for _write in range(3):
        cluster.load.index += 1
        cluster.run(10)
    text = await overview_of(*cluster.observations)
    assert text.count("Healthy\n") == 1


async def test_overview_shows_problem_of_participating_member() -> None:
    text = await overview_of(*observations("slow_disk_of_leader"))
    assert "n1 has a slow disk\n" in text
    assert "  n1  ★ leader, term 3, slow disk\n" in text


async def test_overview_explains_missing_metrics() -> None:
    text = await overview_of(*without_metrics().observations)
    assert text.count("No metrics from a, b and c. ") == 1
    assert "--metrics-port" in text


def test_lost_member_keeps_its_place() -> None:
    cluster = idle_cluster(3)
    cluster.run(3)
    health = cluster.state.health
    lost_member = replace(health.members["b"], reachability=Reachability.UNREACHABLE)
    lines = _members(replace(health, members={**health.members, "b": lost_member}), cluster.state)
    assert lines[1].startswith("  b  ✖")
