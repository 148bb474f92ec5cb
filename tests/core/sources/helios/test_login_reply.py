"""Login responses: accepted forms, refusals, and the secrets in their bodies."""

import json

import pytest

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.helios.login_reply import is_refusal, login_of
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.net.retry import RetryScheduler, is_final
from helios_protocol.endpoints import LOGIN_PATHS, LoginResponse
from helios_protocol.timestamps import NS
from tests.core.sources.helios.small_gateway import PASSWORD, SmallGateway, served, watched

TOKEN = "tk-0123456789"


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"user_id": 7, "user": {"roles": []}}, LoginResponse(TOKEN)),
        ({"expires_in": "15m", "refresh_token": "r"}, LoginResponse(TOKEN, None, "r")),
        ({"expires_in": "60", "refresh_token": {"value": "r"}}, LoginResponse(TOKEN, 60)),
        ({"refresh_token": "r" * 100_000}, LoginResponse(TOKEN)),
    ],
)
def test_only_unreadable_fields_are_ignored(fields: dict[str, object], expected: LoginResponse) -> None:
    assert login_of(json.dumps({"token": TOKEN, **fields})) == expected


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ('{"token":null,"error":{"code":7}}', True),
        ('{"success":false,"message":"Wrong password"}', True),
        ('{"ok":false}', True),
        ('{"message":"Welcome","error":null}', False),
        ("error", False),
    ],
)
def test_refusal_needs_an_explicit_failure(body: str, *, expected: bool) -> None:
    assert is_refusal(body) is expected


async def test_byte_order_mark_is_ignored() -> None:
    gateway = SmallGateway()
    gateway.login_answers.append((201, f'\ufeff{{"token":"{TOKEN}"}}'))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        await watcher.until_phase(Phase.LIVE)
    assert gateway.socket_tokens == [f"Bearer {TOKEN}"]


@pytest.mark.parametrize("is_refresh", [False, True])
@pytest.mark.parametrize(
    ("status", "body", "detail"),
    [
        (500, f'{{"token":"{TOKEN}"}}', "500 {{…}}"),
        (409, f'{{"data":{{"jwt":"{TOKEN}"', "409 {{…}}"),
        (403, '{"token":"opensesame","error":"Confirm opensesame first"}', "403 Confirm … first"),
        (401, f'{{"message":"Session {TOKEN} is open."}}', "401 Session … is open."),
        (500, f"cannot store token={TOKEN} for {PASSWORD}", "500 cannot store … for …"),
        (500, f"<html><title>Lost {TOKEN}</title>", "500 Internal Server Error: “Lost …”"),
        (202, f'{{"access_token":"{TOKEN}"}}', "{path}: the response contains no usable token"),
        (200, TOKEN, "{path}: the response contains no usable token"),
    ],
)
async def test_unknown_secrets_are_not_quoted(status: int, body: str, detail: str, *, is_refresh: bool) -> None:
    gateway = SmallGateway()
    gateway.login_answers.extend([(status, body), (405, "")])
    async with served(gateway) as address:
        client = GatewayClient(Endpoint(address, Credentials("ada", PASSWORD)))
        with pytest.raises(CallError) as raised:
            await (client.refresh("refresh-it") if is_refresh else client.log_in(LOGIN_PATHS[0]))
        await client.close()
    assert raised.value.failure.detail == detail.format(path=gateway.calls[0].removeprefix("POST "))


@pytest.mark.parametrize("status", [200, 400, 401, 403, 422, 423])
async def test_refused_password_is_sent_once(status: int) -> None:
    gateway = SmallGateway()
    gateway.login_answers.extend([(status, '{"error":"Wrong password"}'), (405, "")])
    async with served(gateway) as address, watched(address) as (watcher, session):
        change = await watcher.until_phase(Phase.REJECTED)
        count = len(watcher.changes)
        session.reconnect_now()
        await watcher.until(lambda: len(watcher.changes) > count and watcher.changes[-1].phase is Phase.REJECTED)

    assert change.cause is Cause.BAD_CREDENTIALS
    assert is_final(change.cause, change.diagnosis)
    assert change.detail.endswith("Wrong password")
    assert [call for call in gateway.calls if call.startswith("POST")] == ["POST /api/auth/login"]


@pytest.mark.parametrize(
    ("status", "body", "retry_ns"),
    [
        (400, "Bad Request", 60 * NS),
        (200, '{"error":"maintenance"}', 60 * NS),
        (200, '{"ok":false}', 60 * NS),
        (400, '{"error":"invalid_credentials"}', None),
        (200, '{"token":null,"message":"Invalid password"}', None),
        (401, "", None),
    ],
)
async def test_only_a_clear_refusal_ends_a_login_that_has_worked(status: int, body: str, retry_ns: int | None) -> None:
    gateway = SmallGateway()
    gateway.login_answers.extend([(200, ""), (status, body)])
    retries = RetryScheduler(has_user=False)
    async with served(gateway) as address:
        client = GatewayClient(Endpoint(address, Credentials("admin", PASSWORD)))
        await client.log_in(LOGIN_PATHS[0])

        with pytest.raises(CallError) as raised:
            await client.log_in(LOGIN_PATHS[0])
        await client.close()
    failure = raised.value.failure
    retries.on_change("one", ConnectionChange(Phase.REJECTED, failure.cause, diagnosis=failure.diagnosis), 0)

    assert failure.cause is Cause.BAD_CREDENTIALS
    assert retries.waiting == {"one": retry_ns}
