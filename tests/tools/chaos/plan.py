"""Which faults are made, and when. It depends only on the seed and the number of the set-up."""

import random
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from tests.tools.chaos.receiver import WEBHOOK_FAULTS

WAVES: Final = 2
"""How often the clusters of one set-up are broken. The second time, the gateways have a past."""
CLUSTER_FAULTS: Final = (
    *("kill a follower", "freeze a follower", "kill the leader", "freeze the leader"),
    *("kill both followers", "freeze the leader and a follower"),
)
_GATEWAY_FAULTS: Final = ("gateway killed", "gateway stopped", "gateway frozen", "gateway restarted")
_NATS_FAULTS: Final = ("nats killed", "nats frozen", "nats wiped", "nats down at a start")
RECORDER_FAULTS: Final = (*WEBHOOK_FAULTS, *_GATEWAY_FAULTS, *_NATS_FAULTS, "disk full", "clock ahead", "clock back")


class Moment(IntEnum):
    """How far a wave has come, for all its clusters."""

    CALM = 0
    BROKEN = 1
    NOTICED = 2
    REPAIRED = 3


@dataclass(frozen=True)
class RecorderFault:
    """A fault that begins and ends some seconds after a moment.

    target: the gateways that it hits, if it is theirs: "holder" (of a lease), "another" or "all"
    """

    kind: str
    target: str
    begin: Moment
    begin_s: float
    end: Moment
    end_s: float

    def __str__(self) -> str:
        target = "" if self.kind in (*WEBHOOK_FAULTS, *_NATS_FAULTS) else f" ({self.target})"
        times = f"{self.begin.name}+{self.begin_s:.0f} to {self.end.name}+{self.end_s:.0f}"
        return f"{self.kind}{target} {times.lower()}"


@dataclass(frozen=True)
class ClusterPlan:
    """The fault of one cluster, its delay after the calm, and that of its repair after all faults were noticed."""

    kind: str
    follower: int
    begin_s: float
    repair_s: float


@dataclass(frozen=True)
class Wave:
    """One round for each cluster, all under the same faults of the recorder."""

    clusters: tuple[ClusterPlan, ...]
    recorder: tuple[RecorderFault, ...]


def plan_waves(seed: int, number: int, gateways: int, clusters: int, only: str = "") -> list[Wave]:
    """Return the waves of a set-up. `only` names the faults of the recorder, separated by commas."""
    # Each kind comes up in turn, with each number of gateways. The second fault is random.
    kinds = random.Random(f"{seed} {gateways}").sample(RECORDER_FAULTS, len(RECORDER_FAULTS))
    rng, waves = random.Random(f"{seed} {gateways} {number}"), []
    for turn in range(number * WAVES, (number + 1) * WAVES):
        first = kinds[turn % len(kinds)]
        # What is hardest: a gateway that fails between an alert and its end, or while it retries.
        others = [kind for kind in (*RECORDER_FAULTS, *_GATEWAY_FAULTS * 2) if not _parts(kind) & _parts(first)]
        chosen = only.split(",") if only else [first, rng.choice(others)][: rng.choice((1, 2, 2, 2, 2))]
        plans = tuple(
            ClusterPlan(rng.choice(CLUSTER_FAULTS), rng.randrange(2), rng.uniform(0, 6), rng.uniform(0, 8))
            for _cluster in range(clusters)
        )
        waves.append(Wave(plans, tuple(_timed(kind, gateways, rng) for kind in chosen)))
    return waves


def _parts(kind: str) -> set[str]:
    return {"nats", "gateway"} if kind == "nats down at a start" else {kind.split(maxsplit=1)[0]}


def _timed(kind: str, gateways: int, rng: random.Random) -> RecorderFault:
    target = "all" if gateways == 1 else rng.choice(("holder", "holder", "holder", "all", "all", "another"))
    early = (Moment.CALM, Moment.CALM) if kind in WEBHOOK_FAULTS else (Moment.BROKEN, Moment.NOTICED, Moment.REPAIRED)
    begin = rng.choice((Moment.CALM, Moment.NOTICED, *early))
    end = max(begin, rng.choice((Moment.NOTICED, Moment.REPAIRED, Moment.REPAIRED)))
    if kind in _GATEWAY_FAULTS and target == "all" and begin < Moment.NOTICED:
        end = begin  # somebody must be there to notice
    if kind == "gateway restarted":
        return RecorderFault(kind, target, begin, rng.uniform(0, 5), begin, 0)
    return RecorderFault(kind, target, begin, rng.uniform(0, 5), end, rng.uniform(2, 15))
