"""Random fault sequences and their ground truth. Times are in seconds since the first fault."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from tests.replays.judging.statements import Period

LOST_KINDS: Final = ("kill", "restart", "power_off", "freeze", "partition", "drop_sent", "drop_received")
"""Faults that stop a member from participating in the cluster."""
NEW_PROCESS_KINDS: Final = LOST_KINDS[:3]
BLOCKED_KINDS: Final = ("gateway_dropped", "gateway_refused")
"""Faults that only block the monitor's access to a working member."""
SLOW_KINDS: Final = ("slow_disk", "loss")
REPORT_S: Final = 7
"""Maximum detection delay, given that a Helios gateway reports every 5 s."""
DISK_DELAY_S: Final = 0.3
LOSS: Final = 0.25
AFTER_S: Final = 50
"""Extra run time after the last fault, so that incidents can close."""
_SHARED_KINDS: Final = ("kill", "power_off", "freeze")
"""Faults that may affect enough members at once to cause quorum loss."""
_MAX_PAUSE_S: Final = 40
_REST_S: Final = 5
"""Minimum interval between faults on the same member."""


@dataclass(frozen=True)
class TrueFault(Period):
    """An actual fault. The `stall` kind is a bug in the Go server.

    `is_visible` is False if the fault is not observable through the monitored servers. `hidden_s` are the seconds in
    which a plain server's messages cannot tell the member from a healthy one.
    """

    kind: str
    node: str
    is_visible: bool = True
    hidden_s: tuple[int, ...] = ()

    def __str__(self) -> str:
        return f"{self.kind} of {self.node or 'the cluster'} ({self.times})"


@dataclass(frozen=True)
class TrueOutage(Period):
    """An interval between two commits.

    `is_visible` is False if it could go unnoticed between reports. `looks_idle` is True if a plain server would send
    the same messages if its clients had stopped writing.
    """

    is_visible: bool = True
    looks_idle: bool = False

    def __str__(self) -> str:
        return f"outage of {self.length_s:.1f} s ({self.times})"


@dataclass(frozen=True)
class SequenceTruth:
    """Ground truth for one run. `error_s` is the precision of the outages, which depends on the write rate.

    `blind_s` are the seconds in which no working member reported to the monitor.
    """

    faults: tuple[TrueFault, ...]
    outages: tuple[TrueOutage, ...]
    end: float
    error_s: float = 1
    blind_s: tuple[int, ...] = ()
    nodes: int = 3

    def lines(self) -> list[str]:
        """Format the ground truth as readable text."""
        periods = sorted([*self.faults, *self.outages], key=lambda period: period.since)
        return [*map(str, periods), f"the run ends at {self.end:.0f} s"]


def cluster_size(seed: int) -> int:
    return 5 if seed % 4 == 0 else 3


def random_faults(seed: int, members: Sequence[str]) -> list[TrueFault]:
    """Return two to four faults, which overlap or follow each other. The first of `members` is the leader."""
    rng = random.Random(f"{seed} sequence")
    free_from = dict.fromkeys(members, 0.0)
    faults: list[TrueFault] = []
    since = 0.0
    for _fault in range(rng.randint(2, 4)):
        kind = rng.choice(("kill", "freeze", *LOST_KINDS, *SLOW_KINDS) if members[1:] else ("restart", *_SHARED_KINDS))
        length_s = rng.uniform(1, 4) if kind == "restart" else rng.uniform(10, 35)
        if kind in SLOW_KINDS:
            length_s = rng.choice((30, 100))
        since = max(since, min(free_from.values()))
        free = [member for member in members if free_from[member] <= since]
        nodes = [rng.choice([member for member in (members[0], *members) if member in free])]
        if kind in _SHARED_KINDS and rng.random() < 0.5:
            nodes = rng.sample(free, min(len(free), rng.randint(1, 2) + (len(members) - 1) // 2))
        for node in nodes:
            faults.append(TrueFault(since, since + length_s, kind, node))
            free_from[node] = since + length_s + _REST_S
        since += rng.uniform(0, length_s) if rng.random() < 0.4 else length_s + rng.uniform(0, _MAX_PAUSE_S)
    return faults
