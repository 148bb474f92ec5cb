"""A monitor without a user recovers from rejections by itself."""

import random
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from grpclib.const import Status
from grpclib.exceptions import GRPCError

from helios_desktop.core.config.resolve import SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.monitor import member_sessions
from helios_desktop.core.monitor import monitor as monitor_module
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net import retry
from helios_desktop.core.system.tasks import in_background
from helios_desktop.etcd.live.rpc.calls import Call
from tests.core.sources.helios.small_gateway import SmallGateway, served
from tests.support.etcd.fake_member import TOKEN, FakeMember, status_of
from tests.support.waiting import until_state


@pytest.fixture(autouse=True)
def _short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(monitor_module, "_until_tick_s", lambda _now_ns: 0.01)
    monkeypatch.setattr(member_sessions, "READ_CREDENTIALS_NS", 0)
    monkeypatch.setattr(retry, "FIRST_RETRY_S", 0.05)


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


async def test_member_that_seemed_not_to_be_etcd_is_asked_again(tmp_path: Path) -> None:
    async with (
        FakeMember(GRPCError(Status.UNIMPLEMENTED, "404"), status_of(1)).serving() as member,
        unattended(SourceOptions(name=f"etcd://127.0.0.1:{member.port}"), tmp_path) as monitor,
    ):
        await until_phase(monitor, Phase.REJECTED)
        await until_phase(monitor, Phase.LIVE)


async def test_password_file_is_read_when_it_appears_and_when_it_changes(tmp_path: Path) -> None:
    file = tmp_path / "password"
    async with FakeMember().serving() as member:
        member.has_users, member.login = True, GRPCError(Status.INVALID_ARGUMENT, "authentication failed")
        source = SourceOptions(name=f"etcd://127.0.0.1:{member.port}", username="ops", password_file=file)
        async with unattended(source, tmp_path) as monitor:
            await until_phase(monitor, Phase.REJECTED)
            file.write_text("old")
            await until_phase(monitor, Phase.CONNECTING)
            await until_phase(monitor, Phase.REJECTED)
            member.login = {"token": TOKEN}
            file.write_text("new")
            await until_phase(monitor, Phase.LIVE)
    assert [request["password"] for call, request in member.calls if call is Call.LOGIN] == ["old", "new"]


async def test_refused_password_is_sent_again_when_it_is_due(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retry, "FIRST_LOGIN_RETRY_S", 0.05)
    gateway = SmallGateway()
    gateway.login_answers.extend([(401, "Invalid credentials\n"), (200, "")])
    async with (
        served(gateway) as address,
        unattended(SourceOptions(name=str(address), username="ada"), tmp_path) as monitor,
    ):
        await until_phase(monitor, Phase.REJECTED)
        await until_phase(monitor, Phase.LIVE)
