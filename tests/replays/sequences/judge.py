"""Compare a run's incidents, alerts and per-second statements with the ground truth. Faults may be grouped freely."""

import math
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Final, NamedTuple

from helios_desktop.core.model.health import LOST
from tests.replays.judging import checks
from tests.replays.judging.statements import FinalFault, History, Notification, Period, Row, StatedOutage
from tests.replays.sequences.plan import BLOCKED_KINDS, LOST_KINDS, REPORT_S, SequenceTruth, TrueFault, TrueOutage
from tests.tools.lab.declaration import EFFECTS

NEAR_S: Final = 3
"""Maximum time between a fault and a statement that counts as identifying it."""
SETTLE_S: Final = 8
"""Grace period after a change in the ground truth, during which stale statements are accepted."""
RANGE_S: Final = 20
"""Maximum difference between either bound of a stated outage and its true duration."""
EARLY_S: Final = 10
RECOVERY_S: Final = 30
"""A stated fault may start up to `EARLY_S` before the true fault and end up to `RECOVERY_S` after it."""
LONG_S: Final = 15
LONG_SLOWNESS_S: Final = 90
"""An alert is required after `LONG_S` for a lost member or an outage, and after `LONG_SLOWNESS_S` for slowness."""
SHORT_SLOWNESS_S: Final = 45
"""Disk slowness totalling less than this within two minutes must not trigger an alert."""

_STALL: Final = "commits_stopped"
_STOPPED: Final = frozenset({"stopped", "crash_loop"})
_CUT: Final = frozenset({"partitioned", "broken_link", "packet_loss"})
CAUSES: Final = {
    **dict.fromkeys(("kill", "restart", "power_off"), _STOPPED),
    **dict.fromkeys(("partition", "drop_sent", "drop_received"), _CUT),
    **dict.fromkeys(BLOCKED_KINDS, frozenset[str]()),
    "freeze": frozenset({"frozen"}),
    "slow_disk": frozenset({"slow_disk", "slow_replication"}),
    "loss": frozenset({"packet_loss", "broken_link", "slow_replication"}),
    "quota": frozenset({"no_space", "no_compaction"}),
    "stall": frozenset({"snapshot_stall"}),
    "wipe": frozenset({"data_lost"}),
    "membership": frozenset({"membership_change", "member_lists_differ"}),
}
_VAGUE: Final = frozenset({"unreachable", "silent", "unknown_state", "not_responding", "not_ready", "caught_up"})
"""Causes that identify the affected member but not the reason."""
_EFFECTS: Final = (EFFECTS | {"flapping"}) - _VAGUE


class Verdict(StrEnum):
    """The outcome of a check.

    Each visible fault gets one of the first four values. All but the first two are errors.
    """

    RIGHT = "right"
    VAGUE = "only the member right"
    MISSED = "missed"
    WRONG_CAUSE = "wrong cause"
    BLAMED = "healthy member blamed"
    INVENTED = "invented fault of the cluster"
    WRONG_TIME = "wrong time"
    WRONG_OUTAGE = "outage outside its range"
    WIDE_OUTAGE = "outage stated too widely"
    ABSENT_OUTAGE = "outage absent"
    OVERLAP = "overlapping incidents"
    NO_ALERT = "long fault without an alert"
    NO_CRITICAL_ALERT = "long outage without a critical alert"
    FALSE_ALERT = "alert without a fault"
    DOUBLE_ALERT = "two critical alerts at once"
    FALSE_STATEMENT = "false statement"


class Judgment(NamedTuple):
    """A verdict and its subject."""

    verdict: Verdict
    about: object


class FalseSeconds(NamedTuple):
    """A false statement and the ticks at which it was made."""

    statement: str
    at: list[float]

    def __str__(self) -> str:
        return f"{self.statement} ({len(self.at)} s between {self.at[0]:.0f} and {self.at[-1]:.0f} s)"


def judge(truth: SequenceTruth, history: History, *, may_guess: bool = False) -> list[Judgment]:
    """Compare a history with the ground truth. `may_guess`, used for etcd, allows wrong causes marked as probable."""
    false_faults = [
        claim
        for claim in history.faults
        if checks.is_wrong_cause(claim.claim, _true_causes(truth, claim), may_guess=may_guess)
    ]
    return [
        *(judgment for fault in _member_faults(truth) for judgment in _judge_fault(history, fault, false_faults)),
        *_false_faults(truth, history, false_faults),
        *_wrong_outages(truth, history),
        *(Judgment(Verdict.OVERLAP, times) for times in checks.overlapping_incidents(history)),
        *_wrong_alerts(truth, history),
    ]


def false_seconds(truth: SequenceTruth, rows: Iterable[Row]) -> list[Judgment]:
    times_by_error: dict[str, list[float]] = {}
    for row in rows:
        if row.at < truth.end:
            for statement in _false_statements(truth, row):
                times_by_error.setdefault(statement, []).append(row.at)
    return [Judgment(Verdict.FALSE_STATEMENT, FalseSeconds(*item)) for item in times_by_error.items()]


def _false_statements(truth: SequenceTruth, row: Row) -> Iterator[str]:
    def is_settled(periods: Sequence[Period]) -> bool:
        return any(period.since + SETTLE_S < row.at < period.until for period in periods)

    def is_recent(periods: Sequence[Period]) -> bool:
        return any(period.since - 1 < row.at < period.until + SETTLE_S for period in periods)

    def faults(node: str, *kinds: str) -> list[TrueFault]:
        return [fault for fault in truth.faults if fault.node == node and fault.kind in kinds]

    def is_evidently_down(node: str) -> bool:
        return is_settled([fault for fault in faults(node, *LOST_KINDS) if round(row.at) not in fault.hidden_s])

    if any(claim.cause == _STALL for claim in row.findings):
        recent_seconds = range(round(row.at) - SETTLE_S, round(row.at) + 1)
        if all(_shows_commits(truth, at) for at in recent_seconds):
            yield "commits have stopped"

    # “Does not respond” leaves open that only the gateway is down, so commits do not contradict it.
    silent = {node for claim in row.findings if claim.cause == "silent" for node in claim.nodes}
    lost_nodes = {node for node, reachability in row.members.items() if reachability in LOST} - silent
    is_majority_lost = 2 * len(lost_nodes) > len(row.members)
    is_false = {"working": is_settled(truth.outages) or is_majority_lost, "stopped": not is_recent(truth.outages)}
    disturbed_nodes = {node for node in row.members if is_recent(faults(node, *LOST_KINDS, "loss"))}
    disturbed_nodes |= {node for node in silent if is_recent(faults(node, *BLOCKED_KINDS))}
    yield from checks.false_statements(
        row,
        is_writes_false=is_false.get(row.writes, False),
        up=row.members.keys() - disturbed_nodes,
        down=list(filter(is_evidently_down, row.members)),
    )


def _shows_commits(truth: SequenceTruth, at: int) -> bool:
    """Return whether the cluster was committing, and a monitored member took part."""
    return at not in truth.blind_s and not any(true.since <= at < true.until for true in truth.outages)


def _is_told_as_stall(history: History, outage: TrueOutage) -> bool:
    """Return whether the outage could only be reported as “Commits have stopped”, and was, for most of its length."""
    stalls = (claim for claim in history.faults if claim.cause == _STALL)
    return outage.looks_idle and any(
        claim.since <= outage.since + SETTLE_S and outage.until - SETTLE_S <= claim.until for claim in stalls
    )


def mistakes(judgments: list[Judgment]) -> list[str]:
    return [f"{verdict}: {detail}" for verdict, detail in judgments if verdict not in (Verdict.RIGHT, Verdict.VAGUE)]


def _member_faults(truth: SequenceTruth) -> list[TrueFault]:
    return [fault for fault in truth.faults if fault.kind not in BLOCKED_KINDS]


def _faults_behind(truth: SequenceTruth, claim: FinalFault) -> list[TrueFault]:
    # That a node is not responding is also true if only its gateway has failed.
    faults = truth.faults if claim.cause == "silent" else _member_faults(truth)
    return [fault for fault in faults if claim.node in ("", fault.node) and fault.overlaps(claim, REPORT_S)]


def _true_causes(truth: SequenceTruth, claim: FinalFault) -> frozenset[str]:
    return _VAGUE.union(*(CAUSES[fault.kind] for fault in _faults_behind(truth, claim)))


def _judge_fault(history: History, fault: TrueFault, wrong: list[FinalFault]) -> Iterator[Judgment]:
    node_claims = [claim for claim in history.faults if claim.node == fault.node and claim.cause not in _EFFECTS]
    near = [claim for claim in node_claims if claim.overlaps(fault, NEAR_S)]
    if causes := sorted({claim.cause for claim in node_claims if claim.overlaps(fault, REPORT_S) and claim in wrong}):
        yield Judgment(Verdict.WRONG_CAUSE, f"{fault} is called {' and '.join(causes)}")
    elif fault.is_visible and any(claim.cause in CAUSES[fault.kind] for claim in near):
        yield Judgment(Verdict.RIGHT, fault)
    elif fault.is_visible:
        is_vague = any(claim.is_probable or claim.cause in _VAGUE for claim in near)
        yield Judgment(Verdict.VAGUE if is_vague else Verdict.MISSED, fault)


def _false_faults(truth: SequenceTruth, history: History, wrong: list[FinalFault]) -> Iterator[Judgment]:
    for claim in history.faults:
        behind = _faults_behind(truth, claim)
        if claim.cause == "minority_commits":
            lost_nodes = {fault.node for fault in behind if fault.kind in LOST_KINDS}
            if 2 * len(lost_nodes) < truth.nodes or any(
                true.since < claim.since - SETTLE_S < true.until - SETTLE_S for true in truth.outages
            ):
                yield Judgment(Verdict.INVENTED, claim)
        elif claim.cause == _STALL:
            seconds = range(round(claim.since), round(min(claim.until, truth.end)))
            if sum(_shows_commits(truth, at) for at in seconds) > REPORT_S:
                yield Judgment(Verdict.INVENTED, claim)
        elif claim.cause in _EFFECTS:
            if not any(claim.overlaps(period, LONG_S) for period in (*_member_faults(truth), *truth.outages)):
                yield Judgment(Verdict.INVENTED, claim)
        elif claim.node and checks.healthy_members_blamed(claim.claim, {fault.node for fault in behind}):
            yield Judgment(Verdict.BLAMED, claim)
        elif not claim.node and (not behind or claim in wrong):
            yield Judgment(Verdict.INVENTED, claim)
        elif (
            claim.since < min(fault.since for fault in behind) - EARLY_S
            or min(claim.until, truth.end) > max(fault.until for fault in behind) + RECOVERY_S
        ):
            yield Judgment(Verdict.WRONG_TIME, claim)


def _wrong_outages(truth: SequenceTruth, history: History) -> Iterator[Judgment]:
    visible = [true for true in truth.outages if true.is_visible and not _is_told_as_stall(history, true)]
    yield from (Judgment(Verdict.ABSENT_OUTAGE, true) for true in checks.absent_outages(history, visible))
    for true in visible:
        claims = [claim for claim in history.outages if claim.overlaps(true)]
        if claims and all(claim.shortest_s < true.until - max(0, true.since) - RANGE_S for claim in claims):
            yield Judgment(Verdict.WIDE_OUTAGE, f"{claims[0]} lasted {true.length_s:.1f} s")
    for claim in history.outages:
        if (true_s := checks.missed_length_s(claim, truth.outages, truth.error_s, others=history.outages)) is not None:
            yield Judgment(Verdict.WRONG_OUTAGE, f"{claim} lasted {true_s:.1f} s")
        elif _ends_too_late(truth, claim):
            true_s = max((true.length_s for true in truth.outages if true.overlaps(claim)), default=0)
            yield Judgment(Verdict.WIDE_OUTAGE, f"{claim} lasted {true_s:.1f} s")


def _ends_too_late(truth: SequenceTruth, claim: StatedOutage) -> bool:
    if not claim.is_proved and any(claim.since <= at <= claim.until for at in truth.blind_s):
        return False  # it is about the observed members, and they were the ones that were lost
    merged_periods: list[Period] = []
    for true in truth.outages:
        since = (
            merged_periods.pop().since if merged_periods and true.overlaps(merged_periods[-1], REPORT_S) else true.since
        )
        merged_periods.append(Period(since, true.until))
    near = [true for true in merged_periods if true.overlaps(claim, truth.error_s)]
    if max((true.length_s for true in near), default=0) + RANGE_S < claim.longest_s < math.inf:
        return True
    return min(claim.until, truth.end) > max((true.until for true in near), default=claim.since) + RANGE_S


def _wrong_alerts(truth: SequenceTruth, history: History) -> Iterator[Judgment]:
    for fault in truth.faults:
        is_long = fault.length_s >= (LONG_S if fault.kind in LOST_KINDS else LONG_SLOWNESS_S)
        if fault.is_visible and is_long and not _is_announced(truth, history, fault):
            yield Judgment(Verdict.NO_ALERT, fault)
    for outage in truth.outages:
        level = "warning" if _is_told_as_stall(history, outage) else "critical"
        is_alerted = checks.is_alerted(_alerts_during(history, outage), level)
        if outage.is_visible and outage.length_s >= LONG_S and not is_alerted:
            yield Judgment(Verdict.NO_CRITICAL_ALERT if level == "critical" else Verdict.NO_ALERT, outage)
    for alert in history.sent():
        if not _has_reason(truth, alert):
            yield Judgment(Verdict.FALSE_ALERT, f"{alert.level} at {alert.at:.0f} s")
    for at in sorted({alert.at for alert in history.sent() if alert.level == "critical"}):
        if sum(alert.level == "critical" and alert.is_about_cluster for alert in history.active(at)) > 1:
            yield Judgment(Verdict.DOUBLE_ALERT, f"at {at:.0f} s")


def _alerts_during(history: History, period: Period) -> list[Notification]:
    return [*history.sent(period.since, period.until + REPORT_S), *history.active(period.until)]


def _is_announced(truth: SequenceTruth, history: History, fault: TrueFault) -> bool:
    """Return whether the fault was covered by an alert.

    A member's first two losses each require a new notification. Otherwise, an ongoing alert is enough.
    """
    losses = [other for other in truth.faults if other.node == fault.node and other.kind in LOST_KINDS]
    is_new = fault in sorted(losses, key=lambda loss: loss.since)[:2]
    alerts = history.sent(fault.since, fault.until + REPORT_S) if is_new else _alerts_during(history, fault)
    return any(
        fault.node in alert.nodes or fault.node in alert.text or alert.key == ("observer_lost", "") for alert in alerts
    )


def _has_reason(truth: SequenceTruth, alert: Notification) -> bool:
    recently = Period(alert.at - LONG_S, alert.at)
    if any(outage.overlaps(recently) and outage.length_s >= NEAR_S for outage in truth.outages):
        return True
    kinds = {fault.kind for fault in truth.faults if fault.overlaps(recently)}
    disks = [fault for fault in truth.faults if fault.kind == "slow_disk"]
    slow_s = sum(max(0, min(fault.until, alert.at) - max(fault.since, alert.at - 120)) for fault in disks)
    return slow_s >= SHORT_SLOWNESS_S if kinds == {"slow_disk"} else bool(kinds)
