"""Real etcd clusters, gateways and NATS, and the faults that are made to them. Needs its own mount namespace."""

import asyncio
import contextlib
import json
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

import aiohttp

from tests.e2e.etcd.cluster import Cluster, free_port
from tests.e2e.nats.gateways import NatsServer, ServerProcess, create_accounts, find_holder
from tests.tools.chaos.plan import ClusterPlan, Moment, RecorderFault, Wave
from tests.tools.chaos.receiver import WEBHOOK_FAULTS, ClusterFault, Receiver, Verdict, failing_periods, judge

OBSERVED_S: Final = 30.0
"""A fault deserves an alert if it has lasted this long since a gateway, NATS or a clock was last touched."""
PATIENCE_S: Final = 210.0
"""How long to wait for anything. An end can take 90 s, its retry 45 s, and the next heartbeat another 60 s."""
_QUIET_S: Final = 6.0
_ETCD_OPTIONS: Final = ("--heartbeat-interval=200", "--election-timeout=2000", "--unsafe-no-fsync")
"""Many clusters share few cores and one disk."""


@dataclass(frozen=True)
class RoundResult:
    """One fault of one cluster.

    failing_s: how long senders provably could not deliver for this cluster, and were checked for heartbeats
    """

    gateways: int
    fault: str
    recorder: tuple[RecorderFault, ...]
    verdict: Verdict
    failing_s: float


class AlertingGateway(ServerProcess):
    """A gateway with a small disk and a clock of its own. Each of its runs has its own path at the receiver."""

    def __init__(self, name: str, folder: Path, receiver: Receiver, *, forgets: bool) -> None:
        home = folder / name
        environment = {f"XDG_{kind}_HOME": str(home / kind.lower()) for kind in ("DATA", "CONFIG", "STATE")}
        super().__init__(name, folder, environment)
        self._receiver, self._forgets, self._runs = receiver, forgets, 0
        self._settings, self.disk = home / "config" / "helios-desktop", home / "data"
        self._settings.mkdir(parents=True)
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g,mode=700", "disk", self.disk], check=True)
        (home / "clock").write_bytes(bytes(1))

    def configure(self, clusters: Mapping[str, Cluster], nats: NatsServer | None, accounts: Path) -> None:
        """Say what to observe."""
        profiles = ""
        for name, cluster in clusters.items():
            addresses = [f"etcd://127.0.0.1:{member.port}" for member in cluster.members.values()]
            profiles += f'[profiles.{name}]\nname = "{name}"\naddresses = {json.dumps(addresses)}\n'
        (self._settings / "profiles.toml").write_text(profiles, "utf-8")
        shared = "" if nats is None else f'nats = "nats://127.0.0.1:{nats.port}"'
        text = f"[server]\nport = {self.port}\n[cluster]\nsources = {json.dumps(list(clusters))}\n{shared}\n"
        text += f'[accounts]\nfile = "{accounts}"\n'
        (self._folder / "gateway.toml").write_text(text, "utf-8")

    def _command(self) -> Sequence[str]:
        user = ["unshare", "--map-user=1000", "--map-group=1000"]  # as a service, it is not root
        program = ["-m", "tests.tools.chaos.wrong_clock", str(self._folder / "clock")]
        return [*user, sys.executable, *program, "--config", str(self._folder / "gateway.toml")]

    @property
    def sender(self) -> str:
        """The name of the present run."""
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
        """Set the wall clock, relative to the right time."""
        with (self._folder / "clock").open("r+b") as file:
            file.write(hours.to_bytes(1, signed=True))

    def resize_disk(self, *, is_full: bool) -> None:
        """Shrink the disk to what is used, or give it its size back. Shrinking fails if a file grows meanwhile."""
        size = shutil.disk_usage(self.disk).used if is_full else "4g"
        command = ["mount", "--options-mode=ignore", "-o", f"remount,size={size}", str(self.disk)]
        subprocess.run(command, check=not is_full, capture_output=True)

    async def readiness(self) -> str:
        """Return why the gateway is not ready; an empty text if it is."""
        try:
            async with (
                asyncio.timeout(PATIENCE_S),
                aiohttp.request("GET", f"http://127.0.0.1:{self.port}/readyz") as response,
            ):
                return "" if response.ok else await response.text()
        except (aiohttp.ClientError, OSError):
            return "no response"


async def _within_patience(holds: Callable[[], Awaitable[bool]]) -> bool:
    deadline_s = time.monotonic() + PATIENCE_S
    while not await holds():
        if time.monotonic() > deadline_s:
            return False
        await asyncio.sleep(0.3)
    return True


class ChaosSetup:
    """Plays waves of faults.

    forgets: delete the notification logs before each start of a gateway, which must make rounds fail
    """

    def __init__(self, folder: Path, waves: Sequence[Wave], gateways: int, *, forgets: bool) -> None:
        self._folder, self._waves = folder, waves
        parts = {fault.kind.split()[0] for wave in waves for fault in wave.recorder}
        self._receiver = Receiver(free_port(), free_port())
        self._nats = NatsServer(folder) if gateways > 1 or "nats" in parts else None
        self._clusters = {
            f"c{number}": Cluster(folder / f"c{number}", options=_ETCD_OPTIONS)
            for number in range(1, len(waves[0].clusters) + 1)
        }
        self._gateways = [
            AlertingGateway(f"gateway{number}", folder, self._receiver, forgets=forgets)
            for number in range(1, gateways + 1)
        ]
        self._touched_s = 0.0
        self._timeline: list[tuple[float, str]] = []

    async def run(self) -> list[RoundResult]:
        """Play all waves, and return the result of each round. Raises `TimeoutError` if a server does not start."""
        try:
            await self._start()
            played = [(wave, time.monotonic(), *await self._play(wave)) for wave in self._waves]
        finally:
            self._write_timeline()
            for gateway in self._gateways:
                gateway.kill()
                shutil.copytree(gateway.disk, gateway.disk.with_name("last-data"))  # it vanishes with the namespace
            if self._nats is not None:
                self._nats.kill()
            await asyncio.gather(*(cluster.close() for cluster in self._clusters.values()))
        ends_s = [*(began_s for _wave, began_s, _faults, _errors in played[1:]), float("inf")]
        return [
            self._result(wave, fault, began_s, end_s, errors)
            for (wave, began_s, faults, errors), end_s in zip(played, ends_s, strict=True)
            for fault in faults
        ]

    async def _start(self) -> None:
        await self._receiver.start()
        if self._nats is not None:
            self._nats.start()
        for name in self._clusters:
            (self._folder / name).mkdir()
        async with asyncio.timeout(PATIENCE_S):
            await asyncio.gather(*(cluster.start(has_proxies=False) for cluster in self._clusters.values()))
        create_accounts(self._folder / "accounts.sqlite")
        for gateway in self._gateways:
            gateway.configure(self._clusters, self._nats, self._folder / "accounts.sqlite")
            gateway.start()
        if errors := await self._settle():
            raise TimeoutError("\n".join(["The set-up did not become calm. Is the machine overloaded?", *errors]))

    async def _play(self, wave: Wave) -> tuple[list[ClusterFault], list[str]]:
        """Return the faults of the clusters, and what was wrong with the gateways afterwards."""
        moments = {moment: asyncio.Event() for moment in Moment}
        holder = self._gateways[0]
        if self._nats is not None:
            holder = await asyncio.wait_for(find_holder(self._nats, self._gateways), PATIENCE_S)
        async with asyncio.TaskGroup() as group:
            for disturbance in wave.recorder:
                group.create_task(self._disturb(disturbance, holder, moments))
            moments[Moment.CALM].set()
            faults = await asyncio.gather(*map(self._break, self._clusters, wave.clusters))
            moments[Moment.BROKEN].set()
            await self._wait_until_noticed(faults)
            moments[Moment.NOTICED].set()
            await asyncio.gather(*map(self._repair, faults, wave.clusters))
            moments[Moment.REPAIRED].set()
        return faults, await self._settle(faults)

    async def _break(self, name: str, plan: ClusterPlan) -> ClusterFault:
        await asyncio.sleep(plan.begin_s)
        cluster = self._clusters[name]
        leader = await asyncio.wait_for(cluster.wait_for_leader(), PATIENCE_S)
        followers = [member for member in cluster.members.values() if member is not leader]
        victims = [leader] if "leader" in plan.kind else []
        if "follower" in plan.kind:
            victims += followers if "both" in plan.kind else [followers[plan.follower]]
        fault = ClusterFault(name, plan.kind, [member.name for member in victims], time.monotonic())
        self._note(f"{name}: {plan.kind}: {', '.join(fault.members)}")
        for member in victims:
            (member.kill if plan.kind.startswith("kill") else member.freeze)()
        return fault

    async def _wait_until_noticed(self, faults: Sequence[ClusterFault]) -> None:
        broken_s = time.monotonic()

        async def is_noticed() -> bool:
            # A broken webhook does not see all attempts. The alerts must still arrive, long after the repair.
            if self._receiver.fault and time.monotonic() > max(broken_s, self._touched_s) + OBSERVED_S:
                return True
            earlier = {one.id for one in self._receiver.arrivals if one.at_s < min(f.began_s for f in faults)}
            new = [one for one in self._receiver.arrivals if one.id not in earlier]
            return all(any(one.announces(fault) for one in new) for fault in faults)

        await _within_patience(is_noticed)

    async def _repair(self, fault: ClusterFault, plan: ClusterPlan) -> None:
        await asyncio.sleep(plan.repair_s)
        fault.repaired_s = time.monotonic()
        self._note(f"{fault.cluster}: repair")
        await asyncio.wait_for(self._clusters[fault.cluster].repair(), PATIENCE_S)

    async def _settle(self, faults: Sequence[ClusterFault] = ()) -> list[str]:
        """Wait until all alerts have arrived and ended, and all gateways are ready. Return why they are not."""
        busy_s = time.monotonic()

        async def problems() -> list[str]:
            beating = {sender for sender, _at_s in self._receiver.heartbeats}
            found = [f"{one.name} is not ready: {why}" for one in self._gateways if (why := await one.readiness())]
            return found + [f"no heartbeat from {one.sender}" for one in self._gateways if one.sender not in beating]

        async def is_settled() -> bool:
            nonlocal busy_s
            arrivals = self._receiver.arrivals
            delivered = [one for one in arrivals if one.is_delivered]
            is_open = {one.id for one in arrivals} - {one.id for one in delivered if one.status == "resolved"}
            is_missing = not all(any(one.announces(fault) for one in delivered) for fault in faults)
            if is_open or is_missing or await problems():
                busy_s = time.monotonic()
            return time.monotonic() > max([busy_s, *(one.at_s for one in arrivals)]) + _QUIET_S

        errors = [] if await _within_patience(is_settled) else await problems()
        self._note("calm")
        return errors

    async def _disturb(
        self, fault: RecorderFault, holder: AlertingGateway, moments: Mapping[Moment, asyncio.Event]
    ) -> None:
        others = [gateway for gateway in self._gateways if gateway is not holder]
        targets = {"holder": [holder], "another": others[:1], "all": self._gateways}[fault.target]
        await moments[fault.begin].wait()
        await asyncio.sleep(fault.begin_s)
        self._note(f"begin of {fault}: {', '.join(gateway.name for gateway in targets)}")
        is_touching = fault.kind not in WEBHOOK_FAULTS
        async with self._broken(fault.kind, targets):
            if is_touching:
                self._touched_s = time.monotonic()
            await moments[fault.end].wait()
            await asyncio.sleep(fault.end_s)
        if is_touching:
            self._touched_s = time.monotonic()
        self._note(f"end of {fault.kind}")

    @contextlib.asynccontextmanager
    async def _broken(self, kind: str, gateways: Sequence[AlertingGateway]) -> AsyncIterator[None]:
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
                    gateway.set_clock(5 if kind == "clock ahead" else -5)
                yield
                for gateway in gateways:
                    gateway.set_clock(0)
            case "nats":
                assert self._nats is not None
                async with _out_of_service([self._nats], kind):
                    if kind == "nats wiped":
                        shutil.rmtree(self._folder / "nats" / "data")
                    elif kind == "nats down at a start":
                        for gateway in self._gateways:
                            gateway.kill()
                            gateway.start()
                    yield
            case _:
                async with _out_of_service(gateways, kind):
                    yield

    def _result(self, wave: Wave, fault: ClusterFault, began_s: float, end_s: float, errors: list[str]) -> RoundResult:
        everything = [one for one in self._receiver.arrivals if one.cluster == fault.cluster]
        first_s = {one.id: one.at_s for one in reversed(everything)}
        arrivals = [one for one in everything if began_s <= first_s[one.id] < end_s]
        verdict = judge(fault, arrivals)
        periods = list(failing_periods(arrivals))
        verdict.errors.extend(errors)
        verdict.errors.extend(
            f"a heartbeat from {sender}, which could not deliver"
            for sender, at_s in self._receiver.heartbeats
            if any(sender == failing and from_s < at_s < to_s for failing, from_s, to_s in periods)
        )
        failing_s = sum(to_s - from_s for _sender, from_s, to_s in periods)
        return RoundResult(len(self._gateways), f"{fault.cluster}: {fault.kind}", wave.recorder, verdict, failing_s)

    def _note(self, text: str) -> None:
        self._timeline.append((time.monotonic(), text))
        self._write_timeline()

    def _write_timeline(self) -> None:
        """Write all faults and arrivals so far, in order."""
        arrivals = [(one.at_s, " ".join(map(str, list(asdict(one).values())[1:]))) for one in self._receiver.arrivals]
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


@contextlib.asynccontextmanager
async def _out_of_service(processes: Sequence[ServerProcess], kind: str) -> AsyncIterator[None]:
    is_frozen = kind.endswith("frozen")
    for process in processes:
        process.send(signal.SIGSTOP if is_frozen else signal.SIGTERM if kind.endswith("stopped") else signal.SIGKILL)

    async def have_exited() -> bool:
        return not any(process.is_running for process in processes)

    if not (is_frozen or await _within_patience(have_exited)):
        raise TimeoutError(f"{kind}: it does not exit")
    yield
    for process in processes:
        if is_frozen:
            process.send(signal.SIGCONT)
        else:
            process.start()
