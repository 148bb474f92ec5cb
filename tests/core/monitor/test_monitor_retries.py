"""Automatic recovery from rejected connections."""

import random
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.typedefs import Handler
from grpclib.const import Status
from grpclib.exceptions import GRPCError

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.monitor import member_sessions
from helios_desktop.core.monitor import monitor as monitor_module
from helios_desktop.core.monitor.first_connection import failure_message
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net import retry
from helios_desktop.core.sources.net.credentials import Credentials, RefusedPasswords
from helios_desktop.core.timeline.derived_rows import DerivedRowBuilder
from helios_desktop.core.timeline.row import DEFAULT_KINDS
from helios_desktop.etcd.live.rpc.calls import Call
from helios_system.tasks import in_background
from tests.core.sources.helios.small_gateway import SmallGateway, served
from tests.support.etcd.fake_member import TOKEN, FakeMember, status_of
from tests.support.monitors import monitoring
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver, latency, peer
from tests.support.spec_server import PASSWORD, USERNAME, SpecServer, spec_server
from tests.support.waiting import until, until_state


@pytest.fixture(autouse=True)
def _short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(monitor_module, "_until_tick_s", lambda _now_ns: 0.01)
    monkeypatch.setattr(member_sessions, "READ_CREDENTIALS_NS", 0)
    monkeypatch.setattr(retry, "FIRST_RETRY_S", 0.05)
    monkeypatch.setattr(retry, "FIRST_BACKOFF_S", 0.01)


@asynccontextmanager
async def unattended(source: SourceOptions, folder: Path) -> AsyncIterator[Monitor]:
    config = await resolve_cluster(
        source,
        saved_clusters=SavedClusters(folder),
        secrets=Secrets(lambda: None),
        environment={"HELIOS_PASSWORD": "hunter2"},
        prompt=None,
        is_unattended=True,
    )
    monitor = Monitor(config, now_ns=time.time_ns, rng=random.Random(1))
    async with in_background(monitor.run(), "monitor"):
        yield monitor


async def until_phase(monitor: Monitor, phase: Phase) -> None:
    await until_state(
        monitor, lambda state: phase in {gateway.connection.phase for gateway in state.observers.values()}
    )


@pytest.mark.slow
async def test_member_that_seemed_not_to_be_etcd_is_asked_again(tmp_path: Path) -> None:
    async with (
        FakeMember(GRPCError(Status.UNIMPLEMENTED, "404"), status_of(1)).serving() as member,
        unattended(SourceOptions(name=f"etcd://127.0.0.1:{member.port}"), tmp_path) as monitor,
    ):
        await until_phase(monitor, Phase.BACKOFF)
        await until_phase(monitor, Phase.LIVE)


async def test_password_file_is_reloaded(tmp_path: Path) -> None:
    file = tmp_path / "password"
    async with FakeMember().serving() as member:
        member.has_users, member.login = True, GRPCError(Status.INVALID_ARGUMENT, "authentication failed")
        source = SourceOptions(name=f"etcd://127.0.0.1:{member.port}", username="ops", password_file=file)
        async with unattended(source, tmp_path) as monitor:
            await until_phase(monitor, Phase.BACKOFF)
            file.write_text("old")
            await until_phase(monitor, Phase.REJECTED)
            member.login = {"token": TOKEN}
            file.write_text("new")
            await until_phase(monitor, Phase.LIVE)
    assert [request["password"] for call, request in member.calls if call is Call.LOGIN] == ["old", "new"]


class Proxy:
    """A proxy that serves an HTML page for paths starting with `path` while `status` is set."""

    def __init__(self, status: int = 0, path: str = "/") -> None:
        self.status = status
        self.path = path
        self.refused: list[str] = []

    @web.middleware
    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Reject or forward a request."""
        if not (self.status and request.path.startswith(self.path)):
            return await handler(request)
        self.refused.append(request.method)
        page = f"<html><title>Back &amp; \x1bsoon {request.headers.get('Authorization', '')}</title></html>"
        return web.Response(status=self.status, text=page, content_type="text/html")


def config_of(server: SpecServer) -> ClusterConfig:
    return ClusterConfig("guide", parse_addresses(server.url), Credentials(USERNAME, PASSWORD))


@pytest.mark.slow
@pytest.mark.parametrize("status", [200, 400, 401, 403, 404, 502])
async def test_initial_error_page_yields_one_row_and_gap(status: int) -> None:
    proxy = Proxy(status)
    context = DerivedRowBuilder(is_recorded=True)
    async with spec_server(proxy.handle) as server, monitoring(config_of(server)) as monitor:
        await until_state(
            monitor, lambda state: any(observer.connection.attempt > 2 for observer in state.observers.values())
        )
        proxy.status = 0
        await until_phase(monitor, Phase.LIVE)
    if status in (401, 403):
        assert proxy.refused.count("POST") == 1
    for number in range(monitor.log.start, monitor.log.end):
        context.add(number, monitor.log[number])
    (row,) = (row for row in context.rows(monitor.state, 0) if row.kind in DEFAULT_KINDS and row.duration_ns)
    assert row.subject.startswith("Helios Desktop could not connect to 127.0.0.1")
    assert [gap.cause for gap in monitor.state.gaps if gap.until_ns] == ["disconnected"]


async def test_login_that_only_a_web_page_refused_is_tried_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(retry, "FIRST_LOGIN_RETRY_S", 0.05)
    gateway = SmallGateway()
    gateway.login_answers.extend([(401, "<html>Sorry</html>"), (200, "")])
    async with (
        served(gateway) as address,
        unattended(SourceOptions(name=str(address), username="ada"), tmp_path) as monitor,
    ):
        await until_phase(monitor, Phase.LIVE)


async def test_refused_upgrade_names_proxy_and_page() -> None:
    async with spec_server(Proxy(400, "/ws").handle) as server, monitoring(config_of(server)) as monitor:
        messages = set[str]()
        monitor.listen(
            lambda *_: messages.update(str(failure_message(observer)) for observer in monitor.state.observers.values())
        )
        await until(lambda: any("400" in message for message in messages))
    expected = "The WebSocket was refused (400 Bad Request: “Back & soon Bearer …”). A proxy may not be forwarding"
    assert [message.startswith(expected) for message in messages if "400" in message] == [True]


async def test_cookie_of_a_load_balancer_is_returned_and_kept_secret() -> None:
    cookie = "c00c1e" * 4

    @web.middleware
    async def balance(request: web.Request, handler: Handler) -> web.StreamResponse:
        if request.method == "GET" and request.cookies.get("ROUTE") != cookie:
            raise web.HTTPUnauthorized
        response = await handler(request)
        response.set_cookie("ROUTE", cookie)
        return response

    texts: list[str] = []
    async with spec_server(balance) as server, monitoring(config_of(server)) as monitor:
        monitor.listen(lambda observation, _events: texts.append(observation.text))
        await until_phase(monitor, Phase.LIVE)
        await server.push("error", {"error": f"unknown session {cookie}"})
        await until(lambda: any("unknown session …" in text for text in texts))


@pytest.mark.slow
@pytest.mark.parametrize("is_reported_back", [False, True])
async def test_backoff_ends_on_node_return_or_status_period(
    monkeypatch: pytest.MonkeyPatch, *, is_reported_back: bool
) -> None:
    monkeypatch.setattr(retry, "FIRST_BACKOFF_S", 3_600)
    monkeypatch.setattr(retry, "MAX_BACKOFF_S", 3_600)
    others = ReducerDriver(*THREE[1:])  # which is also the monitor's clock
    others.beat("node2", 5, but=("node1",))
    async with spec_server() as server:
        server.status |= {"state": "Follower", "leader": "node2", "commit_index": 100, "last_applied": 100}
        monitor = Monitor(config_of(server), now_ns=lambda: others.now_ns, rng=random.Random(1))
        async with in_background(monitor.run(), "monitor"):
            await until_state(monitor, lambda state: bool(state.members))
            (name,) = monitor.state.observers
            await server.stop()
            await until_phase(monitor, Phase.BACKOFF)
            server.is_running = True
            if is_reported_back:
                others.phase(name, Phase.BACKOFF, Cause.SERVER_ERROR, 2)  # after which time alone ends no backoff
                for is_lost in [True] * 10 + [False] * 3:
                    others.beat("node2", 5, but=("node1",))
                    contact = {"last_contact_unix": START_S if is_lost else others.now_ns // NS}
                    others.frame("node2", "latency", latency(peer("node1") | contact))
                    others.wait(1)
            else:
                others.wait(5)
            monitor.apply(*others.observations)
            await until_state(monitor, lambda state: state.observers[name].connection.phase is Phase.LIVE)


async def test_refused_password_is_tried_at_other_cluster() -> None:
    refused_passwords = RefusedPasswords()
    strict = SmallGateway()
    strict.login_answers.append((401, "Invalid credentials\n"))
    async with served(strict) as first, served(SmallGateway()) as second:
        for address, phase in ((first, Phase.REJECTED), (second, Phase.LIVE)):
            config = ClusterConfig("unsaved", (address,), Credentials(USERNAME, PASSWORD))
            monitor = Monitor(config, now_ns=time.time_ns, rng=random.Random(1), refused=refused_passwords)
            async with in_background(monitor.run(), "monitor"):
                await until_phase(monitor, phase)
