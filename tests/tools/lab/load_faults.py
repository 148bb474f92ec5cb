"""Client-induced faults, each with a harmless look-alike. Most use one member to save CPU."""

import asyncio
import contextlib
import itertools
import os
import random
import time
from asyncio import sleep
from collections.abc import Awaitable, Callable, Iterable, Sequence
from subprocess import DEVNULL, PIPE
from typing import Final

from tests.tools.lab.cluster import AFTER_S, Lab, Member, b64, find_program
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.faults import GONE, HEALTHY
from tests.tools.lab.more_faults import delayed_calls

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
    """Simulate the load of a small Kubernetes cluster. Use `--fault-s` to run it for hours."""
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


# Reads


async def _watch_filled(lab: Lab, size: int) -> list[Member]:
    lab.threads = 2
    await lab.build(size)
    await _fill(lab.members[0], 20)
    return await lab.watch(10)


async def _list_again_and_again(member: Member, seconds: float) -> None:
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        await asyncio.gather(sleep(3), *(_etcdctl(member, "get", "--prefix", "pods/") for _client in range(12)))


@fault(Expected(("large_reads",), within_s=20, alert="none"), needs=ETCDCTL)
async def large_reads(lab: Lab) -> None:
    (member,) = await _watch_filled(lab, 1)
    lab.begin("12 clients list 20 MB every 3 s", [member])
    await _list_again_and_again(member, lab.fault_s / 2)
    await lab.repaired("they stop")
    await sleep(AFTER_S)


@fault(Expected(("large_reads", "stopped"), side_effects=GONE, within_s=20, lost_members=1), needs=ETCDCTL)
async def killed_after_large_reads(lab: Lab) -> None:
    _, member, _ = await _watch_filled(lab, 3)
    lab.begin(f"12 clients list 20 MB from {member} every 3 s", [member])
    await _list_again_and_again(member, 9)
    lab.step(f"{member} is killed, as if for its memory", [member])
    await member.kill()
    await sleep(12)
    member.start()
    await lab.repaired("it starts")


@fault(HEALTHY, needs=ETCDCTL)
async def lists_backups_and_events(lab: Lab) -> None:
    """Generate as much outbound traffic as `large_reads`, but from legitimate workloads."""
    (member,) = await _watch_filled(lab, 1)
    lab.begin("three API servers list everything, then backups are made, then 100 watchers get large values")
    await asyncio.gather(*(_etcdctl(member, "get", "--prefix", "") for _server in range(3)))
    for _backup in range(8):
        await _etcdctl(member, "snapshot", "save", f"{member.mount}/backup.db")
    await _open_watchers(lab, member, ["large"] * 100)
    for _write in range(10):
        await lab.put(member, "large", bytes(200_000))
        await sleep(1)
    await sleep(5)


# Watchers


@fault(Expected(("leaked_watchers",), within_s=40, alert="allowed"))
async def leaked_watchers(lab: Lab) -> None:
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin("a client opens 500 watchers per second, and closes none", [member])
    cancels = []
    for second in range(36):
        cancels.append(await _open_watchers(lab, member, [f"leak/{second}/{number}" for number in range(500)]))
        await sleep(1)

    async def cancel_all() -> None:
        for cancel in cancels:
            await cancel()
            await sleep(0.2)

    lab.background(cancel_all())
    await lab.repaired("the client cancels them")


@fault(HEALTHY)
async def many_watchers(lab: Lab) -> None:
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin("clients start with 12 000 watchers, and then replace 500 per second")
    cancels = []
    for number in range(64):
        cancels.append(await _open_watchers(lab, member, [f"pods/{number}/{item}" for item in range(500)]))
        if len(cancels) > 24:
            await cancels.pop(0)()
        await sleep(1 if number >= 24 else 0.2)


# Space


async def _write(lab: Lab, member: Member, key: Callable[[int], str], seconds: float) -> None:
    """Write 500 kB per second for `seconds`, or until the database is full."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            for number in itertools.count():
                if "header" not in await lab.put(member, key(number), os.urandom(20_000)):
                    return
                await sleep(0.04)


async def _fill_quota(lab: Lab, text: str, key: Callable[[int], str], *flags: str) -> None:
    lab.flags = [SMALL_QUOTA, *flags]
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin(text, involved=[member])
    await _write(lab, member, key, 180)
    lab.step("the database is full", [member])
    await sleep(10)


def _until_full(cause: str) -> Expected:
    return Expected((cause,), side_effects=("filling_up", "no_space"), level="critical", incidents=2, within_s=40)


@fault(_until_full("key_flood"))
async def key_flood(lab: Lab) -> None:
    text = "a client creates keys until the database is full, although it is compacted"
    await _fill_quota(lab, text, "events/{}".format, "--auto-compaction-retention=10s")


@fault(_until_full("no_compaction"))
async def no_compaction(lab: Lab) -> None:
    await _fill_quota(lab, "a client overwrites 50 keys until the database is full", lambda item: f"pods/{item % 50}")


@fault(HEALTHY)
async def sawtooth(lab: Lab) -> None:
    lab.flags = [SMALL_QUOTA, "--auto-compaction-retention=10s"]
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin("a client overwrites 50 keys as in no-compaction, but the history is compacted")
    await _write(lab, member, lambda item: f"pods/{item % 50}", 60)


@fault(HEALTHY)
async def bulk_import(lab: Lab) -> None:
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin("a client creates keys as in key-flood, but stops long before the database is full")
    await _write(lab, member, "events/{}".format, 40)
    await sleep(5)


@fault(Expected(("filling_up",), within_s=70))
async def values_grow(lab: Lab) -> None:
    lab.flags = [SMALL_QUOTA, "--auto-compaction-retention=2s"]
    await lab.build(1)
    (member,) = await lab.watch(10)
    lab.begin("the values of 100 keys keep growing, while the history is compacted", involved=[member])
    for number in range(750):
        await lab.put(member, f"lists/{number % 100}", bytes(250 * number))
        await sleep(0.1)


# Compaction


async def _compact_on_modest_disk(lab: Lab, batch: int) -> None:
    """Compact 6 000 old versions that share their pages with others, on a disk that writes 250 pages per second."""
    lab.flags = ["--max-txn-ops=1000", f"--experimental-compaction-batch-limit={batch}"]
    await lab.build(1)
    for part in range(12):
        await _put_all(lab.members[0], (f"pods/{part * (number % 2)}/{number}" for number in range(1_000)), 800)
    await sleep(1)
    async with delayed_calls(lab, lab.members[0], "pwrite64", 0.004):
        (member,) = await lab.watch(10)
        lab.begin(f"the history is compacted in steps of {batch} versions", [member])
        await _compact(lab, member)
        await lab.repaired("the compaction is finished")


@fault(Expected(("long_compaction",), alert="allowed"), needs=(*ETCDCTL, "strace"))
async def long_compaction(lab: Lab) -> None:
    await _compact_on_modest_disk(lab, 1_000)


@fault(HEALTHY, needs=(*ETCDCTL, "strace"))
async def gentle_compaction(lab: Lab) -> None:
    await _compact_on_modest_disk(lab, 30)
