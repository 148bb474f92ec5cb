"""The lab environment inside `run.py`: real etcd members, the ground truth probe, the monitor and Prometheus."""

import asyncio
import base64
import contextlib
import json
import os
import shutil
import signal
import ssl
import subprocess
import sys
import time
from collections.abc import Coroutine, Iterable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import aiohttp
import trustme

from tests.support.programs import find_server
from tests.tools.lab.network import BRIDGE, MONITOR, PRIVATE, add_bridge, add_host, address_of, firewall, shell
from tests.tools.lab.slowed import SLOWDOWN_VARIABLE

PKI: Final = PRIVATE / "pki"
CALM_S: Final = 15
AFTER_S: Final = 15
PROBE_PERIOD_S: Final = 0.5
PROBE_TIMEOUT_S: Final = 5.0
FAULT_S: Final = 40
MAX_RUN_S: Final = 1500
PROMETHEUS: Final = find_server("prometheus", "prometheus")
Json = dict[str, Any]


def find_program(name: str) -> str:
    """Return a program's path, or "" if it is missing. An uppercase name is an environment variable with the path."""
    if name.isupper():
        return shutil.which(os.environ.get(name) or name.lower()) or ""
    return find_server("etcd", name) or shutil.which(name) or ""


def has_prometheus() -> bool:
    return bool(PROMETHEUS and os.environ.get("PROMETHEUS_RULES"))


def b64(data: str | bytes) -> str:
    return base64.b64encode(data if isinstance(data, bytes) else data.encode()).decode()


def issue(authority: trustme.CA, name: str, address: str, expires: datetime | None = None) -> None:
    """Write a certificate and its key to `PKI`."""
    certificate = authority.issue_cert(address, "127.0.0.1", BRIDGE, not_after=expires)
    certificate.cert_chain_pems[0].write_to_path(PKI / f"{name}.crt")
    certificate.private_key_pem.write_to_path(PKI / f"{name}.key")


class Member:
    """An etcd member with its own network namespace and an in-memory disk."""

    process: subprocess.Popen[bytes]

    def __init__(self, lab: Lab, number: int) -> None:
        self.lab = lab
        self.name = f"n{number}"
        self.ip = address_of(self.name)
        scheme = "https" if lab.has_tls else "http"
        self.url = f"{scheme}://{self.ip}:2379"
        self.json_url = f"{scheme}://{self.ip}:2390" if lab.is_grpc_only else self.url
        """The URL used by the probe. The product has no reason to try this port."""
        self.peer_url = self.advertised_peer_url = f"{scheme}://{self.ip}:2380"
        self.mount = PRIVATE / self.name
        self.data = self.mount / "data"
        self.program = lab.program
        self.id = ""
        self.is_probed = True
        """False while the member is not expected to accept writes: as a learner, or after removal."""
        add_host(self.name)
        self.mount.mkdir()
        if lab.has_ext4:
            image = f"{self.mount}.img"
            shell(f"truncate -s 400M {image}; mkfs.ext4 -q {image}; mount -o loop {image} {self.mount}")
        else:
            shell(f"mount -t tmpfs -o size=400m tmpfs {self.mount}")
        if lab.has_tls:
            issue(lab.authority, self.name, self.ip, lab.certificates_expire)
            issue(lab.authority, f"{self.name}-peer", self.ip)

    def _listeners(self) -> list[str]:
        loopback = self.url.replace(self.ip, "127.0.0.1")
        flags = [f"--listen-client-urls={self.url}", f"--listen-metrics-urls=http://{self.ip}:2381"]
        flags.append("--metrics=extensive")
        if self.lab.is_grpc_only:
            flags.append(f"--listen-client-http-urls={loopback.replace(':2379', ':2382')},{self.json_url}")
        return flags

    def __str__(self) -> str:
        return self.name

    def start(self, *flags: str, state: str = "existing") -> None:
        """Start the etcd process."""
        disk = [sys.executable, "-IS", str(Path(__file__).with_name("disk.py")), f"{self.mount}.delay"]
        command = [
            *(disk if self.lab.has_cloud_disks else ()),
            *self.lab.wrapper,
            self.program,
            f"--name={self.name}",
            f"--data-dir={self.data}",
            "--logger=zap",
            *self._listeners(),
            f"--advertise-client-urls={self.url}",
            f"--listen-peer-urls={self.peer_url}",
            f"--initial-advertise-peer-urls={self.advertised_peer_url}",
            f"--initial-cluster={self.lab.initial_cluster()}",
            f"--initial-cluster-state={state}",
            *self.lab.flags,
            *flags,
        ]
        if self.lab.has_tls:
            for prefix, name in (("", self.name), ("peer-", f"{self.name}-peer")):
                command += [f"--{prefix}cert-file={PKI}/{name}.crt", f"--{prefix}key-file={PKI}/{name}.key"]
                command += [f"--{prefix}trusted-ca-file={PKI}/ca.crt", f"--{prefix}client-cert-auth"]
        self.process = self.lab.spawn(self.name, command, f"{self.name}.log")

    def delay_disk(self, delay_s: float | None) -> None:
        """Set the simulated cloud disk's fsync latency. None restores the default."""
        Path(f"{self.mount}.delay").write_text(str(delay_s or ""))

    async def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Signal the process and wait for it to exit."""
        self.process.send_signal(how)
        await asyncio.to_thread(self.process.wait)
        self.lab.note("ended", node=self.name)

    async def kill(self) -> None:
        """Kill the process with SIGKILL."""
        await self.stop(signal.SIGKILL)

    async def power_off(self) -> None:
        """Simulate a power loss: kill the process without peers seeing its connections close."""
        firewall(self.name, ["drop"], ["drop"])
        await self.kill()

    def power_on(self) -> None:
        """Undo `power_off`."""
        firewall(self.name)
        self.start()


class Lab:
    """A lab run. Output goes to `folder`, with the ground truth in `truth.jsonl`. A fault lasts for `fault_s`.

    Fault scripts set the attributes up to `probe_period_s` before calling `build`.
    """

    def __init__(self, folder: Path, http: aiohttp.ClientSession) -> None:
        self.program = find_program("etcd")
        self.wrapper: Sequence[str] = ()
        """The command that starts etcd, if it is not started directly."""
        self.flags: Sequence[str] = ()
        self.threads = 1
        self.has_ext4 = False
        self.has_cloud_disks = False
        self.has_tls = False
        self.is_grpc_only = False
        self.certificates_expire: datetime | None = None
        self.probe_period_s: float | None = PROBE_PERIOD_S
        """None for a cluster without writes."""
        self.folder = folder
        self.fault_s: float = FAULT_S
        self.http = http
        self.authority = trustme.CA()
        self.members: list[Member] = []

        self._tasks: list[asyncio.Task[object]] = []
        self._processes: list[subprocess.Popen[bytes]] = []
        self.recorders: list[subprocess.Popen[bytes]] = []
        add_bridge()
        add_host(MONITOR)
        PKI.mkdir()
        self.authority.cert_pem.write_to_path(PKI / "ca.crt")
        issue(self.authority, "client", address_of(MONITOR))
        self.tls = ssl.create_default_context(cafile=PKI / "ca.crt")
        self.tls.load_cert_chain(PKI / "client.crt", PKI / "client.key")

    # The truth

    def note(self, kind: str, **fields: object) -> None:
        """Append an entry to the ground truth log."""
        with (self.folder / "truth.jsonl").open("a") as file:
            print(json.dumps({"t": time.time(), "kind": kind, **fields}), file=file)

    def begin(self, text: str, blamed: Iterable[Member] = (), involved: Iterable[Member] = ()) -> None:
        """Log the fault's start. A correct diagnosis names all of `blamed`, and no others except `involved`."""
        self._mark(text, "fault", blamed, involved)

    def step(self, text: str, involved: Iterable[Member] = ()) -> None:
        """Log another change, before or after `begin`, that leaves the cluster unhealthy."""
        self._mark(text, "step", (), involved)

    async def repaired(self, text: str) -> None:
        """Log the fault's end, and let the cluster recover."""
        self._mark(text, "repair", (), ())
        await asyncio.sleep(AFTER_S)

    def _mark(self, text: str, phase: str, blamed: Iterable[Member], involved: Iterable[Member]) -> None:
        self.note("mark", text=text, phase=phase, blamed=[*map(str, blamed)], involved=[*map(str, involved)])

    # Processes

    def spawn(self, host: str, command: Sequence[object], log: str) -> subprocess.Popen[bytes]:
        """Start a process on a host. Its output is appended to the file `log`."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(PRIVATE), "GOMAXPROCS": str(self.threads)}
        arguments = ["ip", "netns", "exec", host, *map(str, command)]
        with (self.folder / log).open("a") as out:
            process = subprocess.Popen(arguments, stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=environment)
        self._processes.append(process)
        return process

    def background(self, coroutine: Coroutine[Any, Any, object]) -> asyncio.Task[object]:
        """Run a coroutine in the background until the lab run ends."""
        self._tasks.append(asyncio.create_task(coroutine))
        return self._tasks[-1]

    def initial_cluster(self) -> str:
        """Return the value of etcd's `--initial-cluster`."""
        return ",".join(f"{member}={member.advertised_peer_url}" for member in self.members)

    async def build(self, size: int = 3) -> None:
        """Start Prometheus, the probe and the members, creating the members unless the fault script already has."""
        self.members = self.members or [Member(self, number) for number in range(1, size + 1)]
        for member in self.members:
            member.start(state="new")
        if has_prometheus():
            self._start_prometheus()
        for member in self.members:
            await self.wait_for_writes(member)
        self.note("probe", period_s=self.probe_period_s)
        if self.probe_period_s is not None:
            self.background(self._probe(self.probe_period_s))

    async def watch(self, calm_s: float = CALM_S) -> list[Member]:
        """Start the monitor with one address and let it observe a healthy cluster. Return the members, leader first."""
        name = ".config/helios-desktop/settings.toml"
        settings = f"[alerts]\ncommand = \"tee -a '{self.folder}/alerts.json'\"\n"
        (PRIVATE / name).parent.mkdir(parents=True)
        (PRIVATE / name).write_text(settings)
        recorder = self._record(self.members[0], "product", "--notify")
        while "connected; recording" not in (self.folder / "product.log").read_text():
            if recorder.poll() is not None:
                raise RuntimeError("the product has ended before the fault: see product.log")
            await asyncio.sleep(0.2)
        await asyncio.sleep(calm_s)
        leader = await self.leader()
        return [leader, *(member for member in self.members if member is not leader)]

    def watch_late(self, member: Member) -> None:
        """Start a second monitor during the fault, as someone who was paged would."""

        async def start() -> None:
            await asyncio.sleep(self.fault_s / 3)
            self.note("late")
            self._record(member, "late")

        self.background(start())

    async def hold(self, late: Member) -> None:
        """Start the late monitor with the address of `late`, and wait for the fault's duration."""
        self.watch_late(late)
        await asyncio.sleep(self.fault_s)

    async def hold_and_heal(self, late: Member) -> None:
        """Call `hold`, then repair the network."""
        await self.hold(late)
        for host in (*map(str, self.members), MONITOR):
            firewall(host)
        await self.repaired("the network is healthy again")

    def _record(self, member: Member, name: str, *options: str) -> subprocess.Popen[bytes]:
        slowdown = os.environ.get(SLOWDOWN_VARIABLE)
        program = ["tests.tools.lab.slowed", slowdown] if slowdown else ["helios_desktop"]
        command = [sys.executable, "-m", *program, "record", f"--out={self.folder}/{name}.helios", *options]
        command.append(f"etcd://{member.ip}:2379")
        if self.has_tls:
            command += [f"--cacert={PKI}/ca.crt", f"--cert={PKI}/client.crt", f"--key={PKI}/client.key"]
        self.recorders.append(self.spawn(MONITOR, command, f"{name}.log"))
        return self.recorders[-1]

    def _start_prometheus(self) -> None:
        job = {"job_name": "etcd", "static_configs": [{"targets": [f"{member.ip}:2381" for member in self.members]}]}
        times = {"scrape_interval": "15s", "evaluation_interval": "15s"}
        rules = str(Path(os.environ["PROMETHEUS_RULES"]).resolve())
        config = PRIVATE / "prometheus.yml"
        config.write_text(json.dumps({"global": times, "rule_files": [rules], "scrape_configs": [job]}))
        command = [PROMETHEUS, f"--config.file={config}", f"--storage.tsdb.path={PRIVATE}/tsdb"]
        self.spawn(MONITOR, command, "prometheus.log")
        self.background(self._read_alerts())

    async def _read_alerts(self) -> None:
        while True:
            await asyncio.sleep(1)
            with contextlib.suppress(aiohttp.ClientError, TimeoutError, ValueError):
                async with (
                    asyncio.timeout(2),
                    self.http.get(f"http://{address_of(MONITOR)}:9090/api/v1/alerts") as response,
                ):
                    alerts = (await response.json(content_type=None))["data"]["alerts"]
                self.note("alerts", alerts=sorted({(alert["labels"]["alertname"], alert["state"]) for alert in alerts}))

    async def close(self) -> None:
        """Stop all processes, and re-raise any exception from a background task."""
        self.note("end")
        for task in self._tasks:
            task.cancel()
        results = await asyncio.gather(*self._tasks, return_exceptions=True)
        for recorder in self.recorders:
            recorder.terminate()
        for recorder in self.recorders:
            await asyncio.to_thread(recorder.wait, 60)
        for process in self._processes:
            process.kill()
        for result in results:
            if isinstance(result, Exception):
                raise result

    # Clients

    async def call(self, member: Member, path: str, body: Json, timeout_s: float = PROBE_TIMEOUT_S) -> Json:
        """Call a member and return its response, which contains `message` on failure."""
        # With TLS each call is a new client, so that the probe notices an expired certificate.
        headers = {"Connection": "close"} if self.has_tls else {}
        try:
            request = self.http.post(f"{member.json_url}/v3/{path}", json=body, ssl=self.tls, headers=headers)
            async with asyncio.timeout(timeout_s), request as response:
                result: Json | None = await response.json(content_type=None)
                return {"message": "empty response"} if result is None else result
        except (aiohttp.ClientError, OSError, ValueError) as error:
            return {"message": type(error).__name__}

    async def order(self, member: Member, path: str, body: Json, timeout_s: float = PROBE_TIMEOUT_S) -> Json:
        """Make a call that the fault depends on. Raises `RuntimeError` if it fails."""
        response = await self.call(member, path, body, timeout_s)
        if "message" in response:
            raise RuntimeError(f"{path} failed on {member}: {response['message']}")
        return response

    async def put(self, member: Member, key: str, value: bytes = b"x", timeout_s: float = PROBE_TIMEOUT_S) -> Json:
        """Write a key, and return the response like `call`."""
        return await self.call(member, "kv/put", {"key": b64(key), "value": b64(value)}, timeout_s)

    async def probe(self, member: Member, timeout_s: float = PROBE_TIMEOUT_S) -> bool:
        """Attempt a write, log it as ground truth, and return whether it succeeded."""
        began = time.time()
        error = "no response before the end"
        try:
            error = (await self.put(member, f"probe/{member}", timeout_s=timeout_s)).get("message", "")
        finally:
            self.note("write", began=began, node=member.name, error=error)
        return not error

    async def _probe(self, period_s: float) -> None:
        async with asyncio.TaskGroup() as group:
            while True:
                for member in self.members:
                    if member.is_probed:
                        group.create_task(self.probe(member))
                await asyncio.sleep(period_s)

    async def load(
        self, per_s: float, size: int, seconds: float, through: Member | None = None, timeout_s: float = PROBE_TIMEOUT_S
    ) -> None:
        """Write values of `size` bytes, whether or not earlier writes have returned; by default through all members."""
        began = time.monotonic()
        async with asyncio.TaskGroup() as group:
            for number in range(int(per_s * seconds)):
                member = through or self.members[number % len(self.members)]
                group.create_task(self.put(member, f"load/{number % 500}", os.urandom(size), timeout_s))
                await asyncio.sleep(max(0, began + number / per_s - time.monotonic()))

    async def wait_for_writes(self, member: Member) -> None:
        """Wait until a member accepts writes, and store its ID. Raise `RuntimeError` on timeout."""
        for _ in range(120):
            response = await self.put(member, "ready", timeout_s=2)
            if "header" in response:
                member.id = response["header"]["member_id"]
                return
            await asyncio.sleep(0.5)
        raise RuntimeError(f"{member} takes no writes: {response}")

    async def leader(self) -> Member:
        """Return the member that reports itself as leader. Raise `RuntimeError` if there is none."""
        for _ in range(60):
            for member in self.members:
                if (await self.call(member, "maintenance/status", {}, 1)).get("leader") == member.id:
                    return member
            await asyncio.sleep(0.5)
        raise RuntimeError("there is no leader")
