"""A real etcd cluster on the loopback interface, with fault injection."""

import asyncio
import base64
import json
import os
import random
import shutil
import signal
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import MappingProxyType
from typing import IO, Any, Final

import aiohttp
import trustme

from helios_desktop.etcd.addresses import PORTS
from helios_protocol.timestamps import format_timestamp
from tests.support.etcd.logs import LoggedTruth, parse_logs
from tests.support.etcd.network import PeerNetwork
from tests.support.programs import find_server
from tests.support.waiting import until

ETCD: Final = find_server("etcd", "etcd")
HOSTS: Final = ("127.0.0.1", "127.0.0.2", "127.0.0.3")
"""Addresses that the test certificates are valid for."""

_FIRST_PORT: Final = 10_000 + 1_000 * int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:])
_ports: Final = iter(random.SystemRandom().sample(range(_FIRST_PORT, _FIRST_PORT + 1_000), 1_000))
"""This worker's pool of single-use ports.

They are below the ephemeral range, so an outgoing connection cannot take a stopped member's port.
"""
_ENVIRONMENT: Final = {name: value for name, value in os.environ.items() if not name.startswith("ETCD_")}
_EMPTY: Final[Mapping[str, Any]] = MappingProxyType({})


class EtcdError(Exception):
    """An error response from etcd, with the server's message."""


def free_port() -> int:
    """Return an unused port. It is none of etcd's well-known ports, where the app would take a gateway for etcd."""
    for port in _ports:
        if port in PORTS:
            continue
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise OSError("all ports are used")


@dataclass(frozen=True)
class Certificates:
    """Paths to the PEM files for the CA, the servers and a client."""

    ca: Path
    server: Path
    server_key: Path
    client: Path
    client_key: Path


def create_certificates(folder: Path) -> Certificates:
    """Create a CA, issue server and client certificates, and write them to `folder`."""
    authority = trustme.CA()
    paths = {name: folder / f"{name}.pem" for name in ("ca", "server", "server_key", "client", "client_key")}
    authority.cert_pem.write_to_path(paths["ca"])
    for name in ("server", "client"):
        # Omit the common name, which etcd would treat as a username.
        certificate = authority.issue_cert(*HOSTS)
        certificate.cert_chain_pems[0].write_to_path(paths[name])
        certificate.private_key_pem.write_to_path(paths[f"{name}_key"])
    return Certificates(**paths)


@dataclass
class EtcdMember:
    """An etcd process. Its log spans restarts and includes the signals sent by the test."""

    name: str
    folder: Path
    certificates: Certificates | None = None
    options: Sequence[str] = ()
    port: int = field(default_factory=free_port)
    peer_port: int = field(default_factory=free_port)
    """The port of the proxy, which forwards to `own_peer_port` (see `PeerNetwork`)."""
    own_peer_port: int = field(default_factory=free_port)
    host: str = HOSTS[0]
    """Address to listen on for client connections."""
    _process: subprocess.Popen[bytes] | None = None
    _strace: subprocess.Popen[str] | None = None
    _is_frozen: bool = False

    @property
    def url(self) -> str:
        """The client URL."""
        return f"{'https' if self.certificates else 'http'}://{self.host}:{self.port}"

    @property
    def peer_url(self) -> str:
        """The peer URL advertised to other members."""
        return f"http://127.0.0.1:{self.peer_port}"

    @property
    def log(self) -> Path:
        """Path to the member's JSON log."""
        return self.folder / f"{self.name}.log"

    @property
    def is_running(self) -> bool:
        """Whether the process is alive, even if frozen."""
        return self._process is not None and self._process.poll() is None

    def start(self, cluster: str, state: str = "existing") -> None:
        """Start the process, passing `cluster` as `--initial-cluster`."""
        command = [ETCD, f"--name={self.name}", f"--data-dir={self._data}", *self.options]
        command += [f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}"]
        command += [f"--listen-peer-urls=http://127.0.0.1:{self.own_peer_port}"]
        command.append(f"--initial-advertise-peer-urls={self.peer_url}")
        command += [f"--initial-cluster={cluster}", f"--initial-cluster-state={state}", "--log-outputs=stderr"]
        # With this check, members can only be added once all have been connected for five seconds.
        command.append("--strict-reconfig-check=false")
        if self.certificates:
            command += [f"--cert-file={self.certificates.server}", f"--key-file={self.certificates.server_key}"]
            command += [f"--trusted-ca-file={self.certificates.ca}", "--client-cert-auth"]
        with self._open_log() as log:
            self._process = subprocess.Popen(command, env=_ENVIRONMENT, stdout=log, stderr=log)

    def kill(self) -> None:
        """Kill the process with SIGKILL and wait for it to exit."""
        self._send(signal.SIGKILL)
        if self._process is not None:
            self._process.wait()
        self.repair()

    def freeze(self) -> None:
        """Suspend the process with SIGSTOP until `repair` is called."""
        self._send(signal.SIGSTOP)
        self._is_frozen = True

    async def slow_disk(self, delay_s: float, call: str = "fdatasync") -> None:
        """Delay every `call` syscall until `repair` is called.

        Raises:
            OSError: strace is missing or is not permitted to attach.
        """
        strace = self._strace = self._inject(call, f"delay_exit={delay_s * 1_000_000:.0f}")
        await until(lambda: self._is_traced_by(strace) or strace.poll() is not None)
        if strace.poll() is not None:
            raise OSError(strace.communicate()[1].strip())

    def repair(self) -> None:
        """Undo `freeze` and `slow_disk`."""
        if self._is_frozen:
            self._send(signal.SIGCONT)
            self._is_frozen = False
        if self._strace is not None:
            self._strace.terminate()
            self._strace.communicate()
            self._strace = None

    def erase_disk(self) -> None:
        """Delete the data directory. The member must be stopped."""
        shutil.rmtree(self._data)

    def _inject(self, call: str, fault: str) -> subprocess.Popen[str]:
        command = ["strace", "-f", "-qq", "-o/dev/null", f"--trace={call}", f"--inject={call}:{fault}"]
        return subprocess.Popen([*command, f"--attach={self.pid}"], stderr=subprocess.PIPE, text=True)

    def _is_traced_by(self, strace: subprocess.Popen[str]) -> bool:
        return f"TracerPid:\t{strace.pid}\n" in Path(f"/proc/{self.pid}/status").read_text()

    @property
    def pid(self) -> int:
        """The process ID, or 0 before the first start."""
        return 0 if self._process is None else self._process.pid

    @property
    def _data(self) -> Path:
        return self.folder / f"{self.name}.etcd"

    def _open_log(self) -> IO[bytes]:
        return self.log.open("ab", buffering=0)

    def _send(self, number: signal.Signals) -> None:
        if self._process is None or not self.is_running:
            return
        # The process cannot log these signals itself.
        with self._open_log() as log:
            entry = {"ts": format_timestamp(time.time_ns(), 6), "msg": "signal sent by the test", "signal": number.name}
            log.write(json.dumps(entry).encode() + b"\n")
        self._process.send_signal(number)


class Cluster:
    """A cluster of etcd processes. Call `start` before use and `close` afterwards.

    Attributes:
        members: Members by name.
        token: Auth token sent with requests after `enable_users`.
    """

    def __init__(
        self, folder: Path, size: int = 3, *, certificates: Certificates | None = None, options: Sequence[str] = ()
    ) -> None:
        self.token = ""
        self._ssl: ssl.SSLContext | bool = True
        if certificates:
            self._ssl = ssl.create_default_context(cafile=certificates.ca)
            self._ssl.load_cert_chain(certificates.client, certificates.client_key)
        self._folder = folder
        self._network = PeerNetwork()
        self.members: dict[str, EtcdMember] = {}
        for number in range(1, size + 1):
            member = EtcdMember(f"n{number}", folder, certificates, options)
            self.members[member.name] = member

    async def start(self, *, has_proxies: bool = True) -> None:
        """Start all members and wait for a leader. Network faults require `has_proxies`."""
        for member in self.members.values():
            if has_proxies:
                await self._network.add(member.peer_port, member.own_peer_port)
            else:
                member.own_peer_port = member.peer_port
            member.start(self._initial_cluster, "new")
        await self.wait_for_leader()

    async def close(self) -> None:
        """Kill all members and close their proxies."""
        for member in self.members.values():
            member.kill()
        await self._network.close()

    async def repair(self) -> None:
        """Clear all faults, restart stopped members, and wait until every member has a leader."""
        self._network.repair()
        for member in self.members.values():
            member.repair()

        async def is_repaired() -> bool:
            for member in self.members.values():
                if not member.is_running:
                    self.restart(member)
            statuses = await asyncio.gather(*map(self.status, self.members.values()))
            return all(status is not None and "leader" in status for status in statuses)

        await until(is_repaired)

    def delay_sent(self, member: EtcdMember, delay_s: float) -> None:
        """Delay a member's outgoing peer traffic until `repair` is called. Pass `DROPPED` to block it."""
        self._network.delay([member.peer_port], self._peer_ports(member), delay_s)

    def delay_received(self, member: EtcdMember, delay_s: float) -> None:
        """Delay a member's incoming peer traffic until `repair` is called. Pass `DROPPED` to block it."""
        self._network.delay(self._peer_ports(member), [member.peer_port], delay_s)

    def restart(self, member: EtcdMember) -> None:
        """Start a stopped member with its existing data."""
        member.start(self._initial_cluster)

    async def call(self, path: str, body: Mapping[str, Any] = _EMPTY, member: EtcdMember | None = None) -> Any:
        """Call etcd's JSON API on `member` (by default, any voter with a leader) and return the response.

        Raises:
            EtcdError: The member rejected the request.
            aiohttp.ClientError: The connection failed.
            TimeoutError: The member did not respond.
        """
        if member is None:
            member = await self._wait_for_member(
                lambda status: "leader" in status and not status.get("isLearner"), self.members
            )
        headers = {"Authorization": self.token} if self.token else {}
        async with (
            aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=self._ssl)) as session,
            session.post(f"{member.url}/v3/{path}", json=dict(body), headers=headers) as response,
        ):
            payload = await response.json()
            if not response.ok:
                raise EtcdError(payload["message"])
            return payload

    async def status(self, member: EtcdMember) -> Mapping[str, Any] | None:
        """Return the member's status, or None if it does not respond within a second."""
        try:
            async with asyncio.timeout(1):
                status: Mapping[str, Any] = await self.call("maintenance/status", member=member)
        except TimeoutError, aiohttp.ClientError:
            return None
        return status

    async def wait_for_leader(self, *others: EtcdMember) -> EtcdMember:
        """Wait for a leader that is not in `others`, and return it."""
        names = [name for name, member in self.members.items() if member not in others]
        return await self._wait_for_member(lambda status: status.get("leader") == status["header"]["member_id"], names)

    async def wait_until_ready(self, member: EtcdMember) -> None:
        """Wait until the member serves clients and has a leader."""
        await self._wait_for_member(lambda status: "leader" in status, [member.name])

    async def transfer_leadership(self, leader: EtcdMember, target: EtcdMember) -> None:
        """Make another member the leader."""
        await self.call("maintenance/transfer-leadership", {"targetID": await self.member_id(target)}, leader)

    async def member_id(self, member: EtcdMember) -> str:
        """Return a member's ID in the format that the JSON API expects."""
        entries = (await self.call("cluster/member/list"))["members"]
        return next(str(item["ID"]) for item in entries if member.peer_url in item["peerURLs"])

    async def add_learner(self, name: str, replaced: EtcdMember | None = None) -> EtcdMember:
        """Add and return a learner, reusing the address of `replaced` if given. Call `restart` to start it."""
        learner = EtcdMember(name, self._folder) if replaced is None else replace(replaced, name=name)
        if replaced is None:
            await self._network.add(learner.peer_port, learner.own_peer_port)
        self.members[name] = learner
        await self.call("cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True})
        return learner

    async def promote(self, learner: EtcdMember) -> None:
        """Promote a learner to voter, retrying until it has caught up."""
        learner_id = await self.member_id(learner)

        async def is_promoted() -> bool:
            try:
                await self.call("cluster/member/promote", {"ID": learner_id})
            except EtcdError as error:
                if "in sync with leader" not in str(error):
                    raise
                return False
            return True

        await until(is_promoted)

    async def remove_member(self, member: EtcdMember) -> None:
        """Remove a member from the cluster and wait for its process to exit."""
        # Ask another member, since the one being removed may exit before it responds.
        other = next(item for item in self.members.values() if item is not member and item.is_running)
        await self.call("cluster/member/remove", {"ID": await self.member_id(member)}, other)
        await until(lambda: not member.is_running)
        del self.members[member.name]

    async def write(self, size: int = 1) -> None:
        """Write a value of `size` bytes."""
        await self.call("kv/put", {"key": "Zm9v", "value": base64.b64encode(bytes(size)).decode()})

    async def fill_quota(self) -> None:
        """Write until the database is full (see `--quota-backend-bytes`), which raises the NOSPACE alarm."""
        while True:
            try:
                await self.write(500_000)
            except EtcdError as error:
                if "space exceeded" in str(error):  # retry on other errors, such as during an election
                    return

    async def defragment(self, member: EtcdMember) -> None:
        """Defragment a member's database. The member is unresponsive until this completes."""
        await self.call("maintenance/defragment", member=member)

    async def free_quota(self) -> None:
        """Undo `fill_quota` with etcd's documented procedure: compact, defragment and disarm the alarm."""
        revision = (await self.call("kv/range", {"key": "Zm9v", "limit": 1}))["header"]["revision"]
        await self.call("kv/compaction", {"revision": revision, "physical": True})
        for member in self.members.values():
            await self.defragment(member)

        async def has_no_alarm() -> bool:
            # Each member may raise its own alarm, possibly after a delay.
            alarms = (await self.call("maintenance/alarm")).get("alarms", ())
            for alarm in alarms:
                await self.call("maintenance/alarm", {"action": "DEACTIVATE", **alarm})
            return not alarms

        await until(has_no_alarm)

    async def enable_users(self, password: str) -> None:
        """Create the `root` user, enable authentication and log in."""
        await self.call("auth/user/add", {"name": "root", "password": password})
        await self.call("auth/user/grant", {"user": "root", "role": "root"})
        member = await self.wait_for_leader()
        await self.call("auth/enable", member=member)
        login = await self.call("auth/authenticate", {"name": "root", "password": password}, member)
        self.token = login["token"]

    def read_truth(self) -> list[LoggedTruth]:
        """Reconstruct the ground truth over time from all members' logs."""
        return parse_logs({path.stem: path.read_text("utf-8").splitlines() for path in self._folder.glob("*.log")})

    def _peer_ports(self, member: EtcdMember) -> list[int]:
        return [other.peer_port for other in self.members.values() if other is not member]

    @property
    def _initial_cluster(self) -> str:
        return ",".join(f"{member.name}={member.peer_url}" for member in self.members.values())

    async def _wait_for_member(
        self, predicate: Callable[[Mapping[str, Any]], bool], names: Collection[str]
    ) -> EtcdMember:
        while True:
            for name in names:
                status = await self.status(self.members[name])
                if status is not None and predicate(status):
                    return self.members[name]
            await asyncio.sleep(0.05)
