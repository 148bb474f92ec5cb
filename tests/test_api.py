"""The public Python API, as documented in docs/reference/python.md."""

import asyncio
import re
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop import api
from helios_desktop.api import ConnectError, Health, connect
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.faults import Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.topics import Topic
from tests.support.files import FIXTURES
from tests.support.spec_server import spec_server
from tests.support.waiting import until
from tests.tools.texts import as_journal

PAGE = Path(__file__).parents[1] / "docs/reference/python.md"


class Nodes:
    """A cluster with one gateway per node, and the gateways' addresses."""

    def __init__(self, cluster: SimulatedCluster, gateway: Gateway) -> None:
        self.cluster = cluster
        self.addresses = ",".join(port.url for port in gateway.ports.values())


@pytest.fixture
async def nodes() -> AsyncIterator[Nodes]:
    cluster = SimulatedCluster(Simulation(seed=7, nodes=3, is_stable=True), now_ns=time.time_ns)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0, node=None, limits=Limits(status_s=0.2)))
    async with gateway.serving():
        yield Nodes(cluster, gateway)


@pytest.mark.slow
async def test_program_reads_health_and_incidents(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api, "SETTLE_S", 60.0)
    async with connect(nodes.addresses, username="admin", password="admin123") as cluster:
        assert cluster.health.level is Health.HEALTHY
        leader = cluster.health.leader
        assert leader is not None
        assert cluster.health.members[leader].role is api.Role.LEADER
        await nodes.cluster.apply(Stop(leader))
        async for incident in cluster.incidents():
            assert incident.node == leader
            assert incident.cause == "stopped"
            break
        await until(lambda: cluster.health.level is Health.DEGRADED)


async def test_writes_are_not_idle_at_the_first_status(nodes: Nodes) -> None:
    async with connect(nodes.addresses, username="admin", password="admin123") as cluster:
        assert cluster.health.writes in (api.Writes.UNKNOWN, api.Writes.WORKING)


async def test_missing_input_is_requested(nodes: Nodes) -> None:
    async def ask(question: api.Question) -> str | None:
        return "admin123" if "admin" in question.text else None

    async with connect(nodes.addresses, username="admin", ask=ask) as cluster:
        assert cluster.health.members


@pytest.mark.slow
async def test_health_is_unknown_at_first_if_members_do_not_report(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(api, "SETTLE_S", 0.1)
    # With only one address of a simulation, it would follow all members.
    addresses = f"{nodes.addresses.split(',')[0]},127.0.0.1:1"
    async with connect(addresses, username="admin", password="admin123") as cluster:
        assert cluster.health.level is Health.UNKNOWN


async def test_events_end_with_the_connection(nodes: Nodes) -> None:
    async with connect(nodes.addresses, username="admin", password="admin123") as cluster:
        following = asyncio.create_task(anext(cluster.events(), None))
        incidents = cluster.incidents()
        await asyncio.sleep(0)
    async with asyncio.timeout(60):
        await following
        assert [incident async for incident in incidents] == []


async def test_events_omit_the_monitors_requests(nodes: Nodes) -> None:
    async with connect(nodes.addresses, username="admin", password="admin123") as cluster, asyncio.timeout(60):
        monitor = cluster._monitor
        asyncio.get_running_loop().call_soon(monitor.subscribe, monitor.topics - {Topic.LATENCY})
        types = []
        async for event in cluster.events():
            types.append(event.type)
            if event.type == "subscription":
                break

        assert any(event.is_request and Topic.LATENCY not in event.body.topics for event in monitor.log.events(0))
        assert "subscribe" not in types


async def test_error_includes_advice() -> None:
    with pytest.raises(ConnectError, match="running"):
        async with connect("http://127.0.0.1:9", token="t"):
            pass


@pytest.mark.parametrize(("username", "password"), [("ada", ""), ("", "secret")])
async def test_incomplete_login_names_the_parameters(username: str, password: str) -> None:
    with pytest.raises(ConnectError, match="pass username and password, or a token"):
        async with connect("http://127.0.0.1:9", username=username, password=password):
            pass


@pytest.mark.slow
async def test_docs_example_runs(nodes: Nodes, tmp_path: Path) -> None:
    match = re.search(r"```python\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    assert match is not None
    program = tmp_path / "cluster_manager.py"
    program.write_text(match[1].replace("localhost:8080", nodes.addresses))
    running = await asyncio.create_subprocess_exec(sys.executable, "-u", program, stdout=asyncio.subprocess.PIPE)
    assert running.stdout is not None
    try:
        lines = [(await running.stdout.readline()).decode() for _ in range(4)]
        assert [line.split()[0] for line in lines[1:]] == list(nodes.cluster.members())
        await nodes.cluster.apply(Stop("node2"))
        assert (await running.stdout.readline()).startswith(b"node2 is ")
    finally:
        running.kill()
        await running.wait()


def test_docs_cover_public_api() -> None:
    table = PAGE.read_text("utf-8").partition("## Reference")[2].partition("\n## ")[0]
    documented_names = {re.split(r"[.(]", name)[0] for name in re.findall(r"^\| `([^`]+)`", table, re.MULTILINE)}
    mentioned_names = set(re.findall(r"`([A-Z]\w+)`", table + PAGE.read_text("utf-8")))
    assert documented_names <= set(api.__all__)
    assert set(api.__all__) <= documented_names | mentioned_names
    for name, fields in re.findall(r"^\| `([A-Z]\w+)` \| (.*) \|$", table, re.MULTILINE):
        public = getattr(api, name)
        for field in re.findall(r"`([a-z_]+)(?:\(\))?`", fields):
            assert hasattr(public, field) or field in public.__annotations__, f"{name}.{field}"


@pytest.mark.slow
def test_incidents_have_no_typographic_spaces(tmp_path: Path) -> None:
    recording = as_journal(FIXTURES / "etcd" / "slow_disk_election.jsonl", tmp_path)

    incidents = api.read_recording(recording).incidents

    texts = [incident.text() for incident in incidents]
    durations = [outage.text for incident in incidents for outage in incident.outages]
    everything = repr((incidents, texts, durations))
    assert re.search(r"\d m?s", everything)
    assert r"\xa0" not in everything


@pytest.mark.slow
async def test_server_text_stays_as_sent() -> None:
    sent = "waited 5\xa0ms for 1\xa0000 entries"
    async with spec_server() as server:
        server.has_login = False
        async with connect(server.url) as cluster:
            errors = (event async for event in cluster.events() if event.type == "error")
            receiving = asyncio.ensure_future(anext(errors))
            await server.push("error", {"error": sent})
            event = await receiving
            await errors.aclose()

    record = api.event_record(event)
    assert record["data"] == {"error": sent}
    assert sent in str(record["summary"])
