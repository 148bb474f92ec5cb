"""`helios_gateway.api`, over real sockets, as docs/how-to/own-node.md describes it."""

import asyncio
import inspect
import math
import os
import re
import socket
import ssl
import subprocess
import sys
import threading
import tracemalloc
import venv
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, suppress
from decimal import Decimal
from pathlib import Path
from typing import Any

import aiohttp
import numpy as np
import pytest
import trustme
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from helios_gateway.api import NodeGateway
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import ALL_TOPICS
from tests.support.spec_server import EXAMPLES

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
PASSWORD = "correct horse"
PUBLISHED = ("state_change", "peer_change", "snapshot", "custom_metrics", "error")


def node_gateway(status: Any = lambda: EXAMPLES["status"], **options: Any) -> NodeGateway:
    options.setdefault("admins", {"ada": PASSWORD})
    return NodeGateway(status, port=options.pop("port", 0), **options)


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Raise the gateway's timeouts so that they do not expire on a busy machine."""
    monkeypatch.setattr("helios_gateway.node.callback_runner.TIME_LIMIT_S", 600)
    monkeypatch.setattr("helios_gateway.api._EXIT_S", 600)


def gauge(value: object) -> dict[str, object]:
    return {"type": "gauge", "value": value}


@pytest.fixture(name="gateway")
def serving() -> Iterator[NodeGateway]:
    with node_gateway(latency=lambda: EXAMPLES["latency"]) as gateway:
        yield gateway


@asynccontextmanager
async def client(
    url: str, query: str = "", user: str = "ada", tls: ssl.SSLContext | bool = True
) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
    async with aiohttp.ClientSession(url, connector=aiohttp.TCPConnector(ssl=tls), raise_for_status=True) as http:
        login = await http.post("/api/auth/login", json={"username": user, "password": PASSWORD})
        async with http.ws_connect(f"/ws/cluster?token={(await login.json())['token']}{query}") as ws:
            yield ws


async def received(ws: aiohttp.ClientWebSocketResponse, *types: str) -> Any:
    while (message := await ws.receive_json())["type"] not in types:
        pass
    return message


@pytest.mark.slow
@pytest.mark.parametrize("query", ["", "&node=node1"])
async def test_protocol_messages_arrive_unmodified(gateway: NodeGateway, query: str) -> None:
    async with client(gateway.url, query) as ws:
        messages = [await received(ws, "status"), await received(ws, "latency")]
        for message_type in PUBLISHED:
            gateway.publish(message_type, EXAMPLES[message_type])
            messages.append(await received(ws, *PUBLISHED))
    assert [message["type"] for message in messages] == ["status", "latency", *PUBLISHED]
    for message in messages:
        assert message["data"] == EXAMPLES[message["type"]]
        assert ("inferred" in message) is False
        assert message["simulated"] is False


@pytest.mark.parametrize(
    ("message_type", "data", "text"),
    [
        ("state_changed", {}, "the types are state_change, "),
        ("peer_change", {"event": "added", "peer_id": "node4"}, "`event` is unknown, `event_type` is missing"),
        ("snapshot", EXAMPLES["snapshot"] | {"size": 1}, "The keys are index, term, size_bytes, duration_ms"),
        ("custom_metrics", {"a": {"type": "gauge", "value": 1, "hlep": ""}}, "metric 'a': `hlep` is unknown"),
        ("error", "disk full", "expected a mapping"),
    ],
)
async def test_wrong_key_raises_and_is_not_sent(gateway: NodeGateway, message_type: str, data: Any, text: str) -> None:
    async with client(gateway.url) as ws:
        await received(ws, "status")
        with pytest.raises(ValueError, match=text):
            gateway.publish(message_type, data)
        gateway.publish("custom_metrics", {"deleted": None})
        assert (await received(ws, *PUBLISHED))["data"] == {"deleted": None}


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"status": lambda: EXAMPLES["status"] | {"role": "Leader"}}, "invalid status: `role` is unknown"),
        ({"status": EXAMPLES["status"]}, "must be functions"),
        ({"tls": True}, "must be an ssl.SSLContext"),
        ({"admins": {}}, "at least one user"),
        ({"admins": {"ada": None}}, "the password of ada must be"),
        ({"admins": {"ada": "short"}}, "8 to 1024 bytes"),
        ({"admins": {"ada\n": PASSWORD}}, "name"),
        ({"viewers": {"ada": PASSWORD}}, "in both"),
        ({"host": "0.0.0.0"}, "unencrypted"),
        ({"host": "0.0.0.0", "tls": ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)}, "allowed_hosts"),
    ],
)
def test_wrong_option_is_refused_at_the_start(options: dict[str, Any], text: str) -> None:
    with pytest.raises(ValueError, match=text), node_gateway(**options):
        pass


async def test_failing_status_sends_error_and_logs_once(
    caplog: pytest.LogCaptureFixture,
) -> None:
    statuses: dict[str, object] = {}
    with node_gateway(lambda: statuses["secret"]) as gateway:
        for _attempt in range(2):
            async with client(gateway.url) as ws:
                assert (await ws.receive_json())["data"] == EXAMPLES["error"]
        statuses["secret"] = EXAMPLES["status"]
        async with client(gateway.url) as ws:
            assert (await ws.receive_json())["type"] == "status"
    assert [record.name for record in caplog.records if record.exc_info] == ["helios_gateway.node.backend"]


async def test_none_status_is_logged_again_after_recovery(caplog: pytest.LogCaptureFixture) -> None:
    statuses: list[object] = [None]
    with node_gateway(lambda: statuses[-1]) as gateway:
        for status in (None, EXAMPLES["status"], None):
            statuses.append(status)
            async with client(gateway.url) as ws:
                assert (await ws.receive_json())["type"] == ("status" if status else "error")
    assert caplog.text.count("the status function failed") == 2


def test_total_uptime_is_optional() -> None:
    with node_gateway(uptime=lambda: EXAMPLES["uptime"] | {"total_uptime": None}) as gateway:
        assert gateway.url


@pytest.mark.slow
async def test_threads_publish_in_order_while_a_function_waits() -> None:
    is_free = threading.Event()
    is_called = threading.Event()

    def latency() -> None:
        is_called.set()
        is_free.wait()

    def publish_errors(name: str) -> None:
        for number in range(100):
            gateway.publish("error", {"error": f"{name}{number}"})

    is_free.set()
    with node_gateway(latency=latency) as gateway:
        async with client(gateway.url) as ws:
            await received(ws, "status")
            is_free.clear()
            is_called.clear()
            await asyncio.to_thread(is_called.wait)
            await asyncio.gather(*(asyncio.to_thread(publish_errors, name) for name in "abc"))
            is_free.set()
            texts = [(await received(ws, "error"))["data"]["error"] for _error in range(300)]
    for name in "abc":
        assert [int(text[1:]) for text in texts if text[0] == name] == list(range(100))


@pytest.mark.slow
async def test_shutdown_flushes_and_drops_later_messages() -> None:
    with node_gateway() as gateway:
        async with client(gateway.url) as ws:
            await received(ws, "status")
            gateway.publish("error", {"error": "shutting down"})
            await asyncio.to_thread(gateway.__exit__)
            gateway.publish("error", {"error": "too late"})
            texts = [message.json()["data"].get("error") async for message in ws]
    assert [text for text in texts if text] == ["shutting down"]
    assert "helios-gateway" not in [thread.name for thread in threading.enumerate()]


async def test_viewer_over_tls_and_other_users_rejected() -> None:
    authority = trustme.CA()
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    authority.issue_cert("127.0.0.1").configure_cert(server)
    authority.configure_trust(trusting)
    with node_gateway(tls=server, admins={}, viewers={"bob": PASSWORD}) as gateway:
        async with client(gateway.url, user="bob", tls=trusting) as ws:
            assert (await ws.receive_json())["type"] == "status"
        with pytest.raises(aiohttp.ClientResponseError, match="401"):
            async with client(gateway.url, user="admin", tls=trusting):
                pass


@pytest.mark.slow
@pytest.mark.parametrize(
    ("message_type", "data", "sent"),
    [
        ("custom_metrics", {"a": gauge(np.float32(2.5)), "b": gauge(math.nan)}, {"a": gauge(2.5), "b": None}),
        ("custom_metrics", {"a": gauge(Decimal("0.5")), "b": gauge(10**400)}, {"a": gauge(0.5)}),
        (
            "custom_metrics",
            {"a": gauge(2**64), "b": gauge(None), "c": gauge(object())},
            {"a": gauge(2.0**64), "b": None},
        ),
        (
            "custom_metrics",
            {"a": [gauge(True) | {"labels": {"shard": 7}}, gauge(math.inf), None]},
            {"a": [gauge(1) | {"labels": {"shard": "7"}}]},
        ),
        (
            "custom_metrics",
            {"a": {"type": "histogram", "count": 2, "sum": math.nan, "observations": np.array([1.5, np.nan])}},
            {"a": {"type": "histogram", "count": 2, "observations": [1.5]}},
        ),
        ("state_change", EXAMPLES["state_change"] | {"term": np.float64(9)}, EXAMPLES["state_change"] | {"term": 9}),
        ("peer_change", EXAMPLES["peer_change"] | {"peer_id": 0}, EXAMPLES["peer_change"] | {"peer_id": "0"}),
        ("error", {"error": "\ud800" + "x" * 5_000}, {"error": f"?{'x' * 998}…"}),
    ],
)
async def test_values_are_converted(gateway: NodeGateway, message_type: str, data: Any, sent: object) -> None:
    async with client(gateway.url) as ws:
        await received(ws, "status")
        gateway.publish(message_type, data)
        assert (await received(ws, *PUBLISHED))["data"] == sent


@pytest.mark.parametrize("wrong", [{"term": -1}, {"term": math.nan}, {"new_state": "Shutdown"}])
async def test_wrong_value_is_logged_once_and_skipped(
    gateway: NodeGateway, wrong: dict[str, object], caplog: pytest.LogCaptureFixture
) -> None:
    async with client(gateway.url) as ws:
        await received(ws, "status")
        for change in (wrong, wrong, {}):
            gateway.publish("state_change", EXAMPLES["state_change"] | change)
        assert (await received(ws, *PUBLISHED))["data"] == EXAMPLES["state_change"]
    assert caplog.text.count(f"skipped state_change: `{next(iter(wrong))}`") == 1


@pytest.mark.slow
async def test_rpc_without_a_mean_does_not_hide_the_others() -> None:
    empty_stats = {"count": 0, "avg_value_ms": math.nan, "min_value_ms": math.inf, "max_value_ms": 0}
    with node_gateway(
        latency=lambda: {"aggregated": EXAMPLES["latency"]["aggregated"] | {"x": empty_stats}}
    ) as gateway:
        async with client(gateway.url) as ws:
            assert (await received(ws, "latency"))["data"] == EXAMPLES["latency"]


@pytest.mark.slow
async def test_peer_latency_is_sent() -> None:
    stats = EXAMPLES["latency"]["aggregated"]["append_entries"] | {f"p{rank}_value_ms": 3 for rank in (50, 90, 99)}
    empty_stats = stats | {"avg_value_ms": math.nan}
    peers = {2: {"append_entries": stats}, 3: {"append_entries": empty_stats}, 4: {"append_entries": None}}

    with node_gateway(latency=lambda: {"aggregated": {"append_entries": stats}, "peers": peers}) as gateway:
        async with client(gateway.url) as ws:
            data = (await received(ws, "latency"))["data"]

    assert data["aggregated"] == {"append_entries": stats}
    assert data["peers"] == {"2": {"peer_id": "2", "append_entries": stats, "aggregated": stats}}


def test_peer_latency_requires_percentiles() -> None:
    latency = EXAMPLES["latency"] | {"peers": {"node2": EXAMPLES["latency"]["aggregated"]}}

    with pytest.raises(ValueError, match="`p50_value_ms` is missing"), node_gateway(latency=lambda: latency):
        pass


async def test_late_subscriber_gets_current_metrics() -> None:
    gateway = node_gateway()
    gateway.publish("custom_metrics", {"a": gauge(1), "b": gauge(2), "c": gauge(3)})
    with gateway:
        gateway.publish("custom_metrics", {"b": None})
        async with client(gateway.url) as ws:
            assert (await received(ws, "custom_metrics"))["data"] == {"a": gauge(1), "c": gauge(3)}
            await ws.send_json({"type": "unsubscribe"})
            await ws.send_json({"type": "ping"})
            await received(ws, "pong")
            gateway.publish("custom_metrics", {"a": gauge(4)})
            gateway.publish("error", {"error": "the change is through"})
            await received(ws, "error")
            await ws.send_str(subscribe_frame(ALL_TOPICS))
            present = await received(ws, "custom_metrics")
            assert (present["data"], present["resent"]) == ({"a": gauge(4), "c": gauge(3)}, True)
            gateway.publish("custom_metrics", {"a": gauge(5)})
            assert "resent" not in await received(ws, "custom_metrics")


async def test_each_labelled_series_has_its_last_value_after_a_burst(
    gateway: NodeGateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    series = [gauge(1) | {"labels": {"queue": queue}} for queue in "ab"]
    async with client(gateway.url) as ws:
        await received(ws, "status")
        with monkeypatch.context() as burst:
            burst.setattr("helios_gateway.api._MAX_QUEUED_MESSAGES", 0)
            for metric in series:
                gateway.publish("custom_metrics", {"length": metric})
        gateway.publish("error", {"error": "the last message of the burst"})
        assert (await received(ws, "custom_metrics"))["data"] == {"length": series}


async def test_hanging_function_runs_once_without_blocking(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_gateway.node.callback_runner.TIME_LIMIT_S", 0.01)
    lock = threading.Lock()
    callers: list[str] = []

    def status() -> None:
        callers.append(threading.current_thread().name)
        with lock:
            pass

    with lock, node_gateway(status) as gateway:
        for _attempt in range(3):
            async with client(gateway.url) as ws:
                assert (await ws.receive_json())["data"] == EXAMPLES["error"]
    assert callers == ["helios-status"]


def test_fork_is_reported_once_and_spares_gateway(
    gateway: NodeGateway, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(os, "getpid", lambda: -1)
        gateway.publish("error", EXAMPLES["error"])
        gateway.publish("snapshot", EXAMPLES["snapshot"])
        gateway.__exit__()
    assert caplog.text.count("after the fork") == 1
    assert "helios-gateway" in [thread.name for thread in threading.enumerate()]


@pytest.mark.slow
async def test_unfinished_headers_use_bounded_memory(gateway: NodeGateway) -> None:
    header = b"GET / HTTP/1.1\r\n" + b"".join(b"x%d: %b\r\n" % (line, b"a" * 8_000) for line in range(120))
    async with client(gateway.url) as ws:
        with ExitStack() as stack:
            tracemalloc.start()
            stack.callback(tracemalloc.stop)
            for _stranger in range(100):
                with suppress(ConnectionError):
                    address = "127.0.0.1", int(gateway.url.rpartition(":")[2])
                    stack.enter_context(socket.create_connection(address)).sendall(header)
            await ws.send_json({"type": "ping"})
            await received(ws, "pong")
            assert tracemalloc.get_traced_memory()[1] < 10_000_000


def test_port_in_use_raises_in_the_caller() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, pytest.raises(OSError, match="is in use"):
        node_gateway(port=listener.getsockname()[1]).__enter__()


@pytest.mark.slow
def test_serving_loads_neither_qt_nor_the_simulation() -> None:
    code = (
        "import sys; from helios_gateway.api import NodeGateway\n"
        "with NodeGateway(lambda: None, admins={'ada': 'a password'}, port=0): print(*sys.modules)"
    )
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert "helios_gateway.gateway" in modules
    assert not re.findall(r"PySide6|\S*simulation\S*", modules)


@pytest.mark.slow
async def test_how_to_example_runs() -> None:
    code = re.findall(r"```python\n(.*?)```", (DOCS / "how-to/own-node.md").read_text("utf-8"), re.DOTALL)[0]
    command = (sys.executable, "-u", "-c", code.replace("port=8090", "port=0"))
    environment = os.environ | {"HELIOS_PASSWORD": PASSWORD}
    node = await asyncio.create_subprocess_exec(
        *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment
    )
    assert node.stdin is not None
    assert node.stdout is not None
    try:
        async with client((await node.stdout.readline()).decode().split()[-1]) as ws:
            assert (await received(ws, "status"))["data"]["state"] == "Follower"
            node.stdin.write(b"\n")
            assert (await received(ws, "state_change"))["data"]["new_state"] == "Leader"
    finally:
        node.kill()
        await node.communicate()


def test_reference_names_each_option() -> None:
    page = (DOCS / "reference/python.md").read_text("utf-8")
    assert not [name for name in inspect.signature(NodeGateway).parameters if f"`{name}`" not in page]


@pytest.fixture
def python_of_a_node(tmp_path: Path) -> Path:
    """An environment with only `pip install ./server`, in the locked versions."""
    venv.create(tmp_path / "pip", with_pip=True)
    venv.create(tmp_path / "node")
    pins = re.findall(r"(?m)^(\S+==.*?) \\$", (ROOT / "requirements.lock").read_text("utf-8"))
    (tmp_path / "pins").write_text("\n".join(pins), "utf-8")
    python = tmp_path / "node/bin/python"
    install = ["install", "--quiet", "--constraint", "pins", str(ROOT / "server")]
    subprocess.run([tmp_path / "pip/bin/pip", "--python", python, *install], cwd=tmp_path, check=True)
    files = list((tmp_path / "node/lib").rglob("*"))
    assert sum(path.suffix == ".dist-info" for path in files) <= 20
    assert sum(path.stat().st_size for path in files) <= 25_000_000
    (licence,) = (path for path in files if path.match("helios_node_gateway-*/licenses/LICENSE"))
    assert licence.read_bytes() == (ROOT / "LICENSE").read_bytes()
    return python


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="an environment has other folders there")
async def test_sidecar_serves_nomad_with_only_the_gateway_installed(python_of_a_node: Path) -> None:
    async def respond(_request: web.BaseRequest) -> web.Response:
        agent = (ROOT / "tests/fixtures/nomad-agent-self.json").read_text()
        return web.Response(text=agent.replace('"fsm_pending": "0"', '"fsm_pending": "3"'))

    async with RawTestServer(respond) as nomad:
        arguments = ROOT / "server/examples/nomad_sidecar.py", str(nomad.make_url("")), "--port", "0"
        sidecar = await asyncio.create_subprocess_exec(
            python_of_a_node, "-I", *arguments, stdout=subprocess.PIPE, env={"HELIOS_PASSWORD": PASSWORD}
        )
        assert sidecar.stdout is not None
        try:
            async with client((await sidecar.stdout.readline()).decode().split()[-1], user="admin") as ws:
                status = (await received(ws, "status"))["data"]
                assert status["node_id"] == "127.0.1.1:4647"
                assert status["last_applied"] == 7 - 3
                assert status["peers"] == ["127.0.1.2:4647", "127.0.1.3:4647"]
                await nomad.close()
                assert (await received(ws, "error"))["data"] == EXAMPLES["error"]
        finally:
            sidecar.kill()
            await sidecar.communicate()


@pytest.mark.slow
async def test_nan_gauge_deletes_only_its_own_series(gateway: NodeGateway) -> None:
    first, second = (gauge(1) | {"labels": {"shard": shard}} for shard in "12")
    gateway.publish("custom_metrics", {"a": [first, second], "b": first})
    gateway.publish("custom_metrics", dict.fromkeys("ab", first | {"value": math.nan}))
    async with client(gateway.url) as ws:
        assert (await received(ws, "custom_metrics"))["data"] == {"a": second}
        gateway.publish("custom_metrics", {"a": second | {"value": math.nan}})
        assert (await received(ws, "custom_metrics"))["data"] == {'a{shard="2"}': None}
