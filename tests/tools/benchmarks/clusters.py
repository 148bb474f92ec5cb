"""Benchmark `helios-gateway` with one and with a hundred etcd clusters, and check isolation between clusters.

300 etcd processes do not fit on one machine. So one real cluster is saved under many names. The gateway shares nothing
between names: each has its own connections, TLS contexts, state, journal and alerts.
"""

import asyncio
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import Final

from aiohttp import ClientError, ClientSession, web
from aiohttp.test_utils import TestServer

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import MAX_SLOWDOWN
from helios_desktop.etcd.live.responses import METRICS
from helios_system.tasks import in_background
from tests.support.etcd.cluster import HOSTS, Cluster, EtcdError, create_certificates, free_port
from tests.support.etcd.metrics_cache import cached_metrics
from tests.support.programs import find_server
from tests.support.waiting import until
from tests.tools.benchmarks.day import WRITES_PER_S
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import ROOT, cpu_s, output, resident_mib

PROMETHEUS: Final = find_server("prometheus", "prometheus")
SECONDS: Final = 30
MANY: Final = int(os.environ.get("HELIOS_BENCH_CLUSTERS", "100"))

_POLLS_PER_S: Final = 4.5
"""Polls per second for three members: status every second and metrics every 2 s."""
_FIRST_OBSERVATIONS: Final = 24
"""Number of observations after which a three-member cluster is fully connected."""
_Profile = Mapping[str, object]


@dataclass(frozen=True)
class _Recording:
    """A running gateway."""

    pid: int
    journals: Path

    def observations(self, name: str = "calm") -> list[int]:
        """Return the number of observations in the journal of each cluster whose name contains `name`."""
        counts = []
        for path in self.journals.glob(f"*{name}*.journal"):
            with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as journal:
                is_created = journal.execute("SELECT 1 FROM sqlite_schema WHERE name = 'chunk'").fetchone()
                select = "SELECT coalesce(max(last_seq), 0) FROM chunk" if is_created else "SELECT 0"
                counts.append(journal.execute(select).fetchone()[0])
        return counts

    def has_metrics(self, name: str = "calm") -> bool:
        """Return whether the metrics of any cluster whose name contains `name` were recorded."""
        for path in self.journals.glob(f"*{name}*.journal"):
            with JournalReader(path) as reader, reader.snapshot():
                if any(observation.source == METRICS for _seq, observation in reader.observations()):
                    return True
        return False


@asynccontextmanager
async def _process(*command: str, **options: object) -> AsyncIterator[asyncio.subprocess.Process]:
    process = await asyncio.create_subprocess_exec(*command, cwd=ROOT, **options)
    try:
        yield process
    finally:
        if process.returncode is None:
            process.kill()
        await process.communicate()


@asynccontextmanager
async def _etcd(folder: Path, *, caches_metrics: bool = False) -> AsyncIterator[tuple[Cluster, _Profile]]:
    """Run three members with client certificates under write load, and yield the cluster and its profile.

    Set `caches_metrics` when running many monitors, whose scrapes would otherwise make etcd compete with them for CPU.
    """
    files = create_certificates(folder)
    cluster = Cluster(folder, certificates=files)
    for member, host in zip(cluster.members.values(), HOSTS, strict=True):
        member.host = host

    async def write() -> None:
        while True:
            with suppress(EtcdError, ClientError):  # a busy machine can cause an election
                await cluster.call("kv/put", {"key": "YQ==", "value": "YQ=="}, leader)
            await asyncio.sleep(1 / WRITES_PER_S)

    try:
        await cluster.start(has_proxies=False)  # they would share this loop, whose pauses would be faults
        leader = await cluster.wait_for_leader()
        profile = {"ca_file": str(files.ca), "cert_file": str(files.client), "key_file": str(files.client_key)}
        async with in_background(write(), "writes"), cached_metrics(cluster.members.values(), files) as port:
            cache = {"metrics_port": port} if caches_metrics else {}
            yield cluster, {"addresses": [f"etcd://{leader.host}:{leader.port}"], **profile, **cache}
    finally:
        await cluster.close()


def _configure(config: Path, profiles: Mapping[str, _Profile], webhook: str) -> None:
    config.mkdir()
    (config / "settings.toml").write_text(f'[alerts]\nwebhook = "{webhook}"\n' if webhook else "")
    lines = []
    for name, profile in profiles.items():
        lines.append(f"[profiles.{name}]")
        lines += (f"{key} = {json.dumps(value)}" for key, value in {"name": name, **profile}.items())
    (config / "profiles.toml").write_text("\n".join(lines))
    (config / "password").write_text("a long password")


@asynccontextmanager
async def _gateway(profiles: Mapping[str, _Profile], webhook: str = "") -> AsyncIterator[_Recording]:
    """Run a gateway for these profiles, and yield it once it is recording every cluster."""
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "helios-desktop")
        _configure(config, profiles, webhook)
        environment = os.environ | {"XDG_DATA_HOME": folder, "XDG_CONFIG_HOME": folder}
        gateway = (sys.executable, "-m", "helios_desktop.service")
        account = ("user", "add", "ada", "--role=admin", f"--password-file={config / 'password'}")
        async with _process(*gateway, *account, env=environment, stdout=subprocess.DEVNULL) as adding:
            await adding.wait()
        sources = [f"--cluster={name}" for name in profiles]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        async with _process(*gateway, "--port=0", *sources, env=environment, **quiet) as process:
            recording = _Recording(process.pid, config / "journals")
            while min(await asyncio.to_thread(recording.observations), default=0) < _FIRST_OBSERVATIONS:
                assert process.returncode is None, "the gateway has ended"
                await asyncio.sleep(0.5)
            yield recording


def _calm(profile: _Profile, count: int) -> dict[str, _Profile]:
    return {f"calm-{number}": profile for number in range(count)}


async def _per_cent_of_a_core(pids: Sequence[int], seconds: float) -> list[float]:
    before = [cpu_s(pid) for pid in pids]
    since_s = time.monotonic()
    await asyncio.sleep(seconds)
    return [100 * (cpu_s(pid) - spent) / (time.monotonic() - since_s) for pid, spent in zip(pids, before, strict=True)]


@asynccontextmanager
async def _polling(gateway: _Recording, clusters: int, share: float) -> AsyncIterator[None]:
    """Assert that the gateway makes at least this share of each cluster's polls during a long enough block."""
    before = await asyncio.to_thread(gateway.observations)
    since_s = time.monotonic()
    yield
    # The journal also has a tick per second, and is written a little later.
    least = (1 + share * _POLLS_PER_S) * (time.monotonic() - since_s - 3)
    counts = [new - old for new, old in zip(await asyncio.to_thread(gateway.observations), before, strict=True)]
    assert len(counts) == clusters
    assert min(counts) >= least, counts
    await until(lambda: asyncio.to_thread(gateway.has_metrics))


async def _scrapes(address: str) -> int:
    """Return the number of successful scrapes that Prometheus has stored."""
    query = {"query": "sum(sum_over_time(up[1h])) or vector(0)"}
    async with ClientSession() as http, http.get(f"http://{address}/api/v1/query", params=query) as response:
        return int((await response.json())["data"]["result"][0]["value"][1])


async def _one(folder: Path, *, is_tiny: bool) -> list[Figure]:
    async with _etcd(folder) as (cluster, profile):
        job = {
            "job_name": "etcd",
            "scheme": "https",
            "tls_config": {key: value for key, value in profile.items() if key.endswith("_file")},
            "static_configs": [{"targets": [f"{member.host}:{member.port}" for member in cluster.members.values()]}],
        }
        config = folder / "prometheus.yml"
        config.write_text(json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": [job]}))
        options = (f"--config.file={config}", f"--storage.tsdb.path={folder / 'tsdb'}")
        address = f"127.0.0.1:{free_port()}"
        async with (
            _process(PROMETHEUS, *options, f"--web.listen-address={address}", stderr=subprocess.DEVNULL) as prometheus,
            _gateway(_calm(profile, 1)) as gateway,
        ):
            await asyncio.sleep(0 if is_tiny else 5)  # Prometheus finds its targets after 5 s
            async with _polling(gateway, 1, share=0.9):
                gateway_cpu, prometheus_cpu = await _per_cent_of_a_core(
                    [gateway.pid, prometheus.pid], 1 if is_tiny else SECONDS
                )
            memory = Peer("Prometheus", resident_mib(prometheus.pid))
            assert is_tiny or await _scrapes(address) >= 0.9 * len(cluster.members) * SECONDS
            return [
                Figure(
                    "Recorder with one etcd cluster: CPU",
                    gateway_cpu,
                    "% of a core",
                    most=2,
                    peer=Peer("Prometheus", prometheus_cpu or 0.01),
                ),
                Figure(
                    "Recorder with one etcd cluster: memory", resident_mib(gateway.pid), "MiB", most=1.5, peer=memory
                ),
            ]


async def _many(folder: Path, *, is_tiny: bool) -> list[Figure]:
    count, seconds = (2, 1) if is_tiny else (MANY, SECONDS)
    async with _etcd(folder, caches_metrics=True) as (_cluster, profile), _gateway(_calm(profile, count)) as gateway:
        await asyncio.sleep(seconds)  # until the recorder has found its pace
        async with _polling(gateway, count, share=1 / MAX_SLOWDOWN):
            (gateway_cpu,) = await _per_cent_of_a_core([gateway.pid], seconds)
        memory_mib = resident_mib(gateway.pid)
    growth_mib = float(output("clusters_memory", "0.02" if is_tiny else "0.5"))
    return [
        Figure(f"Recorder with {count} etcd clusters: CPU", gateway_cpu, "% of a core"),
        Figure(f"Recorder with {count} etcd clusters: memory", memory_mib + count * growth_mib, "MiB", most=500),
    ]


@asynccontextmanager
async def _hostile(attack: str, members: int) -> AsyncIterator[_Profile]:
    """Run a malicious server that poses as `members` members and attacks immediately."""
    command = (sys.executable, "-m", "tests.tools.hostile_etcd", "--serve", f"--members={members}", attack)
    async with _process(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        assert server.stdin is not None
        assert server.stdout is not None
        port = int(await server.stdout.readline())
        server.stdin.write(b"\n")
        yield {"addresses": [f"etcd://127.0.0.1:{port}"]}
        server.stdin.close()
        assert int(await server.stdout.readline()), f"no request met the attack {attack}"


async def _isolation(folder: Path, *, is_tiny: bool) -> list[Figure]:
    count, members = (1, 1) if is_tiny else (10, 17)
    arrived_s: dict[str, dict[str, float]] = {"alone": {}, "troubled": {}}

    async def receive(request: web.Request) -> web.Response:
        alert = await request.json()
        if alert["cluster"].startswith("calm") and not follower.is_running:
            arrived_s[request.match_info["gateway"]].setdefault(alert["cluster"], time.monotonic())
        return web.Response()

    app = web.Application()
    app.router.add_post("/{gateway}", receive)
    async with _etcd(folder) as (cluster, profile), AsyncExitStack() as stack:
        leader = await cluster.wait_for_leader()
        follower = next(member for member in cluster.members.values() if member is not leader)
        webhook = await stack.enter_async_context(TestServer(app, host="127.0.0.1"))
        stable_profiles = _calm(profile, count)
        faulty_profiles = {
            "hanging": await stack.enter_async_context(_hostile("trickle", 1)),
            "flooding": await stack.enter_async_context(_hostile("largest metrics", members)),
        }
        _alone, troubled = await asyncio.gather(
            stack.enter_async_context(_gateway(stable_profiles, str(webhook.make_url("/alone")))),
            stack.enter_async_context(_gateway(stable_profiles | faulty_profiles, str(webhook.make_url("/troubled")))),
        )
        await asyncio.sleep(0 if is_tiny else 10)  # until the flood comes from all members
        fault_s = time.monotonic()
        follower.kill()
        await until(lambda: all(len(times) == count for times in arrived_s.values()))
        (flood_count,) = await asyncio.to_thread(troubled.observations, "flooding")
        assert flood_count > members, "the flooding server was not polled"
        await until(lambda: asyncio.to_thread(troubled.has_metrics, "flooding"))
    baseline_s, disturbed_s = (mean(times.values()) - fault_s for times in arrived_s.values())
    measure = "Alert delay next to hostile clusters"
    return [Figure(measure, disturbed_s, "s", peer=Peer("an undisturbed recorder", baseline_s))]


def measure_one(is_tiny: bool) -> list[Figure]:
    """Measure the cost of monitoring one cluster, compared with Prometheus."""
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_one(Path(folder), is_tiny=is_tiny))


def measure_many(is_tiny: bool) -> list[Figure]:
    """Return the cost of many clusters."""
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_many(Path(folder), is_tiny=is_tiny))


def measure_isolation(is_tiny: bool) -> list[Figure]:
    """Compare the alert latency of two gateways, one of which also monitors faulty clusters."""
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_isolation(Path(folder), is_tiny=is_tiny))
