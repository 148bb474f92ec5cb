"""When a proxy responds in place of a gateway or member, the error identifies the proxy and omits its page."""

from contextlib import AsyncExitStack
from unittest.mock import AsyncMock

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials, RefusedPasswords
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.live.rpc.calls import Call
from helios_protocol.endpoints import RestCall
from tests.support.etcd.fake_member import client_of


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        (302, "redirects to https://login.example)"),
        (200, "its own login"),
        (401, "its own login"),
        (403, "its own login"),
        (407, "its own login"),
        (502, "A proxy cannot reach"),
        (404, "Check"),
    ],
)
async def test_page_of_a_proxy_is_explained_for_each_kind_of_request(status: int, expected: str) -> None:
    async def respond(_request: web.BaseRequest) -> web.Response:
        headers = {"Location": "https://login.example/start?state=hidden"}
        return web.Response(status=status, text="<html>hidden</html>", content_type="text/html", headers=headers)

    async with RawTestServer(respond) as server, AsyncExitStack() as stack:
        endpoint = Endpoint(Address("http", "127.0.0.1", server.port or 0), Credentials("ada", "secret"))
        gateway = GatewayClient(endpoint)
        member = await stack.enter_async_context(client_of(endpoint))
        stack.push_async_callback(gateway.close)
        response = await gateway.read(next(iter(RestCall)), "token")
        assert response.failure is not None
        failures = [response.failure]
        for request in (gateway.log_in("/login"), gateway.open_socket("token"), member.read(Call.STATUS)):
            with pytest.raises(CallError) as raised:
                await request
            failures.append(raised.value.failure)
    assert failures[1].cause is not Cause.BAD_CREDENTIALS  # the proxy refuses requests without a password too
    for failure in failures:
        assert expected in str(failure.message())
        assert "hidden" not in f"{failure.message()} {response.text}"


async def test_remembered_refusal_still_names_the_proxy() -> None:
    failure = Failure(Cause.BAD_CREDENTIALS, "403 Forbidden", diagnosis=Diagnosis.LOGIN_INTERCEPTED)
    refused_passwords = RefusedPasswords()
    log_in = AsyncMock(side_effect=CallError(failure))
    for _attempt in range(2):
        with pytest.raises(CallError) as raised:
            await refused_passwords.log_in(Credentials("ada", "secret"), "gw", log_in, is_renewal=True)
        assert raised.value.failure == failure
    log_in.assert_awaited_once()
