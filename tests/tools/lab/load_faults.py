"""Faults that clients cause, each with a look-alike that harms nobody. Most have one member, to need little CPU."""

import asyncio
import itertools
import random
from asyncio import sleep
from collections.abc import Awaitable, Callable, Iterable, Sequence
from subprocess import DEVNULL, PIPE
from typing import Final

from tests.tools.lab.cluster import Lab, Member, b64, find_program
from tests.tools.lab.declaration import fault
from tests.tools.lab.faults import HEALTHY

ETCDCTL: Final = ("etcdctl",)
SMALL_QUOTA: Final = "--quota-backend-bytes=40000000"


async def _etcdctl(member: Member, *arguments: str, text: str = "") -> bool:
    """Return whether a command succeeded. For large requests, it needs much less CPU than the JSON gateway."""
    options = f"--endpoints={member.url}", "--command-timeout=60s", "--write-out=protobuf"
    command = "nice", find_program("etcdctl"), *options, *arguments  # a real client has a machine of its own
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL)
    await process.communicate(text.encode())
    return process.returncode == 0


async def _put_all(member: Member, keys: Iterable[str], size: int) -> None:
    puts = "".join(f"put {key} {'x' * size}\n" for key in keys)
    if not await _etcdctl(member, "txn", text=f"\n{puts}\n\n"):
        raise RuntimeError(f"a transaction failed on {member}")


async def _fill(member: Member, megabytes: int) -> None:
    for part in range(megabytes):
        await _put_all(member, (f"pods/{part}/{number}" for number in range(100)), 10_000)


async def _compact(lab: Lab, member: Member) -> None:
    revision = (await lab.order(member, "maintenance/status", {}))["header"]["revision"]
    await lab.order(member, "kv/compaction", {"revision": revision, "physical": True}, 120)


async def _open_watchers(lab: Lab, member: Member, keys: Sequence[str]) -> Callable[[], Awaitable[None]]:
    """Open a watcher for each key, and return the function that cancels them."""
    stream = await lab.http.ws_connect(f"{member.json_url}/v3/watch", ssl=lab.tls)

    async def read() -> None:
        async for _message in stream:
            pass

    async def cancel() -> None:
        # The watchers of a WebSocket outlive it.
        for number in range(len(keys)):
            await stream.send_json({"cancel_request": {"watch_id": number}})

    lab.background(read())
    for key in keys:
        await stream.send_json({"create_request": {"key": b64(key)}})
    return cancel


@fault(HEALTHY, needs=ETCDCTL)
async def ordinary_load(lab: Lab) -> None:
    """Like a small Kubernetes cluster. It can run for hours, with `--fault-s`."""
    lab.flags = ["--snapshot-count=1000"]
    await lab.build()
    await _fill(lab.members[0], 10)

    async def client(member: Member) -> None:
        while True:
            first = random.randrange(5_000)
            cancel = await _open_watchers(lab, member, [f"load/{first + number}" for number in range(100)])
            await sleep(random.uniform(30, 600))
            await cancel()

    async def lists() -> None:
        for number in itertools.count():
            await sleep(5)
            # Now and then, an API server starts and lists everything.
            await _etcdctl(random.choice(lab.members), "get", "--prefix", "pods/1/" if number % 20 else "")

    async def maintenance() -> None:
        for member in itertools.cycle(lab.members):
            await sleep(min(300, lab.fault_s / 3))
            await _compact(lab, member)
            await _etcdctl(member, "snapshot", "save", f"{member.mount}/backup.db")

    for member in lab.members * 10:
        lab.background(client(member))
        await sleep(0.5)
    await lab.watch(5)
    lab.begin("16 writes per second, lists, compactions, snapshots, backups, and 3 000 watchers that come and go")
    lab.background(lists())
    lab.background(maintenance())
    await lab.load(10, 2_000, lab.fault_s)
