"""Kills gateways, the NATS server and etcd members at random, while many clients check what they get.

A round is one fault and its repair. Nothing may be lost without a report or arrive twice, and another gateway must take
over within five seconds. HELIOS_CHAOS_SEED, _ROUNDS and _CLIENTS change the run.
"""

import asyncio
import os
import random
import signal
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.e2e.etcd.cluster import ETCD, Cluster, until
from tests.e2e.nats.gateways import NATS_SERVER, Fleet, running_fleet

FAULTS: Final = (
    "kill holder",
    "kill holder",
    "kill another",
    "freeze holder",
    "stop holder",
    "kill nats",
    "stop nats",
    "kill etcd",
)
MAX_TAKE_OVER_S: Final = 5.0
_FROZEN_S: Final = 8.0


@dataclass(frozen=True)
class Round:
    """What one round showed.

    take_over_s: until clients got what another gateway observes; None if the holder was not hurt
    lost:        what was reported as missing
    faults:      what was missing, or arrived twice, without a report
    """

    fault: str
    take_over_s: float | None
    lost: list[str]
    faults: list[str]


async def run_round(fleet: Fleet, cluster: Cluster, fault: str, rng: random.Random) -> Round:
    """Cause one fault, repair it, and return what the clients noticed."""
    holder = await fleet.holder()
    take_over_s = None
    match fault:
        case "kill holder" | "stop holder":
            if fault == "kill holder":
                holder.kill()
            else:
                holder.send(signal.SIGTERM)
            take_over_s = await fleet.take_over_s()
            holder.kill()
            holder.start()
        case "freeze holder":
            holder.send(signal.SIGSTOP)
            began = time.monotonic()
            take_over_s = await fleet.take_over_s()
            await asyncio.sleep(_FROZEN_S - time.monotonic() + began)
            holder.send(signal.SIGCONT)
        case "kill another":
            other = rng.choice([gateway for gateway in fleet.gateways if gateway is not holder])
            other.kill()
            other.start()
        case "kill nats":
            fleet.nats.kill()
            fleet.nats.start()
        case "stop nats":
            fleet.nats.kill()
            boot = fleet.clients[0].boot
            await until(lambda: all(client.boot != boot for client in fleet.clients))
            fleet.nats.start()
        case "kill etcd":
            member = rng.choice(list(cluster.members.values()))
            member.kill()
            cluster.restart(member)
    await fleet.wait_until_served()
    lost = [report for client in fleet.clients for report in client.lost]
    for client in fleet.clients:
        client.lost.clear()
    return Round(fault, take_over_s, lost, fleet.check())


async def main() -> int:
    """Run all rounds, print one line for each, and return 0 if all were good."""
    seed = int(os.environ.get("HELIOS_CHAOS_SEED", "1"))
    rounds = int(os.environ.get("HELIOS_CHAOS_ROUNDS", "50"))
    clients = int(os.environ.get("HELIOS_CHAOS_CLIENTS", "1500"))
    rng = random.Random(seed)
    bad = 0
    with tempfile.TemporaryDirectory() as text:
        folder = Path(text)
        (folder / "etcd").mkdir()
        cluster = Cluster(folder / "etcd")
        try:
            await cluster.start()
            async with running_fleet(folder, cluster, clients) as fleet:
                print(f"seed {seed}, {clients} clients", flush=True)
                for number in range(1, rounds + 1):
                    result = await run_round(fleet, cluster, rng.choice(FAULTS), rng)
                    is_late = (result.take_over_s or 0) > MAX_TAKE_OVER_S
                    bad += bool(result.faults) or is_late
                    seconds = "" if result.take_over_s is None else f"  take-over {result.take_over_s:.1f} s"
                    reported = f"  {len(result.lost)} clients got a report of lost messages" if result.lost else ""
                    print(
                        f"{number:3} {result.fault:14}{seconds}{reported}", *result.faults[:5], sep="\n    ", flush=True
                    )
        finally:
            await cluster.close()
    print(f"{rounds - bad} of {rounds} rounds were good")
    return 1 if bad else 0


if __name__ == "__main__":
    if not (ETCD and NATS_SERVER):
        sys.exit("etcd or nats-server is missing: run `packaging/get-servers.sh`")
    sys.exit(asyncio.run(main()))
