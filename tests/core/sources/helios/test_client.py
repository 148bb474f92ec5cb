"""HTTP client handling of gateway and proxy responses."""

from collections import deque
from collections.abc import AsyncIterator, Awaitable
from pathlib import Path

import pytest

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.helios.client import GatewayClient, open_download
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_protocol.endpoints import RECORDING_PATH, RestCall
from helios_protocol.subscription import PING_FRAME
from tests.core.sources.helios.small_gateway import PONG, STATUS, SmallGateway, served

LOGIN = Credentials("ada", "node1")


@pytest.fixture
def gateway() -> SmallGateway:
    return SmallGateway()


@pytest.fixture
async def client(gateway: SmallGateway) -> AsyncIterator[GatewayClient]:
    async with served(gateway) as address:
        gateway_client = GatewayClient(Endpoint(address, LOGIN))
        yield gateway_client
        await gateway_client.close()


async def failure_of(request: Awaitable[object]) -> Failure:
    with pytest.raises(CallError) as raised:
        await request
    return raised.value.failure


async def test_each_error_has_its_cause_and_diagnosis(gateway: SmallGateway, client: GatewayClient) -> None:
    for status, text, cause, diagnosis in (
        (400, "Client sent an HTTP request to an HTTPS server", Cause.TLS, Diagnosis.REDIRECTS_TO_TLS),
        (400, "Bad Request", Cause.NOT_HELIOS, Diagnosis.NONE),
        (426, "Upgrade Required", Cause.NOT_HELIOS, Diagnosis.NONE),
        (500, "not an http.Hijacker", Cause.SERVER_ERROR, Diagnosis.PLUGIN_BLOCKS_SOCKET),
        (500, '{"why":"full"}', Cause.SERVER_ERROR, Diagnosis.NONE),
        (502, "no backend", Cause.SERVER_ERROR, Diagnosis.BAD_GATEWAY),
        (503, "Raft not enabled", Cause.RAFT_NOT_ENABLED, Diagnosis.NONE),
    ):
        gateway.rest[RestCall.STATUS] = gateway.socket_answers = deque([(status, text)])
        detail = f"{status} {text}"
        of_socket = Diagnosis.UPGRADE_REFUSED if status == 426 else diagnosis
        assert (await client.read(RestCall.STATUS, "")).failure == Failure(cause, detail, diagnosis=diagnosis)
        assert await failure_of(client.open_socket("")) == Failure(cause, detail, diagnosis=of_socket)


async def test_password_is_held_back_while_everything_is_refused(gateway: SmallGateway, client: GatewayClient) -> None:
    for statuses, methods, cause in (
        ([403], ["POST", "GET"], Cause.INTERCEPTED),
        ([403], ["GET"], Cause.INTERCEPTED),
        ([405, 403, 405], ["GET", "POST", "GET"], Cause.BAD_CREDENTIALS),
        ([423], ["POST"], Cause.BAD_CREDENTIALS),
    ):
        gateway.calls.clear()
        gateway.login_answers = deque((status, "no") for status in statuses)
        failure = await failure_of(client.log_in(gateway.login_path))
        assert [call.split()[0] for call in gateway.calls] == methods
        assert failure.cause == cause


async def test_tokens_are_validated_and_redacted(gateway: SmallGateway, client: GatewayClient) -> None:
    assert (await failure_of(client.read(RestCall.STATUS, "a\nb"))).cause is Cause.BAD_CREDENTIALS
    assert gateway.calls == []
    gateway.rest[RestCall.STATUS] = deque([(200, '{"node_id":"node1"}'), (500, "tk-7 failed")])
    for text in ('{"node_id":"node1"}', "… failed"):
        assert (await client.read(RestCall.STATUS, "tk-7")).text == text
    gateway.login_answers.append((401, "rf-8 is used up"))
    assert (await failure_of(client.refresh("rf-8"))).detail == "401 … is used up"


async def test_download_replaces_file_and_reauthenticates(gateway: SmallGateway, tmp_path: Path) -> None:
    path = tmp_path / "part"
    content = "0123456789" * 60_000
    path.write_bytes(b"older")
    gateway.rest[RECORDING_PATH] = deque([(401, "expired"), (200, content), (204, ""), (401, "expired")])
    async with served(gateway) as address:
        async with open_download(Endpoint(address, LOGIN), pytest.fail) as download:
            assert [(await download(start, start + 1, path)).has_data for start in (0, 1)] == [True, False]
        async with open_download(Endpoint(address, Credentials(token="given")), pytest.fail) as download:
            assert (await failure_of(download(0, 1, path))).cause is Cause.BAD_CREDENTIALS
    assert path.read_bytes() == content.encode()
    assert gateway.rest_tokens == [*(f"Bearer token-number-{number}" for number in (1, 2, 2)), "Bearer given"]


async def test_websocket_works_if_its_bytes_are_not_counted(client: GatewayClient) -> None:
    async with await client.open_socket("") as socket:
        assert await socket.receive_str() == STATUS
        for _ping in range(2):
            await socket.send_str(PING_FRAME)
            assert await socket.receive_str() == PONG
