"""The history in real logs against what was done to the cluster."""

import json
import random
import re
from collections import Counter
from datetime import UTC
from itertools import groupby
from typing import Final

import pytest

from helios_desktop.core.model.formatting import time_text
from helios_desktop.core.model.report import Role
from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.history import LoggedFault, LogHistory
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_desktop.etcd.logs.parse.parser import parse_log
from helios_protocol.timestamps import NS
from tests.support.etcd.real_logs import TRUTHS, contains, histories_of, real_lines, whole_history

pytestmark = pytest.mark.slow

_ABOUT_RAFT: Final = {fault.partition(" ")[0] for truth in TRUTHS.values() for fault in truth.faults} | {"flapping"}


def _faults(history: LogHistory) -> list[LoggedFault]:
    return [fault for fault in history.faults if fault.cause in _ABOUT_RAFT]


def _leaders(history: LogHistory) -> list[tuple[str, int | None]]:
    return [key for key, _ in groupby((step.member, step.term) for step in history.steps if step.role is Role.LEADER)]


@pytest.mark.parametrize("case", TRUTHS)
def test_every_fault_is_named_and_every_outage_contains_the_truth(case: str) -> None:
    history = whole_history(case)
    truth = TRUTHS[case]
    assert Counter(" ".join((fault.cause, *fault.members)) for fault in _faults(history)) == Counter(truth.faults)
    outages = [outage for outage in history.outages if not outage.is_refused]
    for outage, (began, ended) in zip(outages, truth.outages, strict=True):
        assert outage.is_proved
        assert contains(outage.began_ns, began)
        assert outage.began_ns.latest - outage.began_ns.earliest < (11 if "slow-timeouts" in case else 2) * NS
        assert ended is None or (outage.ended_ns is not None and contains(outage.ended_ns, ended))


def test_every_leader_is_found_also_if_it_is_elected_again_or_its_election_is_missing() -> None:
    assert _leaders(whole_history("stops")) == [("cp2", 2), ("cp1", 3), ("cp3", 4), ("cp1", 5), ("cp1", 6)]
    assert _leaders(whole_history("disk-and-quota")) == [("cp1", 2), ("cp2", 3)]


def test_the_text_says_how_a_member_was_stopped() -> None:
    killed, signalled, transfer, *_others = _faults(whole_history("stops"))
    assert "killed" in killed.text
    assert "SIGTERM" in signalled.text
    assert transfer.text == "cp3 handed leadership over to cp1."
    assert "machine" in _faults(whole_history("power-off-two"))[0].text


def _assert_nothing_false(case: str, history: LogHistory) -> None:
    whole = whole_history(case)
    truth = TRUTHS[case]
    true_names = {member.member_id: member.name for member in whole.members}
    names = {member.name: true_names.get(member.member_id, member.name) for member in history.members}
    leaders = {(step.term, step.leader) for step in whole.steps}
    assert {(step.term, names[step.leader]) for step in history.steps if step.leader} <= leaders
    for fault in _faults(history):
        members = {names[name] for name in fault.members}
        causes = {fault.cause for fault in whole.faults if members <= set(fault.members)}
        is_vague = fault.is_probable or fault.cause in {"unreachable", "leader_change"}
        assert fault.cause in causes or (causes and is_vague) or not members, fault
    if not any(abs(member.offset_ns) > NS // 10 for member in whole.members):
        for outage in history.outages:
            is_true = any(contains(outage.began_ns, began) for began, _ended in truth.outages)
            assert is_true or not outage.is_proved or outage.is_refused, outage
            if outage.is_proved and outage.ended_ns and not outage.is_refused:
                ends_ns = (item.ended_ns or outage.ended_ns for item in whole.outages)
                assert any(
                    low <= outage.ended_ns.latest and outage.ended_ns.earliest <= high for low, high in ends_ns
                ), outage


@pytest.mark.parametrize("case", TRUTHS)
def test_one_log_alone_proves_nothing_false(case: str) -> None:
    for name, lines in real_lines(case).items():
        (history,) = histories_of({name: lines})
        _assert_nothing_false(case, history)


@pytest.mark.parametrize("case", TRUTHS)
def test_logs_that_are_cut_anywhere_prove_nothing_false(case: str) -> None:
    chance = random.Random(case)
    for _round in range(4):
        files = {}
        for name, lines in real_lines(case).items():
            first = chance.choice([0, chance.randrange(len(lines))])
            files[name] = lines[first : chance.choice([None, chance.randint(first + 1, len(lines))])]
        for history in histories_of(files):
            _assert_nothing_false(case, history)


@pytest.mark.parametrize("name", ["n1.log", "n2.log"])
def test_a_minority_cannot_prove_an_outage(name: str) -> None:
    (history,) = histories_of({name: real_lines("split-two-three")[name]})
    (outage,) = history.outages
    assert not outage.is_proved
    assert contains(outage.began_ns, TRUTHS["split-two-three"].outages[0][0])


def test_member_that_campaigns_while_both_others_are_frozen_is_not_partitioned() -> None:
    history = whole_history("paused-follower-then-paused-leader")  # no log shows the pause of the follower
    assert [(fault.cause, *fault.members) for fault in history.faults] == [("frozen", "cp1")]
    (outage,) = history.outages
    assert contains(outage.began_ns, "12:33:17.92")
    assert contains(outage.ended_ns or (0, 0), "12:33:32.92")


def test_one_follower_proves_an_outage_without_an_election_if_the_other_is_down() -> None:
    case = "killed-follower-then-paused-leader"
    (history,) = histories_of({"cp3.log": real_lines(case)["cp3.log"]})
    assert [outage.is_proved for outage in history.outages] == [True]


def test_restarts_of_the_whole_cluster_are_no_crash_loop_and_no_stop_begins_too_early() -> None:
    history = whole_history("whole-cluster-restarts")
    assert {fault.cause for fault in history.faults} == {"stopped", "frozen"}
    # m4 logged nothing between its starts and the next kills. Nobody saw the third one, at 10:09:50.9.
    began = [time_text(fault.since_ns, UTC) for fault in history.faults if fault.members == ("m4",)]
    assert began == ["10:08:40", "10:09:14", "10:09:59", "10:10:17"]


def test_a_restart_that_nobody_saw_claims_no_time_before_its_first_line() -> None:
    (history,) = histories_of({"m2.log": real_lines("slow-timeouts")["m2.log"]})
    (stop,) = (fault for fault in history.faults if fault.members == ("m2",))
    assert stop.since_ns == stop.lines[0].at_ns
    assert stop.is_begin_seen is False


def test_a_clock_that_is_set_back_is_no_loss_of_data() -> None:
    files = dict(real_lines("slow-timeouts"))
    files["m1.log"] = [re.sub(rb"T10:(09:[2-5]|10)", rb"T09:\1", line) for line in files["m1.log"]]
    (history,) = histories_of(files)
    assert "data_lost" not in {fault.cause for fault in history.faults}
    assert any("m1 was probably set back" in remark for remark in history.remarks)


def test_a_follower_that_wakes_up_does_not_know_when_the_outage_began() -> None:
    (history,) = histories_of({"m1.log": real_lines("whole-cluster-restarts")["m1.log"]})
    assert contains(history.outages[0].began_ns, "10:08:40.9")


def test_a_promotion_is_named_although_its_line_names_no_member() -> None:
    details = [fault.detail for fault in whole_history("learner").faults if fault.cause == "membership_change"]
    assert details == ["m4 added as a learner", "m4 promoted", "m4 removed"]


def test_without_pre_votes_a_member_that_returns_forces_an_election() -> None:
    history = whole_history("one-way-cut-3.4")  # in the old text format
    partition, election = _faults(history)
    assert partition.cause == "partitioned"
    assert partition.members == ("n3",)
    assert election.text == "n3 responded with a higher term, which forced an election."
    assert contains(history.outages[0].began_ns, "09:34:35.74")


def test_time_of_a_power_loss_is_not_given_as_exact() -> None:
    (fault,) = whole_history("power-off-leader").faults  # 2.8 s before the first sign in any log
    assert not fault.is_begin_seen


def test_a_freeze_says_what_limits_it_and_why_it_is_not_the_disk() -> None:
    follower = whole_history("killed-leader-then-paused-follower").faults[-1]
    assert follower.text.endswith("Its log has no line for 26.3\xa0s: it was frozen, or lines are missing.")
    (leader,) = whole_history("paused-leader").faults
    assert leader.text.endswith("it logged no slow fsync.")


def test_a_freeze_during_a_sync_is_no_slow_disk() -> None:
    files = dict(real_lines("paused-leader"))
    woke = next(index for index, line in enumerate(files["n1.log"]) if b"T09:16:09" in line)
    sync = json.loads(files["n1.log"][woke]) | {"msg": "slow fdatasync", "took": "40.01s"}
    added = json.dumps(sync, separators=(",", ":")).encode() + b"\n"
    files["n1.log"] = [*files["n1.log"][:woke], added, *files["n1.log"][woke:]]
    (history,) = histories_of(files)
    assert [(fault.cause, fault.is_probable) for fault in history.faults] == [("frozen", True)]


def test_a_leader_that_logs_but_sends_no_heartbeat_probably_waits_for_its_disk() -> None:
    faults = whole_history("disk-hangs-all").faults
    assert [(fault.cause, fault.members, fault.is_probable) for fault in faults] == [("disk_hangs", ("n3",), True)]


def test_a_member_whose_log_just_ends_is_not_stopped() -> None:
    files = {name: lines[:70] for name, lines in real_lines("paused-leader").items()}
    (history,) = histories_of(files)
    assert history.faults == ()
    assert history.outages == ()


def _elections(count: int) -> list[LogFile]:
    """Return the logs of three members that take turns to lead, every 6 s."""
    lines: dict[str, list[LogLine]] = {member: [] for member in "abc"}
    for term in range(2, count + 2):
        old = "abc"[(term - 1) % 3]
        new = "abc"[term % 3]
        messages = [
            (new, f"{new} became pre-candidate at term {term - 1}"),
            (new, f"{new} became leader at term {term}"),
        ]
        messages += [(item, f"raft.node: {item} changed leader from {old} to {new} at term {term}") for item in "abc"]
        for order, (member, text) in enumerate(messages, 1):
            lines[member].append(LogLine(member, term, term * 6 * NS + order * 1000, "info", text))
    return [LogFile(name, "", tuple(own), ((12, count * 6 + 6),), len(own), 0) for name, own in lines.items()]


def test_many_elections_are_one_flapping() -> None:
    (history,) = read_history(_elections(500))
    assert len(history.outages) == 499
    assert [fault.value for fault in history.faults if fault.cause == "flapping"] == [499]


@pytest.mark.parametrize("seed", range(4))
def test_no_order_of_lines_raises(seed: int) -> None:
    chance = random.Random(seed)
    cases = ("stops", "replace-member", "snapshot-restore", "force-new-cluster-in-partition")
    files = [parse_log(name, [b"".join(lines)])[0] for name, lines in real_lines(cases[seed]).items()]
    lines = [line for file in files for line in file.lines]
    for _round in range(20):
        mixed = []
        for file in files:
            chosen = chance.sample(chance.choice([lines, file.lines]), chance.choice([0, 1, 5, 25]))
            times = sorted(line.at_ns for line in chosen) if chance.random() < 0.8 else [item.at_ns for item in chosen]
            moved = (
                LogLine("", 1, at, item.level, item.msg, item.fields) for item, at in zip(chosen, times, strict=True)
            )
            mixed.append(LogFile(file.name, "", tuple(moved), chance.choice([(), file.seconds]), len(chosen), 0))
        for history in read_history(mixed):
            names = {member.name for member in history.members}
            assert {name for fault in history.faults for name in fault.members} <= names
            assert all(fault.until_ns is None or fault.since_ns <= fault.until_ns for fault in history.faults)
            assert all(outage.began_ns.earliest <= outage.began_ns.latest for outage in history.outages)
