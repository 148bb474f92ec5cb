"""Measure load distribution across recorders, using one real etcd cluster saved under many names."""

import asyncio
import json
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import mean
from typing import Final, NamedTuple

from tests.support.nats.processes import NatsServer, ServerProcess, create_accounts
from tests.support.nats.shares import Share, distribution_errors, open_metrics, read_share
from tests.tools.benchmarks import clusters
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import resident_mib

_PERIOD_S: Final = 2
"""Fixed, so that two recorders poll as often as eight. At 1 s, eighty monitors would overload two cores."""
_MAX_START_S: Final = 120
_Profiles = Mapping[str, Mapping[str, object]]


class _Cost(NamedTuple):
    """Resource usage. CPU is a percentage of one core, and `recorded` a percentage of the expected observations."""

    cpu: Sequence[float]
    shares: Sequence[Share]
    memory_mib: float
    nats_cpu: float
    recorded: float


class _Recorder(ServerProcess):
    def __init__(self, name: str, folder: Path, profiles: _Profiles, nats: NatsServer) -> None:
        home = folder / name
        super().__init__(name, folder, {f"XDG_{kind}_HOME": str(home) for kind in ("DATA", "CONFIG", "STATE")})
        clusters._configure(home / "helios-desktop", profiles, "")
        (home / "gateway.toml").write_text(
            f'[server]\nport = {self.port}\n[accounts]\nfile = "{folder / "accounts.sqlite"}"\n{open_metrics(home)}'
            f"[cluster]\nsources = {json.dumps(list(profiles))}\nstatus_period_s = {_PERIOD_S}\n"
            f'nats = "nats://127.0.0.1:{nats.port}"\n'
        )

    def _command(self) -> Sequence[str]:
        return [sys.executable, "-m", "helios_desktop.service", "--config", str(self._folder / "gateway.toml")]

    def observations(self) -> int:
        return sum(clusters._Recording(self.pid, self._folder / "helios-desktop" / "journals").observations())


async def _observations(recorders: Sequence[_Recorder]) -> int:
    """Count the observations in a thread, because this event loop also serves the metrics."""
    return await asyncio.to_thread(lambda: sum(recorder.observations() for recorder in recorders))


async def _wait_until_divided(recorders: Sequence[_Recorder], profiles: _Profiles, checks: int) -> list[Share]:
    """Return the shares once they pass `checks` consecutive checks, since a late recorder causes rebalancing."""
    right = 0
    deadline_s = time.monotonic() + _MAX_START_S
    while True:
        shares = [await read_share(recorder.port) for recorder in recorders]
        errors = distribution_errors(profiles, shares)
        right = 0 if errors else right + 1
        if right == checks:
            return [share for share in shares if share]
        for recorder in recorders:
            assert recorder.is_running, recorder.log
        assert time.monotonic() < deadline_s, f"the clusters were not divided: {errors}"
        await asyncio.sleep(2)


async def _wait_for_usual_pace(recorders: Sequence[_Recorder]) -> None:
    """Wait for the normal polling rate to resume.

    Recorders that start together overload the machine and poll less often. If that persists, it shows in `recorded`.
    """
    deadline_s = time.monotonic() + _MAX_START_S
    while time.monotonic() < deadline_s:
        shares = [await read_share(recorder.port) for recorder in recorders]
        if all(share and share.period_s <= _PERIOD_S for share in shares):
            return
        await asyncio.sleep(5)


async def _cost(count: int, profiles: _Profiles, seconds: float, checks: int) -> _Cost:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        create_accounts(folder / "accounts.sqlite")
        nats = NatsServer(folder)
        recorders = [_Recorder(f"recorder{number}", folder, profiles, nats) for number in range(count)]
        for process in (nats, *recorders):
            stack.callback(process.kill)
            process.start()
        shares = await _wait_until_divided(recorders, profiles, checks)
        await _wait_for_usual_pace(recorders)
        pids = [recorder.pid for recorder in recorders]
        since_s = time.monotonic()
        before = await _observations(recorders)
        nats_cpu, *cpu = await clusters._per_cent_of_a_core([nats.pid, *pids], seconds)
        expected_count = 2 * len(profiles) * (1 + clusters._POLLS_PER_S / _PERIOD_S) * (time.monotonic() - since_s)
        recorded_count = await _observations(recorders) - before
        return _Cost(cpu, shares, mean(map(resident_mib, pids)), nats_cpu, 100 * recorded_count / expected_count)


async def _measure(folder: Path, *, is_tiny: bool) -> list[Figure]:
    count, sizes, seconds, checks = (2, (2, 3), 1, 3) if is_tiny else (40, (2, 4, 8), 20, 6)
    async with clusters._etcd(folder, caches_metrics=True) as (_cluster, profile):
        spare = await _cost(3, clusters._calm(profile, 1), seconds / 2, checks=3)
        costs = {size: await _cost(size, clusters._calm(profile, count), seconds, checks) for size in sizes}
    (idle,) = (cpu for cpu, share in zip(spare.cpu, spare.shares, strict=True) if not share.watched)
    figures = [Figure("idle recorder: CPU", idle, "% of a core", most=5)]
    for size, cost in costs.items():
        name = f"{count} clusters on {size} recorders"
        work = mean(cost.cpu) - idle
        ideal = None if size == 2 else Peer(f"2/{size} of that on two", (mean(costs[2].cpu) - idle) * 2 / size)
        figures += [
            Figure(f"{name}: CPU each, minus idle", work, "% of a core", most=1.3 if ideal else 100, peer=ideal),
            Figure(f"{name}: memory each", cost.memory_mib, "MiB", most=400),
            Figure(f"{name}: NATS CPU", cost.nats_cpu, "% of a core", most=10),
        ]
    # Skipped polls must not make a recorder look cheaper.
    min_recorded = min(cost.recorded for cost in costs.values())
    return [*figures, Figure(f"{count} clusters: polls recorded, worst run", min_recorded, "%", least=95)]


def measure(is_tiny: bool) -> list[Figure]:
    """Measure the per-recorder and NATS cost of spreading the same clusters over a growing number of recorders."""
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_measure(Path(folder), is_tiny=is_tiny))
