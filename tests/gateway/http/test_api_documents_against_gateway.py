"""Validate a running gateway's routes, responses and messages against the OpenAPI and AsyncAPI documents."""

import asyncio
import copy
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import aiohttp
import pytest
from hypothesis import given
from hypothesis import strategies as st
from jsonschema import Draft7Validator, Draft202012Validator

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.http.openapi import ASYNCAPI_PATH, OPENAPI_PATH, OPERATIONS
from helios_gateway.http.page import PAGE_FILES
from helios_gateway.simulation.engine.faults import Add, AdvanceTime, Fault, TakeSnapshot, Transfer
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.endpoints import RestCall
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.topics import Topic
from tests.support.documented_messages import SERVER_MESSAGE_TYPES
from tests.support.gateway import RunningGateway, serving
from tests.support.spec_messages import UNSUBSCRIBE_FRAME
from tests.support.waiting import until

Message = dict[str, Any]
NOT_ANSWERED_WELL: Final = {"/ws/cluster", "/api/auth/login", "/api/v1/auth/logout", "/api/recording"}
"""Paths that never return 200 in this run.

These are the WebSocket, aliases of routes tested under another path, and the recording, which needs a real cluster.
"""
NOT_ALWAYS_MEASURED: Final = {
    "latency": {"aggregated", "peers"},
    "uptime": {"total_sessions", "total_uptime"},
    "snapshot": {"term", "size_bytes", "duration_ms"},
    "error": {"node_stopped"},
}
"""The fields that a real cluster can lack."""
WRONG: Final = (None, True, 1.5, "text", [None], {"other": None})


class HttpResult(NamedTuple):
    """The response to one request. A JSON body is decoded."""

    method: str
    path: str
    status: int
    content_type: str
    body: Any


@dataclass
class Seen:
    """The results of one run of a gateway: its paths, documents, messages by type, and responses."""

    paths: set[str] = field(default_factory=set)
    openapi: dict[str, Any] = field(default_factory=dict)
    asyncapi: dict[str, Any] = field(default_factory=dict)
    messages: dict[str, list[Message]] = field(default_factory=dict)
    answers: list[HttpResult] = field(default_factory=list)
    host: str = ""

    async def call(self, http: aiohttp.ClientSession, method: str, url: str, body: Any = None) -> Any:
        """Send a request, and record its response."""
        async with http.request(method, url, json=body) as answer:
            is_json = answer.content_type == "application/json"
            result = await (answer.json() if is_json else answer.text())
            self.answers.append(HttpResult(method, url.partition("?")[0], answer.status, answer.content_type, result))
            return result


@pytest.fixture(scope="module")
def seen() -> Seen:
    """The results of one gateway run that exercises every kind of event, shared by all tests in this module."""
    seen = Seen()
    asyncio.run(_look(seen))
    return seen


async def _look(seen: Seen) -> None:
    cluster = SimulatedCluster(Simulation(seed=3, is_stable=True), now_ns=lambda: 1_800_000_000_000_000_000)
    limits = Limits(status_s=0.05, latency_s=0.05, uptime_s=0.05)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0, limits=limits))
    async with gateway.serving(), aiohttp.ClientSession(gateway.ports["node1"].url) as http, asyncio.timeout(60):
        seen.paths = {resource.canonical for resource in gateway.ports["node1"]._app.router.resources()} - {*PAGE_FILES}
        seen.host = gateway.ports["node1"].url.removeprefix("http://")
        seen.openapi = await seen.call(http, "get", OPENAPI_PATH)
        seen.asyncapi = await seen.call(http, "get", ASYNCAPI_PATH)
        login = {"username": "admin", "password": "admin123"}
        first = await seen.call(http, "post", "/api/v1/auth/login", login)
        token = (await seen.call(http, "post", "/api/auth/refresh", {"refresh_token": first["refresh_token"]}))["token"]
        http.headers["Authorization"] = f"Bearer {token}"
        await cluster.apply(AdvanceTime(20))
        async with (
            _reading(http, seen, "node1") as socket,
            _reading(http, seen, "node2"),
            _reading(http, seen, "node3"),
        ):
            await socket.send_str(UNSUBSCRIBE_FRAME)
            await socket.send_str(subscribe_frame(frozenset(Topic)))
            await socket.send_str(PING_FRAME)
            faults: tuple[Fault, ...] = (
                TakeSnapshot("node2"),
                AdvanceTime(5),
                Transfer(),
                AdvanceTime(5),
                Add(),
                AdvanceTime(10),
            )
            for fault in faults:
                await cluster.apply(fault)
            await _read_all(http, seen, cluster)
            await seen.call(http, "post", "/api/demo/faults", {"fault": "stop", "node": "node3"})
            await until(lambda: set(seen.messages) == set(SERVER_MESSAGE_TYPES))
        await _be_refused(http, seen)


@asynccontextmanager
async def _reading(
    http: aiohttp.ClientSession, seen: Seen, node: str
) -> AsyncIterator[aiohttp.ClientWebSocketResponse[bool]]:
    async def read() -> None:
        async for frame in socket:
            message = frame.json()
            seen.messages.setdefault(message["type"], []).append(message)

    async with http.ws_connect("/ws/cluster", params={"node": node}) as socket:
        reader = asyncio.create_task(read())
        yield socket
        reader.cancel()


async def _read_all(http: aiohttp.ClientSession, seen: Seen, cluster: SimulatedCluster) -> None:
    peer = next(node for node in cluster.members() if cluster.admin(RestCall.STATUS, node)["node"].state == "Leader")
    reads = [path for call in OPERATIONS if call.method == "get" and call.status == 200 for path in call.paths]
    for url in [*reads, f"/admin/cluster/latency?node={peer}"]:
        await seen.call(http, "get", url)


async def _be_refused(http: aiohttp.ClientSession, seen: Seen) -> None:
    await seen.call(http, "post", "/api/auth/login", {"username": "admin", "password": "admin"})
    await seen.call(http, "post", "/api/auth/login", {"username": "admin"})
    await seen.call(http, "post", "/api/auth/refresh", {"refresh_token": "none"})
    await seen.call(http, "post", "/api/demo/faults", {"fault": "stop", "node": "node77"})
    await seen.call(http, "get", "/admin/cluster/status?node=node77")
    await seen.call(http, "get", "/admin/cluster/status?node=node3")
    await seen.call(http, "get", "/ws/cluster")
    await seen.call(http, "get", "/ws/cluster?since=then")
    await seen.call(http, "post", "/api/admin/revoke", {})
    await seen.call(http, "post", "/api/admin/revoke", {"username": "nobody"})
    await seen.call(http, "post", "/api/auth/logout")
    await seen.call(http, "post", "/api/v1/auth/logout")
    await seen.call(http, "get", "/admin/cluster/uptime")


@pytest.mark.slow
def test_openapi_document_has_exactly_the_routes(seen: Seen) -> None:
    assert seen.paths == set(seen.openapi["paths"])


def test_responses_match_the_openapi_document(seen: Seen) -> None:
    assert {answer.path for answer in seen.answers if answer.status == 200} == seen.paths - NOT_ANSWERED_WELL
    for answer in seen.answers:
        content = seen.openapi["paths"][answer.path][answer.method]["responses"][str(answer.status)]["content"]
        assert list(content) == [answer.content_type], answer
        errors = _openapi_validator(seen, content[answer.content_type]["schema"]).iter_errors(answer.body)
        assert [f"{answer.path}: {error.json_path}: {error.message}" for error in errors] == []


def test_error_responses_were_tested(seen: Seen) -> None:
    assert {answer.status for answer in seen.answers} == {200, 400, 401, 404, 503}


def test_asyncapi_document_has_the_requested_host(seen: Seen) -> None:
    server = seen.asyncapi["servers"]["gateway"]
    assert server["host"] == seen.host
    assert server["protocol"] == "ws"


@pytest.mark.parametrize("kind", SERVER_MESSAGE_TYPES)
def test_messages_match_the_asyncapi_document(kind: str, seen: Seen) -> None:
    validators = {other: _message_validator(seen, other) for other in SERVER_MESSAGE_TYPES}
    for message in seen.messages[kind]:
        errors = validators[kind].iter_errors(message)
        assert [f"{error.json_path}: {error.message}" for error in errors] == []
        assert [other for other, validator in validators.items() if validator.is_valid(message)] == [kind]


@pytest.mark.slow
@pytest.mark.parametrize("kind", SERVER_MESSAGE_TYPES)
def test_message_with_a_wrong_type_does_not_match_the_document(kind: str, seen: Seen) -> None:
    validator = _message_validator(seen, kind)

    @given(st.data())
    def check(data: st.DataObject) -> None:
        message = copy.deepcopy(data.draw(st.sampled_from(seen.messages[kind][:20])))
        place, key = data.draw(st.sampled_from(list(_places(message))))
        place[key] = data.draw(st.sampled_from([value for value in WRONG if not _is_alike(value, place[key])]))
        assert not validator.is_valid(message)

    check()


@pytest.mark.parametrize("kind", SERVER_MESSAGE_TYPES)
def test_message_without_a_field_does_not_match_the_document(kind: str, seen: Seen) -> None:
    validator = _message_validator(seen, kind)
    for message in seen.messages[kind][:3]:
        body = message.get("data", {}) if kind != "custom_metrics" else {}
        for part, key in [("", key) for key in message] + [("data", key) for key in body]:
            lacking = copy.deepcopy(message)
            del (lacking[part] if part else lacking)[key]
            assert validator.is_valid(lacking) is (key in NOT_ALWAYS_MEASURED.get(kind, ())), f"{part}.{key}"


@pytest.mark.parametrize("path", [OPENAPI_PATH, ASYNCAPI_PATH])
async def test_api_documents_need_no_token(path: str, served: RunningGateway) -> None:
    async with aiohttp.ClientSession() as http:
        async with http.get(served.url + path, headers={"Origin": "http://localhost:3000"}) as answer:
            assert answer.status == 200
            assert answer.headers["Access-Control-Allow-Origin"] == "http://localhost:3000"
            assert answer.content_type == "application/json"
        async with http.post(served.url + path) as answer:
            assert answer.status == 405
            assert await answer.text() == "Method not allowed\n"


async def test_asyncapi_document_behind_a_proxy_has_its_protocol() -> None:
    headers = {"Host": "localhost:8443", "X-Forwarded-Proto": "https"}
    async with (
        serving(is_proxied=True) as served,
        served.http.get(served.url + ASYNCAPI_PATH, headers=headers) as answer,
    ):
        server = (await answer.json())["servers"]["gateway"]
    assert server["host"] == "localhost:8443"
    assert server["protocol"] == "wss"


def _openapi_validator(seen: Seen, schema: dict[str, Any]) -> Draft202012Validator:
    return Draft202012Validator({**schema, "components": seen.openapi["components"]})


def _message_validator(seen: Seen, kind: str) -> Draft7Validator:
    payload = seen.asyncapi["components"]["messages"][kind]["payload"]
    return Draft7Validator({**payload, "components": seen.asyncapi["components"]})


def _places(part: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the container and key of every value in a message."""
    if isinstance(part, dict):
        inner = list(part.items())
    elif isinstance(part, list):
        inner = list(enumerate(part))
    else:
        return
    for key, value in inner:
        yield part, key
        yield from _places(value)


def _is_alike(first: Any, other: Any) -> bool:
    """Return whether both have the same JSON type. Integers and floats count as one type."""
    kinds = [
        bool if isinstance(value, bool) else float if isinstance(value, int | float) else type(value)
        for value in (first, other)
    ]
    return kinds[0] is kinds[1]
