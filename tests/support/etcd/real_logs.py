"""Logs of real clusters, and what was really done to them. Most are runs of the lab with the same name."""

import tarfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, time
from functools import cache
from typing import Final

from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.history import LogHistory
from helios_desktop.etcd.logs.parse.parser import parse_log
from tests.support.files import FIXTURES

REAL: Final = FIXTURES / "etcd_logs"


@dataclass(frozen=True)
class Truth:
    """What happened. Times are in UTC.

    faults:  the cause and the members of each one, in order
    outages: when each one began, and when it ended if that was measured
    """

    faults: tuple[str, ...]
    outages: tuple[tuple[str, str | None], ...] = ()


TRUTHS: Final = {
    "stops": Truth(
        ("stopped cp2", "stopped cp1", "leader_change", "stopped cp2", "stopped cp3"),
        (("18:32:25.08", "18:32:26.40"), ("18:33:55.56", "18:34:07.86")),
    ),
    # The clock of cp3 is 0.8 s slow, the start of cp1 is missing, and all lines are in journald's envelope.
    "disk-and-quota": Truth(("leader_change",), (("18:37:40.83", None),)),
    "power-off-leader-slow-timeouts": Truth(("stopped n2",), (("09:06:16.67", None),)),
    # The last leader was paused for 3 s, and then killed.
    "slow-timeouts": Truth(
        ("stopped m2", "frozen m1", "stopped m3"), (("10:08:57.12", None), ("10:09:28.14", None), ("10:10:00.25", None))
    ),
    # The leader was paused for 14 s, and no member replaced it.
    "learner": Truth((*["membership_change"] * 3, "stopped m1", "stopped m4", "frozen m2"), (("10:10:05.10", None),)),
    "power-off-two": Truth(("stopped n1", "stopped n3"), (("09:07:34.04", None),)),
    "paused-leader": Truth(("frozen n1",), (("09:15:29.29", None),)),
    "idle-followers-paused": Truth(("frozen n1", "frozen n2"), (("09:18:01.72", None),)),
    "killed-follower-then-paused-leader": Truth(("stopped cp1", "frozen cp2"), (("12:33:17.86", "12:33:32.86"),)),
    "follower-returns-to-paused-leader": Truth(("stopped cp2", "frozen cp1"), (("12:33:11.91", None),)),
    "split-two-three": Truth(("partitioned n2", "partitioned n1"), (("09:10:10.57", None),)),
    "leader-cut-from-one": Truth(("broken_link n2",)),
    "followers-cut": Truth(("broken_link n1 n3", "stopped n2"), (("09:09:56.39", None),)),
    "crash-loop": Truth(("crash_loop n2", *["stopped n2"] * 7)),
    "rolling-upgrade": Truth(("stopped n1", "stopped n2", "stopped n3")),
    "replace-member": Truth(("membership_change",)),
    "snapshot-restore": Truth(
        tuple(f"{cause} n{number}" for cause in ("stopped", "data_lost") for number in (1, 2, 3)),
        (("09:14:20.34", None),),
    ),
    "force-new-cluster-in-partition": Truth(
        ("partitioned n1", "stopped n1", "forced_cluster n2 n3", "split_brain n1 n3", "unreachable n1")
    ),
}


@cache
def real_lines(case: str) -> Mapping[str, Sequence[bytes]]:
    """Return the lines of each file."""
    with tarfile.open(REAL / f"{case}.tar.xz") as archive:
        streams = ((entry.name, archive.extractfile(entry)) for entry in archive)
        return {name: stream.read().splitlines(keepends=True) for name, stream in streams if stream}


def histories_of(files: Mapping[str, Sequence[bytes]]) -> list[LogHistory]:
    """Return the histories in files with these names and lines."""
    return read_history([file for name, lines in files.items() for file in parse_log(name, [b"".join(lines)])])


@cache
def whole_history(case: str) -> LogHistory:
    """Return the history by all logs."""
    (history,) = histories_of(real_lines(case))
    return history


def contains(span: tuple[int, int], clock: str) -> bool:
    """Return whether a range contains a time of its day. The truth was noted shortly before each fault took effect."""
    day = datetime.fromtimestamp(span[1] / 1e9, UTC).date()
    at_s = datetime.combine(day, time.fromisoformat(clock), UTC).timestamp()
    return span[0] / 1e9 - 0.05 <= at_s <= span[1] / 1e9 + 0.01
