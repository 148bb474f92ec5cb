"""Checks shared by the test oracles. Each oracle supplies its own ground truth and tolerances."""

from collections.abc import Collection, Iterable, Iterator
from itertools import combinations

from helios_desktop.core.model.health import LOST
from tests.replays.judging.statements import Claim, History, Notification, Period, Row, StatedOutage


def is_wrong_cause(claim: Claim, true_causes: Collection[str], *, may_guess: bool = True) -> bool:
    """With `may_guess`, a wrong cause is no mistake if it is only called probable."""
    return claim.cause not in true_causes and not (may_guess and claim.is_probable)


def healthy_members_blamed(claim: Claim, suspects: Collection[str]) -> list[str]:
    """Return the members of a claim that have no fault. “Probably” does not excuse that."""
    return sorted(set(claim.nodes).difference(suspects))


def missed_length_s(
    stated: StatedOutage,
    outages: Iterable[Period],
    error_s: float,
    *,
    may_join: bool = True,
    others: Collection[StatedOutage] = (),
) -> float | None:
    """Return the length of the true outage if the stated range excludes it (0 if there was none), and otherwise None.

    error_s:  the precision of the true outages
    may_join: outages that follow each other closely may be stated as one, since a monitor cannot tell them apart
    others:   a true outage may be within the range of one of these instead
    """
    near = [true for true in outages if true.since < stated.until and stated.since < true.until]
    lengths_s = [true.length_s for true in near]
    longest_s = max(lengths_s, default=0)
    is_overstated = stated.is_proved and stated.shortest_s > (sum(lengths_s) if may_join else longest_s) + error_s
    is_understated = any(
        all(true.length_s > other.longest_s + error_s for other in (stated, *others) if other.overlaps(true))
        for true in near
    )
    return longest_s if is_overstated or is_understated else None


def absent_outages(history: History, outages: Iterable[Period]) -> list[Period]:
    """Return the true outages that no final incident has."""
    return [true for true in outages if not any(claim.overlaps(true) for claim in history.outages)]


def is_alerted(notifications: Iterable[Notification], level: str) -> bool:
    """Return whether the alert that was due is among them. Only `critical` demands its own level."""
    return any(level != "critical" or notification.level == level for notification in notifications)


def overlapping_incidents(history: History) -> Iterator[str]:
    """Yield the times of each two incidents of health that overlap."""
    for first, second in combinations((incident for incident in history.incidents if incident.is_about_health), 2):
        if max(first.since, second.since) < min(first.until, second.until):
            yield f"{first.times} and {second.times}"


def false_statements(row: Row, *, is_writes_false: bool, up: Collection[str], down: Collection[str]) -> Iterator[str]:
    """Yield what is false about writes and members in one second.

    is_writes_false: the truth contradicts `row.writes`
    up, down:        the members that certainly take part, and those that certainly do not
    """
    if is_writes_false:
        yield "writes work" if row.writes == "working" else f"writes are {row.writes}"
    for node, reachability in row.members.items():
        if reachability in LOST and node in up:
            yield f"{node} is lost"
        if reachability == "reachable" and node in down:
            yield f"{node} is reachable"
