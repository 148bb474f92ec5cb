"""Tests for the probes of `check --conformance`, against small gateways with one habit each."""

import asyncio
from collections import Counter
from dataclasses import dataclass, field

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios.guide_probes import ProbeResults, probe
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_protocol.message_types import topic_of
from helios_protocol.topics import Topic
from helios_system.tasks import in_background
from tests.support.spec_server import EXAMPLES, message_text
from tests.support.waiting import until

pytestmark = pytest.mark.slow

TOKEN = "the-valid-token"
EVERYTHING = dict.fromkeys(Topic, True)
SENT = {name: topic_of(name) for name in ("status", "latency", "uptime", "state_change")}
UNSENT = "`subscribe` for `snapshot`, `custom_metrics`, `peer_changes`"


@dataclass
class Gateway:
    """Follows the guide, apart from its `habit`. `own` stands for the subscription of the check's own socket."""

    habit: str
    sockets: dict = field(default_factory=dict)
    own: dict = field(default_factory=EVERYTHING.copy)
    seen: Counter = field(default_factory=lambda: Counter(status=2))  # as after the check's watch

    async def handle(self, request: web.Request) -> web.WebSocketResponse:
        """Serve one socket."""
        assert not request.query
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        is_admitted = token == TOKEN or self.habit == "needs no token" or (token and self.habit == "takes any token")
        if self.habit == "allows one socket":
            raise web.HTTPForbidden
        if not is_admitted and self.habit != "refuses by closing":
            raise web.HTTPUnauthorized

        socket = web.WebSocketResponse()
        await socket.prepare(request)
        if not is_admitted:
            await socket.close(code=1008)
            return socket
        wanted = {} if self.habit == "starts silent" else EVERYTHING.copy()
        wanted = self.sockets[socket] = self.own if self.habit == "shares a subscription" else wanted
        try:
            async for frame in socket:
                sent = frame.json()
                if sent["type"] == "ping":
                    await socket.send_json({"type": "pong"})
                elif self.habit != f"ignores {sent['type']}":
                    wanted.clear()
                    wanted.update({} if self.habit == "misreads subscribe" else sent.get("data", {}))
        finally:  # the test server cancels a handler whose client is gone
            del self.sockets[socket]
        return socket

    def wants(self, wanted: dict, name: str) -> bool:
        """Return whether a subscription includes a message type."""
        if self.habit == "keys by type":
            return wanted.get(name, wanted == EVERYTHING)
        return wanted.get(SENT[name]) or (name == "uptime" and self.habit == "always sends uptime" and bool(wanted))

    async def run(self) -> None:
        """Send every type twenty times per second."""
        while True:
            await asyncio.sleep(60 if self.habit == "is slow" else 0.05)
            self.seen["status"] += bool(self.own.get("status"))
            sockets = list(self.sockets.items())
            for socket, wanted in sockets[-1:] if self.habit == "serves the newest" else sockets:
                texts = (message_text(name, EXAMPLES[name]) for name in SENT if self.wants(wanted, name))
                await asyncio.gather(*map(socket.send_str, texts), return_exceptions=True)


async def probed(gateway: Gateway) -> ProbeResults:
    app = web.Application()
    app.router.add_get("/ws/cluster", gateway.handle)
    async with TestServer(app) as server, in_background(gateway.run(), "gateway"):
        endpoint = Endpoint(parse_address(str(server.make_url(""))), Credentials())
        results = await probe(endpoint, TOKEN, 1, lambda: gateway.seen["status"])
        await until(lambda: not gateway.sockets)
    return results


@pytest.mark.parametrize(
    ("habit", "findings"),
    [
        ("ignores subscribe", ["`subscribe` does not turn off `status`, `latency`, `uptime`, `state_changes`."]),
        ("always sends uptime", ["`subscribe` does not turn off `uptime`."]),
        ("keys by type", ["`subscribe` does not turn on `state_changes`."]),
        ("misreads subscribe", ["`subscribe` does not turn on `status`, `latency`"]),
        ("ignores unsubscribe", ["`unsubscribe` does not stop `status`"]),
        ("starts silent", ["Nothing is sent until `subscribe`"]),
        ("shares a subscription", ["One client's `subscribe` silences the others."]),
        ("needs no token", ["A socket with a missing token or an invalid token"]),
        ("takes any token", ["A socket with an invalid token"]),
    ],
)
async def test_mistake_is_named(habit: str, findings: list[str]) -> None:
    gateway = Gateway(habit)

    results = await probed(gateway)

    assert [text[: len(start)] for text, start in zip(results.findings, findings, strict=True)] == findings
    assert gateway.own == EVERYTHING


@pytest.mark.parametrize(
    ("habit", "untested"),
    [
        ("", [UNSENT]),
        ("refuses by closing", [UNSENT]),
        ("serves the newest", ["`subscribe` for `status`", "`unsubscribe`"]),
        ("is slow", ["`subscribe` for `status`", "`unsubscribe`"]),
        ("allows one socket", ["`subscribe` for `status`", "`unsubscribe`", "a missing token", "an invalid token"]),
    ],
)
async def test_correct_gateway_is_not_blamed(habit: str, untested: list[str]) -> None:
    results = await probed(Gateway(habit, seen=Counter(status=1 if habit == "is slow" else 2)))

    assert not results.findings
    untested = [*untested, "`?token=`"]
    assert [text[: len(start)] for text, start in zip(results.untested, untested, strict=True)] == untested
