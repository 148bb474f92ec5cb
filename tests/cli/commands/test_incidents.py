"""Tests for the `incidents` command on recordings and live clusters."""

import asyncio
import io
import json
import signal
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from helios_desktop.cli.commands.incidents import IncidentsOptions, incidents_of_recording, print_incidents
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.file_arguments import prepare_recording
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.model.observation import Observation, Phase
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.time_parser import BeforeEnd
from helios_desktop.core.system.files import WriterLock
from helios_desktop.core.text.formatting import time_text
from helios_protocol.timestamps import format_timestamp
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.journals import write_journal
from tests.support.reducer_driver import NS, STOPPED, ReducerDriver, three_node_driver
from tests.support.scripted_monitor import monitor_of
from tests.support.spec_messages import GATEWAY, SpecDriver

pytestmark = pytest.mark.slow


def run(driver: ReducerDriver, seconds: int, *stopped_nodes: str) -> None:
    """Advance the clock, with the leader reporting each member's last contact every 5 s."""
    for node in stopped_nodes:
        driver.frame(node, "error", STOPPED)
    for second in range(1, seconds + 1):
        driver.wait(1)
        if second % 5 == 0:
            driver.beat_with_contacts(but=stopped_nodes)


@pytest.fixture
def observations() -> list[Observation]:
    """Observations of two incidents 100 s apart, the second of which is ongoing."""
    driver = three_node_driver()
    run(driver, 20)
    run(driver, 20, "node2")
    run(driver, 80)
    run(driver, 20, "node3")
    return driver.observations


async def show(path: Path, **options: Any) -> list[str]:
    out = io.StringIO()
    code = await incidents_of_recording(path, IncidentsOptions(**options), out=out, err=io.StringIO(), colour=False)
    assert code == ExitCode.SUCCESS
    return out.getvalue().splitlines()


async def test_recording_has_one_line_per_incident(observations: list[Observation], tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, observations)
    first, second = await show(path)
    assert " ! node2 was " in first
    assert " for 2" in first
    assert " ! node3 was down; lasted at least 19 s. End not recorded." in second


async def test_outage_line_has_the_outage_time_but_json_has_the_incident_time(tmp_path: Path) -> None:
    cluster = FakeSpecCluster()
    cluster.fail(["node2"])
    cluster.run(120)
    cluster.fail(["node1"])
    cluster.writes = 0
    cluster.run(30)
    path = tmp_path / "a.helios"
    write_journal(path, cluster.observations)
    (incident,) = cluster.state.open_incidents
    (outage,) = incident.outages

    (line,) = await show(path)
    (record,) = map(json.loads, await show(path, as_json=True))

    assert time_text(outage.began_ns.latest, None) in line
    assert "writes were probably stopped" in line
    assert "min" not in line
    assert record["since"] == format_timestamp(incident.faults[0].since_ns)
    assert record["duration_s"] > 120


@pytest.mark.parametrize("has_later_run", [False, True])
async def test_unresolved_only_in_current_run(
    observations: list[Observation], tmp_path: Path, has_later_run: bool
) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, observations)
    if has_later_run:
        driver = ReducerDriver()
        driver.now_ns = observations[-1].received_ns + 60 * NS
        driver.wait(2)
        write_journal(path, driver.observations)

    lock = WriterLock(path)
    assert lock.acquire()
    try:
        _first, second = await show(path)
    finally:
        lock.release()
    assert second.endswith("End not recorded." if has_later_run else "not resolved after 20 s")


async def test_json_has_cause_times_and_duration(observations: list[Observation], tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, observations)
    first, second = map(json.loads, await show(path, as_json=True))
    assert first["type"] == "incident"
    assert first["severity"] == "warning"
    assert first["node_ids"] == ["node2"]
    assert first["since"] < first["until"] < second["since"]
    assert second["until"] is None
    assert 15 <= first["duration_s"] <= 30


async def test_recording_without_incidents_says_what_was_checked(tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    out = io.StringIO()
    err = io.StringIO()
    driver = three_node_driver()
    run(driver, 20)
    write_journal(path, driver.observations)
    await incidents_of_recording(path, IncidentsOptions(), out=out, err=err, colour=False)
    first, second = err.getvalue().splitlines()
    assert out.getvalue() == ""
    assert first.startswith("helios-desktop: no incidents in ")
    assert "node1, node2 and node3 participated throughout. The leader was node1 in term 1" in first
    assert second == "helios-desktop: Disks, database and load were not measured."


async def test_time_range_has_the_incidents_that_overlap_it(observations: list[Observation], tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, observations)
    (line,) = await show(path, bounds=TimeRange(until=BeforeEnd(60 * NS)))
    assert "node2" in line
    (line,) = await show(path, bounds=TimeRange(since=BeforeEnd(5 * NS)))
    assert "node3" in line


async def test_trimmed_recording_includes_ongoing_incidents(observations: list[Observation], tmp_path: Path) -> None:
    full_path = tmp_path / "a.helios"
    part = tmp_path / "part.helios"
    write_journal(full_path, observations)
    save(full_path, part, 0, since_ns=observations[-1].received_ns - 5 * NS)
    assert await show(part) == await show(full_path, bounds=TimeRange(since=BeforeEnd(5 * NS)))


async def test_recovered_incident_ends_with_recording(tmp_path: Path) -> None:
    driver = three_node_driver()
    run(driver, 20)
    run(driver, 20, "node2")
    run(driver, 15)
    assert driver.state.open_incidents
    write_journal(tmp_path / "a.helios", driver.observations)
    (record,) = map(json.loads, await show(tmp_path / "a.helios", as_json=True))
    assert record["until"] == record["faults"][0]["until"] is not None


async def test_time_without_reports_does_not_lengthen_an_incident(tmp_path: Path) -> None:
    driver = three_node_driver()
    run(driver, 20)
    run(driver, 20, "node2")
    for node in ("node1", "node2", "node3"):
        driver.phase(node, Phase.BACKOFF)
    driver.wait(200)
    write_journal(tmp_path / "a.helios", driver.observations)
    (record,) = map(json.loads, await show(tmp_path / "a.helios", as_json=True))
    assert record["until"] is None
    assert 20 <= record["duration_s"] < 60


async def test_changes_in_a_gap_are_marked_and_have_no_order(tmp_path: Path) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", {"current_uptime": "1h0m0s", "total_sessions": 1})
    driver.relaunch(GATEWAY, away_s=600)
    driver.data |= {"peers": ["node2", "node3", "node4"]}
    driver.frame(GATEWAY, "status", driver.data)
    driver.frame(GATEWAY, "uptime", {"current_uptime": "5m0s", "total_sessions": 2})
    driver.run(120)
    write_journal(tmp_path / "a.helios", driver.observations)

    restart, addition = await show(tmp_path / "a.helios")

    assert restart.endswith(" node1 restarted (while not monitored)")
    assert addition.endswith("   and node4 was added (while not monitored)")


async def test_reanalyze_needs_only_the_observations(observations: list[Observation], tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    write_journal(path, observations)
    expected = await show(path)
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript("DELETE FROM event; DELETE FROM checkpoint; UPDATE run SET fold = fold - 1")
    async with prepare_recording(path, reanalyzes=True) as copy:
        assert await show(copy) == expected
    async with prepare_recording(path, reanalyzes=False) as same:
        assert await show(same) == []


@pytest.mark.parametrize("is_killed", [False, True])
async def test_incident_lasts_at_most_until_the_recording_stopped(
    observations: list[Observation], tmp_path: Path, is_killed: bool
) -> None:
    path = tmp_path / "a.helios"
    later = three_node_driver()
    later.now_ns += 3_600 * NS
    later.observations.clear()
    run(later, 20)
    write_journal(path, observations, later.observations)
    if is_killed:
        with closing(sqlite3.connect(path)) as connection:
            connection.executescript("UPDATE run SET ended_ns = NULL; DELETE FROM checkpoint")
    assert [15 <= json.loads(line)["duration_s"] <= 30 for line in await show(path, as_json=True)] == [True, True]


async def test_live_prints_incident_start_and_end(
    observations: list[Observation],
) -> None:
    out = io.StringIO()
    err = io.StringIO()
    monitor = monitor_of(*observations, gateways="node1:80,node2:80,node3:80")
    running = asyncio.create_task(print_incidents(monitor, IncidentsOptions(), out=out, err=err, colour=False))
    await monitor.has_played.wait()
    signal.raise_signal(signal.SIGINT)
    await running

    start_line, end_line, second = out.getvalue().splitlines()
    assert "node2 is down" in start_line
    assert "node2 was " in end_line
    assert "node3 is down" in second
    assert start_line[:23] < end_line[:23] < second[:23]
    assert "watching for incidents until Ctrl-C" in err.getvalue()
    assert "messages" not in err.getvalue()
