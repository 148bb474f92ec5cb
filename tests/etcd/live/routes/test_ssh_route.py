"""A session over SSH, with a real sshd, sudo and openssl in front of a fake member."""

import asyncio
import contextlib
import datetime as dt
import os
import signal
import socket
import ssl
import time
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
import trustme

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Cause, Kind, Phase, connection_change
from helios_desktop.core.monitor.cluster_check import ClusterCheck, keep_logins
from helios_desktop.core.monitor.connection_check import check
from helios_desktop.core.sources.address_parser import parse_address, parse_addresses
from helios_desktop.core.sources.net.address import parse_jump_hosts
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, explain
from helios_desktop.core.sources.net.streams import Receiver
from helios_desktop.etcd.advice.adviser import EtcdAdviser
from helios_desktop.etcd.live.responses import CERTIFICATE, SESSION_LIMIT, Member
from helios_desktop.etcd.live.routes.ssh_route import SshRoute
from helios_system.tasks import in_background
from tests.etcd.ssh.nodes import PASSWORD, Laptop, Node, User
from tests.support.etcd.fake_member import FakeMember, Watched, session_with
from tests.support.monitors import live_monitor
from tests.support.systems import loopback_addresses
from tests.support.trust import server_tls, trusting
from tests.support.waiting import until

pytestmark = pytest.mark.usefixtures("short_periods")

CA = trustme.CA()
CLIENT = CA.issue_cert("client")
KUBEADM = ("/etc/kubernetes/pki/etcd", "ca.crt", "healthcheck-client.crt", "healthcheck-client.key")
KUBESPRAY = ("/etc/ssl/etcd/ssl", "ca.pem", "admin-cp1.pem", "admin-cp1-key.pem")
LIVE = (Phase.LIVE, Cause.NONE)


@pytest.fixture
def laptop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Laptop:
    return Laptop(tmp_path, monkeypatch)


def install(node: Node, client: trustme.LeafCert = CLIENT, layout: tuple[str, ...] = KUBEADM) -> Node:
    folder, *names = layout
    for name, blob in zip(names, (CA.cert_pem, client.cert_chain_pems[0], client.private_key_pem), strict=True):
        node.write(f"{folder}/{name}", blob.bytes().decode(), 0o600)
    (node.folder / folder[1:]).chmod(0o700)
    return node


def serving(authority: trustme.CA = CA) -> contextlib.AbstractAsyncContextManager[FakeMember]:
    context = server_tls(authority, "127.0.0.1", "cp2")
    CA.configure_trust(context)
    context.verify_mode = ssl.CERT_REQUIRED
    context.set_alpn_protocols(["h2"])
    return FakeMember().serving(context)


def endpoint_of(member: FakeMember, login: str = "Prod", host: str = "127.0.0.1") -> Endpoint:
    return replace(member.endpoint(), address=parse_address(f"ssh://{login}/{host}:{member.port}"))


async def message_of(watched: Watched, cause: Cause) -> str:
    await watched.until(lambda: watched.phases[1:] and watched.phases[-1][1] is cause)
    change = connection_change([item for item in watched.observations if item.kind is Kind.CONNECTION][-1])
    return str(explain(change.cause, change.detail, diagnosis=change.diagnosis))


@contextlib.asynccontextmanager
async def prepared(endpoint: Endpoint) -> AsyncIterator[SshRoute]:
    route = SshRoute(endpoint)
    try:
        await route.prepare()
        yield route
    finally:
        await route.close()


@pytest.mark.real_server
async def test_private_key_never_leaves_the_node(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"))
    logs = node.folder / "sudo-io"
    node.configure_sudo(f"Defaults log_output, !compress_io, iolog_dir={logs}", "admin ALL=(ALL) NOPASSWD: ALL")
    async with serving() as member, session_with(endpoint_of(member)) as watched:
        await watched.until(lambda: watched.has_metrics)
        await watched.until(lambda: any(seen.source == CERTIFICATE for seen in watched.observations))
    await until(lambda: not node.processes())
    printed_by_root = b"".join(path.read_bytes() for path in logs.rglob("std*"))
    assert KUBEADM[-1].encode() in printed_by_root, "the log lacks what the search for the key has printed"
    assert CLIENT.private_key_pem.bytes().splitlines()[1] not in printed_by_root


@pytest.mark.real_server
async def test_calm_and_a_stopped_member_add_nothing_to_the_auth_log(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"), layout=KUBESPRAY)
    node.configure_sshd("LogLevel VERBOSE")
    node.write("/etc/ssh/sshrc", "printf 'Welcome, without a line end'")
    async with serving() as member, session_with(endpoint_of(member)) as watched:
        await watched.until(lambda: watched.has_metrics)
        await watched.until(lambda: any(observation.source == CERTIFICATE for observation in watched.observations))
        async with prepared(endpoint_of(member)) as second:
            assert await second.measure_connect(60) is not None
        await until(lambda: node.log("Close session")[1:])
        lines = node.log()
        await watched.more_statuses(10)
        assert node.log() == lines
        assert len(node.log("Accepted publickey")) == 1
    await until(lambda: not node.processes())
    async with prepared(endpoint_of(member)) as route:
        lines = node.log("Starting session")
        for _attempt in range(5):
            with pytest.raises(CallError, match=r"^refused"):
                await route.open_api(asyncio.Protocol())
        assert node.log("Starting session") == lines


@pytest.mark.real_server
async def test_lost_login_is_not_blamed_on_the_member_and_is_renewed(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"))
    async with serving() as member, session_with(endpoint_of(member, "root@Prod")) as watched:
        await watched.more_statuses(1)
        for process in node.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        await watched.until(lambda: watched.phases.count(LIVE) == 2)
        assert Cause.REFUSED not in {cause for _phase, cause in watched.phases}
        assert (Phase.BACKOFF, Cause.SSH_UNREACHABLE) in watched.phases
        watched.session.disconnect()
        await until(lambda: not node.processes())
    assert node.log("COMMAND=") == []


@pytest.mark.real_server
async def test_frozen_member_keeps_no_process_after_its_stream(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"))
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        address = parse_address(f"ssh://Prod/127.0.0.1:{frozen.getsockname()[1]}")
        async with prepared(Endpoint(address, Credentials())) as route:
            stream = await route.open_api(asyncio.Protocol())
            await until(lambda: any(line.startswith("openssl s_client") for line in node.processes().values()))
            stream.transport.abort()
            await until(lambda: not any("openssl" in line for line in node.processes().values()))


@pytest.mark.parametrize("sshd", ["MaxSessions 1", "AllowTcpForwarding no"])
@pytest.mark.real_server
@loopback_addresses
async def test_plain_member_needs_no_sudo_and_its_end_is_a_refusal(laptop: Laptop, sshd: str) -> None:
    node = laptop.add_node("cp1")
    node.configure_sshd(sshd)
    receiver = Receiver()
    # It listens on one address only, which is not the usual one.
    with socket.create_server(("127.0.0.9", 0)) as server:
        server.setblocking(False)
        address = parse_address(f"ssh://Prod/localhost:{server.getsockname()[1]}")
        async with prepared(Endpoint(address, Credentials())) as route:
            stream = await route.open_api(receiver)
            stream.transport.write(b"hello")
            with (await asyncio.get_running_loop().sock_accept(server))[0] as connection:
                connection.send(await asyncio.get_running_loop().sock_recv(connection, 5))
            server.close()
            await receiver.wait_for(b"never")
            assert receiver.received == b"hello"
            assert (await stream.explain(receiver.error)).cause == Cause.UNREACHABLE
            with pytest.raises(CallError, match=r"^refused"):
                await route.open_api(receiver)
    assert node.log("COMMAND=") == []


@pytest.mark.real_server
async def test_own_certificate_files_need_no_sudo(laptop: Laptop) -> None:
    install(laptop.add_node("cp1")).configure_sudo()
    async with serving() as member, session_with(replace(endpoint_of(member), tls=trusting(CA, CLIENT))) as watched:
        await watched.more_statuses(1)


@pytest.mark.real_server
async def test_certificate_failures_are_named_and_spaced_out(laptop: Laptop) -> None:
    install(laptop.add_node("cp1"))
    laptop.add_node("bare")
    async with serving(trustme.CA()) as member:
        async with session_with(endpoint_of(member)) as watched:
            assert "not trusted by the node's CA" in await message_of(watched, Cause.TLS)
        async with session_with(endpoint_of(member, "bare")) as watched:
            assert "no certificates in a known place" in await message_of(watched, Cause.TLS)
        async with prepared(endpoint_of(member)) as route:
            for _attempt in range(3):
                stream = await route.open_api(asyncio.Protocol())
                await until(stream.transport.is_closing)
                await stream.explain(None)
            with pytest.raises(CallError, match=r"^tls"):
                await route.open_api(asyncio.Protocol())


@pytest.mark.real_server
async def test_expired_client_certificate_is_named(laptop: Laptop) -> None:
    past = dt.datetime(2020, 1, 1, tzinfo=dt.UTC)
    install(laptop.add_node("cp1"), CA.issue_cert("client", not_after=past))
    async with serving() as member, session_with(endpoint_of(member)) as watched:
        assert "client certificate has expired" in await message_of(watched, Cause.TLS)


@pytest.mark.real_server
async def test_cancelled_question_waits_for_a_reconnect(laptop: Laptop) -> None:
    install(laptop.add_node("cp1")).configure_sudo("admin ALL=(ALL) ALL")
    user = User([None, PASSWORD])
    async with serving() as member, session_with(replace(endpoint_of(member), ask=user.ask)) as watched:
        await watched.until(lambda: (Phase.REJECTED, Cause.SSH_CANCELLED) in watched.phases)
        watched.session.reconnect_now()
        await watched.more_statuses(1)
    assert len(user.questions) == 2


@pytest.mark.parametrize("has_login", [True, False])
@pytest.mark.real_server
async def test_member_gets_its_own_login_or_is_reached_through_another(laptop: Laptop, *, has_login: bool) -> None:
    first = install(laptop.add_node("cp1"))
    second = install(laptop.add_node("cp2", is_known=has_login))
    first.write("/etc/hosts", "0.0.0.0 cp2\n")  # it leads to this machine, but is none of its addresses
    async with serving() as member, session_with(endpoint_of(member, host="cp2")) as watched:
        await watched.more_statuses(1)
    assert bool(first.log("s_client")) == (not has_login)
    assert bool(second.log("s_client")) == has_login
    if not has_login:
        # It may listen only on its own loopback address, so this refusal does not show that it has stopped.
        async with session_with(endpoint_of(member, host="cp2")) as watched:
            assert "no login to cp2" in await message_of(watched, Cause.SSH_UNREACHABLE)


@pytest.mark.real_server
async def test_without_a_user_a_refused_login_to_an_unreachable_member_is_repeated(
    laptop: Laptop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.etcd.ssh.machine.MAX_LOGIN_RETRY_S", 0.1)
    first = install(laptop.add_node("cp1"))
    second = install(laptop.add_node("cp2"))
    first.write("/etc/hosts", "0.0.0.0 cp2\n")
    keys = (second.folder / "etc/ssh/keys").read_text("utf-8")
    second.write("/etc/ssh/keys", "")
    async with serving() as member:
        endpoint = endpoint_of(member, host="cp2")
    async with session_with(endpoint) as watched:
        assert "no login to cp2" in await message_of(watched, Cause.SSH_UNREACHABLE)
        second.write("/etc/ssh/keys", keys)
        await message_of(watched, Cause.REFUSED)


@pytest.mark.real_server
async def test_member_that_is_back_does_not_repeat_a_refused_login(laptop: Laptop) -> None:
    first = install(laptop.add_node("cp1"))
    second = laptop.add_node("cp2")
    first.write("/etc/hosts", "0.0.0.0 cp2\n")
    second.write("/etc/ssh/keys", "")
    second.write("/boot", 'echo attempt >>"$0/auth.log"')
    async with serving() as member:
        address = endpoint_of(member, host="cp2").address
        monitor = live_monitor(ClusterConfig("", (address,), Credentials()))

        def has_phase(phase: Phase) -> bool:
            return any((item.node, item.connection.phase) == ("n1", phase) for item in monitor.state.observers.values())

        async with in_background(monitor.run(), "monitor"):
            await until(lambda: has_phase(Phase.LIVE))
            for process in first.processes():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
            await until(lambda: has_phase(Phase.BACKOFF))
            monitor._sessions.reconnect_to("n1")
            await until(lambda: has_phase(Phase.LIVE))
    assert second.log().count("attempt") == 1


@pytest.mark.parametrize(
    ("peer", "client", "target"),
    [
        ("https://10.0.0.2:2380", "https://127.0.0.1:4001", "10.0.0.2:4001"),
        ("https://[fd00::2]:2380", "https://[fd00::2]:2379", "[fd00::2]:2379"),
        ("http://localhost:2380", "http://cp2:2379", "cp2:2379"),
        ("http://a$(id):2380", "http://a:2379", ""),
        ("http://-oProxyCommand=id:2380", "http://a:2379", ""),
        ("http://a;id:2380", "unix://a:2379", ""),
        ("http://a:2380", "", ""),
    ],
)
async def test_only_host_names_and_ip_addresses_are_taken_from_a_member_list(
    peer: str, client: str, target: str
) -> None:
    route = SshRoute(Endpoint(parse_address("ssh://me@Prod:2222"), Credentials()))
    found = route.addresses_of(Member(peer_urls=(peer,), client_urls=(client,)))
    await route.close()
    assert tuple(found) == (parse_addresses(f"ssh://me@Prod:2222/{target}") if target else ())


async def results_of(text: str, user: User) -> list[tuple[str, str, str]]:
    config = ClusterConfig(text, parse_addresses(text), Credentials(), ask=user.ask)
    results = [item for address in config.addresses async for item in check(config, address, now_ns=time.time_ns)]
    return [(result.step, result.outcome, f"{result.text} {result.advice}") for result in results]


@pytest.mark.real_server
async def test_check_tells_ssh_from_sudo_from_etcd(laptop: Laptop) -> None:
    install(laptop.add_node("guest")).configure_sudo()
    install(laptop.add_node("minimal")).write("/boot", "mount --bind /etc/node $(command -v openssl)")
    laptop.add_node("worker")
    results = await results_of("ssh://off,guest,minimal,worker", User())
    failures = [(step, text) for step, outcome, text in results if outcome == "failed"]
    assert [step for step, _text in failures] == ["ssh_login", "sudo", "sudo", "layout"]
    for (_step, text), part in zip(failures, ["No route", "sudoers", "Install openssl", "no etcd"], strict=True):
        assert part in text


@pytest.mark.real_server
async def test_check_of_a_stopped_member_does_not_blame_the_port(laptop: Laptop) -> None:
    install(laptop.add_node("cp1"))
    async with serving() as member:
        address = f"ssh://cp1/127.0.0.1:{member.port}"
    (text,) = [text for _step, outcome, text in await results_of(address, User()) if outcome == "failed"]
    assert "is installed, but its etcd does not seem to run" in text


@pytest.mark.real_server
async def test_check_logs_in_once_per_node_and_asks_once(laptop: Laptop) -> None:
    nodes = [install(laptop.add_node(name)) for name in ("cp1", "cp2")]
    for node in nodes:
        node.configure_sudo("admin ALL=(ALL) ALL")
    user = User()
    async with serving() as member:
        config = ClusterConfig("", (), Credentials(), metrics_port=member.metrics_port, ask=user.ask)
        for name in ("cp1", "cp2"):
            results = [item async for item in check(config, endpoint_of(member, name).address, now_ns=time.time_ns)]
            assert [result.step for result in results] == [
                "ssh_login",
                "sudo",
                "layout",
                "member_status",
                "members",
                "metrics",
            ]
            assert {result.outcome for result in results} <= {"ok", "note"}
            assert "kubeadm" in results[2].text
    assert len(user.questions) == 1
    assert [len(node.log("Accepted")) for node in nodes] == [1, 1]


@pytest.mark.real_server
async def test_a_cluster_that_was_tested_needs_no_new_login_and_no_answer(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"))
    user = User()
    node.configure_sudo("admin ALL=(ALL) ALL")
    async with serving() as member:
        addresses = (endpoint_of(member, "cp1").address,)
        config = ClusterConfig("", addresses, Credentials(), metrics_port=member.metrics_port, ask=user.ask)
        async with keep_logins(config):
            for _time in range(2):
                assert "failed" not in [
                    item.outcome async for item in check(config, config.address, now_ns=time.time_ns)
                ]
    assert len(user.questions) == 1
    assert len(node.log("Accepted")) == 1
    await until(lambda: not node.processes())


@pytest.mark.real_server
async def test_jump_host_replaces_that_of_the_configuration(laptop: Laptop) -> None:
    laptop.add_node("cp1")
    jump_hosts = parse_jump_hosts("ada@bastion:2222")
    tested = ClusterCheck(ClusterConfig("", parse_addresses("ssh://cp1"), Credentials(), jump_hosts=jump_hosts))
    await tested.run()
    assert "connect to host bastion" in tested.failures[tested.config.address].text


@pytest.mark.real_server
async def test_max_sessions_is_named_if_it_prevents_the_status_or_the_metrics(laptop: Laptop) -> None:
    node = install(laptop.add_node("cp1"))
    async with serving() as member:
        node.configure_sshd("MaxSessions 1", "AllowTcpForwarding no")
        async with session_with(endpoint_of(member)) as watched:
            assert "Raise MaxSessions" in await message_of(watched, Cause.SSH_UNREACHABLE)
        node.configure_sshd("MaxSessions 2", "AllowTcpForwarding no")
        async with session_with(endpoint_of(member)) as watched:
            await watched.until(lambda: any(seen.source == SESSION_LIMIT for seen in watched.observations))
    [observer] = watched.state.observers.values()
    assert "Raise MaxSessions" in EtcdAdviser().missing_metrics(observer)
