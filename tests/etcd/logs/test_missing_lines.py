"""Real logs from which lines are missing. The answer may become vaguer, but never false.

The truth is what was done to the cluster. If a time was not noted, it is that of the whole logs, which
`test_analysis.py` compares with the notes.
"""

import random
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

import pytest

from helios_desktop.etcd.logs.history import LoggedFault, LoggedOutage, LogHistory
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.members import NEVER
from helios_protocol.timestamps import NS
from tests.support.etcd.log_lines import fatal, logged, ready, seconds, start, text_of
from tests.support.etcd.real_logs import TRUTHS, contains, histories_of, real_lines, whole_history

Files = Mapping[str, Sequence[bytes]]

_TIME: Final = re.compile(rb'"ts":"([^"]*)')
_LATE_NS: Final = 12 * NS
"""Peers report a probe up to this late."""
_VAGUER: Final = {
    "unreachable": {"stopped", "frozen", "partitioned", "broken_link"},
    "membership_change": {"forced_cluster"},
    "removed_member": {"membership_change"},
}
"""The causes that say less than these true ones."""
_ALIKE: Final = {"partitioned", "broken_link"}
"""One of these may be given as the probable cause of the other."""
_EFFECTS: Final = {"leader_change", "no_quorum_logged"}
"""These repeat what a line says, and name no cause."""
_HARMLESS_PAUSE: Final = "3.291"
"""In `slow-timeouts`, m2 logs a heartbeat that is so many seconds late. That is a fault only with default timers."""


def _ends_cut(files: Files, chance: random.Random) -> Files:
    cut = {}
    for name, lines in files.items():
        first = chance.choice([0, chance.randrange(len(lines))])
        cut[name] = lines[first : chance.choice([None, chance.randint(first + 1, len(lines))])]
    return cut


def _rotated_away(files: Files, chance: random.Random) -> Files:
    cut = dict(files)
    for name in chance.sample(sorted(files), chance.randint(1, len(files))):
        first, last = sorted(chance.choices(range(len(files[name])), k=2))
        cut |= {f"{name}.2": files[name][:first], name: files[name][last:]}
    return cut


def _middle_cut(files: Files, chance: random.Random) -> Files:
    cut = _rotated_away(files, chance)
    return {name: [*cut.get(f"{name}.2", ()), *cut[name]] for name in files}


def _level_dropped(files: Files, chance: random.Random) -> Files:
    level = chance.choice([b'"level":"info"', b'"level":"warn"'])
    chosen = chance.sample(sorted(files), chance.randint(1, len(files)))
    return {**files, **{name: [line for line in files[name] if level not in line] for name in chosen}}


def _merged(files: Files, _chance: random.Random) -> Files:
    timed = [(found[1], line) for lines in files.values() for line in lines if (found := _TIME.search(line))]
    return {"all.log": [line for _time, line in sorted(timed, key=lambda pair: pair[0])]}


DAMAGES: Final[Mapping[str, Callable[[Files, random.Random], Files]]] = {
    "ends": _ends_cut,
    "rotated": _rotated_away,
    "middle": _middle_cut,
    "level": _level_dropped,
    "merged": lambda files, chance: _merged(chance.choice([files, _ends_cut(files, chance)]), chance),
}


def damaged(case: str, damage: str, seed: int) -> Files:
    """Return the logs of all members or of some, with that damage."""
    chance = random.Random(f"{case} {damage} {seed}")
    files = real_lines(case)
    names = chance.sample(sorted(files), chance.choice([len(files), chance.randint(1, len(files))]))
    return DAMAGES[damage]({name: files[name] for name in names}, chance)


def false_claims(case: str, history: LogHistory) -> Iterator[tuple[str, object]]:
    """Yield what is wrong, and the claim."""
    whole = whole_history(case)
    true_names = {member.member_id: member.name for member in whole.members}
    names = {member.name: true_names.get(member.member_id, member.name) for member in history.members}
    end_ns = max((member.covered[-1][1] for member in history.members if member.covered), default=0)
    leaders = {(step.term, step.leader) for step in whole.steps}
    for step in history.steps:
        if step.leader and (step.term, names[step.leader]) not in leaders:
            yield "wrong leader", step
    for fault in history.faults:
        is_harmless = str(fault.lines[0].fields.get("exceeded-duration")).startswith(_HARMLESS_PAUSE)
        if fault.cause == "no_quorum_logged" and not _is_troubled(whole, fault.since_ns, fault.until_ns or end_ns):
            yield "no leader in a calm time", fault
        if not is_harmless and fault.cause not in _EFFECTS and (wrong := _judge_fault(whole, fault, names, end_ns)):
            yield wrong, fault
    # Without an election in the logs, a wrong clock cannot be corrected.
    if not any(abs(member.offset_ns) > NS // 10 for member in whole.members):
        for outage in history.outages:
            if not _is_troubled(whole, outage.began_ns.latest, outage.ended_ns.latest if outage.ended_ns else end_ns):
                yield "no leader in a calm time", outage
            if outage.is_proved and not outage.is_refused and (wrong := _judge_outage(case, outage, end_ns)):
                yield wrong, outage


def _is_troubled(whole: LogHistory, since_ns: int, until_ns: int) -> bool:
    spans = [(fault.since_ns, fault.until_ns or NEVER) for fault in whole.faults]
    spans += [
        (outage.began_ns.earliest, outage.ended_ns.latest if outage.ended_ns else NEVER) for outage in whole.outages
    ]
    return any(first - _LATE_NS <= since_ns and until_ns <= last + _LATE_NS for first, last in merge_spans(spans, NS))


def _judge_fault(whole: LogHistory, fault: LoggedFault, names: Mapping[str, str], end_ns: int) -> str:
    causes = {fault.cause, *_VAGUER.get(fault.cause, ())}
    if fault.is_probable and fault.cause in _ALIKE:
        causes |= _ALIKE
    members = {names[name] for name in fault.members}
    changes = " ".join(true.detail for true in whole.faults if true.cause == "membership_change")
    unchanged = {member.name for member in whole.members if member.name not in changes}
    if fault.is_probable and fault.cause in {"stopped", "unreachable"} and not members & unchanged:
        causes.add("membership_change")  # a member that is being replaced or added does not run
    same = [true for true in whole.faults if true.cause in causes and members <= set(true.members or members)]
    if not same:
        return "wrong member or cause"
    # A member that is back needs a moment to connect.
    slack_ns = _LATE_NS if fault.is_probable or fault.cause == "unreachable" else 3 * NS
    same = [
        true
        for true in same
        if (not true.is_begin_seen or true.since_ns - slack_ns <= fault.since_ns)
        and (fault.until_ns or end_ns) <= (true.until_ns or NEVER) + slack_ns
    ]
    if not same:
        return "too long" if fault.until_ns else "not resolved"
    variants = {"", *(true.variant for true in same)}
    if any(true.cause == "partitioned" and members <= set(true.members) for true in whole.faults):
        variants.add("machine_lost")  # it says "lost or cut off"
    return "" if fault.variant in variants else "wrong kind of stop"


def _judge_outage(case: str, outage: LoggedOutage, end_ns: int) -> str:
    outages = (true for true in whole_history(case).outages if not true.is_refused)
    for true, (began, _ended) in zip(outages, TRUTHS[case].outages, strict=True):
        is_part = true.began_ns.latest <= outage.began_ns.latest <= (true.ended_ns or (0, NEVER))[1]
        if is_part or contains(outage.began_ns, began):
            lasted_until_ns = outage.ended_ns.earliest if outage.ended_ns else end_ns
            return "outage too long" if true.ended_ns and lasted_until_ns > true.ended_ns.latest + NS else ""
    return "invented outage"


@pytest.mark.slow
@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.parametrize("case", TRUTHS)
def test_missing_lines_prove_nothing_false(case: str, damage: str) -> None:
    for seed in range(4):
        for history in histories_of(damaged(case, damage, seed)):
            assert not list(false_claims(case, history)), seed


@pytest.mark.parametrize("names", [("0.log", "1.log"), ("0.log", "0.log")])
@pytest.mark.parametrize("end", [logged(9, "received signal; shutting down"), fatal(9, "no space left on device")])
def test_member_that_writes_lines_is_running(names: tuple[str, str], end: tuple[float, str]) -> None:
    elected = logged(1, "raft.node: a1 elected leader a1 at term 2", level="info")
    later = logged(15 * 86_400, "compact tree index", {"local-member-id": "a1"}, "info")
    files = {names[0]: [text_of([start(0), elected, ready(2), end]).encode()]}
    files.setdefault(names[1], []).append(text_of([later]).encode())
    (history,) = histories_of(files)
    assert {(seconds(fault.until_ns), fault.is_begin_seen) for fault in history.faults} == {(9, False)}
    assert not any(outage.is_end_seen for outage in history.outages)
