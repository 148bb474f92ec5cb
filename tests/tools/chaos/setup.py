"""Run real etcd clusters, gateways and NATS, and inject faults into them. Requires a private mount namespace."""

import asyncio
import contextlib
import itertools
import json
import math
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Final

import aiohttp

from helios_desktop.core.journal.errors import DamagedError, SchemaError
from tests.support.etcd.cluster import Cluster, free_port
from tests.support.nats.processes import NatsServer, ServerProcess, create_accounts
from tests.support.nats.shares import distribution_errors, open_metrics, read_share
from tests.tools.chaos.plan import JOIN, TOTAL_FAULT, ClusterPlan, Moment, RecorderFault, Wave
from tests.tools.chaos.receiver import WEBHOOK_FAULTS, ClusterFault, Receiver, Verdict, failing_periods, judge
from tests.tools.chaos.unwatched import CLOCK_ERROR_HOURS, MAX_UNWATCHED_S, Period, longest_unwatched_s, response_times

OBSERVED_S: Final = 30.0
"""An alert is expected once a fault has lasted this long since the last disruption of a gateway, NATS or a clock."""
PATIENCE_S: Final = 210.0
"""Timeout for all waits. A resolution can take 90 s, its retry 45 s, and the next heartbeat another 60 s."""
_TAKE_OVER_S: Final = 25.0
"""Time for a new gateway to acquire its leases, and for its predecessors to hand over."""
_NO_RESPONSE: Final = "no response"
_QUIET_S: Final = 6.0
_SILENT_S: Final = 2 * OBSERVED_S
"""Duration of a recurring fault if no alert arrives for it."""
_ETCD_OPTIONS: Final = ("--heartbeat-interval=200", "--election-timeout=2000", "--unsafe-no-fsync")
"""Relaxed timeouts and no fsync, because many clusters share a few cores and one disk."""


@dataclass(frozen=True)
class RoundResult:
    """The result of one fault in one cluster.

    Attributes:
        failing_s: Duration of this cluster's known delivery failures, during which heartbeats were checked.
        unwatched_s: The longest period in which no gateway recorded a response from this cluster.
    """

    gateways: int
    fault: str
    recorder: tuple[RecorderFault, ...]
    verdict: Verdict
    failing_s: float
    unwatched_s: float


class AlertingGateway(ServerProcess):
    """A gateway with its own small disk and clock. Each run uses a different URL path on the receiver."""

    def __init__(self, name: str, folder: Path, receiver: Receiver, *, forgets: bool) -> None:
        home = folder / name
        environment = {f"XDG_{kind}_HOME": str(home / kind.lower()) for kind in ("DATA", "CONFIG", "STATE")}
        super().__init__(name, folder, environment)
        self._receiver = receiver
        self._forgets = forgets
        self._runs = 0
        self.full_since_s = math.inf
        self._settings = home / "config" / "helios-desktop"
        self.disk = home / "data"
        self._settings.mkdir(parents=True)
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g,mode=700", "disk", self.disk], check=True)
        (home / "clock").write_bytes(bytes(1))

    def configure(
        self, clusters: Mapping[str, Cluster], nats: Sequence[NatsServer], accounts: Path, period_s: int
    ) -> None:
        """Write the gateway's configuration and the profiles of the clusters to monitor."""
        profiles = ""
        for name, cluster in clusters.items():
            addresses = [f"etcd://127.0.0.1:{member.port}" for member in cluster.members.values()]
            profiles += f'[profiles.{name}]\nname = "{name}"\naddresses = {json.dumps(addresses)}\n'
        (self._settings / "profiles.toml").write_text(profiles, "utf-8")
        servers = ",".join(f"nats://127.0.0.1:{server.port}" for server in nats)
        shared_config = f'nats = "{servers}"\nstatus_period_s = {period_s}'
        text = f"[server]\nport = {self.port}\n[cluster]\nsources = {json.dumps(list(clusters))}\n{shared_config}\n"
        text += f'[accounts]\nfile = "{accounts}"\n{open_metrics(self._folder)}'
        (self._folder / "gateway.toml").write_text(text, "utf-8")

    def _command(self) -> Sequence[str]:
        user = ["unshare", "--map-user=1000", "--map-group=1000"]  # as a service, it is not root
        program = ["-m", "tests.tools.chaos.wrong_clock", str(self._folder / "clock")]
        return [*user, sys.executable, *program, "--config", str(self._folder / "gateway.toml")]

    @property
    def sender(self) -> str:
        """The name of the current run."""
        return f"{self.name}-run{self._runs}"

    def start(self) -> None:
        """Start the gateway."""
        self._runs += 1
        ports = {"webhook": self._receiver.port, "heartbeat": self._receiver.heartbeat_port}
        lines = "".join(f'{key} = "http://127.0.0.1:{port}/{self.sender}"\n' for key, port in ports.items())
        (self._settings / "settings.toml").write_text(f"[alerts]\n{lines}", "utf-8")
        if self._forgets:
            for path in self.disk.glob("**/alerts/*.json"):
                path.unlink()
        super().start()

    def set_clock(self, hours: int) -> None:
        """Offset the gateway's wall clock from the real time."""
        with (self._folder / "clock").open("r+b") as file:
            file.write(hours.to_bytes(1, signed=True))

    def resize_disk(self, *, is_full: bool) -> None:
        """Shrink the disk to its used size, or restore it. Shrinking fails if a file grows concurrently."""
        self.full_since_s = min(self.full_since_s, time.monotonic()) if is_full else math.inf
        size = shutil.disk_usage(self.disk).used if is_full else "4g"
        command = ["mount", "--options-mode=ignore", "-o", f"remount,size={size}", str(self.disk)]
        subprocess.run(command, check=not is_full, capture_output=True)

    async def readiness(self) -> str:
        """Return why the gateway is not ready, or "" if it is ready."""
        try:
            async with (
                asyncio.timeout(PATIENCE_S),
                aiohttp.request("GET", f"http://127.0.0.1:{self.port}/readyz") as response,
            ):
                return "" if response.ok else await response.text()
        except aiohttp.ClientError, OSError:
            return _NO_RESPONSE


async def _within_patience(holds: Callable[[], Awaitable[bool]]) -> bool:
    deadline_s = time.monotonic() + PATIENCE_S
    while not await holds():
        if time.monotonic() > deadline_s:
            return False
        await asyncio.sleep(0.5)
    return True


def _nats_servers(folder: Path, count: int) -> list[NatsServer]:
    """Return servers that form one cluster when they are started."""
    servers = []
    ports = [free_port() for _number in range(count)]
    for number, port in enumerate(ports, 1):
        (folder / f"nats{number}").mkdir()
        servers.append(server := NatsServer(folder / f"nats{number}"))
        server.name = f"nats{number}"
        if routes := [f"nats://127.0.0.1:{other}" for other in ports if other != port]:
            cluster = f'name: "chaos", listen: "127.0.0.1:{port}", routes: {json.dumps(routes)}'
            server.configure(f'server_name: "{server.name}"\ncluster {{ {cluster} }}\n')
    return servers


class ChaosSetup:
    """Runs waves of faults.

    Args:
        forgets: Delete the notification logs before each gateway start, which must cause rounds to fail.
    """

    def __init__(self, folder: Path, waves: Sequence[Wave], gateways: int, period_s: int, *, forgets: bool) -> None:
        self._folder = folder
        self._waves = waves
        self._size = gateways
        self._period_s = period_s
        self._forgets = forgets
        parts = {fault.kind.split()[0] for wave in waves for fault in wave.recorder}
        self._receiver = Receiver(free_port(), free_port())
        self._nats = _nats_servers(folder, 3 if gateways > 1 else int("nats" in parts))
        self._nats_in_turn = itertools.cycle(self._nats)
        self._clusters = {
            f"c{number}": Cluster(folder / f"c{number}", options=_ETCD_OPTIONS)
            for number in range(1, len(waves[0].clusters) + 1)
        }
        self._gateways: list[AlertingGateway] = []
        self._departed: list[AlertingGateway] = []
        self._excused: list[Period] = []
        """Periods in which no journal can contain responses."""
        self._touched_s = 0.0
        self._have_joined = asyncio.Event()
        self._timeline: list[tuple[float, str]] = []

    async def run(self) -> list[RoundResult]:
        """Run all waves, and return the result of each round. Raises `TimeoutError` if a server does not start."""
        try:
            await self._start()
            wave_runs = [(wave, time.monotonic(), *await self._play(wave)) for wave in self._waves]
            over_s = time.monotonic()
        finally:
            self._write_timeline()
            for process in (*self._gateways, *self._nats):
                process.kill()
            await asyncio.gather(*(cluster.close() for cluster in self._clusters.values()))
            for gateway in (*self._gateways, *self._departed):
                shutil.copytree(gateway.disk, gateway.disk.with_name("last-data"))  # it vanishes with the namespace
        ends_s = [*(began_s for _wave, began_s, _faults, _errors in wave_runs[1:]), over_s]
        responses_s = {name: self._responses_s(name) for name in self._clusters}
        return [
            self._result(wave, fault, (began_s, end_s), errors, responses_s[fault.cluster])
            for (wave, began_s, faults, errors), end_s in zip(wave_runs, ends_s, strict=True)
            for fault in faults
        ]

    def _responses_s(self, cluster: str) -> list[float]:
        times_s: list[float] = []
        for journal in self._folder.glob(f"gateway*/last-data/**/profile-{cluster}[.-]*journal"):
            try:
                times_s.extend(response_times(journal, time.time(), time.monotonic()))
            except (DamagedError, SchemaError, sqlite3.Error, OSError) as error:  # killed while it was created
                self._note(f"{journal} is no evidence: {error}")
        return times_s

    def _join(self) -> AlertingGateway:
        name = f"gateway{len(self._gateways) + len(self._departed) + 1}"
        gateway = AlertingGateway(name, self._folder, self._receiver, forgets=self._forgets)
        gateway.configure(self._clusters, self._nats, self._folder / "accounts.sqlite", self._period_s)
        gateway.start()
        self._gateways.append(gateway)
        self._note(f"{name} joins")
        return gateway

    async def _leave(self, gateway: AlertingGateway) -> None:
        await _end([gateway], signal.SIGTERM)
        self._gateways.remove(gateway)
        self._departed.append(gateway)
        self._note(f"{gateway.name} has left")

    async def _start(self) -> None:
        await self._receiver.start()
        for server in self._nats:
            server.start()
        for name in self._clusters:
            (self._folder / name).mkdir()
        async with asyncio.timeout(PATIENCE_S):
            await asyncio.gather(*(cluster.start(has_proxies=False) for cluster in self._clusters.values()))
        create_accounts(self._folder / "accounts.sqlite")
        for _number in range(self._size):
            self._join()
        if errors := await self._settle():
            raise TimeoutError("\n".join(["The set-up did not become calm. Is the machine overloaded?", *errors]))

    async def _play(self, wave: Wave) -> tuple[list[ClusterFault], list[str]]:
        """Run a wave, and return its cluster faults and any gateway problems that remain afterwards."""
        moments = {moment: asyncio.Event() for moment in Moment}
        shares = {gateway: await read_share(gateway.port) for gateway in self._gateways}
        holder = max(shares, key=lambda gateway: len(share.alerting) if (share := shares[gateway]) else 0)
        async with asyncio.TaskGroup() as group:
            for disturbance in wave.recorder:
                group.create_task(self._disturb(disturbance, holder, moments))
            moments[Moment.CALM].set()
            faults = await asyncio.gather(*map(self._break, self._clusters, wave.clusters, strict=True))
            moments[Moment.BROKEN].set()
            await self._wait_until_noticed(faults)
            moments[Moment.NOTICED].set()
            if any(disturbance.kind == JOIN for disturbance in wave.recorder):
                await self._have_joined.wait()
                self._have_joined.clear()
            await asyncio.gather(*map(self._repair, faults, wave.clusters, strict=True))
            moments[Moment.REPAIRED].set()
        # A heartbeat takes a minute, so only the last wave waits for it.
        return faults, await self._settle(faults, needs_heartbeats=wave is self._waves[-1])

    async def _break(self, name: str, plan: ClusterPlan) -> ClusterFault:
        await asyncio.sleep(plan.begin_s)
        cluster = self._clusters[name]
        leader = await asyncio.wait_for(cluster.wait_for_leader(), PATIENCE_S)
        followers = [member for member in cluster.members.values() if member is not leader]
        if "leader" in plan.kind:
            victims = [leader]
        elif plan.kind == TOTAL_FAULT:
            victims = [leader, *followers]
        else:
            victims = []
        if "follower" in plan.kind:
            victims += followers if "both" in plan.kind else [followers[plan.follower]]
        return self._hit(name, plan.kind, [member.name for member in victims])

    def _hit(self, name: str, kind: str, members: Sequence[str]) -> ClusterFault:
        fault = ClusterFault(name, kind, members, time.monotonic())
        self._note(f"{name}: {kind}: {', '.join(members)}")
        for member in map(self._clusters[name].members.__getitem__, members):
            (member.kill if kind.startswith("kill") else member.freeze)()
        return fault

    async def _wait_until_noticed(self, faults: Sequence[ClusterFault]) -> None:
        broken_s = time.monotonic()

        async def is_noticed() -> bool:
            # A broken webhook does not see all attempts. The alerts must still arrive, long after the repair.
            if self._receiver.fault and time.monotonic() > max(broken_s, self._touched_s) + OBSERVED_S:
                return True
            earlier = {
                arrival.id for arrival in self._receiver.arrivals if arrival.at_s < min(f.began_s for f in faults)
            }
            new = [arrival for arrival in self._receiver.arrivals if arrival.id not in earlier]
            return all(any(arrival.announces(fault) for arrival in new) for fault in faults)

        await _within_patience(is_noticed)

    async def _repair(self, fault: ClusterFault, plan: ClusterPlan) -> None:
        await asyncio.sleep(plan.repair_s)
        fault.repaired_s = time.monotonic()
        self._note(f"{fault.cluster}: repair")
        await asyncio.wait_for(self._clusters[fault.cluster].repair(), PATIENCE_S)
        if plan.relapse_s is not None:
            await asyncio.sleep(plan.relapse_s)
            fault.relapse = relapse = self._hit(fault.cluster, fault.kind, fault.members)

            async def is_announced() -> bool:
                return relapse.is_announced(self._receiver.arrivals) or time.monotonic() > relapse.began_s + _SILENT_S

            await _within_patience(is_announced)
            await self._repair(relapse, replace(plan, relapse_s=None))

    async def _settle(self, faults: Sequence[ClusterFault] = (), *, needs_heartbeats: bool = False) -> list[str]:
        """Wait until all alerts are delivered and resolved, the gateways are ready, and the clusters are distributed.

        Return any remaining problems.
        """
        busy_s = time.monotonic()

        async def problems() -> list[str]:
            beating = {sender for sender, _at_s in self._receiver.heartbeats}
            gateways = self._gateways
            current_problems = [
                f"{gateway.name} is not ready: {why}" for gateway in gateways if (why := await gateway.readiness())
            ]
            if needs_heartbeats:
                current_problems += [
                    f"no heartbeat from {gateway.sender}" for gateway in gateways if gateway.sender not in beating
                ]
            return current_problems or distribution_errors(
                self._clusters, [await read_share(gateway.port) for gateway in gateways]
            )

        async def is_settled() -> bool:
            nonlocal busy_s
            arrivals = self._receiver.arrivals
            deliveries = [arrival for arrival in arrivals if arrival.is_delivered]
            is_open = {arrival.id for arrival in arrivals} - {
                arrival.id for arrival in deliveries if arrival.status == "resolved"
            }
            is_missing = not all(any(arrival.announces(fault) for arrival in deliveries) for fault in faults)
            if is_open or is_missing:
                busy_s = time.monotonic()
            return (
                time.monotonic() > max([busy_s, *(arrival.at_s for arrival in arrivals)]) + _QUIET_S
                and not await problems()
            )

        errors = [] if await _within_patience(is_settled) else await problems()
        self._note("calm")
        return errors

    async def _disturb(
        self, fault: RecorderFault, holder: AlertingGateway, moments: Mapping[Moment, asyncio.Event]
    ) -> None:
        others = [gateway for gateway in self._gateways if gateway is not holder]
        targets = {"holder": [holder], "another": others[:1], "one": [], "all": [holder, *others]}[fault.target]
        await moments[fault.begin].wait()
        await asyncio.sleep(fault.begin_s)
        self._note(f"begin of {fault}: {', '.join(gateway.name for gateway in targets)}")
        is_touching = fault.kind not in WEBHOOK_FAULTS
        async with self._broken(fault, targets):
            if is_touching:
                self._touched_s = time.monotonic()
            await moments[fault.end].wait()
            await asyncio.sleep(fault.end_s)
        if is_touching:
            self._touched_s = time.monotonic()
        self._note(f"end of {fault.kind}")

    @contextlib.asynccontextmanager
    async def _broken(self, fault: RecorderFault, gateways: Sequence[AlertingGateway]) -> AsyncIterator[None]:
        kind = fault.kind
        match kind.split(maxsplit=1)[0]:
            case "webhook":
                await self._receiver.set_fault(kind)
                yield
                await self._receiver.set_fault("")
            case "disk":
                filling = asyncio.create_task(_keep_full(gateways))
                yield
                filling.cancel()
                for gateway in gateways:
                    gateway.resize_disk(is_full=False)
            case "clock":
                for gateway in gateways:
                    gateway.set_clock(CLOCK_ERROR_HOURS if kind == "clock ahead" else -CLOCK_ERROR_HOURS)
                yield
                for gateway in gateways:
                    gateway.set_clock(0)
            case "nats":
                async with self._broken_nats(kind, self._nats if fault.target == "all" else [next(self._nats_in_turn)]):
                    yield
            case _:
                async with self._broken_gateways(kind, gateways):
                    yield

    @contextlib.asynccontextmanager
    async def _broken_nats(self, kind: str, servers: Sequence[NatsServer]) -> AsyncIterator[None]:
        self._note(f"{kind}: {', '.join(server.name for server in servers)}")
        async with _out_of_service(servers, kind):
            if kind == "nats wiped":
                for server in servers:
                    server.wipe()
            elif kind == "nats down at a start":
                async with self._broken_gateways("gateway restarted", self._gateways):
                    pass
            yield

    @contextlib.asynccontextmanager
    async def _broken_gateways(self, kind: str, gateways: Sequence[AlertingGateway]) -> AsyncIterator[None]:
        if kind == "gateway added":
            new_gateway = self._join()
            await _wait_until_listening([new_gateway])
            yield
            await self._leave(new_gateway)
        elif kind == JOIN:
            new_gateways = [
                self._join(),
                self._join(),
            ]  # so that some clusters keep no watcher that saw the fault begin
            for gateway in new_gateways:
                await _wait_until_listening([gateway])
            await asyncio.sleep(_TAKE_OVER_S)
            self._have_joined.set()
            yield
            for gateway in new_gateways:
                await self._leave(gateway)
        elif kind == "gateway replaced":
            await self._leave(gateways[0])
            yield
            self._join()
        else:
            # A gateway that ends while its disk is full loses the evidence that it has watched.
            began_s = min(time.monotonic(), max(gateway.full_since_s for gateway in gateways))
            async with _out_of_service(gateways, kind):
                yield
            if len(gateways) == len(self._gateways):
                await _wait_until_listening(gateways)
                self._excused.append((began_s, time.monotonic()))

    def _result(
        self, wave: Wave, fault: ClusterFault, period: Period, errors: list[str], responses_s: Sequence[float]
    ) -> RoundResult:
        began_s, end_s = period
        everything = [arrival for arrival in self._receiver.arrivals if arrival.cluster == fault.cluster]
        first_s = {arrival.id: arrival.at_s for arrival in reversed(everything)}
        arrivals = [arrival for arrival in everything if began_s <= first_s[arrival.id] < end_s]
        verdict = judge(fault, arrivals)
        periods = list(failing_periods(arrivals))
        verdict.errors.extend(errors)
        verdict.errors.extend(
            f"a heartbeat from {sender}, which could not deliver"
            for sender, at_s in self._receiver.heartbeats
            if any(sender == failing and from_s < at_s < to_s for failing, from_s, to_s in periods)
        )
        failing_s = sum(to_s - from_s for _sender, from_s, to_s in periods)
        excused_periods = [*self._excused, (fault.began_s, end_s)] if fault.kind == TOTAL_FAULT else self._excused
        unwatched_s = longest_unwatched_s(responses_s, period, excused_periods)
        if unwatched_s > MAX_UNWATCHED_S:
            verdict.errors.append(f"unwatched for {unwatched_s:.1f} s")
        return RoundResult(self._size, f"{fault.cluster}: {fault.kind}", wave.recorder, verdict, failing_s, unwatched_s)

    def _note(self, text: str) -> None:
        self._timeline.append((time.monotonic(), text))
        self._write_timeline()

    def _write_timeline(self) -> None:
        """Write all faults and arrivals so far, in order."""
        arrivals = [
            (arrival.at_s, " ".join(map(str, list(asdict(arrival).values())[1:])))
            for arrival in self._receiver.arrivals
        ]
        heartbeats = [(at_s, f"{sender} heartbeat") for sender, at_s in self._receiver.heartbeats]
        offset_s = time.time() - time.monotonic()
        with (self._folder / "timeline").open("w", encoding="utf-8") as file:
            for at_s, text in sorted([*self._timeline, *arrivals, *heartbeats]):
                print(time.strftime("%H:%M:%S", time.gmtime(at_s + offset_s)), text, file=file)


async def _keep_full(gateways: Sequence[AlertingGateway]) -> None:
    while True:
        for gateway in gateways:
            gateway.resize_disk(is_full=True)
        await asyncio.sleep(0.5)


async def _wait_until_listening(gateways: Sequence[AlertingGateway]) -> None:
    async def is_any_listening() -> bool:
        return {await gateway.readiness() for gateway in gateways} != {_NO_RESPONSE}

    if not await _within_patience(is_any_listening):
        raise TimeoutError(f"{gateways[0].name} does not start")


async def _end(processes: Sequence[ServerProcess], number: signal.Signals) -> None:
    async def have_exited() -> bool:
        return not any(process.is_running for process in processes)

    for process in processes:
        process.send(number)
    if not await _within_patience(have_exited):
        raise TimeoutError(f"a process does not exit after {number.name}")


@contextlib.asynccontextmanager
async def _out_of_service(processes: Sequence[ServerProcess], kind: str) -> AsyncIterator[None]:
    if kind.endswith("frozen"):
        for process in processes:
            process.send(signal.SIGSTOP)
        yield
        for process in processes:
            process.send(signal.SIGCONT)
    else:
        await _end(processes, signal.SIGTERM if kind.endswith("stopped") else signal.SIGKILL)
        yield
        for process in processes:
            process.start()
