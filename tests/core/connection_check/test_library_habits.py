"""A gateway with a habit of a common web framework is told the real cause."""

import json
import time
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.connection_check.server import check
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.failures import MEMBER, explain
from helios_desktop.core.sources.net.retry import is_final
from tests.support.spec_server import EXAMPLES, TIMESTAMP

pytestmark = pytest.mark.slow

LOGIN = Credentials(username="admin", password="admin123")
STATUS = json.dumps({"type": "status", "timestamp": TIMESTAMP, "data": EXAMPLES["status"]})


def responding(status, text="Unauthorized"):
    async def respond(_request):
        return web.Response(status=status, text=text, content_type="text/html")

    return respond


async def forbid(_request):
    return web.Response(status=403)


async def grant(_request):
    return web.json_response({"token": "example-token"})


def sending(*frames, close_code=None):
    async def serve(request):
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        for frame in frames:
            await (socket.send_str if isinstance(frame, str) else socket.send_bytes)(frame)
        if close_code:
            await socket.close(code=close_code)
        async for _request in socket:
            await socket.send_json({"type": "pong"})
        return socket

    return serve


@asynccontextmanager
async def gateway(socket, login):
    async def handle(request):
        return await {"/api/auth/login": login, "/ws/cluster": socket}.get(request.path, responding(404))(request)

    async with RawTestServer(handle) as server:
        yield parse_address(f"127.0.0.1:{server.port}")


async def first_complaint(socket, login=grant, credentials=LOGIN):
    async with gateway(socket, login) as address:
        config = ClusterConfig("mine", (address,), credentials)
        results = [result async for result in check(config, address, now_ns=time.time_ns, watch_s=0.01)]
    return next(result for result in results if result.outcome in (Outcome.FAILED, Outcome.NOTE))


@pytest.mark.parametrize("credentials", [LOGIN, Credentials(token="example-token")], ids=["login", "token"])
@pytest.mark.parametrize(
    ("socket", "cause"),
    [
        (responding(401), Cause.BAD_CREDENTIALS),
        (sending(close_code=1008), Cause.BAD_CREDENTIALS),
        (forbid, Cause.NOT_ADMIN),
        (responding(403, "Forbidden"), Cause.INTERCEPTED),
    ],
    ids=["401", "1008", "403", "403 as HTML"],
)
async def test_refused_token_is_called_that_and_retried(socket, cause, credentials):
    result = await first_complaint(socket, credentials=credentials)

    assert result.cause is cause
    assert "?token=" in result.advice
    assert not is_final(result.cause, result.diagnosis)


def test_etcd_user_is_not_told_about_the_query():
    assert "?token=" in explain(Cause.NOT_ADMIN, "").next_step
    assert "?token=" not in explain(Cause.NOT_ADMIN, "", MEMBER).next_step


async def test_close_after_a_message_is_no_refusal():
    assert (await first_complaint(sending('{"type": "pong"}', close_code=1008))).cause is Cause.SERVER_CLOSED


@pytest.mark.parametrize(("body", "blames_proxy"), [("Unauthorized", False), ("<h1>Sign in</h1>", True)])
async def test_only_markup_makes_a_refused_login_a_proxys(body, blames_proxy):
    result = await first_complaint(sending(STATUS), login=responding(401, body))

    assert ("proxy" in result.text) is blames_proxy


async def test_rate_limit_is_no_server_error():
    assert (await first_complaint(responding(429, "Slow down"))).text.startswith("Rate limit exceeded")


@pytest.mark.parametrize(("frame", "word"), [(STATUS.encode(), "binary"), (f"{STATUS}\n{STATUS}", "several messages")])
async def test_unusual_frames_are_named(frame, word):
    (finding,) = (await first_complaint(sending(frame))).findings

    assert word in finding
