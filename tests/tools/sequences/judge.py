"""Compares the final incidents and the alerts of a run with its truth. Faults may be grouped in any way."""

from collections.abc import Iterator
from enum import StrEnum
from typing import Final, NamedTuple

from tests.tools.lab.declaration import EFFECTS
from tests.tools.lab.history import FinalFault, History, Notification, Period
from tests.tools.sequences.plan import LOST_KINDS, SequenceTruth, TrueFault

NEAR_S: Final = 3
"""A fault is named by a statement that is at most this far from it."""
REPORT_S: Final = 7
"""A Helios gateway reports every 5 s, so a monitor can be this late."""
EARLY_S: Final = 10
RECOVERY_S: Final = 30
"""A stated fault can begin that much before the true fault, and end this much after it."""
LONG_S: Final = 15
LONG_SLOWNESS_S: Final = 90
"""A lost member or an outage of that length needs an alert, and so does slowness of this length."""
SHORT_SLOWNESS_S: Final = 45
"""Less than this of slow disks within two minutes must send nothing."""

_STOPPED: Final = frozenset({"stopped", "crash_loop"})
_CUT: Final = frozenset({"partitioned", "broken_link", "packet_loss"})
CAUSES: Final = {
    **dict.fromkeys(("kill", "restart", "power_off"), _STOPPED),
    **dict.fromkeys(("partition", "drop_sent", "drop_received"), _CUT),
    "freeze": frozenset({"frozen"}),
    "slow_disk": frozenset({"slow_disk", "slow_replication"}),
    "loss": frozenset({"packet_loss", "broken_link", "slow_replication"}),
    "stall": frozenset({"writes_stopped"}),
}
_VAGUE: Final = frozenset({"unreachable", "not_responding", "not_ready", "caught_up"})
"""These name a member, but not why it has trouble."""
_EFFECTS: Final = (EFFECTS | {"flapping"}) - _VAGUE


class Verdict(StrEnum):
    """Each visible fault gets one of the first four. All but the first two are mistakes."""

    RIGHT = "right"
    VAGUE = "only the member right"
    MISSED = "missed"
    WRONG_CAUSE = "wrong cause"
    BLAMED = "healthy member blamed"
    INVENTED = "invented fault of the cluster"
    WRONG_TIME = "wrong time"
    WRONG_OUTAGE = "outage outside its range"
    ABSENT_OUTAGE = "outage absent"
    NO_ALERT = "long fault without an alert"
    NO_CRITICAL_ALERT = "long outage without a critical alert"
    FALSE_ALERT = "alert without a fault"


class Judgment(NamedTuple):
    """A verdict, and what it is about."""

    verdict: Verdict
    about: object


def judge(truth: SequenceTruth, history: History) -> list[Judgment]:
    return [
        *(_judge_fault(truth, history, fault) for fault in truth.faults if fault.is_visible),
        *_false_faults(truth, history),
        *_wrong_outages(truth, history),
        *_wrong_alerts(truth, history),
    ]


def mistakes(judgments: list[Judgment]) -> list[str]:
    return [f"{verdict}: {about}" for verdict, about in judgments if verdict not in (Verdict.RIGHT, Verdict.VAGUE)]


def _faults_behind(truth: SequenceTruth, said: FinalFault) -> list[TrueFault]:
    return [fault for fault in truth.faults if said.node in ("", fault.node) and fault.overlaps(said, REPORT_S)]


def _has_wrong_cause(truth: SequenceTruth, said: FinalFault) -> bool:
    true = _VAGUE.union(*(CAUSES[fault.kind] for fault in _faults_behind(truth, said)))
    return not said.is_probable and said.cause not in true


def _judge_fault(truth: SequenceTruth, history: History, fault: TrueFault) -> Judgment:
    own = [said for said in history.faults if said.node == fault.node and said.cause not in _EFFECTS]
    if wrong := [said for said in own if said.overlaps(fault, REPORT_S) and _has_wrong_cause(truth, said)]:
        return Judgment(Verdict.WRONG_CAUSE, f"{fault} is called {wrong[0].cause}")
    near = [said for said in own if said.overlaps(fault, NEAR_S)]
    if any(said.cause in CAUSES[fault.kind] for said in near):
        return Judgment(Verdict.RIGHT, fault)
    is_vague = any(said.is_probable or said.cause in _VAGUE for said in near)
    return Judgment(Verdict.VAGUE if is_vague else Verdict.MISSED, fault)


def _false_faults(truth: SequenceTruth, history: History) -> Iterator[Judgment]:
    for said in history.faults:
        behind = _faults_behind(truth, said)
        if said.cause in _EFFECTS:
            if not any(said.overlaps(trouble, LONG_S) for trouble in (*truth.faults, *truth.outages)):
                yield Judgment(Verdict.INVENTED, said)
        elif not behind or (not said.node and _has_wrong_cause(truth, said)):
            yield Judgment(Verdict.BLAMED if said.node else Verdict.INVENTED, said)
        elif (
            said.since < min(fault.since for fault in behind) - EARLY_S
            or min(said.until, truth.end) > max(fault.until for fault in behind) + RECOVERY_S
        ):
            yield Judgment(Verdict.WRONG_TIME, said)


def _wrong_outages(truth: SequenceTruth, history: History) -> Iterator[Judgment]:
    for true in truth.outages:
        if true.is_visible and not any(said.overlaps(true) for said in history.outages):
            yield Judgment(Verdict.ABSENT_OUTAGE, true)
    for said in history.outages:
        # A monitor cannot tell outages apart that follow each other closely.
        lengths_s = [true.length_s for true in truth.outages if true.overlaps(said)]
        longest_s = max(lengths_s, default=0)
        is_overstated = said.is_proved and said.shortest_s > sum(lengths_s) + truth.error_s
        if is_overstated or longest_s > said.longest_s + truth.error_s:
            yield Judgment(Verdict.WRONG_OUTAGE, f"{said} lasted {longest_s:.1f} s")


def _wrong_alerts(truth: SequenceTruth, history: History) -> Iterator[Judgment]:
    for fault in truth.faults:
        is_long = fault.length_s >= (LONG_S if fault.kind in LOST_KINDS else LONG_SLOWNESS_S)
        if fault.is_visible and is_long and not _is_announced(truth, history, fault):
            yield Judgment(Verdict.NO_ALERT, fault)
    for outage in truth.outages:
        levels = {news.level for news in _alerts_during(history, outage)}
        if outage.is_visible and outage.length_s >= LONG_S and "critical" not in levels:
            yield Judgment(Verdict.NO_CRITICAL_ALERT, outage)
    for news in history.sent():
        if not _has_reason(truth, news):
            yield Judgment(Verdict.FALSE_ALERT, f"{news.level} at {news.at:.0f} s")


def _alerts_during(history: History, period: Period) -> list[Notification]:
    return [*history.sent(period.since, period.until + REPORT_S), *history.active(period.until)]


def _is_announced(truth: SequenceTruth, history: History, fault: TrueFault) -> bool:
    """The first two losses of a member each need a notification. Otherwise an alert that still lasts is enough."""
    losses = [other for other in truth.faults if other.node == fault.node and other.kind in LOST_KINDS]
    is_news = fault in sorted(losses, key=lambda loss: loss.since)[:2]
    alerts = history.sent(fault.since, fault.until + REPORT_S) if is_news else _alerts_during(history, fault)
    return any(
        fault.node in news.nodes or fault.node in news.text or news.key == ("observer_lost", "") for news in alerts
    )


def _has_reason(truth: SequenceTruth, news: Notification) -> bool:
    recently = Period(news.at - LONG_S, news.at)
    if any(outage.overlaps(recently) and outage.length_s >= NEAR_S for outage in truth.outages):
        return True
    kinds = {fault.kind for fault in truth.faults if fault.overlaps(recently)}
    disks = [fault for fault in truth.faults if fault.kind == "slow_disk"]
    slow_s = sum(max(0, min(fault.until, news.at) - max(fault.since, news.at - 120)) for fault in disks)
    return slow_s >= SHORT_SLOWNESS_S if kinds == {"slow_disk"} else bool(kinds)
