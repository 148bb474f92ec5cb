"""The faults from which the rules were derived. Each builds a cluster, breaks something, and usually repairs it."""

import asyncio
import base64
import json
import os
import shutil
import signal
from asyncio import sleep
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from itertools import combinations, product
from typing import Final

import trustme

from tests.tools.lab.cluster import AFTER_S, CALM_S, Lab, Member, b64, find_program, issue
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.network import MONITOR, PRIVATE, address_of, cut, firewall, shell

HEALTHY: Final = Expected(level="healthy", incidents=0)
HIDDEN: Final = Expected(level="healthy", incidents=0, alert="no_data")
GONE: Final = ("stopped", "unreachable")
EXT4: Final = ("mkfs.ext4", "fsfreeze")


def names(members: Sequence[Member]) -> str:
    return ", ".join(map(str, members))


# No fault, and planned work


@fault(HEALTHY)
async def calm(lab: Lab) -> None:
    lab.flags = ["--auto-compaction-retention=20s", "--snapshot-count=500"]
    await lab.build()
    lab.background(lab.load(20, 1000, 120))
    await lab.watch()
    lab.begin("26 writes per second, with compactions and snapshots")
    await sleep(60)


ROLLING: Final = Expected(
    ("stopped",), side_effects=GONE, level=None, is_planned=True, incidents=3, within_s=None, lost_members=3
)


async def _roll(lab: Lab, pause_s: float) -> None:
    await lab.watch()
    lab.begin("the members are restarted one at a time", involved=lab.members)
    for member in lab.members:
        lab.step(f"{member} gets SIGTERM; {await lab.leader()} is leader", [member])
        await member.stop()
        await sleep(5)
        member.program = find_program("etcd")
        member.start()
        await lab.wait_for_writes(member)
        lab.step(f"{member} is back", [member])
        await sleep(pause_s)
    await lab.repaired("all members were restarted")


@fault(ROLLING)
async def rolling_restart(lab: Lab) -> None:
    await lab.build()
    await _roll(lab, 8)


@fault(ROLLING, needs=("ETCD_OLD",))
async def rolling_upgrade(lab: Lab) -> None:
    lab.program = find_program("ETCD_OLD")
    await lab.build()
    await _roll(lab, 20)


@fault(Expected(("membership_change",), side_effects=("not_started", *GONE), level=None, is_planned=True))
async def replace_member(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.begin(f"{member} is removed", involved=[member])
    member.is_probed = False
    await lab.order(leader, "cluster/member/remove", {"ID": member.id})
    await sleep(15)
    await member.kill()
    shutil.rmtree(member.data)
    lab.step(f"{member} is added again", [member])
    await lab.order(leader, "cluster/member/add", {"peerURLs": [member.peer_url]})
    member.is_probed = True
    await sleep(10)
    member.start()
    await lab.repaired(f"{member} starts with an empty folder")


@fault(Expected(("membership_change",), ("not_started", "caught_up"), level=None, is_planned=True, within_s=None))
async def learner_by_snapshot(lab: Lab) -> None:
    lab.flags = ["--snapshot-count=1000"]
    await lab.build()
    await lab.load(200, 3000, 33)
    leader, *_ = await lab.watch()
    learner = Member(lab, 4)
    learner.is_probed = False
    firewall(learner.name, ["tcp dport 2380 limit rate over 600 kbytes/second drop"])
    lab.begin(f"the learner {learner} is added; it gets a snapshot of 27 MB at 600 kB/s", involved=[learner])
    await lab.order(leader, "cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True})
    lab.members.append(learner)
    learner.start()
    await sleep(75)


# Machines

POWER_OFF: Final = Expected(("stopped",), ("unreachable",))
QUORUM_OFF: Final = Expected(("stopped",), ("unreachable",), level="critical")


async def _power_off(lab: Lab, members: Sequence[Member], survivor: Member) -> None:
    lab.begin(f"power off: {names(members)}", members)
    await asyncio.gather(*(member.power_off() for member in members))
    await lab.hold(survivor)
    for member in members:
        member.power_on()
    await lab.repaired("power on")


@fault(POWER_OFF)
async def power_off_leader(lab: Lab) -> None:
    await lab.build()
    leader, follower, _ = await lab.watch()
    await _power_off(lab, [leader], follower)


@fault(POWER_OFF)
async def power_off_leader_slow_timeouts(lab: Lab) -> None:
    """Power off the leader, using k3s's heartbeat interval and election timeout."""
    lab.flags = ["--heartbeat-interval=500", "--election-timeout=5000"]
    await lab.build()
    leader, follower, _ = await lab.watch()
    await _power_off(lab, [leader], follower)


@fault(POWER_OFF)
async def power_off_follower(lab: Lab) -> None:
    await lab.build()
    leader, follower, _ = await lab.watch()
    await _power_off(lab, [follower], leader)


@fault(POWER_OFF)
async def grpc_only_client_port(lab: Lab) -> None:
    """Start etcd as k3s and RKE2 do, with neither the JSON gateway nor metrics on the client port."""
    lab.is_grpc_only = True
    await lab.build()
    leader, follower, _ = await lab.watch()
    await _power_off(lab, [leader], follower)


@fault(QUORUM_OFF)
async def power_off_two(lab: Lab) -> None:
    await lab.build()
    leader, follower, survivor = await lab.watch()
    await _power_off(lab, [leader, follower], survivor)


@fault(QUORUM_OFF)
async def power_off_both_followers(lab: Lab) -> None:
    await lab.build()
    leader, *followers = await lab.watch()
    await _power_off(lab, followers, leader)


@fault(Expected(("crash_loop",), side_effects=GONE, within_s=20))
async def crash_loop(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.begin(f"{member} is killed every 6 s, and starts again after 1 s", [member])
    lab.watch_late(leader)
    for _round in range(round(lab.fault_s / 6)):
        await member.kill()
        await sleep(1)
        member.start()
        await sleep(5)
    await lab.repaired("it stays up")


@fault(Expected(("starved",), ("frozen",), ("flapping",), within_s=20, alert="none"))
async def cpu_starved_leader(lab: Lab) -> None:
    await lab.build()
    leader, follower, _ = await lab.watch()
    lab.begin(f"the leader {leader} runs for 50 ms of every 750", [leader])
    lab.watch_late(follower)
    for _round in range(round(lab.fault_s / 0.75)):
        leader.process.send_signal(signal.SIGSTOP)
        await sleep(0.7)
        leader.process.send_signal(signal.SIGCONT)
        await sleep(0.05)
    await lab.repaired("the processor is free again")


@fault(Expected(("stopped",), level="critical"))
async def single_killed(lab: Lab) -> None:
    await lab.build(1)
    (member,) = await lab.watch()
    lab.begin("the only member is killed", [member])
    await member.kill()
    await lab.hold(member)
    member.start()
    await lab.repaired("it starts")


# The network


@fault(Expected(("broken_link",), ("partitioned",)))
async def leader_cut_from_one(lab: Lab) -> None:
    await lab.build()
    leader, follower, bridge = await lab.watch()
    lab.begin(f"the leader {leader} and {follower} are cut from each other", [follower], [leader])
    cut([(leader, follower)])
    await lab.hold_and_heal(bridge)


@fault(Expected(("broken_link",), side_effects=("partitioned", *GONE), incidents=2, alert="critical", lost_members=1))
async def followers_cut(lab: Lab) -> None:
    await lab.build()
    leader, first, other = await lab.watch()
    lab.begin(f"the followers {first} and {other} are cut from each other", [first, other])
    cut([(first, other)])
    await lab.hold(leader)
    lab.step(f"the leader {leader} is killed", lab.members)
    await leader.kill()
    await sleep(20)


@fault(Expected(("partitioned",)))
async def split_two_three(lab: Lab) -> None:
    await lab.build(5)
    leader, second, *majority = await lab.watch()
    lab.begin(f"the leader {leader} and {second} are cut from the other three", [leader, second])
    cut(product([leader, second], majority))
    await lab.hold_and_heal(second)


@fault(HIDDEN)
async def monitor_sees_one_follower(lab: Lab) -> None:
    await lab.build()
    leader, other, visible_follower = await lab.watch()
    lab.begin(f"the cluster is healthy, but the monitor reaches only the follower {visible_follower}")
    cut([(MONITOR, leader), (MONITOR, other)])
    await lab.hold_and_heal(visible_follower)


@fault(Expected(("partitioned",), ("no_quorum_seen", "unreachable"), level="critical"))
async def monitor_with_minority(lab: Lab) -> None:
    await lab.build(5)
    leader, second, *majority = await lab.watch()
    lab.begin(f"the monitor, the leader {leader} and {second} are cut from the other three", involved=lab.members)
    cut(product([leader, second, MONITOR], majority))
    await lab.hold_and_heal(second)


@fault(HIDDEN)
async def monitor_rejected_by_followers(lab: Lab) -> None:
    await lab.build()
    leader, *followers = await lab.watch()
    lab.begin(f"the cluster is healthy, but the firewalls of {names(followers)} reject the monitor")
    for member in followers:
        firewall(member.name, [f"ip saddr {address_of(MONITOR)} meta l4proto tcp reject with tcp reset"])
    await lab.hold_and_heal(leader)


@fault(
    Expected(
        ("packet_loss",),
        ("broken_link", "slow_replication"),
        ("flapping", "partitioned"),
        within_s=20,
        alert="allowed",
    )
)
async def packet_loss(lab: Lab) -> None:
    await lab.build()
    leader, *_ = await lab.watch()
    lab.begin("20% of the packets between all members are lost", involved=lab.members)
    cut(combinations(lab.members, 2), "numgen random mod 100 < 20 drop")
    await lab.hold_and_heal(leader)


@fault(Expected(("packet_loss",), ("broken_link",), ("flapping", "partitioned"), level="critical", within_s=20))
async def mtu_black_hole(lab: Lab) -> None:
    await lab.build()
    leader, *_ = await lab.watch()
    lab.begin("packets over 1400 bytes between members are dropped; a value of 4 kB per second", involved=lab.members)
    cut(combinations(lab.members, 2), "meta length > 1400 drop")
    lab.background(lab.load(1, 4000, lab.fault_s, leader))
    await lab.hold_and_heal(leader)


# Disks


async def supervise(member: Member) -> None:
    """Restart a member whenever it exits, like systemd or the kubelet."""
    while True:
        await sleep(5)
        if member.process.poll() is not None:
            member.start()


@fault(Expected(("crash_loop", "no_space", "full_disk"), GONE, within_s=20))
async def disk_full(lab: Lab) -> None:
    await lab.build()
    leader, follower, _ = await lab.watch()
    filler = leader.mount / "filler"
    lab.begin(f"the file system of the leader {leader} is full", [leader])
    await asyncio.to_thread(shell, f"fallocate -l {shutil.disk_usage(leader.mount).free} {filler}")
    lab.background(lab.load(5, 20_000, lab.fault_s, follower))
    lab.background(supervise(leader))
    await lab.hold(follower)
    filler.unlink()
    await lab.repaired("there is space again")


async def _hang_disks(lab: Lab, members: Sequence[Member], late: Member) -> None:
    try:
        shell("\n".join(f"fsfreeze -f {member.mount}" for member in members))
        await lab.hold(late)
    finally:
        # A process that waits for a frozen file system cannot be killed.
        shell("\n".join(f"fsfreeze -u {member.mount} || true" for member in members))
    await lab.repaired("the disks work again")


@fault(Expected(("disk_hangs",), ("slow_disk",)), needs=EXT4)
async def disk_hangs_leader(lab: Lab) -> None:
    lab.has_ext4 = True
    await lab.build()
    leader, follower, _ = await lab.watch()
    lab.begin(f"the disk of the leader {leader} hangs", [leader])
    await _hang_disks(lab, [leader], follower)


@fault(Expected(("disk_hangs",), ("slow_disk",), level="critical"), needs=EXT4)
async def disk_hangs_all(lab: Lab) -> None:
    lab.has_ext4 = True
    await lab.build()
    leader, *_ = await lab.watch()
    lab.begin(f"the disks of all members hang, as with network storage; {leader} is leader", involved=lab.members)
    await _hang_disks(lab, lab.members, leader)


@fault(Expected(("disk_hangs",), ("slow_disk",), level="critical"), needs=EXT4)
async def single_disk_hangs(lab: Lab) -> None:
    lab.has_ext4 = True
    await lab.build(1)
    (member,) = await lab.watch()
    lab.begin("the disk of the only member hangs", [member])
    await _hang_disks(lab, [member], member)


# Expensive requests


async def _watch_large_member(lab: Lab) -> Member:
    lab.threads = 2
    await lab.build(1)
    for first in range(0, 20_000, 125):
        keys = [f"pods/{number}" for number in range(first, first + 125)]
        puts = [{"requestPut": {"key": b64(key), "value": b64(os.urandom(300))}} for key in keys]
        await lab.order(lab.members[0], "kv/txn", {"success": puts})
    (member,) = await lab.watch()
    return member


async def _overload(lab: Lab, member: Member, clients: int) -> None:
    """Send transactions that write one key and sort all others many times. They keep one core busy."""
    sort = {"requestRange": {"key": b64("pods/"), "range_end": b64("pods0"), "limit": 1, "sort_target": "MOD"}}
    body = {"success": [{"requestPut": {"key": b64("heavy"), "value": b64("x")}}, *[sort] * 30]}
    shell(f"renice -n 5 -p $(ls /proc/{member.process.pid}/task)")  # so that other runs do not starve

    async def client() -> None:
        while True:
            await lab.call(member, "kv/txn", body, 10)
            await sleep(0.1)

    tasks = [lab.background(client()) for _ in range(clients)]
    await lab.hold(member)
    for task in tasks:
        task.cancel()
    # The member goes on with the requests that it has accepted, so this is no repair.
    lab.step("the expensive requests end")
    await sleep(AFTER_S)


@fault(Expected(("overload",), alert="allowed"))
async def single_slow_apply(lab: Lab) -> None:
    member = await _watch_large_member(lab)
    lab.begin("expensive transactions on the only member", involved=[member])
    await _overload(lab, member, 12)


@fault(Expected(("overload",)))
async def too_many_requests(lab: Lab) -> None:
    """A member refuses writes while more than 5000 committed entries wait to be applied."""
    member = await _watch_large_member(lab)
    lab.begin("expensive transactions on the only member, and 250 small writes per second", involved=[member])
    lab.background(lab.load(250, 50, lab.fault_s, timeout_s=1))
    await _overload(lab, member, 60)


# Recovery from a disaster


@fault(Expected(("forced_cluster",), side_effects=GONE, level="critical", incidents=2, lost_members=2))
async def force_new_cluster(lab: Lab) -> None:
    await lab.build()
    *lost_members, survivor = await lab.watch()
    lab.step(f"power off for ever: {names(lost_members)}", lost_members)
    await asyncio.gather(*(member.power_off() for member in lost_members))
    await sleep(20)
    lab.begin(f"{survivor} restarts with --force-new-cluster", involved=[survivor])
    await survivor.kill()
    for member in lost_members:
        member.is_probed = False
    survivor.start("--force-new-cluster")
    await sleep(lab.fault_s)


@fault(
    Expected(
        ("split_brain",),
        side_effects=("partitioned", "forced_cluster", *GONE),
        level="critical",
        incidents=2,
        lost_members=1,
    )
)
async def force_new_cluster_in_partition(lab: Lab) -> None:
    """A real split brain: two clusters with one cluster id accept different writes."""
    await lab.build()
    leader, member, other = await lab.watch()
    lab.step(f"{member} is cut from the others; {leader} is their leader", [member])
    cut([(member, leader), (member, other)])
    await sleep(15)
    lab.begin(f"{member} restarts with --force-new-cluster, and accepts writes of its own", [member], lab.members)
    await member.kill()
    member.start("--force-new-cluster")
    await lab.hold(leader)


@fault(Expected(("data_lost",), side_effects=GONE, level="critical", incidents=2, lost_members=3), needs=("etcdutl",))
async def snapshot_restore(lab: Lab) -> None:
    await lab.build()
    async with lab.http.post(f"{lab.members[0].json_url}/v3/maintenance/snapshot", json={}, ssl=lab.tls) as response:
        parts = [json.loads(line)["result"]["blob"] for line in (await response.read()).splitlines()]
    backup = PRIVATE / "backup.db"
    backup.write_bytes(b"".join(map(base64.b64decode, parts)))
    await lab.watch()
    lab.step("all members are killed", lab.members)
    await asyncio.gather(*(member.kill() for member in lab.members))
    for member in lab.members:
        shutil.rmtree(member.data)
        await asyncio.to_thread(
            shell,
            f"'{find_program('etcdutl')}' snapshot restore {backup} --name {member} --data-dir {member.data}"
            f" --initial-cluster {lab.initial_cluster()} --initial-advertise-peer-urls {member.peer_url}",
        )
    await sleep(10)
    lab.begin("all members start from an older snapshot", involved=lab.members)
    for member in lab.members:
        member.start()
    await sleep(lab.fault_s)


# Certificates


@fault(Expected(("certificates_expired",), side_effects=("certificate",), level="critical", incidents=2))
async def certificates_expire(lab: Lab) -> None:
    lab.has_tls = True
    lab.certificates_expire = expires = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=CALM_S + 15)
    await lab.build()
    leader, *_ = await lab.watch(calm_s=0)
    await sleep((expires - datetime.now(UTC)).total_seconds())
    lab.begin("the server certificates of all members expire", involved=lab.members)
    await lab.hold(leader)
    for member in lab.members:
        issue(lab.authority, member.name, member.ip)
    await lab.repaired("the files are renewed")


@fault(
    Expected(
        ("certificate", "rejected_certificate"), ("not_ready", "partitioned", "unreachable", "frozen"), ("stopped",)
    )
)
async def peer_certificate_wrong(lab: Lab) -> None:
    lab.has_tls = True
    await lab.build()
    leader, member, _ = await lab.watch()
    issue(trustme.CA(), f"{member}-peer", member.ip)
    lab.begin(f"{member} restarts with a peer certificate of another CA", [member])
    await member.stop()
    member.start()
    await lab.hold(leader)
