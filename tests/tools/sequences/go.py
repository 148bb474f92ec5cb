"""Runs a sequence of faults on three nodes of the Go server, in the private namespaces of the lab.

The folder gets `run.helios`, and `truth.json`, which is made from the faults and the logs of the nodes alone.
"""

import asyncio
import json
import re
import signal
import subprocess
import sys
import time
from asyncio import sleep
from datetime import UTC, datetime
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Final

import aiohttp

from tests.tools.lab.cluster import MAX_RUN_S, Json, Lab
from tests.tools.lab.network import MONITOR, PRIVATE, add_host, address_of, firewall
from tests.tools.lab.relay import FIRST_PORT, Relay
from tests.tools.lab.run import run_script
from tests.tools.sequences.plan import AFTER_S, NEW_PROCESS_KINDS, TrueFault, go_plan

SOURCES: Final = Path(__file__).with_name("go_node")
NODE: Final = Path(__file__).parents[3] / "build" / "helios" / "node"
_NAMES: Final = ("n1", "n2", "n3")
_PASSWORD: Final = "lab-password-1"
_RAFT_PORT: Final = 7000
_CALM_S: Final = 22
_LATE_S: Final = 8
_DELAY_S: Final = 0.25
_SLOW_WRITE_S: Final = 0.25
_OUTAGE_S: Final = 2.5
"""A longer gap between two commits is an outage."""
_FIREWALLS: Final = {
    "power_off": (["drop"], ["drop"]),
    "partition": ([f"tcp dport {_RAFT_PORT} drop", f"tcp sport {{{_RAFT_PORT}, {FIRST_PORT}-{FIRST_PORT + 2}}} drop"],),
    "gateway_dropped": (["tcp dport 8443 drop"], ["tcp sport 8443 drop"]),
    "gateway_refused": (["tcp dport 8443 reject with tcp reset"],),
}
_LOG_LINE: Final = re.compile(
    r"(\d+/\d+/\d+ [\d:.]+) \S+ raft: "
    r"(?:Entering leader state \[term (\d+)|(Advanced commit)|State transition \[from Leader)"
)


def is_built() -> bool:
    return NODE.exists() and all(source.stat().st_mtime < NODE.stat().st_mtime for source in SOURCES.iterdir())


class _Node:
    def __init__(self, name: str) -> None:
        self.name, self.ip = name, address_of(name)
        self.process: subprocess.Popen[bytes] | None = None
        """None during a fault that has ended it, and after a crash."""
        self.is_delayed = False
        add_host(name)


class _Cluster:
    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._nodes = {name: _Node(name) for name in _NAMES}
        self._relay = Relay(list(self._nodes.values()), _RAFT_PORT)
        self._addresses = [f"{node.ip}:{_RAFT_PORT}" for node in self._nodes.values()]
        self.faults: list[Json] = []

    async def start(self, *, has_relay: bool) -> list[str]:
        """Start the nodes and the writes. Return their names, the leader first."""
        if has_relay:
            self._addresses = await self._relay.listen()
        for node in self._nodes.values():
            self._start(node)
        for _ in range(120):
            if len(leaders := [name for name in _NAMES if await self._get(name, "leader", 0.5) == "true"]) == 1:
                self._lab.background(self._write_for_ever())
                return sorted(_NAMES, key=lambda name: name not in leaders)
            await sleep(0.3)
        raise RuntimeError("there is no leader")

    def _start(self, node: _Node) -> None:
        peers = ",".join(map("{}={}".format, _NAMES, self._addresses))
        flags = ["-id", node.name, "-ip", node.ip, "-dir", PRIVATE / node.name, "-peers", peers, "-password", _PASSWORD]
        # The server writes an audit file below its working directory.
        node.process = self._lab.spawn(node.name, ["env", "-C", PRIVATE, NODE, *flags], f"{node.name}.log")

    async def _get(self, name: str, path: str, timeout_s: float) -> str:
        """Return the response of the lab's own port, or "" if there is none."""
        try:
            request = self._lab.http.get(f"http://{address_of(name)}:9000/{path}", headers={"Connection": "close"})
            async with asyncio.timeout(timeout_s), request as response:
                return await response.text()
        except (aiohttp.ClientError, OSError):
            return ""

    async def _write_for_ever(self) -> None:
        """Offer one write per second to each node; only a leader accepts it. A node that crashes stays down."""

        async def write(name: str) -> None:
            began = time.monotonic()
            is_written = await self._get(name, "write", 4.5) == "ok"
            if is_written and not self.faults and time.monotonic() - began > _SLOW_WRITE_S:
                sys.exit("run it again: a write was slow before the first fault")

        async with asyncio.TaskGroup() as group:
            for tick in range(10 * MAX_RUN_S):
                for node in self._nodes.values():
                    if node.process and node.process.poll() is not None:
                        node.process = None
                        self._note("kill", node, crash=True)
                    if tick % 10 == 0:
                        group.create_task(write(node.name))
                await sleep(0.1)

    def _note(self, kind: str, node: _Node, **fields: bool) -> Json:
        self.faults.append({"kind": kind, "nodes": [node.name], "start": time.time(), "end": None, **fields})
        return self.faults[-1]

    def _delay(self, node: _Node, *, is_delayed: bool) -> None:
        node.is_delayed = is_delayed
        nodes = self._nodes.values()
        self._relay.delay([(node, other) for node in nodes if node.is_delayed for other in nodes], _DELAY_S)

    async def carry_out(self, fault: TrueFault) -> None:
        """Wait for the time of a fault, cause it, and repair it."""
        await sleep(fault.since)
        node = self._nodes[fault.node]
        is_leader = await self._get(node.name, "leader", 0.3) == "true"
        if (process := node.process) is None:
            return
        noted = self._note(fault.kind, node, hit_leader=is_leader)
        firewall(node.name, *_FIREWALLS.get(fault.kind, ()))
        self._delay(node, is_delayed=fault.kind == "slow_disk")
        if fault.kind == "freeze":
            process.send_signal(signal.SIGSTOP)
        elif fault.kind in NEW_PROCESS_KINDS:
            node.process = None
            process.send_signal(signal.SIGTERM if fault.kind == "restart" else signal.SIGKILL)
        await sleep(fault.length_s)
        firewall(node.name)
        self._delay(node, is_delayed=False)
        noted["end"] = time.time()
        if fault.kind == "freeze":
            process.send_signal(signal.SIGCONT)
        elif fault.kind in NEW_PROCESS_KINDS:
            process.wait(5)
            self._start(node)


async def _script(seed: int, lab: Lab, *, has_delays: bool) -> None:
    async def watch(after_s: float) -> float:
        await sleep(after_s)
        source = ",".join(f"http://{address_of(name)}:8443" for name in plan.watched)
        program = ["env", f"HELIOS_PASSWORD={_PASSWORD}", sys.executable, "-m", "helios_desktop"]
        options = ["--user=admin", "--allow-plain-text", f"--out={lab.folder}/run.helios"]
        lab.recorders.append(lab.spawn(MONITOR, [*program, "record", source, *options], "monitor.log"))
        return time.time()

    lab.threads = 2
    cluster = _Cluster(lab)
    # Only where it is needed, because through the relay a stopped node does not refuse connections.
    has_relay = any(fault.kind == "slow_disk" for fault in go_plan(seed, _NAMES, has_delays=has_delays).faults)
    async with asyncio.timeout(MAX_RUN_S):
        plan = go_plan(seed, await cluster.start(has_relay=has_relay), has_delays=has_delays)
        started = asyncio.create_task(watch(_CALM_S + _LATE_S if plan.is_late else 0))
        await sleep(_CALM_S)
        await asyncio.gather(*map(cluster.carry_out, plan.faults))
        await sleep(AFTER_S)
    if lab.recorders[0].poll() is not None:
        raise RuntimeError("the monitor has ended early: see monitor.log")
    truth = make_truth(lab.folder, cluster.faults, plan.watched, await started, time.time())
    (lab.folder / "truth.json").write_text(json.dumps(truth, indent=1) + "\n")


def iso(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _period(start: float, end: float) -> Json:
    return {"start": iso(start), "end": iso(end), "seconds": round(end - start, 1)}


def make_truth(folder: Path, faults: list[Json], gateways: list[str], start: float, end: float) -> Json:
    """Return the content of `truth.json`. All times are given in seconds since 1970."""
    elected, commits = [], []
    stops = [(fault["start"], fault["nodes"][0]) for fault in faults if fault["kind"] in (*NEW_PROCESS_KINDS, "freeze")]
    for name in _NAMES:
        for stamp, term, commit in _LOG_LINE.findall((folder / f"{name}.log").read_text(errors="replace")):
            if (at := datetime.strptime(stamp, "%Y/%m/%d %H:%M:%S.%f").replace(tzinfo=UTC).timestamp()) >= end:
                break
            if term:
                elected.append((at, name, int(term)))
            elif commit:
                commits.append(at)
            else:
                stops.append((at, name))
    elected.sort()
    without_leader = [
        _period(min(times), until)
        for (since, name, _), (until, _, _) in pairwise([*elected, (end, "", 0)])
        if (times := [at for at, who in stops if who == name and since < at < until - 0.05])
    ]
    return {
        "start": iso(start),
        "end": iso(end),
        "nodes": _NAMES,
        "gateways": gateways,
        "faults": [item | {"start": iso(item["start"]), "end": item["end"] and iso(item["end"])} for item in faults],
        "leaders": [{"node": name, "term": term, "elected": iso(at)} for at, name, term in elected],
        "without_leader": without_leader,
        "without_commits": [_period(*gap) for gap in pairwise([*sorted(commits), end]) if gap[1] - gap[0] > _OUTAGE_S],
    }


if __name__ == "__main__":
    run_script(partial(_script, int(sys.argv[2]), has_delays="delays" in sys.argv[3:]), Path(sys.argv[1]), None)
