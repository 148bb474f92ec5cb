"""`helios-desktop status`, with gateways that send only the documented messages."""

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

from helios_desktop.cli.commands import status
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.core.cluster.health.replication import HIGH_LAG
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, tick
from helios_protocol.timestamps import NS
from tests.support.command_line import run
from tests.support.scripted_monitor import START_NS, OutputStream, monitor_of, phase
from tests.support.spec_server import message_text
from tests.support.waiting import DEADLINE_S

NODES = ("node1", "node2", "node3")
INDEX = 5000
Reports = dict[str, dict[str, Any]]
HEALTHY: Reports = {node: {} for node in NODES}
LEADERLESS: Reports = {node: {"state": "Candidate", "leader": ""} for node in NODES}


class Result(NamedTuple):
    """A command's exit code and output."""

    code: int
    out: str
    err: str


def observe(reports: Reports, seconds: range) -> Iterator[Observation]:
    """Yield the statuses of an idle cluster, with each node's overridden fields, and a tick per second."""
    for second in seconds:
        at_ns = START_NS + second * NS
        for node, fields in reports.items():
            data = {
                "node_id": node,
                "state": "Leader" if node == "node1" else "Follower",
                "term": 5,
                "commit_index": INDEX,
                "last_applied": INDEX,
                "leader": "node1",
                "peers": [peer for peer in NODES if peer != node],
            }
            yield Observation(f"{node}:8080", 1, at_ns, Kind.FRAME, message_text("status", data | fields))
        yield tick(at_ns + NS // 2)


def connect(reports: Reports, seconds: int = 1) -> list[Observation]:
    return [*(phase(Phase.LIVE, observer=f"{node}:8080") for node in reports), *observe(reports, range(seconds))]


async def run_status(
    script: list[Observation], *, wait: bool = False, as_json: bool = False, checkpoint: ClusterState | None = None
) -> Result:
    """Run the command. The script plays without yielding, so the time limit always expires after it."""
    monitor = monitor_of(gateways=",".join(f"{node}:8080" for node in NODES))
    idle = monitor.run

    async def play() -> None:
        if checkpoint is not None:
            monitor.continue_from(checkpoint, monitor.series)
        for observation in script:
            monitor.apply(observation)
        await idle()

    out = OutputStream()
    err = OutputStream()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(monitor, "run", play)
        patch.setattr(status, "TIMEOUT_S", 0.01)
        code = await status.print_status(monitor, 0.01 if wait else None, as_json=as_json, out=out, err=err)
    return Result(code, out.getvalue().replace("\xa0", " "), err.getvalue().replace("\xa0", " "))


@pytest.mark.parametrize("wait", [False, True])
async def test_returns_once_healthy(wait: bool) -> None:
    result = await run_status([*connect(HEALTHY, 7), *observe(LEADERLESS, range(7, 30))], wait=wait)

    assert result.code == ExitCode.SUCCESS
    assert result.out.startswith("Healthy\n")
    assert "  node1  Leader    5     5 000         0    —\n" in result.out


@pytest.mark.parametrize(("wait", "code"), [(False, ExitCode.CRITICAL), (True, ExitCode.SUCCESS)])
async def test_only_wait_outlasts_outage(wait: bool, code: ExitCode) -> None:
    result = await run_status([*connect(LEADERLESS, 20), *observe(HEALTHY, range(20, 60))], wait=wait)

    assert result.code == code


async def test_node_down_is_degraded() -> None:
    refusal = phase(Phase.BACKOFF, Cause.REFUSED, observer="node3:8080")

    result = await run_status([refusal, *connect({"node1": {}, "node2": {}}, 20)])

    assert result.code == ExitCode.DEGRADED
    assert "node3  Not responding" in result.out


async def test_wait_names_unknown_members() -> None:
    result = await run_status(connect({"node1": {}}), wait=True)

    assert result.code == ExitCode.HEALTH_UNKNOWN
    assert "node2 and node3 is unknown. Pass the address of every node." in result.err


async def test_wait_ignores_statuses_stored_by_recorder() -> None:
    recorder = monitor_of()
    recorder.apply(*connect(HEALTHY))
    later_reports = list(observe({"node1": {}, "node2": {}}, range(1, 2)))

    result = await run_status(later_reports, wait=True, checkpoint=recorder.state)

    assert result.code == ExitCode.HEALTH_UNKNOWN
    assert "No status from node3:8080." in result.err


async def test_wait_needs_every_address() -> None:
    result = await run_status([phase(Phase.CONNECTING, observer="node4:8080"), *connect(HEALTHY)], wait=True)

    assert result.code == ExitCode.HEALTH_UNKNOWN
    assert "No status from node4:8080." in result.err


@pytest.mark.parametrize("node", ["node1", "node3"])
@pytest.mark.parametrize(("lag", "code"), [(HIGH_LAG - 1, ExitCode.SUCCESS), (HIGH_LAG, ExitCode.DEGRADED)])
async def test_wait_checks_lag(node: str, lag: int, code: ExitCode) -> None:
    result = await run_status(connect(HEALTHY | {node: {"last_applied": INDEX - lag}}), wait=True)

    assert result.code == code


async def test_unreachable_cluster_is_an_error() -> None:
    result = await run_status([phase(Phase.BACKOFF, Cause.REFUSED, observer=f"{node}:8080") for node in NODES])

    assert result.code == ExitCode.CANNOT_CONNECT
    assert result.out == ""
    assert "Connection refused" in result.err


async def test_json() -> None:
    result = await run_status(connect(HEALTHY | {"node2": {"last_applied": INDEX - 7}}), as_json=True)

    record = json.loads(result.out)
    assert (record["health"], record["leader"], record["ready"]) == ("healthy", "node1", True)
    assert record["nodes"][1] == {
        "id": "node2",
        "role": "follower",
        "reachability": "reachable",
        "term": 5,
        "commit_index": INDEX,
        "lag": 7,
        "latency_ms": None,
    }


async def test_demo_over_sockets(capsys: pytest.CaptureFixture[str]) -> None:
    assert await run(["status", "--demo", "--wait", f"{DEADLINE_S:g}"]) == ExitCode.SUCCESS
    assert capsys.readouterr().out.count("Follower") == 2
