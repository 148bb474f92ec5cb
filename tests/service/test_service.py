"""The gateway as a service: the effect of signals on open sockets, and the notifications to systemd."""

import asyncio
import logging
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import aiohttp
import msgspec
import pytest

from helios_desktop.core.config.setting_schema import settings_of
from helios_desktop.service.config.loader import ConfigError, changed_keys
from helios_desktop.service.config.schema import Config, LogSettings, ServerSettings
from helios_desktop.service.service import GatewayService, SystemdNotifier
from helios_gateway.http.health import STALL_TIMEOUT_S
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_system.log_levels import NOTICE
from tests.service.running_service import Manager, running
from tests.support.gateway import ping, receive_close
from tests.support.systems import linux_systemd, posix_processes
from tests.support.waiting import until

READONLY = {"username": "viewer", "password": "viewer123"}


@pytest.fixture(autouse=True)
def _logging_as_it_was() -> Any:
    root = logging.getLogger()
    handlers = root.handlers[:]
    level = root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)


@posix_processes
async def test_sigterm_closes_sockets_with_1001_and_exits_successfully() -> None:
    async with running() as item:
        sockets = [await item.open() for _ in range(3)]
        os.kill(os.getpid(), signal.SIGTERM)
        for websocket in sockets:
            assert await receive_close(websocket) == (1001, "the server is stopping")
            await websocket.close()
        assert await asyncio.wait_for(item.ending, 60) is True


@pytest.mark.slow
async def test_shutdown_disconnects_clients_after_the_drain_timeout() -> None:
    config = Config(server=ServerSettings(drain_s=0.1))
    async with running(config) as item:
        # It never reads, so it never answers the close frame.
        websocket = await item.open()
        item.service.stop()
        assert await asyncio.wait_for(item.ending, 60) is True
        assert not websocket.closed


async def test_shutdown_without_clients_is_immediate() -> None:
    async with running(Config(server=ServerSettings(drain_s=3600))) as item:
        item.service.stop()
        assert await asyncio.wait_for(item.ending, 60) is True


@pytest.mark.slow
@posix_processes
async def test_second_signal_stops_immediately() -> None:
    async with running(Config(server=ServerSettings(drain_s=3600))) as item:
        websocket = await item.open()
        os.kill(os.getpid(), signal.SIGINT)
        await until(lambda: item.gateway.health.is_draining)
        assert not item.ending.done()
        assert not websocket.closed
        os.kill(os.getpid(), signal.SIGINT)
        assert await asyncio.wait_for(item.ending, 60) is True


@pytest.mark.slow
async def test_failed_task_stops_the_service_with_an_error() -> None:
    async with running() as item:

        def break_down(_elapsed_s: float) -> None:
            raise RuntimeError("broken on purpose")

        cluster = item.gateway.cluster
        assert isinstance(cluster, SimulatedCluster)
        cluster._advance = break_down
        assert await asyncio.wait_for(item.ending, 60) is False


@posix_processes
async def test_sighup_reloads_access_rules_and_keeps_sockets_open(caplog: pytest.LogCaptureFixture) -> None:
    async with running() as item:
        websocket = await item.open()
        page = {"Origin": "https://page.example"}
        async with item.http.get(f"{item.url}/admin/cluster/status", headers=page) as answer:
            assert answer.status == 403
        with pytest.raises(aiohttp.WSServerHandshakeError):
            await item.open(READONLY)
        access = msgspec.structs.replace(Config().access, readonly_may_watch=True)
        item.result.append(Config(server=ServerSettings(allowed_origins=("https://page.example",)), access=access))
        os.kill(os.getpid(), signal.SIGHUP)
        await until(lambda: item.gateway.access.is_allowed_origin("https://page.example"))
        async with item.http.get(f"{item.url}/admin/cluster/status", headers=page) as answer:
            assert answer.status == 401
        await (await item.open(READONLY)).close()
        assert await ping(websocket) == "pong"
        await websocket.close()
    assert "restart helios-gateway" not in caplog.text


async def test_revoking_read_access_closes_non_admin_sockets() -> None:
    access = msgspec.structs.replace(Config().access, readonly_may_watch=True)
    async with running() as item:
        item.result.append(Config(access=access))
        item.service.reload()
        watching = await item.open(READONLY)
        websocket = await item.open()
        item.service.reload()
        assert await ping(watching) == "pong"
        item.result.append(Config())
        item.service.reload()
        assert (await receive_close(watching))[0] == 4403
        assert await ping(websocket) == "pong"
        await watching.close()
        await websocket.close()


async def test_reload_names_keys_that_need_a_restart(caplog: pytest.LogCaptureFixture) -> None:
    async with running() as item:
        item.result.append(Config(server=ServerSettings(port=9999, node="all"), log=LogSettings(level="error")))
        item.service.reload()
        assert logging.getLogger().level == logging.ERROR
        item.result.append(Config(server=ServerSettings(port=9999, node="all")))
        item.service.reload()
        assert logging.getLogger().level == NOTICE
        item.service.reload()
    warnings = [record.message for record in caplog.records if "restart helios-gateway" in record.message]
    # The first time only errors were to be logged.
    assert warnings == ["restart helios-gateway to apply changes to server.port, server.node"] * 2


async def test_invalid_configuration_is_logged_and_changes_nothing(caplog: pytest.LogCaptureFixture) -> None:
    async with running() as item:
        websocket = await item.open()
        rules = item.gateway.access.rules
        item.result.append(ConfigError("gateway.toml, line 2: server.prot is unknown"))
        item.service.reload()
        assert item.gateway.access.rules is rules
        assert await ping(websocket) == "pong"
        await websocket.close()
    assert "previous configuration stays in use: gateway.toml, line 2: server.prot is unknown" in caplog.text


def test_reload_applies_all_reloadable_keys() -> None:
    """Every `is_reloadable` setting must be reread after a reload. Add new reloadable settings here."""
    reloadable_keys = {
        ("server", "allowed_origins"),
        ("server", "allowed_hosts"),
        ("server", "drain_s"),
        ("access", "readonly_may_watch"),
        ("access", "metrics_token_file"),
        ("tls", "certificate"),
        ("tls", "key"),
        ("log", "level"),
        ("log", "format"),
    }
    assert reloadable_keys == {path for path, setting in settings_of(Config).items() if setting.is_reloadable}
    assert changed_keys(Config(), Config()) == []


@pytest.fixture(params=[pytest.param(kind, marks=linux_systemd) for kind in ("path", "abstract")])
def manager(request: pytest.FixtureRequest, tmp_path: Path) -> Any:
    item = Manager(tmp_path / "notify" if request.param == "path" else f"@helios-{os.getpid()}")
    yield item
    item.close()


async def test_systemd_is_notified_of_start_reload_and_stop(manager: Manager) -> None:
    config = Config(server=ServerSettings(drain_s=60))
    async with running(config, environment={"NOTIFY_SOCKET": manager.path}) as item:
        assert await manager.result() == ["READY=1", "STATUS=serving"]
        item.service.reload()
        reloading, instant = await manager.result()
        assert reloading == "RELOADING=1"
        assert instant.startswith("MONOTONIC_USEC=")
        assert int(instant.partition("=")[2]) > 0
        assert await manager.result() == ["READY=1"]
        item.result.append(ConfigError("wrong"))
        item.service.reload()
        assert (await manager.result())[0] == "RELOADING=1"
        assert await manager.result() == ["READY=1"]
        item.service.stop()
        stopping, status, patience = await manager.result()
        assert stopping == "STOPPING=1"
        assert status == "STATUS=waiting for clients to disconnect"
        # Otherwise the unit's timeout would kill it while clients are still disconnecting.
        assert int(patience.removeprefix("EXTEND_TIMEOUT_USEC=")) > 60_000_000
        await item.ending


async def test_watchdog_is_notified_only_while_the_cluster_advances(
    manager: Manager, monkeypatch: pytest.MonkeyPatch
) -> None:
    environment = {"NOTIFY_SOCKET": manager.path, "WATCHDOG_USEC": "20000", "WATCHDOG_PID": str(os.getpid())}
    async with running(environment=environment) as item:
        assert (await manager.result())[0] == "READY=1"
        for _ in range(3):
            assert await manager.result() == ["WATCHDOG=1"]
        asked = asyncio.Event()
        asked_times = 0

        def stand_still() -> bool:
            nonlocal asked_times
            asked_times += 1
            if asked_times == 1:
                while manager.has_more():
                    pass
            if asked_times == 4:
                asked.set()
            return False

        monkeypatch.setattr(item.gateway.health, "is_alive", stand_still)
        async with asyncio.timeout(60):
            await asked.wait()
        assert not manager.has_more()


async def test_watchdog_deadline_outlasts_several_missed_pings(manager: Manager) -> None:
    environment = {"NOTIFY_SOCKET": manager.path, "WATCHDOG_USEC": "10000000"}
    with mock.patch.object(GatewayService, "_ping_watchdog") as ping:
        async with running(environment=environment):
            await manager.result()
    (period_s,) = ping.call_args.args
    assert 3 * period_s + STALL_TIMEOUT_S < 10


@pytest.mark.parametrize(
    ("environment", "watchdog_s"),
    [
        ({}, None),
        ({"WATCHDOG_USEC": "3000000"}, 3.0),
        ({"WATCHDOG_USEC": "3000000", "WATCHDOG_PID": "1"}, None),
        ({"WATCHDOG_USEC": "0"}, None),
        ({"WATCHDOG_USEC": "soon"}, None),
    ],
)
def test_watchdog_interval_follows_sd_watchdog_enabled(environment: dict[str, str], watchdog_s: float | None) -> None:
    assert SystemdNotifier(environment).watchdog_s == watchdog_s


def test_missing_systemd_socket_is_ignored(tmp_path: Path) -> None:
    SystemdNotifier({"NOTIFY_SOCKET": str(tmp_path / "gone")}).send(READY=1)
    SystemdNotifier({}).send(READY=1)


@posix_processes
def test_signal_handlers_are_removed_at_the_end() -> None:
    handlers: dict[signal.Signals, Callable[..., Any] | int | None] = {
        number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGHUP)
    }

    async def serve_once() -> None:
        async with running() as item:
            assert signal.getsignal(signal.SIGHUP) != handlers[signal.SIGHUP]
            item.service.stop()
            await item.ending

    asyncio.run(serve_once())
    assert {number: signal.getsignal(number) for number in handlers} == handlers
