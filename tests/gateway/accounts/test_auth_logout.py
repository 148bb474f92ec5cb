"""Logout and revocation of sessions, and the close codes of their sockets."""

import asyncio
import json
import logging
from collections.abc import Callable

import aiohttp
import pytest

from helios_desktop.service import cli
from helios_gateway.accounts.account_database import AccountDatabase, AccountFile, DemoOrStoredAccounts
from helios_gateway.accounts.accounts import AccountRole
from helios_gateway.accounts.auth import TokenLifetimes
from helios_gateway.admission.limits import Limits
from tests.gateway.accounts.passwords import SECRET, WatchedPasswords
from tests.support.gateway import RunningGateway, is_alive, receive_close, serving
from tests.support.systems import removes_open_file

REVOKED = (4403, "token revoked")


Command = Callable[..., None]


@pytest.fixture
def command(file: AccountFile, passwords: WatchedPasswords, monkeypatch: pytest.MonkeyPatch) -> Command:
    """Return a function that runs `helios-gateway user` and answers its password prompts."""
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("helios_desktop.service.user_command.Passwords", lambda: passwords)

    def run(*arguments: str, password: str = SECRET) -> None:
        monkeypatch.setattr("getpass.getpass", lambda _prompt: password)
        assert cli.main(["user", *arguments, "--accounts", str(file.path)]) == 0

    return run


@pytest.mark.parametrize("path", ["/api/v1/auth/logout", "/api/auth/logout"])
async def test_logout_closes_its_sockets_immediately(path: str) -> None:
    async with serving(limits=Limits(sweep_s=3600)) as served:
        other = await served.open(autoclose=False)
        await served.log_in()
        sockets = [await served.open(autoclose=False) for _ in range(2)]
        assert await served.ask("POST", path, headers=served.headers) == (200, '{"ok":true}\n')
        assert [await receive_close(socket) for socket in sockets] == [REVOKED] * 2
        assert await is_alive(other)
        assert await served.ask("POST", path, headers=served.headers) == (401, "Invalid token\n")
        assert (await served.ask("GET", "/admin/cluster/status", headers=served.headers))[0] == 401
        body = {"refresh_token": served.refresh_token}
        assert await served.ask("POST", "/api/auth/refresh", json=body) == (401, "Invalid token\n")


async def test_logout_accepts_a_refresh_token(served: RunningGateway) -> None:
    path = "/api/auth/logout"
    forged = {"Authorization": f"Bearer {served.refresh_token[:-1]}x"}
    genuine = {"Authorization": f"Bearer {served.refresh_token}"}

    assert await served.ask("POST", path, headers=forged) == (401, "Invalid token\n")
    assert (await served.ask("GET", "/admin/cluster/status", headers=genuine))[0] == 401
    assert await served.ask("POST", path, headers=genuine) == (200, '{"ok":true}\n')
    assert (await served.ask("GET", "/admin/cluster/status", headers=served.headers))[0] == 401


async def test_logout_errors_match_go_gateway(served: RunningGateway) -> None:
    path = "/api/auth/logout"
    assert await served.ask("GET", path, headers=served.headers) == (405, "Method not allowed\n")
    assert await served.ask("POST", path) == (401, "Missing authorization\n")
    assert await served.ask("POST", path, headers={"Authorization": "x"}) == (401, "Invalid token\n")
    assert (await served.ask("GET", "/admin/cluster/status", headers=served.headers))[0] == 200


async def test_readonly_user_can_log_out(served: RunningGateway) -> None:
    await served.log_in("viewer", "viewer123")
    assert await served.ask("POST", "/api/auth/logout", headers=served.headers) == (200, '{"ok":true}\n')
    assert await served.ask("POST", "/api/auth/logout", headers=served.headers) == (401, "Invalid token\n")


async def test_admin_can_revoke_the_sessions_of_one_user_or_all(served: RunningGateway) -> None:
    path = "/api/admin/revoke"
    socket = await served.open(autoclose=False)
    admin = served.headers
    await served.log_in("viewer", "viewer123")
    viewer = served.headers
    status, text = await served.ask("POST", path, headers=admin, json={"username": "viewer"})
    assert status == 200
    assert json.loads(text) == {"ok": True, "logins": 1}
    assert await served.ask("POST", "/api/auth/logout", headers=viewer) == (401, "Invalid token\n")
    assert await is_alive(socket)
    status, text = await served.ask("POST", path, headers=admin, json={"all": True})
    assert status == 200
    assert json.loads(text) == {"ok": True, "logins": 1}
    assert await receive_close(socket) == REVOKED
    assert await served.ask("POST", path, headers=admin, json={"all": True}) == (401, "Invalid token\n")


async def test_invalid_revocation_is_rejected(served: RunningGateway) -> None:
    path = "/api/admin/revoke"
    for body in (
        b"",
        b"",
        b"[]",
        b"{}",
        b'{"username":"admin","all":true}',
        b'{"all":1}',
        b'{"user":"admin"}',
        b"\xff",
    ):
        status, text = await served.ask("POST", path, headers=served.headers, data=body)
        assert (status, text) == (400, 'Invalid request: send {"username": …} or {"all": true}\n'), body
    assert await served.ask("GET", path, headers=served.headers) == (405, "Method not allowed\n")
    assert await served.ask("POST", path, json={"all": True}) == (401, "Missing authorization\n")
    admin = served.headers
    await served.log_in("viewer", "viewer123")
    assert await served.ask("POST", path, headers=served.headers, json={"all": True}) == (403, "Forbidden\n")
    assert (await served.ask("GET", "/admin/cluster/status", headers=admin))[0] == 200


async def test_refresh_token_reuse_closes_the_sockets_of_the_session(served: RunningGateway) -> None:
    body = {"refresh_token": served.refresh_token}
    socket = await served.open(autoclose=False)
    status, text = await served.ask("POST", "/api/auth/refresh", json=body)
    assert status == 200
    assert await is_alive(socket)
    assert await served.ask("POST", "/api/auth/refresh", json=body) == (401, "Invalid token\n")
    assert await receive_close(socket) == REVOKED
    new_headers = {"Authorization": f"Bearer {json.loads(text)['token']}"}
    assert (await served.ask("GET", "/admin/cluster/status", headers=new_headers))[0] == 401
    assert served.gateway.metrics.logins["reused"] == 1


async def test_refresh_keeps_the_socket_open_until_the_token_expires() -> None:
    async with serving(lifetimes=TokenLifetimes(life_s=60)) as served:
        socket = await served.open(autoclose=False)
        served.clock.now_ns += 50 * 10**9
        status, _ = await served.ask("POST", "/api/auth/refresh", json={"refresh_token": served.refresh_token})
        assert status == 200
        served.clock.now_ns += 59 * 10**9
        assert await is_alive(socket)
        served.clock.now_ns += 10**9
        assert await receive_close(socket) == (4401, "token expired")


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [("role", "ada", "user"), ("disable", "ada"), ("passwd", "ada")],
    ids=["another role", "disabled", "another password"],
)
async def test_changed_account_loses_its_sockets(file: AccountFile, command: Command, change: tuple[str, ...]) -> None:
    command("add", "ada", "--role", "admin")
    command("add", "bob", "--role", "admin")
    file.load()
    async with serving(accounts=file, is_logged_in=False) as served:
        await served.log_in("bob", SECRET)
        other = await served.open(autoclose=False)
        await served.log_in("ada", SECRET)
        socket = await served.open(autoclose=False)
        command(*change, password="another one")
        assert await receive_close(socket) == REVOKED
        assert await is_alive(other)
        assert (await served.ask("GET", "/admin/cluster/status", headers=served.headers))[0] == 401


async def test_disabled_or_unknown_looks_like_wrong_password(file: AccountFile, command: Command) -> None:
    command("add", "ada")
    command("add", "bob")
    command("disable", "bob")
    file.load()
    async with serving(accounts=file, is_logged_in=False) as served:
        for name, password in (("ada", SECRET + "x"), ("bob", SECRET), ("eve", SECRET)):
            body = {"username": name, "password": password}
            assert await served.ask("POST", "/api/auth/login", json=body) == (401, '{"error":"Invalid credentials"}\n')
        assert served.gateway.metrics.logins == {"wrong": 2, "disabled": 1}


async def test_first_account_revokes_demo_sessions(file: AccountFile, command: Command) -> None:
    async with serving(accounts=DemoOrStoredAccounts(file)) as served:
        socket = await served.open(autoclose=False)
        command("add", "admin", "--role", "admin")
        assert await receive_close(socket) == REVOKED
        body = {"username": "admin", "password": "admin123"}
        assert await served.ask("POST", "/api/auth/login", json=body) == (401, '{"error":"Invalid credentials"}\n')
        await served.log_in("admin", SECRET)
        assert await is_alive(await served.open())


async def test_hashing_a_password_does_not_block_the_gateway(
    file: AccountFile, command: Command, passwords: WatchedPasswords
) -> None:
    command("add", "ada", "--role", "admin")
    file.load()
    async with serving(accounts=file, is_logged_in=False) as served:
        await served.log_in("ada", SECRET)
        socket = await served.open()
        passwords.may_go.clear()
        logging_in = asyncio.create_task(served.log_in("ada", SECRET))
        for _ in range(3):
            assert await is_alive(socket)
        assert not logging_in.done()
        passwords.may_go.set()
        await logging_in


@removes_open_file
async def test_unreadable_accounts_return_503(
    file: AccountFile, command: Command, caplog: pytest.LogCaptureFixture
) -> None:
    command("add", "ada")
    file.load()
    async with serving(accounts=file, is_logged_in=False) as served:
        file.path.rename(file.path.with_name("aside"))
        body = {"username": "ada", "password": SECRET}
        async with served.http.post(f"{served.url}/api/auth/login", json=body) as answer:
            assert answer.status == 503
            assert answer.headers["Retry-After"] == "1"
            assert str(file.path) not in await answer.text()
        assert f"{file.path} does not exist" in caplog.text


async def test_login_secrets_are_not_logged(
    file: AccountFile, command: Command, caplog: pytest.LogCaptureFixture
) -> None:
    command("add", "ada", "--role", "admin")
    file.load()
    caplog.set_level(logging.DEBUG)
    async with serving(accounts=file, is_logged_in=False) as served:
        result = await served.log_in("ada", SECRET)
        typed_as_name = {"username": "the real passphrase", "password": "the real passphrase"}
        await served.ask("POST", "/api/auth/login", json=typed_as_name)
        for _ in range(2):
            _, text = await served.ask("POST", "/api/auth/refresh", json={"refresh_token": served.refresh_token})
        new_login = await served.log_in("ada", SECRET)
        await (await served.http.ws_connect(f"{served.url}/ws/cluster?token={new_login['token']}")).close()
        await served.ask("POST", "/api/auth/logout", headers=served.headers)
    assert text == "Invalid token\n"
    assert "was used twice" in caplog.text
    secrets = [SECRET, "the real passphrase", *(result[key] for key in ("token", "refresh_token")), new_login["token"]]
    assert [secret for secret in secrets if secret in caplog.text] == []


async def test_granted_admin_role_allows_access(file: AccountFile, command: Command) -> None:
    command("add", "ada")
    file.load()
    assert file.find("ada") is not None
    async with serving(accounts=file, is_logged_in=False) as served:
        await served.log_in("ada", SECRET)
        with pytest.raises(aiohttp.WSServerHandshakeError) as exc_info:
            await served.open()
        assert exc_info.value.status == 403
        database = AccountDatabase(file.path)
        database.set_role("ada", AccountRole.ADMIN)
        database.close()
        await served.log_in("ada", SECRET)
        assert await is_alive(await served.open())
