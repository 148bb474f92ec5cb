"""`helios-desktop SOURCE` without a display."""

import asyncio

import pytest

from helios_desktop.cli.overview import show_overview
from helios_desktop.core.model.observation import Phase, tick
from tests.cli.scripted import START_NS, STATUS, OutputStream, monitor_of, phase
from tests.core.export.story import story
from tests.core.sources.etcd.captures import observations
from tests.core.sources.etcd.polled import without_metrics


@pytest.mark.parametrize("is_terminal", [True, False])
async def test_overview_has_headline_and_members_and_is_kept_up_to_date(*, is_terminal: bool) -> None:
    ticks = [tick(START_NS + second * 1_000_000_000) for second in (1, 2)]
    monitor = monitor_of(phase(Phase.LIVE), STATUS, *ticks)
    out = OutputStream(is_terminal=is_terminal)
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream(), colour=False))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    text = out.getvalue()
    assert "  node1  ★ leader, term 5\n" in text
    assert "node2" in text
    # A terminal is written again each second, a file only if something changed.
    assert text.count("node1  ★") == (2 if is_terminal else 1)


async def test_pipe_gets_no_paragraph_only_because_a_duration_counts() -> None:
    monitor = monitor_of(*story(90, writes_s=3))
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream(), colour=False))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert out.getvalue().count("No writes for") == 1


async def test_overview_says_what_is_wrong_with_a_member_that_takes_part() -> None:
    monitor = monitor_of(*observations("slow_disk_of_leader"))
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream(), colour=False))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert "n1 has a slow disk\n" in out.getvalue()
    assert "  n1  ★ leader, term 3, slow disk\n" in out.getvalue()


async def test_overview_says_what_is_not_seen_without_metrics() -> None:
    monitor = monitor_of(*without_metrics().observations)
    out = OutputStream()
    showing = asyncio.create_task(show_overview(monitor, out=out, err=OutputStream(), colour=False))
    await monitor.has_played.wait()
    showing.cancel()
    await asyncio.wait({showing})
    assert out.getvalue().count("No metrics from a, b and c. ") == 1
    assert "--metrics-port" in out.getvalue()
