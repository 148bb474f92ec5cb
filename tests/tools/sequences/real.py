"""Run a fault sequence on real etcd members in the lab's private namespaces."""

import asyncio
import signal
import sys
import time
from asyncio import sleep
from functools import partial
from pathlib import Path
from typing import Final

from helios_protocol.timestamps import NS
from tests.replays.lab.replay import read_observations
from tests.replays.lab.truth import gaps, read_lines, read_truth, was_slow_before
from tests.replays.sequences.plan import (
    AFTER_S,
    DISK_DELAY_S,
    LOSS,
    SequenceTruth,
    TrueFault,
    TrueOutage,
    cluster_size,
    random_faults,
)
from tests.replays.sequences.recording import Recording
from tests.tools.lab.cluster import MAX_RUN_S, Lab, Member
from tests.tools.lab.network import firewall
from tests.tools.lab.run import run_script

_VISIBLE_S: Final = 5


async def _inject(lab: Lab, member: Member, kind: str, seconds: float) -> None:
    match kind:
        case "kill" | "restart":
            await asyncio.gather(member.kill(), sleep(seconds))
            member.start()
        case "power_off":
            await asyncio.gather(member.power_off(), sleep(seconds))
            member.power_on()
        case "freeze":
            member.process.send_signal(signal.SIGSTOP)
            await sleep(seconds)
            member.process.send_signal(signal.SIGCONT)
        case "slow_disk":
            member.delay_disk(DISK_DELAY_S)
            await sleep(seconds)
            member.delay_disk(None)
        case _:
            # The rules are all on the member's own host, so that overlapping faults do not replace them.
            action = f"numgen random mod 100 < {LOSS * 100:.0f} drop" if kind == "loss" else "drop"
            peers = [peer.ip for peer in lab.members if peer is not member]
            incoming = [f"ip saddr {peer} {action}" for peer in peers if kind != "drop_sent"]
            outgoing = [f"ip daddr {peer} {action}" for peer in peers if kind != "drop_received"]
            firewall(member.name, incoming, outgoing)
            await sleep(seconds)
            firewall(member.name)


async def _script(seed: int, lab: Lab) -> None:
    async def carry_out(fault: TrueFault) -> None:
        await sleep(fault.since)
        began = time.time()
        await _inject(lab, members[fault.node], fault.kind, fault.length_s)
        lab.note("injected", began=began, fault=fault.kind, node=fault.node)

    lab.note("fault", name=f"etcd-{seed}")
    lab.has_cloud_disks = True
    lab.flags = ["--metrics=basic"]
    async with asyncio.timeout(MAX_RUN_S):
        await lab.build(cluster_size(seed))
        members = {member.name: member for member in await lab.watch()}
        lab.begin("the sequence begins")
        await asyncio.gather(*map(carry_out, random_faults(seed, list(members))))
        await sleep(AFTER_S)


def read_folder(folder: Path) -> Recording:
    """Return the recording of a run. Raises `ValueError` if the run is incomplete or unusable."""
    lab_truth = read_truth(folder)
    if was_slow_before(lab_truth):
        raise ValueError("run it again: the probe was slow before the first fault")
    zero = lab_truth.zero_ns / NS
    faults = tuple(
        TrueFault(round(row["began"] - zero, 2), round(row["t"] - zero, 2), row["fault"], row["node"])
        for row in read_lines(folder / "truth.jsonl")
        if row["kind"] == "injected"
    )
    pauses = [(since, min(until, lab_truth.end)) for since, until in gaps(lab_truth)]
    outages = (TrueOutage(since, until, until - since >= _VISIBLE_S) for since, until in pauses if until - since > 1)
    truth = SequenceTruth(faults, tuple(outages), lab_truth.end)
    return Recording(truth, lab_truth.zero_ns, read_observations(folder / "product.helios"))


if __name__ == "__main__":
    run_script(partial(_script, int(sys.argv[2])), Path(sys.argv[1]))
