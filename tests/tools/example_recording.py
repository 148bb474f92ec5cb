"""Regenerate the start page's example recording (three minutes): `python -m tests.tools.example_recording`.

It needs etcd, strace and an idle machine. It keeps only observations, so a reducer change needs no new recording.
"""

import asyncio
import lzma
import random
import tempfile
from contextlib import suppress
from importlib.resources import files
from pathlib import Path
from typing import Final, NoReturn

import aiohttp
import msgspec

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.plugins import register_plugins
from helios_system.tasks import in_background
from tests.support.etcd.cluster import Cluster, EtcdError

CALM_S: Final = 55
FAULT_S: Final = 30
SYNC_S: Final = 0.6


async def _keep_writing(cluster: Cluster) -> NoReturn:
    members = list(cluster.members.values())
    put = {"key": "a2V5", "value": "dmFsdWU="}
    while True:
        with suppress(EtcdError, TimeoutError, aiohttp.ClientError):
            async with asyncio.timeout(0.5):
                await cluster.call("kv/put", put, random.SystemRandom().choice(members))
        await asyncio.sleep(0.05)


async def record(folder: Path) -> list[Observation]:
    """Record three members while the leader's disk is temporarily slow."""
    cluster = Cluster(folder)
    observations = list[Observation]()
    try:
        await cluster.start()
        addresses = tuple(parse_address(f"etcd://127.0.0.1:{member.port}") for member in cluster.members.values())
        config = ClusterConfig("Example", addresses, Credentials())
        monitor = Monitor(config, now_ns=make_clock(), rng=random.SystemRandom())
        monitor.listen(lambda observation, _events: observations.append(observation))
        async with in_background(_keep_writing(cluster), "writes"), in_background(monitor.run(), "monitor"):
            await asyncio.sleep(CALM_S)
            leader = await cluster.wait_for_leader()
            await leader.slow_disk(SYNC_S)
            await asyncio.sleep(FAULT_S)
            leader.repair()
            await asyncio.sleep(CALM_S)
            return list(observations)
    finally:
        await cluster.close()


def main() -> None:
    """Write the example recording to the package resources."""
    with tempfile.TemporaryDirectory() as folder:
        observations = asyncio.run(record(Path(folder)))
    target = Path(str(files("helios_resources"))) / "example.json.xz"
    target.write_bytes(lzma.compress(msgspec.json.encode(observations), preset=9))


if __name__ == "__main__":
    register_plugins()
    main()
