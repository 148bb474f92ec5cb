"""From the logs of three members under load to a recording with its incidents, compared with `jq`."""

import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from helios_desktop.core.recordings.importing import import_logs

from helios_desktop.plugins import register_plugins
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.process import output

JQ: Final = shutil.which("jq")
MEGABYTES: Final = int(os.environ.get("HELIOS_BENCH_LOG_MB", "1000"))
_IDS: Final = ("6bb8b4366d462ced", "82b09d3b4b0ca290", "bc07c0d2317b056e")
_CLUSTER: Final = '"cluster-id":"e159b165f83c8f21"'
_START_S: Final = 1_767_225_600
_LINES_PER_S: Final = 28
_ELECTION_EVERY_S: Final = 600
_RESOURCES: Final = ("leases", "pods", "events", "configmaps")


def _events(member: int, second: int) -> Iterator[str]:
    """Yield the start of a member, and an election every ten minutes."""
    own = _IDS[member]
    if not second:
        yield f'"starting an etcd server","etcd-version":"3.5.16","name":"n{member}","election-timeout":"1s"'
        yield f'"starting local member","local-member-id":"{own}",{_CLUSTER}'
        yield f'"{own} switched to configuration voters=({" ".join(str(int(item, 16)) for item in _IDS)})"'
    if second % _ELECTION_EVERY_S == 0:
        term = 2 + second // _ELECTION_EVERY_S
        leader = _IDS[term % len(_IDS)]
        if second:
            yield f'"raft.node: {own} lost leader {_IDS[(term - 1) % len(_IDS)]} at term {term}"'
        yield f'"{own} became {"leader" if own == leader else "follower"} at term {term}"'
        yield f'"raft.node: {own} elected leader {leader} at term {term}"'


def _load(index: int, at: str, rng: random.Random) -> tuple[str, str, str]:
    """Return the level, the caller and the rest of a line. As on a real member, 57 % are `request stats`."""
    key = f"/registry/{rng.choice(_RESOURCES)}/kube-system/x{rng.randrange(999)}"
    took = f"{rng.uniform(300, 900):.6f}ms"
    if index % 14 < 8:
        rest = (
            f'"request stats","start time":"{at}","time spent":"{took}","remote":"10.0.0.9:{rng.randrange(60_000)}",'
            f'"response type":"/etcdserverpb.KV/{rng.choice(("Put", "Range", "Txn"))}","request count":1,'
            f'"request size":241,"response count":0,"response size":27,'
            f'"request content":"key:\\"{key}\\" value_size:200 "'
        )
        return "warn", "v3rpc/interceptor.go:197", rest
    if index % 2:
        rest = (
            f'"apply request took too long","took":"{took}","expected-duration":"100ms","prefix":"","request":'
            f'"header:<ID:{rng.getrandbits(63)} > put:<key:\\"{key}\\" value_size:200 >","response":"size:5"'
        )
        return "warn", "etcdserver/util.go:170", rest
    trace = f"trace[{rng.getrandbits(31)}]"
    rest = (
        f'"{trace} put","detail":"{{key:{key}; req_size:13; }}","duration":"{took}","start":"{at}","end":"{at}",'
        f'"steps":["{trace} \'process raft request\'  (duration: {took})"],"step_count":1'
    )
    return "info", "traceutil/trace.go:171", rest


def write_log(path: Path, member: int, size: int) -> None:
    """Write about `size` bytes of a member's log."""
    rng = random.Random(member)
    second = 0
    # Seconds with the same lines are reused, since making them would take longer than reading them.
    pool = [[_load(index, "{at}", rng) for index in range(_LINES_PER_S)] for _ in range(101)]
    with path.open("w", encoding="utf-8") as file:
        while size > 0:
            at = f"{datetime.fromtimestamp(_START_S + second, UTC):%Y-%m-%dT%H:%M:%S}"
            events = [("info", "etcdserver/zap_raft.go:77", rest) for rest in _events(member, second)]
            text = "".join(
                f'{{"level":"{level}","ts":"{at}.{index * 25_000:06}Z","caller":"{caller}","msg":{rest}}}\n'
                for index, (level, caller, rest) in enumerate(events + rng.choice(pool))
            )
            size -= file.write(text.replace("{at}", f"{at}.000000Z"))
            second += 1


def measure(is_tiny: bool) -> list[Figure]:
    """Return the processor time and the most memory that the import takes."""
    assert JQ is not None, "jq is missing"
    size = 100_000 if is_tiny else MEGABYTES * 1_000_000
    with tempfile.TemporaryDirectory() as folder:
        paths = [Path(folder, f"n{member}.log") for member in range(len(_IDS))]
        for member, path in enumerate(paths):
            write_log(path, member, size // len(paths))
        own_s, memory_mib = map(float, output("logs", str(Path(folder, "logs.helios")), *map(str, paths)).split())
        before_s = os.times().children_user + os.times().children_system
        subprocess.run([JQ, "-c", 'select(.level=="warn")', *paths], stdout=subprocess.DEVNULL, check=True)
        jq_s = max(os.times().children_user + os.times().children_system - before_s, 0.01)
    name = f"{MEGABYTES} MB of etcd logs to incidents"
    return [
        Figure(f"{name}: CPU", own_s, "s", most=1, peer=Peer("jq", jq_s)),
        Figure(f"{name}: memory", memory_mib, "MiB", most=300),
    ]


if __name__ == "__main__":
    register_plugins()
    import_logs([Path(name) for name in sys.argv[2:]], Path(sys.argv[1]), lambda _done, _total: None)
    print(time.process_time(), int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024)
