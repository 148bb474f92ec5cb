"""`make fleet`: a cluster's recorders and NATS fail during an outage."""

import asyncio
import json
import os
import re
import signal
import sys
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import NOT_FETCHED
from helios_desktop.core.model.health import Health
from helios_desktop.core.monitor.journaling import watch
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.timeline.historical_health import NO_DATA_TYPES
from helios_desktop.core.timeline.timeline import read_timeline
from helios_system.tasks import in_background
from tests.support.command_line import run
from tests.support.example_cluster import EXAMPLE, Example, free_ports
from tests.support.nats.processes import NATS_SERVER
from tests.support.timelines import rows_of
from tests.support.waiting import until

pytestmark = [pytest.mark.real_server, pytest.mark.usefixtures("server")]


class Fleet(Example):
    """The fleet example, controlled with the commands that it prints."""

    def last(self, pattern: str) -> str:
        """Return the group of the last match in the output, or ""."""
        matches = re.findall(pattern, self.output)
        return str(matches[-1]) if matches else ""

    def read_file(self, name: str) -> str:
        """Return a log, or "" if it does not exist yet."""
        path = Path(self.last(r"alerts are in (\S+),"), name)
        return path.read_text("utf-8") if path.exists() else ""

    async def restart(self, name: str, number: signal.Signals) -> None:
        """Stop a process with a signal, and start it again."""
        os.kill(int(self.last(rf"{name} is on .* kill -9 (\d+)")), number)
        await until(lambda: f"{name} has exited" in self.output)
        self.start_again()


@pytest.fixture
async def fleet(tmp_path: Path) -> AsyncIterator[Fleet]:
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, str(EXAMPLE.with_name("recorder_fleet.py")), "--port", str(free_ports(16))),
        stdout=asyncio.subprocess.PIPE,
        env=os.environ | {"TMPDIR": str(tmp_path), "PATH": f"{Path(NATS_SERVER).parent}:{os.environ['PATH']}"},
        start_new_session=True,
    )
    fleet = Fleet(process)
    reading = asyncio.create_task(fleet.read())
    yield fleet
    with suppress(ProcessLookupError):
        process.send_signal(signal.SIGINT)
    await reading
    assert await process.wait() == 0
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


def is_backfilled(journal: Path) -> bool:
    with JournalReader(journal) as reader:
        return all(gap.reason != NOT_FETCHED for gap in reader.gaps())


async def test_outage_survives_restarts(fleet: Fleet, tmp_path: Path) -> None:
    async def client(recorder: str, *arguments: str) -> int:
        port = fleet.last(rf"{recorder} is on port (\d+)")
        return await run(
            [*arguments, f"localhost:{port}/clusters/billing", "--user", "admin"],
            {"HELIOS_PASSWORD": fleet.last(r"PASSWORD=(\S+)")},
        )

    def alerts(status: str) -> set[str]:
        sent = map(json.loads, fleet.read_file("alerts.jsonl").splitlines())
        return {alert["id"] for alert in sent if (alert["cluster"], alert["status"]) == ("billing", status)}

    def has_rejoined(name: str) -> bool:
        runs = fleet.read_file(f"{name}.log").split("in a browser")
        return len(runs) == 3 and "billing: alert" in runs[-1]

    await until(lambda: fleet.last(r"billing is monitored by (.*)").count(",") == 1)
    assigned = fleet.last(r"billing is monitored by (.*)").split(", ")
    assert await client(assigned[0], "status") == 0
    fleet.process.send_signal(signal.SIGUSR2)
    await until(lambda: bool(alerts("active")))

    for name, number in zip(assigned, (signal.SIGKILL, signal.SIGTERM), strict=True):
        await fleet.restart(name, number)
        await until(partial(has_rejoined, name))
    await fleet.restart("nats", signal.SIGKILL)
    assert not alerts("resolved")
    fleet.process.send_signal(signal.SIGUSR2)
    await until(lambda: alerts("resolved") == alerts("active"))

    for name in ("recorder1", "recorder2", "recorder3"):
        path = tmp_path / f"{name}.helios"
        assert await client(name, "fetch", "--since", "20m", "--out", str(path)) == 0
        with JournalReader(path) as reader:
            rows = rows_of(read_timeline(reader))
        assert [row.text for row in rows if row.type == "no_data"] == []
        assert sorted(row.fault.node for row in rows if row.fault and row.is_loss) == ["node2", "node3"]
        assert not any(row.is_end_missed for row in rows)


async def test_open_app_has_one_outage_after_its_recorder_froze(fleet: Fleet, tmp_path: Path) -> None:
    monitors = list[Monitor]()

    def resolutions() -> list[str]:
        sent = map(json.loads, fleet.read_file("alerts.jsonl").splitlines())
        return [alert["text"] for alert in sent if (alert["cluster"], alert["status"]) == ("billing", "resolved")]

    await until(lambda: fleet.last(r"billing is monitored by (.*)").count(",") == 1)
    name = fleet.last(r"billing is monitored by (\w+)")
    port = fleet.last(rf"{name} is on port (\d+)")
    address = parse_address(fleet.last(rf"(localhost:{port}/clusters/billing)"))
    config = ClusterConfig("billing", (address,), Credentials("admin", fleet.last(r"PASSWORD=(\S+)")))
    async with in_background(watch(config, tmp_path / "app", time.time_ns, monitors.append, pytest.fail), "app"):
        await until(lambda: bool(monitors) and monitors[-1].state.health.level is Health.HEALTHY)
        (monitor,) = monitors
        journal = monitor.recording_path
        assert journal is not None
        fleet.process.send_signal(signal.SIGUSR2)
        await until(lambda: '"active"' in fleet.read_file("alerts.jsonl") and bool(monitor.state.open_incidents))

        pid = int(fleet.last(rf"{name} is on .* kill -9 (\d+)"))
        os.kill(pid, signal.SIGSTOP)
        await until(lambda: monitor.feed.is_cut_off)
        fleet.process.send_signal(signal.SIGUSR2)
        await until(lambda: bool(resolutions()))
        os.kill(pid, signal.SIGCONT)
        await until(lambda: read_incident_rows(journal)[0].incident.is_closed and is_backfilled(journal))

    (row,) = read_incident_rows(journal)
    assert (row.incident.nodes, row.state) == (("node2", "node3"), "")
    assert not any("not observed" in text for text in resolutions())
    with JournalReader(journal) as reader:
        assert [row.text for row in rows_of(read_timeline(reader)) if row.type in NO_DATA_TYPES] == []
