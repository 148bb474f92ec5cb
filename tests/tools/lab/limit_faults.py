"""Faults involving open file limits, slow links and mixed versions, each with a harmless look-alike."""

import asyncio
import signal
import sys
from asyncio import StreamWriter, sleep
from collections.abc import Iterable
from typing import Final

from tests.tools.lab.cluster import Lab, Member, find_program
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.network import PRIVATE, shell
from tests.tools.lab.relay import Relay

if sys.platform != "win32":  # the kept runs are judged there too
    import resource

_MAX_FILES: Final = 512
_FIRST_ROUND_TRIP_S: Final = 36
"""Time by which every member has published its first round-trip measurement."""


async def _build_with_few_files(lab: Lab) -> list[Member]:
    lab.wrapper = ["prlimit", f"--nofile={_MAX_FILES}:{_MAX_FILES}"]
    resource.setrlimit(resource.RLIMIT_NOFILE, (8 * _MAX_FILES, 8 * _MAX_FILES))
    await lab.build()
    return await lab.watch()


async def _connect(members: Iterable[Member], count: int) -> list[StreamWriter]:
    writers = [(await asyncio.open_connection(member.ip, 2379))[1] for member in members for _ in range(count)]
    for writer in writers:
        writer.write(b"GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n")
    return writers


async def _leak_connections(lab: Lab, members: list[Member], late: Member) -> None:
    lab.begin(f"a client opens more connections than {', '.join(map(str, members))} can accept", members)
    writers = await _connect(members, _MAX_FILES - 100)
    await lab.hold(late)
    for writer in writers:
        writer.close()
    await lab.repaired("the client ends")


@fault(Expected(("open_files",)), needs=("prlimit",))
async def connections_leak(lab: Lab) -> None:
    leader, member, _ = await _build_with_few_files(lab)
    await _leak_connections(lab, [member], leader)


@fault(Expected(("open_files",), alert="critical"), needs=("prlimit",))
async def connections_leak_on_all(lab: Lab) -> None:
    """No new client can write. The probe still can, because it keeps its connections."""
    members = await _build_with_few_files(lab)
    await _leak_connections(lab, members, members[0])


@fault(Expected(level="healthy", incidents=0), needs=("prlimit",))
async def many_connections(lab: Lab) -> None:
    members = await _build_with_few_files(lab)
    lab.begin("clients use half of the files of each member")
    writers = await _connect(members, _MAX_FILES // 2)
    await sleep(15)
    for writer in writers:
        writer.close()


@fault(Expected(("slow_replication",), within_s=90))
async def one_slow_link(lab: Lab) -> None:
    relay = await Relay.between_new_members(lab)
    await lab.build()
    leader, far, near = await lab.watch(_FIRST_ROUND_TRIP_S)
    lab.begin(f"data between the leader {leader} and {far} is delayed by 300 ms each way", [leader, far])
    relay.delay([(leader, far)], 0.3)
    lab.fault_s = 105  # the late monitor needs two values as well
    await lab.hold(near)
    relay.delay([], 0)
    await lab.repaired("the delay ends")
    await sleep(45)


@fault(Expected(level="healthy"))
async def three_regions(lab: Lab) -> None:
    lab.flags = ["--heartbeat-interval=200", "--election-timeout=2000"]
    relay = await Relay.between_new_members(lab)
    relay.delay_all(0.09)
    await lab.build()
    await lab.watch(0)
    lab.begin("round trips have always taken 180 ms, and the timeouts fit that", involved=lab.members)
    await sleep(105)


@fault(Expected(("frozen",), ("unreachable",)))
async def pause_in_round_trips(lab: Lab) -> None:
    """The probes that wait for a paused member keep the average high for a minute."""
    await lab.build()
    _, member, _ = await lab.watch()
    lab.begin(f"{member} is paused", [member])
    member.process.send_signal(signal.SIGSTOP)
    await sleep(12)
    member.process.send_signal(signal.SIGCONT)
    await lab.repaired("it continues")
    await sleep(55)


@fault(Expected(("mixed_versions",)), needs=("ETCD_OLD",))
async def abandoned_upgrade(lab: Lab) -> None:
    """The look-alike is `rolling-upgrade`."""
    # A member computes its start from the time of the boot, so an earlier one stands for the hours that have passed.
    shell(f"awk '/^btime/ {{ $2 -= 7200 }} 1' /proc/stat >{PRIVATE}/stat")
    shell(f"mount --bind {PRIVATE}/stat /proc/stat")
    lab.program = find_program("ETCD_OLD")
    await lab.build()
    upgraded_member, *others = lab.members
    await upgraded_member.stop()
    upgraded_member.program = find_program("etcd")
    upgraded_member.start()
    await lab.wait_for_writes(upgraded_member)
    lab.begin(f"only {upgraded_member} was upgraded, two hours ago", others)
    await lab.watch()
