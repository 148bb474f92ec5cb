"""Faults that should and should not raise an alert, including failures of the monitor itself."""

import asyncio
import itertools
import random
import signal
from asyncio import sleep
from pathlib import Path
from typing import Final

from tests.tools.lab.cluster import AFTER_S, Lab, Member
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.faults import GONE, HEALTHY, QUORUM_OFF, names
from tests.tools.lab.network import MONITOR, firewall
from tests.tools.lab.wire import Wire

DEFAULTS: Final = ("--metrics=basic",)

# The monitor has trouble of its own


async def _watch(lab: Lab) -> list[Member]:
    lab.flags = DEFAULTS
    await lab.build()
    return await lab.watch()


async def _pause_monitor(lab: Lab, seconds: float) -> None:
    lab.recorders[0].send_signal(signal.SIGSTOP)
    try:
        await sleep(seconds)
    finally:
        lab.recorders[0].send_signal(signal.SIGCONT)


@fault(QUORUM_OFF)
async def laptop_sleeps_through_repair(lab: Lab) -> None:
    """The monitor sees the first 12 s of an outage of about 15 s, and wakes up long after its end."""
    _, *followers = await _watch(lab)
    lab.begin(f"{names(followers)} are killed; 12 s later, the laptop sleeps for 70 s", followers)
    await asyncio.gather(*(member.kill() for member in followers))
    await sleep(12)
    firewall(MONITOR, ["drop"], ["drop"])
    asleep = lab.background(_pause_monitor(lab, 70))
    await sleep(3)
    for member in followers:
        member.start()
    await lab.repaired("both start")
    await asleep
    await sleep(3)  # the network needs longer to wake up
    firewall(MONITOR)
    await sleep(40)


@fault(HEALTHY)
async def monitor_starved(lab: Lab) -> None:
    await _watch(lab)
    lab.begin("the monitor runs for 10 ms of every 100, then for 10 of 300, then for 50 of 2 000")
    for stopped_s, running_s in ((0.09, 0.01), (0.3, 0.01), (2, 0.05)):
        for _round in range(int(lab.fault_s / (stopped_s + running_s))):
            await _pause_monitor(lab, stopped_s * random.uniform(0.5, 1.5))
            await sleep(running_s)
    await lab.repaired("the processor is free again")


@fault(HEALTHY)
async def monitor_behind_slow_link(lab: Lab) -> None:
    wire = Wire(MONITOR)
    leader, *_ = await _watch(lab)
    lab.begin("the round trip between the monitor and the cluster takes 280 ms")
    wire.round_trip_s = 0.28
    await lab.hold(leader)
    await sleep(lab.fault_s)
    wire.round_trip_s = 0
    await lab.repaired("the link is fast again")


@fault(HEALTHY)
async def monitor_behind_lossy_link(lab: Lab) -> None:
    wire = Wire(MONITOR)
    leader, *_ = await _watch(lab)
    lab.begin("the monitor's own link gets a round trip of 300 ms, and loses 3% of its packets")
    wire.round_trip_s = 0.3
    wire.loss = 0.03
    await lab.hold(leader)
    await sleep(90)
    wire.round_trip_s = wire.loss = 0
    await lab.repaired("the link is good again")


def _delay_timers(lab: Lab, seconds: int) -> None:
    for thread in Path(f"/proc/{lab.recorders[0].pid}/task").iterdir():
        Path(f"/proc/{thread.name}/timerslack_ns").write_text(str(seconds * 10**9))


@fault(Expected(("stopped",), ("unreachable",), level="critical", within_s=30))
async def late_timers_without_quorum(lab: Lab) -> None:
    """Lose quorum while the monitor's timers fire late, as under App Nap on macOS."""
    _, *followers = await _watch(lab)
    _delay_timers(lab, 10)
    await sleep(15)
    lab.begin(f"{names(followers)} are killed, while the timers of the monitor are 10 s late", followers)
    await asyncio.gather(*(member.kill() for member in followers))
    await sleep(60)
    for member in followers:
        member.start()
    await lab.repaired("both start")
    _delay_timers(lab, 0)
    await sleep(AFTER_S)


# Cloud disks


async def _watch_in_cloud(lab: Lab, writes_per_s: float = 10) -> list[Member]:
    lab.has_cloud_disks = True
    lab.flags = [*DEFAULTS, f"--auto-compaction-retention={min(300, lab.fault_s):.0f}s", "--snapshot-count=5000"]
    await lab.build()
    lab.background(lab.load(writes_per_s, 1000, lab.fault_s + 300))
    return await lab.watch()


async def _hiccup(member: Member, delay_s: float, seconds: float) -> None:
    member.delay_disk(delay_s)
    await sleep(seconds)
    member.delay_disk(None)


@fault(HEALTHY)
async def cloud_hiccups(lab: Lab) -> None:
    members = await _watch_in_cloud(lab)
    lab.begin("now and then, one disk needs 200 ms per fsync for one second")
    for member in reversed(members):
        await sleep(10)
        lab.step(f"hiccup on {member}", [member])
        await _hiccup(member, 0.2, 1)
        await lab.repaired("the hiccup is over")
        await sleep(10)


@fault(Expected(side_effects=("slow_disk",), level=None, incidents=60, alert="none"))
async def ordinary_hour(lab: Lab) -> None:
    """Use `--fault-s 3600` to run for a full hour."""
    members = await _watch_in_cloud(lab, 2)

    async def hiccups(member: Member) -> None:
        while True:
            await sleep(random.uniform(10, min(360, lab.fault_s)))
            delay_s = random.uniform(0.05, 0.3)
            seconds = random.uniform(0.5, 3)
            lab.step(f"each fsync of {member} takes {delay_s * 1000:.0f} ms for {seconds:.1f} s", [member])
            await _hiccup(member, delay_s, seconds)

    async def bursts() -> None:
        while True:
            await sleep(random.uniform(10, min(240, lab.fault_s)))
            await lab.load(100, 2000, random.uniform(1, 4))

    lab.begin("noisy disks, bursts of 100 writes per second, compactions and snapshots", involved=members)
    for noise in (bursts(), *map(hiccups, members)):
        lab.background(noise)
    await sleep(lab.fault_s + AFTER_S)


@fault(HEALTHY)
async def impatient_client(lab: Lab) -> None:
    """A write whose client has disconnected counts as a failed proposal, although etcd applies it."""
    await _watch_in_cloud(lab)
    lab.begin("a client cancels one write per second after 8 ms")
    await lab.load(1, 100, 2 * lab.fault_s, lab.members[0], timeout_s=0.008)
    await lab.repaired("the client stops")


async def _slow_disks(lab: Lab, delay_s: float, seconds: float) -> None:
    lab.begin(f"each fsync of all members takes {delay_s * 1000:.0f} ms", involved=lab.members)
    lab.watch_late(lab.members[0])
    await asyncio.gather(*(_hiccup(member, delay_s, seconds) for member in lab.members))
    await lab.repaired("the disks are fast again")


@fault(Expected(("slow_disk",), within_s=60, alert="warning"))
async def steadily_slow_disks(lab: Lab) -> None:
    await _watch_in_cloud(lab)
    await _slow_disks(lab, 0.07, 100)


@fault(Expected(("slow_disk",), within_s=30, alert="warning"))
async def patroni_slow_disks(lab: Lab) -> None:
    """The only client writes every 10 s, and etcd shares its disks with PostgreSQL, which is running a backup."""
    lab.has_cloud_disks = True
    lab.flags = DEFAULTS
    lab.probe_period_s = None
    await lab.build()
    leader = await lab.leader()

    async def patroni() -> None:
        for member in itertools.cycle(sorted(lab.members, key=lambda member: member is leader)):
            has_written = True
            while has_written:
                has_written, _ = await asyncio.gather(lab.probe(member, timeout_s=10), sleep(10))

    lab.note("probe", period_s=10)
    lab.background(patroni())
    await lab.watch(35)
    await _slow_disks(lab, 3, 90)


# Crashes


@fault(Expected(("stopped", "crash_loop"), side_effects=GONE, within_s=None, alert="warning"))
async def crashes_in_turn(lab: Lab) -> None:
    """Crash each member in turn, as when a client exhausts their memory one by one."""
    await _watch(lab)
    lab.begin("the members crash in turn, twice each", lab.members)
    for member in lab.members * 2:
        lab.step(f"{member} is killed, and starts after 2 s", [member])
        await member.kill()
        await sleep(2)
        member.start()
        await sleep(14)
    await lab.repaired("they stay up")
