"""`helios-desktop SOURCE` with neither a display nor a terminal."""

import asyncio

from msgspec.structs import replace

from helios_desktop.cli.overview import _members, show_overview
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.observation import Phase, tick
from tests.support.etcd.captures import observations
from tests.support.etcd.polled import PolledCluster, without_metrics
from tests.support.scripted_monitor import START_NS, STATUS, OutputStream, monitor_of, phase


async def test_overview_has_headline_and_members_and_is_not_repeated() -> None:
    ticks = [tick(START_NS + second * 1_000_000_000) for second in (1, 2)]
    monitor = monitor_of(phase(Phase.LIVE), STATUS, *ticks)
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream()))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    text = out.getvalue()
    assert "  node1  ★ leader, term 5\n" in text
    assert not text[0].isdigit()  # the headline comes before the time
    assert "node2" in text
    assert text.count("node1  ★") == 1


async def test_pipe_gets_no_paragraph_only_because_the_clients_pause() -> None:
    cluster = PolledCluster(3)
    for revision in range(2, 5):
        cluster.run(10, revision=str(revision))
    monitor = monitor_of(*cluster.observations)
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream()))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert out.getvalue().count("Healthy\n") == 1


async def test_overview_says_what_is_wrong_with_a_member_that_takes_part() -> None:
    monitor = monitor_of(*observations("slow_disk_of_leader"))
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream()))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert "n1 has a slow disk\n" in out.getvalue()
    assert "  n1  ★ leader, term 3, slow disk\n" in out.getvalue()


async def test_overview_says_what_is_not_seen_without_metrics() -> None:
    monitor = monitor_of(*without_metrics().observations)
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream()))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert out.getvalue().count("No metrics from a, b and c. ") == 1
    assert "--metrics-port" in out.getvalue()


def test_lost_member_keeps_its_place() -> None:
    cluster = PolledCluster(3)
    cluster.run(3)
    health = cluster.state.health
    lost = replace(health.members["b"], reachability=Reachability.UNREACHABLE)
    lines = _members(replace(health, members={**health.members, "b": lost}), cluster.state)
    assert lines[1].startswith("  b  ✖")
