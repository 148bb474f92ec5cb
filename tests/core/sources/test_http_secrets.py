"""Where the clients of all sources send a secret, and what remains of one that a server repeats."""

import html
import json
import socket
import tomllib
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from packaging.requirements import Requirement

from helios_desktop.core.config.resolve import SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.core.sources.etcd.client import EtcdClient, Request
from helios_desktop.core.sources.failures import MAX_DETAIL_CHARACTERS, CallError, Failure
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.helios.rest import LOGIN_PATHS
from helios_desktop.core.sources.source import Endpoint
from helios_desktop.core.system.process import take_secrets

PASSWORD = 'Zq7x"w<\\ü  Kv9j&Yp3m'
TOKEN = "AbCdEfGhIjKlMnOp.12"
OTHER_MACHINE = "0.0.0.0"
SOURCES = pytest.mark.parametrize("source", ["helios", "etcd"])


@asynccontextmanager
async def serving(respond: Callable[[str], str] = str) -> AsyncIterator[tuple[int, list[str]]]:
    """Serve an error for a login, made from its body. Yield the port, and the bodies of all logins."""
    logins: list[str] = []

    async def handle(request: web.Request) -> web.Response:
        if "password" not in await request.text():
            return web.Response(status=401, text="user name is empty")
        logins.append(await request.text())
        return web.Response(status=502, text=respond(logins[-1]))

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    async with TestServer(app, host="127.0.0.1") as server:
        yield server.port or 0, logins


async def failure_of_login(source: str, host: str, port: int, *, allows_plain_text: bool = False) -> Failure:
    endpoint = Endpoint(Address("http", host, port), Credentials("root", PASSWORD), allows_plain_text=allows_plain_text)
    client: EtcdClient | GatewayClient
    if source == "etcd":
        client = EtcdClient(endpoint)
        login: Any = client.read(Request.STATUS)
    else:
        client = GatewayClient(endpoint)
        login = client.log_in(LOGIN_PATHS[0])
    with pytest.raises(CallError) as raised:
        await login
    await client.close()
    return raised.value.failure


@SOURCES
@pytest.mark.parametrize("host", [OTHER_MACHINE, "member.localhost"])
async def test_password_goes_unencrypted_to_another_machine_only_if_allowed(
    source: str, host: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _host, *rest, **more: resolve(OTHER_MACHINE, *rest, **more))
    monkeypatch.setenv("no_proxy", "*")
    async with serving() as (port, logins):
        assert (await failure_of_login(source, host, port)).cause is Cause.PLAIN_TEXT
        assert logins == []
        await failure_of_login(source, host, port, allows_plain_text=True)
        assert len(logins) == 1


@SOURCES
async def test_password_is_not_sent_unencrypted_to_a_proxy(source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    async with serving() as (port, logins):
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{port}")
        monkeypatch.setenv("no_proxy", "example.com")
        assert (await failure_of_login(source, "192.0.2.7", 2379)).cause is Cause.PLAIN_TEXT
    assert logins == []


@SOURCES
@pytest.mark.parametrize(
    "repeat",
    [
        lambda body: body,
        html.escape,
        quote,
        lambda body: json.dumps({"error": body}),
        lambda body: json.dumps({"message": body}),
        lambda body: body.replace("<", "\\u003c").replace("&", "\\u0026"),
        lambda body: body[: body.index("Zq7x") + 4] + "... and more",
        lambda _body: "x" * (MAX_DETAIL_CHARACTERS - 9) + PASSWORD,
    ],
)
async def test_password_that_a_server_repeats_is_redacted(source: str, repeat: Callable[[str], str]) -> None:
    async with serving(repeat) as (port, _logins):
        detail = (await failure_of_login(source, "127.0.0.1", port)).detail
    assert detail.startswith("502 ")
    assert "…" in detail
    assert not any(part in detail for part in ("Zq", "Kv9j", "Yp3m"))


async def test_token_that_a_member_repeats_is_redacted() -> None:
    async def handle(request: web.Request) -> web.Response:
        if request.path.endswith("authenticate"):
            return web.json_response({"token": TOKEN})
        token = request.headers.get("Authorization")
        status = 401 if token is None else 500 if request.path == "/metrics" else 200
        return web.Response(status=status, text=f"got {token}" if token else "user name is empty")

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    async with TestServer(app, host="127.0.0.1") as server:
        address = Address("http", "127.0.0.1", server.port or 0)
        client = EtcdClient(Endpoint(address, Credentials("root")))
        assert await client.read(Request.STATUS) == "got …"
        with pytest.raises(CallError, match="500 got …"):
            await client.read(Request.METRICS)
        await client.close()


@pytest.mark.parametrize("login", [{"ETCDCTL_USER": "root:pw"}, {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "pw"}])
async def test_secrets_leave_the_environment_and_still_log_in(login: dict[str, str]) -> None:
    kept = {"ETCDCTL_ENDPOINTS": "localhost:2379", "PATH": "/bin"}
    environment = kept | login | {"HELIOS_TOKEN": "", "ETCDCTL_AUTH_JWT_TOKEN": "t", "ETCD_ROOT_PASSWORD": "p"}
    taken = take_secrets(environment)
    assert environment == kept
    source = SourceOptions(name="etcd://127.0.0.1:2379")
    config = await resolve_cluster(
        source, saved_clusters=SavedClusters(), secrets=Secrets(), environment=taken, prompt=None
    )
    assert config.credentials == Credentials("root", "pw")


def test_no_nats_client_is_admitted_that_falls_back_from_tls_to_plain_text() -> None:
    project = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text("utf-8"))["project"]
    (required,) = (Requirement(text) for text in project["optional-dependencies"]["nats"])
    assert "2.16.99" not in required.specifier
