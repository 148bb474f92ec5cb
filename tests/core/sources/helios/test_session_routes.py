"""Connecting through a proxy or a tunnel, and to names that may belong to another machine."""

import errno
import io
import socket
from collections import deque
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trustme

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios import client as calls
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.net.proxies import proxy_of
from helios_protocol.endpoints import RECORDING_PATH
from helios_system.compat import IS_WINDOWS
from tests.core.sources.helios.small_gateway import SmallGateway, served, watched
from tests.support.proxy import running_proxy
from tests.support.systems import posix_files, variables_with_case
from tests.support.trust import server_tls, trusting

INTERNAL = "gw.raft.internal"
PROXY_LOGIN = "ada:proxy-secret"


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clear the host's proxy settings."""
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def authority() -> trustme.CA:
    return trustme.CA()


@pytest.mark.slow
async def test_a_tls_server_name_replaces_the_host_of_the_address(authority: trustme.CA) -> None:
    gateway = SmallGateway()
    tls = trusting(authority)
    async with served(gateway, server_tls(authority, INTERNAL)) as address:
        async with watched(address, tls=tls) as (watcher, _session):
            assert (await watcher.until_phase(Phase.BACKOFF)).cause is Cause.TLS
        async with watched(address, tls=replace(tls, server_name=INTERNAL)) as (watcher, _session):
            await watcher.until_phase(Phase.LIVE)


async def test_proxy_from_the_environment_is_used(authority: trustme.CA, monkeypatch: pytest.MonkeyPatch) -> None:
    async with (
        served(SmallGateway(), server_tls(authority, INTERNAL)) as address,
        running_proxy(address.port, PROXY_LOGIN) as proxy_server,
    ):
        proxy, where = proxy_server
        monkeypatch.setenv("HTTPS_PROXY", f"http://{PROXY_LOGIN}@{where}")
        async with watched(replace(address, host=INTERNAL), tls=trusting(authority)) as (watcher, _session):
            await watcher.until_phase(Phase.LIVE)
        # The login and the WebSocket.
        assert proxy.asked == [f"CONNECT {INTERNAL}:{address.port} HTTP/1.1"] * 2


@variables_with_case
async def test_proxy_error_is_reported_without_the_password(
    authority: trustme.CA, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_proxy(1, PROXY_LOGIN) as (_proxy, where):
        monkeypatch.setenv("HTTPS_PROXY", f"http://ada:wrong-secret@{where}")
        async with watched(Address("https", INTERNAL, 8443), tls=trusting(authority)) as (watcher, _session):
            change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause == Cause.PROXY
    assert change.detail == "407 Proxy Authentication Required; set by HTTPS_PROXY"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("proxy", "detail"),
    [
        ("http://ada:proxy-secret@127.0.0.1:1", "127.0.0.1:1: Connection refused"),
        ("proxy.invalid:3128", "proxy.invalid:3128: "),
        ("socks5://ada:proxy-secret@127.0.0.1:1", "only http:// and https:// proxies are supported"),
        ("http://ada:proxy-secret@127.0.0.1:x", "only http:// and https:// proxies are supported"),
    ],
)
async def test_an_unusable_proxy_is_reported(proxy: str, detail: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", proxy)
    async with watched(Address("https", INTERNAL, 8443)) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.PROXY
    assert change.detail.startswith(detail)
    assert "proxy-secret" not in change.detail


async def test_an_https_proxy_that_is_not_trusted_is_reported(
    authority: trustme.CA, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with served(SmallGateway(), server_tls(authority, INTERNAL)) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", str(proxy))
        async with watched(Address("https", INTERNAL, 8443)) as (watcher, _session):
            change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.PROXY
    assert change.detail.startswith(f"{proxy.host_and_port}: certificate not trusted")


@pytest.mark.parametrize(
    ("address", "no_proxy", "is_used"),
    [
        ("https://gw.example.com", "", True),
        ("https://gw.example.com", "*", False),
        ("https://gw.example.com", "other.org, example.com", False),
        ("https://gw.example.com", ".EXAMPLE.com", False),
        ("https://gw.example.com", "*.example.com", True),
        ("https://gw.example.com:8443", "gw.example.com:8443", True),
        ("https://gw.example.com:8443", "gw.example.com:443", True),
        ("https://gw.example.com", "ample.com", True),
        ("https://10.1.2.3", "10.0.0.0/8", False),
        ("https://10.1.2.3", "11.0.0.0/8", True),
        ("https://[fd00::1]:8443", "[fd00::1]", False),
        ("https://[fd00::1]:8443", "fd00::/8", False),
        ("http://gw.example.com", "", False),  # HTTPS_PROXY is for https
        ("https://localhost:8443", "", False),
        ("https://127.0.0.1:8443", "", False),
        ("https://[::1]:8443", "", False),
    ],
)
def test_no_proxy_lists_hosts_domains_and_networks(
    address: str, no_proxy: str, is_used: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "proxy:3128")
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert (proxy_of(parse_address(address)) is not None) == is_used


def resolve_to(monkeypatch: pytest.MonkeyPatch, ip: str) -> None:
    """Resolve every name to this address."""
    real = socket.getaddrinfo

    def resolve(_host: str, *details: Any, **kwargs: Any) -> Any:
        return real(ip, *details, **kwargs)

    monkeypatch.setattr(socket, "getaddrinfo", resolve)


@pytest.mark.parametrize("name", ["localhost", "gw.localhost", "gw.example.com"])
async def test_password_is_not_sent_over_http_to_a_remote_host_name(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    resolve_to(monkeypatch, "192.0.2.7")
    async with watched(Address("http", name, 8080)) as (watcher, _session):
        change = await watcher.until_phase(Phase.REJECTED)
    assert change.cause == Cause.PLAIN_TEXT
    assert change.detail == f"{name} is 192.0.2.7"


async def test_password_is_sent_over_http_to_a_local_host_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")  # it could resolve to another machine
    async with served(SmallGateway()) as address:
        resolve_to(monkeypatch, "127.0.0.1")
        async with watched(replace(address, host="gw.example.com")) as (watcher, _session):
            await watcher.until_phase(Phase.LIVE)


def has_ipv6() -> bool:
    try:
        socket.socket(socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")
@pytest.mark.skipif(IS_WINDOWS, reason="on Windows, an IPv6 socket does not reach IPv4 addresses by default")
async def test_ipv6_zone_is_not_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    gateway = SmallGateway()
    async with served(gateway) as address:
        resolve_to(monkeypatch, "::ffff:127.0.0.1")
        async with watched(replace(address, host="::1%lo")) as (watcher, _session):
            await watcher.until_phase(Phase.LIVE)
    assert set(gateway.hosts) == {f"[::1]:{address.port}"}


async def test_message_over_the_size_limit_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(calls, "MAX_MESSAGE_BYTES", 16)
    async with served(SmallGateway()) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause == Cause.MESSAGE_TOO_BIG
    assert change.detail == "more than 16.8 MB"


async def test_endless_recording_is_not_saved(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(calls, "MAX_RECORDING_BYTES", 1 << 20)
    gateway = SmallGateway()
    gateway.rest[RECORDING_PATH] = deque([(200, "x" * (4 << 20))])
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        with pytest.raises(CallError, match=r"more than 1\.05\xa0MB"):
            await session.download_recording(0, 1, tmp_path / "part")
    assert (tmp_path / "part").stat().st_size < 2 << 20


@posix_files
async def test_full_disk_is_not_the_fault_of_the_gateway(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    # Not /dev/full: a download first deletes its target, and root can delete a device.
    class FullFile(io.BytesIO):
        def write(self, _data: object) -> int:
            raise OSError(errno.ENOSPC, "No space left on device")

    gateway = SmallGateway()
    gateway.rest[RECORDING_PATH] = deque([(200, "x" * 100_000)])
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        monkeypatch.setattr(Path, "open", lambda *_arguments: FullFile())
        with pytest.raises(OSError, match="No space left"):
            await session.download_recording(0, 1, tmp_path / "part")
        monkeypatch.undo()
