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
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import trustme

from helios_gateway.api import NodeGateway
from tests.support.guide_server import EXAMPLES

DOCS = Path(__file__).parents[2] / "docs"
PASSWORD = "correct horse"
PUBLISHED = ("state_change", "peer_change", "snapshot", "custom_metrics", "error")


def node_gateway(status: Any = lambda: EXAMPLES["status"], **options: Any) -> NodeGateway:
    options.setdefault("admins", {"ada": PASSWORD})
    return NodeGateway(status, port=options.pop("port", 0), **options)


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
        async with http.ws_connect(f"/ws/cluster?token={(await login.json())['token']}{query}") as connected:
            yield connected


async def received(connected: aiohttp.ClientWebSocketResponse, *types: str) -> Any:
    while (message := await connected.receive_json())["type"] not in types:
        pass
    return message


@pytest.mark.parametrize("query", ["", "&node=node1"])
async def test_messages_of_the_guide_arrive_as_given_and_unmarked(gateway: NodeGateway, query: str) -> None:
    async with client(gateway.url, query) as connected:
        messages = [await received(connected, "status"), await received(connected, "latency")]
        for message_type in PUBLISHED:
            gateway.publish(message_type, EXAMPLES[message_type])
            messages.append(await received(connected, *PUBLISHED))
    assert [message["type"] for message in messages] == ["status", "latency", *PUBLISHED]
    for message in messages:
        assert message["data"] == EXAMPLES[message["type"]]
        assert ("inferred" in message, message["simulated"]) == (False, False)


@pytest.mark.parametrize(
    ("message_type", "data", "text"),
    [
        ("state_changed", {}, "the types are state_change, "),
        ("state_change", {"old_state": "Follower", "new_state": "Leader", "term": "6"}, r"got `str` - at `\$.term`"),
        ("state_change", {"old_state": "Follower", "new_state": "Leader", "term": object()}, "object is unsupported"),
        ("peer_change", {"event": "added", "peer_id": "node4"}, "`event` is unknown, `event_type` is missing"),
        ("snapshot", EXAMPLES["snapshot"] | {"size": 1}, "The keys are index, term, size_bytes, duration_ms"),
        ("custom_metrics", {"a": {"type": "gauge", "value": 1, "hlep": ""}}, r"`hlep` is unknown at `\$.a`"),
        ("custom_metrics", {"a": {"type": "gauge", "value": math.nan, "help": ""}}, "value"),
        ("error", "disk full", "Expected `object`"),
        ("error", {"error": "\ud800"}, "surrogates"),
    ],
)
async def test_wrong_message_raises_and_is_not_sent(
    gateway: NodeGateway, message_type: str, data: Any, text: str
) -> None:
    async with client(gateway.url) as connected:
        await received(connected, "status")
        with pytest.raises(ValueError, match=text):
            gateway.publish(message_type, data)
        gateway.publish("custom_metrics", {"deleted": None})
        assert (await received(connected, *PUBLISHED))["data"] == {"deleted": None}


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"status": lambda: EXAMPLES["status"] | {"role": "Leader"}}, "invalid status: `role` is unknown"),
        ({"status": lambda: EXAMPLES["status"] | {"peers": [{"id": "node2"}]}}, "cannot be an object"),
        ({"uptime": lambda: EXAMPLES["uptime"] | {"current_uptime": "1 day"}}, "must be like '90s'"),
        ({"status": lambda: EXAMPLES["status"] | {"state": "StateLeader"}}, "must be Leader, Follower"),
        ({"status": lambda: EXAMPLES["status"] | {"peers": None}}, "`peers` cannot be None"),
        ({"status": EXAMPLES["status"]}, "must be functions"),
        ({"tls": True}, "must be an ssl.SSLContext"),
        ({"admins": {}}, "at least one user"),
        ({"admins": {"ada": None}}, "the password of ada must be"),
        ({"admins": {"ada": "short"}}, "8 to 1024 bytes"),
        ({"admins": {"ada\n": PASSWORD}}, "name"),
        ({"viewers": {"ada": PASSWORD}}, "in common"),
        ({"host": "0.0.0.0"}, "unencrypted"),
        ({"host": "0.0.0.0", "tls": ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)}, "allowed_hosts"),
    ],
)
def test_wrong_option_is_refused_at_the_start(options: dict[str, Any], text: str) -> None:
    with pytest.raises(ValueError, match=text), node_gateway(**options):
        pass


async def test_failing_status_function_is_an_error_for_clients_and_one_entry_in_the_log(
    caplog: pytest.LogCaptureFixture,
) -> None:
    statuses: dict[str, object] = {}
    with node_gateway(lambda: statuses["secret"]) as gateway:
        for _attempt in range(2):
            async with client(gateway.url) as connected:
                assert (await connected.receive_json())["data"] == EXAMPLES["error"]
        statuses["secret"] = EXAMPLES["status"]
        async with client(gateway.url) as connected:
            assert (await connected.receive_json())["type"] == "status"
    assert [record.name for record in caplog.records if record.exc_info] == ["helios_gateway.api"]


async def test_status_of_none_is_logged_again_once_the_function_has_worked(caplog: pytest.LogCaptureFixture) -> None:
    statuses: list[object] = [None]
    with node_gateway(lambda: statuses[-1]) as gateway:
        for status in (None, EXAMPLES["status"], None):
            statuses.append(status)
            async with client(gateway.url) as connected:
                assert (await connected.receive_json())["type"] == ("status" if status else "error")
    assert caplog.text.count("the status function failed") == 2


def test_node_does_not_have_to_know_its_total_uptime() -> None:
    with node_gateway(uptime=lambda: EXAMPLES["uptime"] | {"total_uptime": None}) as gateway:
        assert gateway.url


async def test_threads_publish_in_order_while_the_gateway_is_busy() -> None:
    is_free, is_called = threading.Event(), threading.Event()

    def latency() -> None:
        is_called.set()
        is_free.wait()

    def publish_errors(name: str) -> None:
        for number in range(100):
            gateway.publish("error", {"error": f"{name}{number}"})

    is_free.set()
    with node_gateway(latency=latency) as gateway:
        async with client(gateway.url) as connected:
            await received(connected, "status")
            is_free.clear()
            is_called.clear()
            await asyncio.to_thread(is_called.wait)
            await asyncio.gather(*(asyncio.to_thread(publish_errors, name) for name in "abc"))
            is_free.set()
            texts = [(await received(connected, "error"))["data"]["error"] for _error in range(300)]
    for name in "abc":
        assert [int(text[1:]) for text in texts if text[0] == name] == list(range(100))


async def test_last_message_arrives_before_the_gateway_ends_and_later_ones_are_dropped() -> None:
    with node_gateway() as gateway:
        async with client(gateway.url) as connected:
            await received(connected, "status")
            gateway.publish("error", {"error": "shutting down"})
            await asyncio.to_thread(gateway.__exit__)
            gateway.publish("error", {"error": "too late"})
            texts = [message.json()["data"].get("error") async for message in connected]
    assert [text for text in texts if text] == ["shutting down"]
    assert "helios-gateway" not in [thread.name for thread in threading.enumerate()]


async def test_viewer_watches_over_tls_and_other_users_cannot_log_in() -> None:
    authority = trustme.CA()
    server, trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    authority.issue_cert("127.0.0.1").configure_cert(server)
    authority.configure_trust(trusting)
    with node_gateway(tls=server, admins={}, viewers={"bob": PASSWORD}) as gateway:
        async with client(gateway.url, user="bob", tls=trusting) as connected:
            assert (await connected.receive_json())["type"] == "status"
        with pytest.raises(aiohttp.ClientResponseError, match="401"):
            async with client(gateway.url, user="admin", tls=trusting):
                pass


def test_port_in_use_raises_in_the_caller() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(OSError, match="is in use"):
        node_gateway(port=taken.getsockname()[1]).__enter__()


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
async def test_program_of_the_how_to_runs() -> None:
    code = re.findall(r"```python\n(.*?)```", (DOCS / "how-to/own-node.md").read_text("utf-8"), re.DOTALL)[0]
    command = (sys.executable, "-u", "-c", code.replace("port=8090", "port=0"))
    environment = os.environ | {"HELIOS_PASSWORD": PASSWORD}
    node = await asyncio.create_subprocess_exec(
        *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment
    )
    assert node.stdin is not None
    assert node.stdout is not None
    try:
        async with client((await node.stdout.readline()).decode().split()[-1]) as connected:
            assert (await received(connected, "status"))["data"]["state"] == "Follower"
            node.stdin.write(b"\n")
            assert (await received(connected, "state_change"))["data"]["new_state"] == "Leader"
    finally:
        node.kill()
        await node.communicate()


def test_reference_names_each_option() -> None:
    page = (DOCS / "reference/python.md").read_text("utf-8")
    assert not [name for name in inspect.signature(NodeGateway).parameters if f"`{name}`" not in page]
