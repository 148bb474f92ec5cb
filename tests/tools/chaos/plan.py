"""The fault schedule, determined only by the seed and the set-up number."""

import random
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Final

from tests.tools.chaos.receiver import WEBHOOK_FAULTS

CLUSTER_FAULTS: Final = (
    *("kill a follower", "freeze a follower", "kill the leader", "freeze the leader"),
    *("kill both followers", "freeze the leader and a follower"),
)
TOTAL_FAULT: Final = "kill all members"
"""A total outage, during which a joining gateway cannot even discover the members."""
_GATEWAY_FAULTS: Final = ("gateway killed", "gateway stopped", "gateway frozen", "gateway restarted")
_NATS_FAULTS: Final = ("nats killed", "nats frozen", "nats wiped", "nats down at a start")
JOIN: Final = "gateway pair joins"
"""Two gateways join during cluster faults, some of them total outages. Each fault recurs soon after its repair."""
MEMBERSHIP_CHANGES: Final = ("gateway added", "gateway replaced", JOIN)
"""Faults in which a new gateway joins and later leaves permanently, or a gateway leaves and is later replaced."""
RECORDER_FAULTS: Final = (
    *(*WEBHOOK_FAULTS, *_GATEWAY_FAULTS, *MEMBERSHIP_CHANGES, *_NATS_FAULTS),
    *("disk full", "clock ahead", "clock back"),
)


class Moment(IntEnum):
    """The stage that all clusters in a wave have reached."""

    CALM = 0
    BROKEN = 1
    NOTICED = 2
    REPAIRED = 3


@dataclass(frozen=True)
class RecorderFault:
    """A fault whose start and end are each offset from a `Moment` by some seconds.

    Attributes:
        target: The affected gateways: "holder" (of the most leases), "another" or "all". For NATS, "one" or "all".
    """

    kind: str
    target: str
    begin: Moment
    begin_s: float
    end: Moment
    end_s: float

    @property
    def label(self) -> str:
        """The fault kind, with its target if more than one is possible."""
        return self.kind if self.kind in (*WEBHOOK_FAULTS, *MEMBERSHIP_CHANGES) else f"{self.kind} ({self.target})"

    def __str__(self) -> str:
        times = f"{self.begin.name}+{self.begin_s:.0f} to {self.end.name}+{self.end_s:.0f}"
        return f"{self.label} {times.lower()}"


@dataclass(frozen=True)
class ClusterPlan:
    """One cluster's fault schedule.

    Attributes:
        begin_s: Delay from `Moment.CALM` to the fault.
        repair_s: Delay from the detection of all faults to the repair.
        relapse_s: Delay from the repair until the same members fail again, or None for no relapse.
    """

    kind: str
    follower: int
    begin_s: float
    repair_s: float
    relapse_s: float | None = None


@dataclass(frozen=True)
class Wave:
    """One round per cluster, all under the same recorder faults."""

    clusters: tuple[ClusterPlan, ...]
    recorder: tuple[RecorderFault, ...]


def plan_waves(seed: int, turns: range, gateways: int, clusters: int, only: str = "") -> list[Wave]:
    """Return the waves numbered by `turns`. `only` is a comma-separated list of recorder faults to use."""
    # Each kind comes up in turn, with each number of gateways. The second fault is random.
    possible = [kind for kind in RECORDER_FAULTS if gateways > 1 or kind not in MEMBERSHIP_CHANGES]
    kinds = random.Random(f"{seed} {gateways}").sample(possible, len(possible))
    rng = random.Random(f"{seed} {gateways} {turns.start}")
    waves = []
    for turn in turns:
        first = kinds[turn % len(kinds)]
        # What is hardest: a gateway that fails between an alert and its end, or while it retries.
        weighted_kinds = (*possible, *(kind for kind in possible * 2 if kind.startswith("gateway")))
        others = [kind for kind in weighted_kinds if not _parts(kind) & _parts(first)]
        chosen_kinds = only.split(",") if only else [first, rng.choice(others)][: rng.choice((1, 2, 2, 2, 2))]
        plans = tuple(
            ClusterPlan(rng.choice(CLUSTER_FAULTS), rng.randrange(2), rng.uniform(0, 6), rng.uniform(0, 8))
            for _cluster in range(clusters)
        )
        if JOIN in chosen_kinds:  # within the 30 s after which an incident closes, so that it is the same alert
            plans = tuple(
                replace(plan, kind=rng.choice((plan.kind, TOTAL_FAULT)), relapse_s=rng.uniform(8, 20)) for plan in plans
            )
        waves.append(Wave(plans, tuple(_timed(kind, gateways, rng) for kind in chosen_kinds)))
    return waves


def _parts(kind: str) -> set[str]:
    if kind == JOIN:  # with a broken webhook, the first alert could pass for the second
        return {"gateway", "disk", "nats", "webhook"}
    if kind in MEMBERSHIP_CHANGES:
        # Nobody can end the alerts that a gateway takes with it: those about its disk, and those sent without NATS.
        return {"gateway", "disk", "nats"}
    return {"nats", "gateway"} if kind == "nats down at a start" else {kind.split(maxsplit=1)[0]}


def _targets(kind: str) -> tuple[str, ...]:
    if kind in _NATS_FAULTS:
        return "one", "all"
    return ("holder",) if kind in MEMBERSHIP_CHANGES else ("holder", "holder", "holder", "all", "all", "another")


def _timed(kind: str, gateways: int, rng: random.Random) -> RecorderFault:
    target = "all" if gateways == 1 else rng.choice(_targets(kind))
    early = (Moment.CALM, Moment.CALM) if kind in WEBHOOK_FAULTS else (Moment.BROKEN, Moment.NOTICED, Moment.REPAIRED)
    begin = rng.choice((Moment.CALM, Moment.NOTICED, *early))
    end = max(begin, rng.choice((Moment.NOTICED, Moment.REPAIRED, Moment.REPAIRED)))
    if kind in _GATEWAY_FAULTS and target == "all" and begin < Moment.NOTICED:
        end = begin  # somebody must be there to notice
    if kind == JOIN:
        begin = Moment.NOTICED
        end = Moment.REPAIRED
    if kind == "gateway restarted":
        return RecorderFault(kind, target, begin, rng.uniform(0, 5), begin, 0)
    return RecorderFault(kind, target, begin, rng.uniform(0, 5), end, rng.uniform(2, 15))
