"""Restrictions on where clients send secrets, and redaction of secrets that a server echoes."""

import html
import json
import socket
import tomllib
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import quote

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from grpclib.const import Status
from grpclib.exceptions import GRPCError
from packaging.requirements import Requirement

from helios_desktop.core.config.resolve import SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import MAX_DETAIL_CHARACTERS, CallError, Failure
from helios_desktop.core.system.process import take_secrets
from helios_desktop.etcd.live.rpc.calls import Call
from helios_protocol.endpoints import LOGIN_PATHS
from tests.support.etcd.fake_member import TOKEN, FakeMember, Reply, client_of

PASSWORD = 'Zq7x"w<\\ü  Kv9j&Yp3m'
OTHER_MACHINE = "0.0.0.0"
SOURCES = pytest.mark.parametrize("source", ["helios", "etcd"])


@asynccontextmanager
async def serving(source: str, respond: Callable[[str], str] = str) -> AsyncIterator[tuple[int, list[str]]]:
    """Serve login errors built from the request body. Yield the port and the list of login bodies received."""
    logins: list[str] = []

    async def handle(request: web.Request) -> web.Response:
        logins.append(await request.text())
        return web.Response(status=502, text=respond(logins[-1]))

    class Repeating(FakeMember):
        def reply(self, call: Call, token: object) -> Reply:
            if call is not Call.LOGIN:
                return super().reply(call, token)
            logins.append(json.dumps(self.calls[-1][1], ensure_ascii=False))
            return GRPCError(Status.UNAVAILABLE, f"502 {respond(logins[-1])}")

    app = web.Application()
    member = Repeating()
    app.router.add_route("*", "/{path:.*}", handle)
    member.has_users = True
    async with TestServer(app, host="127.0.0.1") as server, member.serving():
        yield member.port if source == "etcd" else server.port or 0, logins


async def failure_of_login(source: str, host: str, port: int, *, allows_plain_text: bool = False) -> Failure:
    endpoint = Endpoint(Address("http", host, port), Credentials("root", PASSWORD), allows_plain_text=allows_plain_text)
    gateway = GatewayClient(endpoint)
    async with client_of(endpoint) as member:
        with pytest.raises(CallError) as raised:
            await (member.read(Call.STATUS) if source == "etcd" else gateway.log_in(LOGIN_PATHS[0]))
    await gateway.close()
    return raised.value.failure


@SOURCES
@pytest.mark.parametrize("host", [OTHER_MACHINE, "member.localhost"])
async def test_remote_plaintext_password_needs_opt_in(source: str, host: str, monkeypatch: pytest.MonkeyPatch) -> None:
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _host, *rest, **kwargs: resolve(OTHER_MACHINE, *rest, **kwargs))
    monkeypatch.setattr(socket.socket, "getpeername", lambda _socket: (OTHER_MACHINE, 1))
    monkeypatch.setenv("no_proxy", "*")
    async with serving(source) as (port, logins):
        assert (await failure_of_login(source, host, port)).cause is Cause.PLAIN_TEXT
        assert logins == []
        await failure_of_login(source, host, port, allows_plain_text=True)
        assert len(logins) == 1


async def test_password_is_not_sent_unencrypted_to_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    async with serving("helios") as (port, logins):
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{port}")
        monkeypatch.setenv("no_proxy", "example.com")
        assert (await failure_of_login("helios", "192.0.2.7", 2379)).cause is Cause.PLAIN_TEXT
    assert logins == []


@pytest.mark.slow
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
    async with serving(source, repeat) as (port, _logins):
        detail = (await failure_of_login(source, "127.0.0.1", port)).detail
    assert detail.startswith("502 ")
    assert "…" in detail
    assert not any(part in detail for part in ("Zq", "Kv9j", "Yp3m"))


async def test_short_password_in_the_errors_of_a_status_is_redacted() -> None:
    member = FakeMember({"version": "3.5", "errors": ["no", "root:3.5 failed"]})
    async with member.serving(), client_of(member.endpoint(Credentials("root", "3.5"))) as client:
        assert json.loads(await client.read(Call.STATUS)) == {"version": "3.5", "errors": ["no", "root:… failed"]}


async def test_token_that_a_member_repeats_is_redacted() -> None:
    member = FakeMember({"version": f"got {TOKEN}"}, GRPCError(Status.INTERNAL, f"got {TOKEN}"))
    member.has_users = True
    async with member.serving(), client_of(member.endpoint(Credentials("root"))) as client:
        assert await client.read(Call.STATUS) == '{"version":"got …"}'
        with pytest.raises(CallError, match="got …"):
            await client.read(Call.STATUS)


@pytest.mark.parametrize("login", [{"ETCDCTL_USER": "root:pw"}, {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "pw"}])
async def test_secrets_leave_the_environment_and_still_log_in(login: dict[str, str]) -> None:
    other_variables = {"ETCDCTL_ENDPOINTS": "localhost:2379", "PATH": "/bin"}
    environment = (
        other_variables | login | {"HELIOS_TOKEN": "", "ETCDCTL_AUTH_JWT_TOKEN": "t", "ETCD_ROOT_PASSWORD": "p"}
    )
    extracted_secrets = take_secrets(environment)
    assert environment == other_variables
    source = SourceOptions(name="etcd://127.0.0.1:2379")
    config = await resolve_cluster(
        source, saved_clusters=SavedClusters(), secrets=Secrets(), environment=extracted_secrets, prompt=None
    )
    assert config.credentials == Credentials("root", "pw")


def test_nats_requirement_excludes_tls_downgrade() -> None:
    project = tomllib.loads((Path(__file__).parents[4] / "pyproject.toml").read_text("utf-8"))["project"]
    (requirement,) = (Requirement(text) for text in project["optional-dependencies"]["nats"])
    assert "2.16.99" not in requirement.specifier
