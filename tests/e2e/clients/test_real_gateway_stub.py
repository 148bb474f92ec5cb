"""The stub responds like the real gateway (`fixtures/captures`; wire.md §1, §2, §5)."""

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.e2e.attacks.wire import UPGRADE
from tests.support.go_gateway.gateway import FakeGoGateway

UNKNOWN_TOKEN = "0" * 64


def loaded(path: Path) -> Any:
    return json.loads(path.read_text())


@pytest.fixture
async def gateway() -> AsyncIterator[FakeGoGateway]:
    async with FakeGoGateway() as running:
        yield running


async def ask(gateway: FakeGoGateway, method: str, path: str, token: str = "", body: str = "") -> tuple[int, str, str]:
    """Return status, content type and body."""
    headers = (UPGRADE if path.startswith("/ws/") else {}) | ({"Authorization": token} if token else {})
    async with (
        aiohttp.ClientSession(gateway.url) as http,
        http.request(method, path, headers=headers, data=body or None) as response,
    ):
        return response.status, response.headers.get("Content-Type", ""), await response.text()


async def test_handshake_failures_match_the_captures(gateway: FakeGoGateway, captures: Path) -> None:
    good = gateway.accounts.make_token("admin")
    of_viewer = gateway.accounts.make_token("viewer")
    foreign = FakeGoGateway().accounts.make_token("admin")
    captured_cases = {entry["case"]: entry for entry in loaded(captures / "handshake_failures.json")}
    for case, query, token in (
        ("no_token", "", ""),
        ("bad_token_query", f"?token={UNKNOWN_TOKEN}", ""),
        ("bad_token_header", "", f"Bearer {UNKNOWN_TOKEN}"),
        ("token_from_other_node", f"?token={foreign}", ""),
        ("readonly_role", f"?token={of_viewer}", ""),
        ("bad_query_good_header", f"?token={UNKNOWN_TOKEN}", f"Bearer {good}"),
        ("lowercase_bearer", "", f"bearer {good}"),
    ):
        status, _, body = await ask(gateway, "GET", f"/ws/cluster{query}", token)
        assert (status, body) == (int(captured_cases[case]["status_line"].split()[1]), captured_cases[case]["body"]), (
            case
        )


async def test_login_responses_match_the_captures(gateway: FakeGoGateway, captures: Path) -> None:
    captured_responses = loaded(captures / "rest_auth.json")
    login = "/api/v1/auth/login"
    for case, method, path, body in (
        ("login ok", "POST", login, '{"username":"admin","password":"admin123"}'),
        ("login bad password", "POST", login, '{"username":"admin","password":"nope"}'),
        ("login no user", "POST", login, '{"username":"nobody","password":"nope"}'),
        ("login invalid json", "POST", login, "{not json"),
        ("login GET", "GET", login, ""),
        ("POST /api/auth/login (path of examples/websocket)", "POST", "/api/auth/login", "{}"),
    ):
        status, _, text = await ask(gateway, method, path, body=body)
        assert status == captured_responses[case]["status"], case
        if status == 200:
            lengths = {key: len(value) for key, value in json.loads(text).items()}
            assert lengths == {key: len(value) for key, value in captured_responses[case]["body"].items()}
        else:
            assert text == captured_responses[case]["body"], case


@pytest.mark.parametrize("name", ["rest_leader.json", "rest_follower.json"])
async def test_rest_responses_match_the_captures(gateway: FakeGoGateway, captures: Path, name: str) -> None:
    gateway.script_rest(captures / name)
    admin, viewer = (gateway.accounts.make_token(user) for user in ("admin", "viewer"))
    for call, capture in loaded(captures / name).items():
        path, token = {
            "status without auth": ("/admin/cluster/status", ""),
            "status bad token": ("/admin/cluster/status", UNKNOWN_TOKEN),
            "status as readonly": ("/admin/cluster/status", viewer),
        }.get(call, (call, admin))
        status, content_type, text = await ask(gateway, "GET", path, token)
        assert (status, content_type) == (capture["status"], capture["content_type"]), call
        assert text == capture["body"] if isinstance(capture["body"], str) else json.loads(text) == capture["body"], (
            call
        )


async def test_stub_crashes_on_early_disconnect() -> None:
    gateway = FakeGoGateway(first_status_s=60.0)
    await gateway.start()
    headers = {"Authorization": gateway.accounts.make_token("admin")}
    async with aiohttp.ClientSession(gateway.url) as http, http.ws_connect("/ws/cluster", headers=headers):
        pass
    await gateway.until(lambda: not gateway.is_running)
    with pytest.raises(AssertionError, match="before the first message"):
        await gateway.__aexit__(None, None, None)
