"""Run the gateway as a service, with signal handling, config reload, graceful shutdown and systemd notifications."""

import asyncio
import logging
import os
import signal
import sys
import time
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.config.setting_schema import settings_of
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.system.process import send_datagram, tune
from helios_desktop.service.config.clusters import locate_source_error
from helios_desktop.service.config.loader import ConfigError, LoadedConfig, changed_keys, with_value
from helios_desktop.service.config.schema import Config, ServerSettings
from helios_desktop.service.config.user_settings import check_user_settings
from helios_desktop.service.config.validation import check_config, check_exposure
from helios_desktop.service.overview import simulate
from helios_desktop.service.plugins import PLUGINS
from helios_gateway import logs
from helios_gateway.accounts.account_database import AccountFile, AccountFileError, DemoOrStoredAccounts
from helios_gateway.admission.access import AccessRules
from helios_gateway.admission.addresses import ANY_ADDRESS, is_loopback
from helios_gateway.admission.certificates import CertificateError, Certificates
from helios_gateway.admission.connections import Port, PortError
from helios_gateway.admission.metrics_token import MetricsTokenError, read_metrics_token
from helios_gateway.gateway import Gateway, GatewayOptions, SourceError, Workload
from helios_protocol.endpoints import cluster_path
from helios_system.compat import IS_WINDOWS
from helios_system.tasks import run_until_first_completed

_SEND_TIMEOUT_S: Final = 0.1
_STATUS_PERIOD_S: Final = 1.0
_SERVING: Final = "serving"
_PINGS_PER_DEADLINE: Final = 10
"""Number of pings sent per systemd watchdog interval.

A ping is skipped while any cluster's monitor is stalled. With the customary two pings per interval, one brief stall
would make systemd kill the whole gateway.
"""
_SHUTDOWN_S: Final = 5.0
"""Time allowed for the rest of the shutdown after clients have disconnected."""
_log = logging.getLogger(__name__)
START_ERRORS: Final = (PortError, SourceError, AccountFileError, CertificateError, MetricsTokenError)
"""Exceptions that can prevent startup despite a valid configuration. Their messages are user-facing."""


class SystemdNotifier:
    """Sends notifications to systemd (sd_notify(3)). Does nothing if `NOTIFY_SOCKET` is not set.

    Args:
        environment: The environment variables of this process.

    Attributes:
        watchdog_s: The interval within which systemd expects WATCHDOG=1, or None without a watchdog.
    """

    def __init__(self, environment: Mapping[str, str]) -> None:
        path = environment.get("NOTIFY_SOCKET", "")
        # A leading "@" stands for the null byte of Linux's abstract socket names.
        self._address = f"\0{path[1:]}" if path.startswith("@") else path
        self.watchdog_s = _watchdog_s(environment)

    def send(self, **states: str | int) -> None:
        """Send one or more states, such as READY=1. Errors are ignored."""
        message = "\n".join(f"{name}={value}" for name, value in states.items())
        if self._address:
            send_datagram(self._address, message.encode(), _SEND_TIMEOUT_S)


def _watchdog_s(environment: Mapping[str, str]) -> float | None:
    """Return systemd's watchdog timeout in seconds, or None if the watchdog is disabled for this process.

    See sd_watchdog_enabled(3).
    """
    interval_us = environment.get("WATCHDOG_USEC", "")
    if not (interval_us.isascii() and interval_us.isdigit() and int(interval_us)):
        return None
    if environment.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return None
    return int(interval_us) / 1e6


def access_rules(config: Config, metrics_token: str = "") -> AccessRules:
    """Return the configured access rules. The listen address is always an allowed host name.

    Args:
        config: The gateway's configuration.
        metrics_token: The fixed token for `/metrics`, or "" for none.
    """
    server = config.server
    return AccessRules(
        allowed_origins=server.allowed_origins,
        allowed_hosts=(*server.allowed_hosts, server.host),
        is_proxied=server.behind_proxy,
        readonly_may_watch=config.access.readonly_may_watch,
        metrics_token=metrics_token,
    )


class GatewayService:
    """Runs a gateway until it is stopped.

    On SIGTERM or SIGINT, the service waits for clients to disconnect before stopping. A second signal stops it
    immediately. SIGHUP reloads the configuration and the certificate.

    Args:
        gateway: A gateway that is not serving yet.
        config: The configuration with which the gateway was created.
        read_config: Returns the current, validated configuration, or raises `ConfigError`.
        certificates: TLS certificates, or None without TLS. Reloaded on SIGHUP and when their files change.
        notifier: Reports the state to systemd.
        tasks: Background tasks to run while serving. If any task ends, the service stops.
    """

    def __init__(
        self,
        gateway: Gateway,
        config: Config,
        *,
        read_config: Callable[[], Config],
        certificates: Certificates | None,
        notifier: SystemdNotifier,
        tasks: Sequence[Callable[[], Coroutine[Any, Any, None]]] = (),
    ) -> None:
        self._gateway = gateway
        self._config = config
        self._read_config = read_config
        self._certificates = certificates
        self._notifier = notifier
        self._tasks = tasks
        self._stop = asyncio.Event()
        self._stop_now = asyncio.Event()

    async def run(self, announce: Callable[[], None]) -> bool:
        """Serve until `stop` is called, SIGINT or SIGTERM arrives, or a task ends.

        Args:
            announce: Called once, when the ports are open.

        Returns:
            False if a task has failed, which is logged; otherwise True.

        Raises:
            PortError: A port cannot be opened.
        """
        with self._signals():
            async with self._gateway.serving():
                announce()
                self._notifier.send(READY=1, STATUS=_SERVING)
                try:
                    await run_until_first_completed(
                        self._serve_until_stopped(), self._gateway.failed.wait(), *self._background()
                    )
                except Exception:  # noqa: BLE001 - it is logged
                    _log.critical("a task of the service failed; helios-gateway stops", exc_info=True)
                    is_ok = False
                else:
                    is_ok = not self._gateway.failed.is_set()
                if not self._stop.is_set():
                    self._announce_stop()
        return is_ok

    def stop(self) -> None:
        """Request a graceful shutdown, without blocking.

        The service stops once the clients have disconnected or the drain timeout (`[server] drain_s`) expires. A second
        call stops it immediately.
        """
        (self._stop_now if self._stop.is_set() else self._stop).set()

    def reload(self) -> None:
        """Reload the configuration and the certificate. If they are invalid, log the error and change nothing."""
        self._notifier.send(RELOADING=1, MONOTONIC_USEC=time.monotonic_ns() // 1000)
        try:
            self._apply_config(self._read_config())
        except (ConfigError, CertificateError, AccountFileError, MetricsTokenError) as error:
            _log.error("reload failed, the previous configuration stays in use: %s", error)
        self._notifier.send(READY=1)

    def _apply_config(self, config: Config) -> None:
        settings = settings_of(Config)
        changed = changed_keys(self._config, config)
        not_reloaded = [path for path in changed if not settings[path].is_reloadable]

        metrics_token = read_metrics_token(config.access.metrics_token_file)
        if self._certificates is None or not config.tls.certificate:
            not_reloaded += [path for path in changed if path[0] == "tls"]
        else:
            # Reload before applying anything else, because this is the last step that can fail.
            self._certificates.reload(Path(config.tls.certificate), Path(config.tls.key))

        had_readonly_watchers = self._config.access.readonly_may_watch
        for path in changed:
            if path not in not_reloaded:
                self._config = with_value(self._config, path, settings[path].of(config))
        self._gateway.access.rules = access_rules(self._config, metrics_token)
        if had_readonly_watchers and not self._config.access.readonly_may_watch:
            # The permission is checked only when a socket is opened, so open sockets must be closed.
            self._gateway.access.auth.revoke_all_but_admins()

        logs.configure(self._config.log.level, self._config.log.format)
        _log.info("configuration reloaded")
        if not_reloaded:
            names = ", ".join(map(".".join, not_reloaded))
            _log.warning("restart helios-gateway to apply changes to %s", names)

    def _background(self) -> Iterator[Coroutine[Any, Any, Any]]:
        yield self._report_status()
        yield from (run() for run in self._tasks)
        if self._certificates is not None:
            yield self._certificates.watch()
        if self._notifier.watchdog_s is not None:
            yield self._ping_watchdog(self._notifier.watchdog_s / _PINGS_PER_DEADLINE)

    async def _report_status(self) -> None:
        """Publish the first readiness problem as the text in `systemctl status`, until cancelled."""
        shown = _SERVING
        while True:
            await asyncio.sleep(_STATUS_PERIOD_S)
            first, *others = self._gateway.health.report()[1] or [_SERVING]
            status = f"{first} ({len(others)} more in /readyz)" if others else first
            if status != shown and not self._stop.is_set():
                self._notifier.send(STATUS=status)
                shown = status

    async def _ping_watchdog(self, period_s: float) -> None:
        """Ping the systemd watchdog every `period_s` seconds, skipping pings while the liveness check fails."""
        while True:
            if self._gateway.health.is_alive():
                self._notifier.send(WATCHDOG=1)
            await asyncio.sleep(period_s)

    async def _serve_until_stopped(self) -> None:
        await self._stop.wait()
        self._announce_stop()
        await run_until_first_completed(self._gateway.drain(self._config.server.drain_s), self._stop_now.wait())

    def _announce_stop(self) -> None:
        shutdown_s = self._config.server.drain_s + _SHUTDOWN_S
        self._notifier.send(
            STOPPING=1, STATUS="waiting for clients to disconnect", EXTEND_TIMEOUT_USEC=round(shutdown_s * 1e6)
        )

    @contextmanager
    def _signals(self) -> Iterator[None]:
        loop = asyncio.get_running_loop()
        handlers: dict[int, Callable[[], object]] = {}
        if not IS_WINDOWS:  # its loop has no signal handlers, so Ctrl-C raises KeyboardInterrupt
            handlers = {signal.SIGINT: self.stop, signal.SIGTERM: self.stop, signal.Signals["SIGHUP"]: self.reload}
        for number, handler in handlers.items():
            loop.add_signal_handler(number, handler)
        try:
            yield
        finally:
            for number in handlers:
                loop.remove_signal_handler(number)


def check_files(loaded: LoadedConfig) -> Config:
    """Validate the configuration and the files it references, and return the `Config`.

    Raises `ConfigError`, `CertificateError`, `MetricsTokenError` or `AccountFileError`.
    """
    check_config(loaded)
    _certificates(loaded.config)
    read_metrics_token(loaded.config.access.metrics_token_file)
    with closing(AccountFile(loaded.config.accounts.path)) as file:
        if file.exists():
            file.load()
        check_exposure(loaded, file.path, has_accounts=bool(file))
    return loaded.config


def check_sources(loaded: LoadedConfig, secrets: Mapping[str, str], access: SourceOptions) -> None:
    """Resolve the real clusters as `serve` does and check `settings.toml`, without connecting. Raises `ConfigError`."""
    if loaded.config.cluster.sources:
        try:
            asyncio.run(_open_workload(loaded.config, secrets, replace(access, is_check=True)))
        except SourceError as error:
            raise locate_source_error(error, loaded) from None
        check_user_settings(SettingsFile())


def serve(config: Config, read_config: Callable[[], Config], secrets: Mapping[str, str], access: SourceOptions) -> bool:
    """Run the gateway in a new event loop, and block until it stops.

    If the gateway cannot start, this raises one of `START_ERRORS`.

    Args:
        config: The configuration, checked by `check_files`.
        read_config: Reads and checks the configuration again on SIGHUP.
        secrets: The environment variables with passwords and tokens, by name.
        access: Connection options applied to every real cluster.

    Returns:
        True after SIGINT or SIGTERM; False if the gateway has failed.
    """
    tune()
    logs.configure(config.log.level, config.log.format)
    file = AccountFile(config.accounts.path)
    try:
        server = config.server
        is_demo_allowed = not config.accounts.file and is_loopback(server.host) and not server.behind_proxy
        accounts = DemoOrStoredAccounts(file, is_demo_allowed=is_demo_allowed)
        if not accounts.is_demo():
            file.load()
        with asyncio.Runner(loop_factory=_loop_factory()) as runner:
            return runner.run(_serve(config, read_config, accounts, secrets, access))
    finally:
        file.close()
        logs.reset()


async def _serve(
    config: Config,
    read_config: Callable[[], Config],
    accounts: DemoOrStoredAccounts,
    secrets: Mapping[str, str],
    access: SourceOptions,
) -> bool:
    workload = await _open_workload(config, secrets, access)
    certificates = _certificates(config)
    gateway = Gateway(workload.clusters, _options(config, accounts, certificates), workload.health)
    service = GatewayService(
        gateway,
        config,
        read_config=read_config,
        certificates=certificates,
        notifier=SystemdNotifier(os.environ),
        tasks=workload.tasks,
    )

    def announce() -> None:
        if accounts.is_demo():
            demo = "the demo accounts admin/admin123 (admin) and viewer/viewer123"
            _print_status(config, f"no accounts are configured: serving {demo} on loopback")
        for cluster in workload.clusters.values():
            _print_status(config, cluster.description)
        for node, port in gateway.ports.items():
            url = _public_url(port, config.server)
            _print_status(config, f"serving {node} at {url}" if node else f"open {url} in a browser")
        if len(gateway.ports) == 1:
            user = "admin" if accounts.is_demo() else "NAME"
            _print_status(config, app_hint(url, list(workload.clusters), user))

    return await service.run(announce)


def app_hint(url: str, cluster_names: Sequence[str], user: str) -> str:
    """Return the startup line with the command that opens the gateway's first cluster in the app."""
    if len(cluster_names) == 1:
        return f"to see the whole cluster in the app, run: helios-desktop {url} --user {user}"
    name = cluster_names[0]
    return f"to see a cluster such as {name} in the app, run: helios-desktop {url}{cluster_path(name)} --user {user}"


async def _open_workload(config: Config, secrets: Mapping[str, str], access: SourceOptions) -> Workload:
    for plugin in PLUGINS:
        if workload := await plugin(config, secrets, access):
            return workload
    if config.cluster.sources:
        raise SourceError("this build cannot monitor real clusters: omit --cluster to serve the simulation")
    return Workload({"": simulate(config.cluster)})


def _options(config: Config, accounts: DemoOrStoredAccounts, certificates: Certificates | None) -> GatewayOptions:
    if config.websocket.deflate:
        _log.warning("[websocket] deflate has no effect any more, since messages are not compressed: remove it")
    server = config.server
    return GatewayOptions(
        accounts,
        host="127.0.0.1" if server.host == "localhost" else server.host,
        port=server.port,
        node=None if server.node == "all" else server.node,
        rules=access_rules(config, read_metrics_token(config.access.metrics_token_file)),
        limits=config.limits,
        lifetimes=config.tokens,
        tls=None if certificates is None else certificates.context,
    )


def _public_url(port: Port, server: ServerSettings) -> str:
    """Return a URL that users can open, replacing a wildcard address with the first allowed host."""
    if server.host in ANY_ADDRESS and server.allowed_hosts:
        return f"{port.url.partition('://')[0]}://{server.allowed_hosts[0]}:{port.number}"
    return port.url


def _certificates(config: Config) -> Certificates | None:
    tls = config.tls
    return Certificates(Path(tls.certificate), Path(tls.key)) if tls.certificate else None


def _loop_factory() -> Callable[[], asyncio.AbstractEventLoop] | None:
    """Return uvloop's loop factory, or None if uvloop is not installed (it does not support Windows)."""
    try:
        import uvloop  # noqa: PLC0415 - optional
    except ModuleNotFoundError:
        return None
    return uvloop.new_event_loop


def _print_status(config: Config, line: str) -> None:
    if config.log.format == "json":
        record = {"name": __name__, "levelname": "INFO", "levelno": logging.INFO, "msg": line}
        output = logs.JsonLines().format(logging.makeLogRecord(record))
    else:
        output = f"helios-gateway: {line}"
    try:
        print(output, flush=True)
    except OSError:
        # Standard output was closed. Replace it, so that Python's flush at exit does not fail, and continue to serve.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
