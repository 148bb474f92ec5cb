"""Hold-out faults, written without consulting the rules, to test how well the rules generalize."""

import asyncio
import contextlib
import os
import re
import signal
from asyncio import sleep
from collections.abc import AsyncIterator

from tests.tools.lab.cluster import Lab, Member, b64
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.network import PRIVATE, firewall
from tests.tools.lab.relay import Relay


@contextlib.asynccontextmanager
async def delayed_calls(lab: Lab, member: Member, calls: str, delay_s: float) -> AsyncIterator[None]:
    """Delay these system calls of a member."""
    inject = f"inject={calls}:delay_enter={round(delay_s * 1000)}ms"
    command = ["strace", "-f", "-e", f"trace={calls}", "-e", inject, "-p", member.process.pid]
    strace = lab.spawn(member.name, command, "strace.log")
    await sleep(0.5)
    if strace.poll() is not None:
        raise RuntimeError("strace cannot attach: see strace.log")
    yield
    strace.terminate()


@fault(Expected(("frozen",), ("unreachable",)))
async def paused_leader(lab: Lab) -> None:
    await lab.build()
    leader, follower, _ = await lab.watch()
    lab.begin(f"the leader {leader} is paused", [leader])
    leader.process.send_signal(signal.SIGSTOP)
    await lab.hold(follower)
    leader.process.send_signal(signal.SIGCONT)
    await lab.repaired("it continues")


@fault(Expected(("slow_replication",), ("packet_loss",), ("flapping",), within_s=20, alert="none"))
async def slow_links(lab: Lab) -> None:
    relay = await Relay.between_new_members(lab)
    await lab.build()
    leader, *_ = await lab.watch()
    lab.begin("all data between members is delayed by 350 ms each way", involved=lab.members)
    relay.delay_all(0.35)
    await lab.hold(leader)
    relay.delay_all(0)
    await lab.repaired("the delay ends")


@fault(Expected(("partitioned",), ("broken_link",)))
async def one_way_cut(lab: Lab) -> None:
    await lab.build()
    leader, *followers = await lab.watch()
    lab.begin(f"the leader {leader} can send, but receives nothing from its peers", [leader])
    firewall(leader.name, [f"ip saddr {member.ip} drop" for member in followers])
    await lab.hold_and_heal(leader)


@fault(Expected(("no_space",), side_effects=("low_space", "defragmentation"), level="critical"))
async def quota_exceeded(lab: Lab) -> None:
    lab.flags = ["--quota-backend-bytes=4000000"]
    await lab.build()
    leader, follower, _ = await lab.watch()
    lab.begin("large values fill the database", involved=lab.members)
    while "header" in await lab.put(leader, "large", bytes(400_000)):  # noqa: ASYNC110 - each round is a write
        await sleep(0.05)
    await lab.hold(follower)
    alarms = await lab.order(leader, "maintenance/alarm", {"action": "GET"})
    lab.step("the database is compacted and defragmented", lab.members)
    response = await lab.order(leader, "kv/deleterange", {"key": b64("large")})
    await lab.order(leader, "kv/compaction", {"revision": response["header"]["revision"], "physical": True})
    await sleep(1)
    for member in lab.members:
        await lab.order(member, "maintenance/defragment", {})
    for alarm in alarms["alarms"]:
        await lab.order(leader, "maintenance/alarm", {"action": "DEACTIVATE", **alarm})
    await lab.repaired("the alarm is disarmed")


@fault(Expected(("defragmentation",), level=None, is_planned=True), needs=("strace",))
async def long_defragmentation(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    # Its last step is a rename. A delay there blocks the member as a large database does.
    async with delayed_calls(lab, member, "/^rename", lab.fault_s):
        lab.begin(f"{member} is defragmented", [member])
        lab.watch_late(leader)
        await lab.order(member, "maintenance/defragment", {}, lab.fault_s + 30)
    await lab.repaired("the defragmentation is finished")


@fault(Expected(("not_applying",)))
async def log_pipe_blocks(lab: Lab) -> None:
    """A member that logs each entry to a full pipe applies nothing, although it takes part in Raft."""
    await lab.build()
    leader = await lab.leader()
    member = next(member for member in lab.members if member is not leader)
    path = PRIVATE / "pipe"
    os.mkfifo(path)
    pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    loop = asyncio.get_running_loop()
    loop.add_reader(pipe, os.read, pipe, 65536)
    await member.stop()
    member.start(f"--log-outputs=stderr,{path}", "--experimental-warning-apply-duration=1ns")
    await lab.wait_for_writes(member)
    await lab.watch()
    lab.begin(f"the log pipe of {member} is no longer read", [member])
    loop.remove_reader(pipe)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(pipe, bytes(4096))
    await lab.hold(leader)
    loop.add_reader(pipe, os.read, pipe, 65536)
    await lab.repaired("the pipe is read again")


@fault(
    Expected(
        ("data_differs",),
        side_effects=("stopped", "unreachable"),
        level="critical",
        incidents=2,
        within_s=20,
        lost_members=1,
    )
)
async def data_diverges(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.step(f"{member} gets SIGTERM", [member])
    await member.stop()
    await sleep(4)
    database = member.data / "member/snap/db"
    database.write_bytes(
        re.sub(
            rb"(?s)(?<=consistent_index).{8}",
            lambda index: (int.from_bytes(index[0]) + 10).to_bytes(8),
            database.read_bytes(),
        )
    )
    lab.begin(f"{member} starts with a database that claims ten entries which it has not applied", [member])
    member.start()
    await lab.hold(leader)
    revisions = [(await lab.order(item, "maintenance/status", {}))["header"]["revision"] for item in (leader, member)]
    if int(revisions[0]) <= int(revisions[1]):
        raise RuntimeError("the data has not diverged")


@fault(Expected(("stopped", "slow_disk"), ("unreachable",), incidents=2), needs=("strace",))
async def killed_follower_and_slow_disk(lab: Lab) -> None:
    await lab.build()
    leader, victim, slow = await lab.watch()
    lab.begin(f"{victim} is killed, and each sync of {slow} takes 600 ms", [victim, slow])
    await victim.kill()
    async with delayed_calls(lab, slow, "fdatasync,fsync", 0.6):
        await lab.hold(leader)
    victim.start()
    await lab.repaired(f"{victim} starts, and the disk is fast again")


@fault(Expected(("frozen",), ("unreachable",), level="critical"))
async def idle_followers_paused(lab: Lab) -> None:
    lab.probe_period_s = None
    await lab.build()
    leader, *followers = await lab.watch()
    lab.begin(f"there are no writes, and both followers of {leader} are paused", followers)
    for member in followers:
        member.process.send_signal(signal.SIGSTOP)
    await lab.hold(leader)
    for member in followers:
        member.process.send_signal(signal.SIGCONT)
    await lab.repaired("they continue")


@fault(Expected(("leader_change",), level="healthy", is_planned=True))
async def transfer_with_rare_writes(lab: Lab) -> None:
    lab.probe_period_s = 4
    await lab.build()
    leader, follower, _ = await lab.watch()
    lab.begin(f"with writes every 4 s, {leader} hands leadership to {follower}", involved=[leader, follower])
    await lab.order(leader, "maintenance/transfer-leadership", {"targetID": follower.id})
    await sleep(lab.fault_s)
