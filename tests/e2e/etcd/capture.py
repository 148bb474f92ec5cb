"""Regenerate the captures in `tests/fixtures/etcd`: `python -m tests.e2e.etcd.capture NAME...`."""

import asyncio
import json
import re
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp

from helios_desktop.core.model.observation import Observation
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.live.session import EtcdSession
from helios_desktop.plugins import register_plugins
from helios_protocol.timestamps import NS
from tests.support.etcd.cluster import Cluster, EtcdError, EtcdMember
from tests.support.etcd.network import DROPPED

FOLDER: Final = Path(__file__).parents[2] / "fixtures/etcd"


class Capture:
    """Records session observations while a client writes through each cluster member twice per second."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._lines: list[dict[str, object]] = []
        self._ports: dict[str, str] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._start_ns = time.monotonic_ns()

    def watch(self, member: EtcdMember) -> None:
        """Start observing a member and writing through it."""
        self._ports |= {str(member.port): f"{member.name[1:]}2379", str(member.peer_port): f"{member.name[1:]}2380"}
        address = parse_address(member.url.replace("http", "etcd"))
        session = EtcdSession(Endpoint(address, Credentials()), SessionOptions(address.name, self._add, self._now_ns))
        self._tasks += [asyncio.create_task(session.run()), asyncio.create_task(self._keep_writing(member))]

    async def at(self, at_s: float, done: str) -> None:
        """Wait until `at_s`, then record `done` as the action taken at that time."""
        await asyncio.sleep(at_s - self._now_ns() / NS)
        self._lines.append({"t": round(self._now_ns() / NS, 3), "ctl": done})

    async def finish(self) -> str:
        """Stop the sessions and return the captured lines, with normalized port numbers."""
        for task in self._tasks:
            task.cancel()
        await asyncio.wait(self._tasks)
        text = "".join(json.dumps(line) + "\n" for line in self._lines)
        return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: self._ports.get(port[0], port[0]), text)

    def _now_ns(self) -> int:
        return time.monotonic_ns() - self._start_ns

    def _add(self, item: Observation) -> None:
        line = {"t": round(item.received_ns / NS, 3), "observer": item.observer, "epoch": item.epoch}
        self._lines.append(line | {"source": item.source, "text": item.text})

    async def _keep_writing(self, member: EtcdMember) -> None:
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._write(member))
                await asyncio.sleep(0.5)

    async def _write(self, member: EtcdMember) -> None:
        with suppress(EtcdError, aiohttp.ClientError, TimeoutError):
            async with asyncio.timeout(5):
                await self.cluster.call("kv/put", {"key": "Zm9v", "value": "YmFy"}, member)


async def leader_killed(capture: Capture) -> None:
    leader = capture.cluster.members["n2"]
    await capture.at(8.3, "leader n2: SIGKILL")
    leader.kill()
    await capture.at(20, "n2: started again")
    capture.cluster.restart(leader)
    await capture.at(36, "end")


async def no_quorum(capture: Capture) -> None:
    members = capture.cluster.members
    for at_s, name in ((4.3, "n2"), (8.3, "n3")):
        await capture.at(at_s, f"follower {name}: SIGKILL")
        members[name].kill()
    for at_s, name in ((23, "n2"), (31, "n3")):
        await capture.at(at_s, f"{name}: started again")
        capture.cluster.restart(members[name])
    await capture.at(44, "end")


async def follower_partitioned(capture: Capture) -> None:
    cluster = capture.cluster
    await capture.at(5.3, "all messages between n2 and the others are dropped")
    cluster.delay_sent(cluster.members["n2"], DROPPED)
    cluster.delay_received(cluster.members["n2"], DROPPED)
    await capture.at(17, "the network is repaired")
    await cluster.repair()
    await capture.at(34, "end")


async def learner_and_members(capture: Capture) -> None:
    cluster = capture.cluster
    await capture.at(4.3, "n4: added as a learner, but not started")
    learner = await cluster.add_learner("n4")
    await capture.at(10, "n4: started")
    cluster.restart(learner)
    await cluster.wait_until_ready(learner)
    capture.watch(learner)
    await capture.at(17.3, "n4: promoted")
    await cluster.promote(learner)
    await capture.at(23.3, "n4: removed")
    await cluster.remove_member(learner)
    await capture.at(34, "end")


async def slow_disk_of_leader(capture: Capture) -> None:
    await capture.at(6.3, "leader n1: each fdatasync takes 400 ms longer")
    await capture.cluster.members["n1"].slow_disk(0.4)
    await capture.at(22, "end")


async def slow_disk_election(capture: Capture) -> None:
    await capture.at(19.3, "leader n1: each fdatasync takes 3 s longer")
    await capture.cluster.members["n1"].slow_disk(3)
    await capture.at(44, "end")


async def defrag_pause(capture: Capture) -> None:
    cluster = capture.cluster
    for _value in range(20):
        await cluster.write(500_000)
    await capture.at(4, "compaction")
    revision = (await cluster.call("kv/range", {"key": "AA=="}))["header"]["revision"]
    await cluster.call("kv/compaction", {"revision": revision, "physical": True})
    for at_s, name in ((10.3, "n2"), (26.3, "n1")):
        member = cluster.members[name]
        await member.slow_disk(7, "renameat")  # its last step, so that it takes as long as with a large database
        await capture.at(at_s, f"{name}: defragmentation of 7 s begins")
        await cluster.defragment(member)
        member.repair()
    await capture.at(44, "end")


async def record(fault: Callable[[Capture], Awaitable[None]]) -> None:
    """Write the capture of a fault. n1 is the first leader, or n2 if the leader is killed."""
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder))
        try:
            await cluster.start()
            await cluster.repair()
            leader, target = await cluster.wait_for_leader(), cluster.members["n2" if fault is leader_killed else "n1"]
            await cluster.transfer_leadership(leader, target)
            capture = Capture(cluster)
            for member in cluster.members.values():
                capture.watch(member)
            await fault(capture)
            (FOLDER / f"{fault.__name__}.jsonl").write_text(await capture.finish())
        finally:
            await cluster.close()


if __name__ == "__main__":
    register_plugins()
    for capture_name in sys.argv[1:]:
        asyncio.run(record(globals()[capture_name]))
