"""The `make cluster` example with one node. `test_real_cluster.py` tests three nodes in the GUI."""

import asyncio
import os
import re
import signal
import socket
import time
from collections.abc import Iterator
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import aiohttp
import pytest

from helios_system.compat import IS_WINDOWS
from tests.support.example_cluster import EXAMPLE, running_example
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(IS_WINDOWS, reason="the example uses POSIX signals")


@pytest.fixture
def example(monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.syspath_prepend(EXAMPLE.parent)
    return import_module("pysyncobj_cluster")


@pytest.fixture
def cluster(example: Any, tmp_path: Path) -> Any:
    return example.Cluster({example.free_addresses(1)[0]: "node1"}, 0, tmp_path, "secret")


@pytest.fixture
def node(example: Any, cluster: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """A node whose Raft does not run."""
    configure = example.Cluster.configuration
    monkeypatch.setattr(example.Cluster, "configuration", lambda self, **more: configure(self, autoTick=False, **more))
    example_node = example.Node(cluster, *cluster.names, 2)
    yield example_node
    example_node.raft.destroy()


def test_node_publishes_its_candidacy_and_restores_its_snapshot(node: Any, tmp_path: Path) -> None:
    messages: dict[str, Any] = {}
    node.gateway.publish = messages.__setitem__
    node.state_changed(0, 1)
    assert messages["state_change"] == {"old_state": "Follower", "new_state": "Candidate", "term": 1}
    path = tmp_path / "snapshot"
    raft_data = ((b"", 40, 3),)
    node.counter.set(7, _doApply=True)
    started_s = time.monotonic()
    node.write_snapshot(path, raft_data)
    assert 0 <= messages["snapshot"]["duration_ms"] <= (time.monotonic() - started_s) * 1000
    assert messages["snapshot"].items() >= {"index": 40, "term": 3, "size_bytes": path.stat().st_size}.items()
    node.counter.set(0, _doApply=True)
    assert node.read_snapshot(path) == raft_data
    assert node.counter.get() == 7


def test_killed_node_restarts_only_on_request(example: Any, cluster: Any, capsys: pytest.CaptureFixture[str]) -> None:
    def check() -> list[str]:
        supervisor.check()
        return re.findall(r"node1 (is process|has exited)", capsys.readouterr().out)

    on_ctrl_c = signal.getsignal(signal.SIGINT)
    supervisor = example.Supervisor(cluster)
    (address,) = cluster.names
    try:
        assert [check(), check()] == [["is process"], []]
        assert signal.getsignal(signal.SIGINT) is on_ctrl_c
        supervisor.request_start()
        assert check() == []
        os.kill(supervisor.running[address].pid, signal.SIGKILL)
        supervisor.running[address].join()
        assert [check(), check()] == [["has exited"], []]
        supervisor.request_start()
        assert check() == ["is process"]
        assert supervisor.sessions[address] == 2
    finally:
        supervisor.kill_all()
    assert supervisor.running[address].exitcode == -signal.SIGKILL


def test_latency_is_the_round_trip_of_append_entries(example: Any, node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = 100.0
    network = list[Any]()
    deliveries = list[str]()
    monkeypatch.setattr(example, "time", SimpleNamespace(monotonic=lambda: now_s))
    monkeypatch.setattr(example.TimedTransport, "totals", {})
    monkeypatch.setattr(example.TimedTransport, "by_address", {})
    node.cluster.names["follower:1"] = "node2"
    monkeypatch.setattr(example.TCPTransport, "send", lambda _self, _node, message: network.append(message))
    leader, follower = (example.TimedTransport(node.raft, None, []) for _ in range(2))
    leader.setOnMessageReceivedCallback(lambda _node, message: deliveries.append(message["type"]))

    def carry(sender: Any, message_type: str, receiver: Any, address: str = "follower:1") -> None:
        sender.send(None, {"type": message_type})
        receiver._onMessageReceived(SimpleNamespace(id=address), network.pop())

    carry(follower, "next_node_idx", leader)  # without a time, like the answers of the client
    assert node.latency() is None
    for took_s in (0.25, 0.75, 0.5):
        carry(leader, "append_entries", follower)
        now_s += took_s
        carry(follower, "next_node_idx", leader)
    carry(follower, "next_node_idx", leader, address="client")
    assert deliveries == ["next_node_idx"] * 5

    totals = {"count": 3, "avg_value_ms": 500, "min_value_ms": 250, "max_value_ms": 750}
    stats = {"append_entries": totals | {"p50_value_ms": 500, "p90_value_ms": 750, "p99_value_ms": 750}}
    assert node.latency() == {"aggregated": stats, "peers": {"node2": stats}}

    node.cluster = replace(node.cluster, is_guide_only=True)
    assert node.latency() == {"aggregated": {"append_entries": totals | {"count": 4}}}


@pytest.mark.slow
async def test_printed_commands_work_and_hangup_cleans_up(tmp_path: Path) -> None:
    async with running_example(tmp_path, "--nodes", "1") as running:
        async with aiohttp.ClientSession(f"http://{running.addresses}") as http:
            login = await http.post("/api/auth/login", json={"username": "admin", "password": "admin123"})
            async with http.ws_connect(f"/ws/cluster?token={(await login.json())['token']}") as ws:
                assert (await ws.receive_json())["data"]["state"] == "Leader"
                while not (await ws.receive_json())["data"].get("writes_total", {}).get("value"):
                    pass
        old_pids = running.pids
        await running.kill("node1")
        await until(lambda: not running.can_write())
        running.start_again()
        await until(lambda: running.pids != old_pids)
        os.kill(running.pids["node1"], signal.SIGSTOP)
        running.process.send_signal(signal.SIGHUP)
        assert await running.process.wait() == 0
        with pytest.raises(ProcessLookupError):
            os.kill(running.pids["node1"], 0)
    assert ("Traceback" in running.output) is False
    assert await asyncio.to_thread(os.listdir, tmp_path) == []


@pytest.mark.slow
async def test_port_in_use_ends_the_cluster_with_advice(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        async with running_example(tmp_path, "--nodes", "1", "--port", str(listener.getsockname()[1])) as running:
            assert await running.process.wait() == 1
    assert re.search(r"node1 cannot open its gateway port: .* Choose other ports", running.output)


@pytest.mark.slow
async def test_too_high_base_port_is_rejected(tmp_path: Path) -> None:
    async with running_example(tmp_path, "--port", "65534") as running:
        assert "--port must be between 1 and 65533" in running.output
