"""Checks shared by the test oracles. Each oracle supplies its own ground truth and tolerances."""

from collections.abc import Collection, Iterable, Iterator
from itertools import combinations

from helios_desktop.core.model.health import LOST
from tests.replays.judging.statements import Claim, History, Notification, Period, Row, StatedOutage


def is_wrong_cause(claim: Claim, true_causes: Collection[str], *, may_guess: bool = True) -> bool:
    """Return whether the claimed cause is wrong. With `may_guess`, causes marked as probable are exempt."""
    return claim.cause not in true_causes and not (may_guess and claim.is_probable)


def healthy_members_blamed(claim: Claim, suspects: Collection[str]) -> list[str]:
    """Return the blamed members that have no fault, even if the claim is only marked as probable."""
    return sorted(set(claim.nodes).difference(suspects))


def missed_length_s(
    stated: StatedOutage,
    outages: Iterable[Period],
    error_s: float,
    *,
    may_join: bool = True,
    others: Collection[StatedOutage] = (),
) -> float | None:
    """Return the true outage duration (0 if there was no outage) if it is outside the stated range, otherwise None.

    error_s:  precision of the true outages
    may_join: allow back-to-back outages to be reported as one, since a monitor cannot tell them apart
    others:   other stated outages whose ranges may cover a true outage instead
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
    """Return the true outages that are missing from the final incidents."""
    return [true for true in outages if not any(claim.overlaps(true) for claim in history.outages)]


def is_alerted(notifications: Iterable[Notification], level: str) -> bool:
    """Return whether the expected alert was sent. Only `critical` requires an exact level match."""
    return any(level != "critical" or notification.level == level for notification in notifications)


def overlapping_incidents(history: History) -> Iterator[str]:
    """Yield the time ranges of each pair of overlapping health incidents."""
    for first, second in combinations((incident for incident in history.incidents if incident.is_about_health), 2):
        if max(first.since, second.since) < min(first.until, second.until):
            yield f"{first.times} and {second.times}"


def false_statements(row: Row, *, is_writes_false: bool, up: Collection[str], down: Collection[str]) -> Iterator[str]:
    """Yield a row's false statements about writes and members.

    is_writes_false: whether the ground truth contradicts `row.writes`
    up, down:        members known to be participating and not participating, respectively
    """
    if is_writes_false:
        yield "writes work" if row.writes == "working" else f"writes are {row.writes}"
    for node, reachability in row.members.items():
        if reachability in LOST and node in up:
            yield f"{node} is lost"
        if reachability == "reachable" and node in down:
            yield f"{node} is reachable"
