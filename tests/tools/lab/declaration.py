"""The `@fault` decorator, which declares the expected diagnosis of a fault."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final, Literal

from tests.tools.lab.cluster import Lab

Script = Callable[[Lab], Awaitable[None]]


@dataclass(frozen=True)
class Expected:
    """The right statements about a fault. The members to blame are known only while it runs: see `Lab.begin`.

    causes:       the right causes; none if nothing is wrong with the cluster
    alternatives: causes that are less exact, but honest. They count as right
    side_effects: causes that are true at some time of the run. They are not wrong, but do not explain the fault
    level:        `degraded` or `critical`: at least that is reached. `healthy`: it is never worse. None: no demand
    is_planned:   it is maintenance: never critical
    incidents:    the number of separate events, and so the most incidents
    within_s:     the target for naming member and cause; None if there is none
    alert:        `warning` or `critical`: at least that is sent. `none`: nothing is. `allowed`: no demand.
                  `no_data`: only that the monitor gets no data is sent. By default it follows from `level`
    lost_members: how many members are lost in other steps of the run. The final incidents must have them, too
    """

    causes: tuple[str, ...] = ()
    alternatives: tuple[str, ...] = ()
    side_effects: tuple[str, ...] = ()
    level: str | None = "degraded"
    is_planned: bool = False
    incidents: int = 1
    within_s: float | None = 8
    alert: Literal["none", "allowed", "no_data", "warning", "critical"] | None = None
    lost_members: int = 0

    @property
    def due_alert(self) -> str:
        """`alert`, or its default."""
        by_level = {None: "allowed", "healthy": "none", "degraded": "warning", "critical": "critical"}
        return self.alert or by_level[self.level]


@dataclass(frozen=True)
class Fault:
    """A script that builds a cluster, breaks it, and mostly repairs it. `needs` has names for `find_program`."""

    name: str
    script: Script
    expected: Expected
    needs: tuple[str, ...]


def fault(expected: Expected, needs: tuple[str, ...] = ()) -> Callable[[Script], Fault]:
    """Make a fault of a script. Its name is that of the function, with `-` for `_`."""
    return lambda script: Fault(script.__name__.replace("_", "-"), script, expected, needs)


EFFECTS: Final = frozenset(
    {
        "no_leader",
        "not_responding",
        "no_quorum_seen",
        "silent_quorum",
        "no_quorum_logged",
        "writes_stopped",
        "slow_writes",
        "leader_change",
    }
)
"""These say what was observed, and not why. They blame no member, and are never a wrong cause."""
