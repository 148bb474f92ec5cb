"""Headlines and alerts during recorded sequences. The oracle mainly checks the final incidents."""

from collections.abc import Sequence
from functools import cache
from itertools import groupby

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.timestamps import NS
from tests.replays.judging.statements import History, Row
from tests.replays.lab.replay import SUFFIX, replay_with_history
from tests.replays.sequences.plan import SequenceTruth
from tests.replays.sequences.recording import RECORDINGS, read_recording


@cache
def replayed(name: str) -> tuple[SequenceTruth, list[Row], History]:
    recording = read_recording(RECORDINGS / f"{name}{SUFFIX}")
    return recording.truth, *replay_with_history(recording.observations, recording.zero_ns)


def between(rows: Sequence[Row], since: float, until: float) -> list[Row]:
    matches = [row for row in rows if since <= row.at <= until]
    assert matches
    return matches


@pytest.mark.slow
@pytest.mark.parametrize("name", ["go-leader-machine-reboots", "go-follower-machine-reboots"])
def test_powered_off_machine_is_one_unreachable_fault(name: str) -> None:
    truth, rows, history = replayed(name)
    off = truth.faults[0]
    headlines = {(row.level, row.text.partition(".")[0]) for row in between(rows, off.since + 9, off.until)}
    assert headlines == {("degraded", f"{off.node} is unreachable")}
    assert [(fault.cause, fault.node) for fault in history.faults] == [("stopped", off.node)]


@pytest.mark.slow
def test_delay_is_slow_replication_with_round_trip() -> None:
    truth, _rows, history = replayed("go-delay-follower")
    (fault,) = history.faults
    (incident,) = history.incidents
    assert fault.cause == "slow_replication"
    assert fault.node == truth.faults[0].node
    assert (fault.since, fault.until) == pytest.approx((truth.faults[0].since, truth.faults[0].until), abs=10)
    assert "RTT 510\xa0ms" in incident.sentence


@pytest.mark.slow
def test_write_status_is_stable_via_one_follower() -> None:
    truth, rows, _history = replayed("go-follower-watched")
    stable_writes = [row.writes for row in rows if row.at < truth.faults[0].since]
    assert [writes for writes, _same in groupby(stable_writes)] == ["unknown", "working"]


@pytest.mark.slow
def test_later_term_commits_reveal_partitioned_leader() -> None:
    truth, rows, history = replayed("go-leader-cut-off-successor-not-watched")
    partition, freeze = truth.faults
    assert history.faults[0].cause == "partitioned"
    assert history.faults[0].node == partition.node
    before_freeze = between(rows, 0, freeze.since)
    assert [writes for writes, _same in groupby(row.writes for row in before_freeze)] == ["unknown", "working"]
    assert not any("Follower: " in row.text for row in before_freeze)


@pytest.mark.slow
def test_outage_through_a_follower_has_an_incident() -> None:
    truth, _rows, history = replayed("go-116")
    outage = max(truth.outages, key=lambda outage: outage.length_s)
    (claim,) = (claim for claim in history.outages if claim.overlaps(outage))
    assert 10 <= claim.shortest_s <= outage.length_s <= claim.longest_s


@pytest.mark.slow
def test_outage_alert_names_member_via_leader_only() -> None:
    _truth, _rows, history = replayed("go-only-leader-watched")
    # One report earlier, the leader itself could have been cut off.
    assert [alert.nodes for alert in history.sent()] == [("node-1",), ("node-1",), ("node-1", "node-3")]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["go-follower-cut-off-while-one-is-down", "go-leader-cut-off-then-split-brain"])
def test_partition_is_reported_while_other_is_down(name: str) -> None:
    truth, rows, _history = replayed(name)
    cut = truth.faults[-1]
    states = [row.members[cut.node] for row in between(rows, cut.since, cut.until)]
    assert [reachability for reachability, _same in groupby(states)] == ["reachable", "unknown", "partitioned"]


@pytest.mark.slow
def test_two_leaders_in_one_term_are_a_split_brain() -> None:
    # Unplanned: when the network healed, n1 and n2 both logged “Entering leader state [term 10]”.
    truth, rows, _history = replayed("go-leader-cut-off-then-split-brain")
    headlines = {row.text.partition(".")[0] for row in between(rows, truth.faults[-1].until + 10, truth.end)}
    assert headlines == {"Split brain: n1 and n2 each claim leadership"}


@pytest.mark.slow
def test_initially_down_members_raise_no_later_alerts() -> None:
    truth, rows, history = replayed("go-started-without-quorum")
    (outage,) = truth.outages
    first = history.sent()[0]
    assert {row.level for row in between(rows, first.at, outage.until)} == {"critical"}
    assert all(alert.is_about_cluster and alert.at < first.at + 10 for alert in history.sent())
    assert history.sent()[-1].nodes == ("node-1", "node-2")


@pytest.mark.slow
def test_outage_from_uptimes_alerts_until_its_end() -> None:
    truth, _rows, history = replayed("go-all-restarted-at-once")
    resolutions = [alert for alert in history.notifications if alert.level == "resolved"]
    assert min(alert.at for alert in resolutions) > truth.outages[0].until
    assert resolutions[-1].text.startswith("Writes were stopped for ")
    assert history.outages[0].shortest_s > 15


@pytest.mark.slow
def test_unmonitored_interim_leader_separates_outages() -> None:
    truth, _rows, history = replayed("go-gateway-dropped-then-leader-killed")
    assert [len(incident.outages) for incident in history.incidents] == [1, 1]
    for claim, outage in zip(history.outages, truth.outages, strict=True):
        assert outage.length_s <= claim.longest_s <= 11


@pytest.mark.slow
def test_member_recovers_with_unmonitored_leader() -> None:
    recording = read_recording(RECORDINGS / f"go-gateway-dropped-then-leader-killed{SUFFIX}")
    state = ClusterState()
    back_s = []
    for observation in recording.observations:
        state, events = apply_observation(state, observation)
        back_s += [(event.at_ns - recording.zero_ns) / NS for event in events if event.type == "node_reachable"]
    kill = next(fault for fault in recording.truth.faults if fault.node == "node-3")
    assert back_s == [pytest.approx(kill.until + 3, abs=3)]


@pytest.mark.slow
def test_lost_majority_excludes_working_writes() -> None:
    _truth, rows, _history = replayed("etcd-next-restarted-too-early")
    assert {row.writes for row in rows if list(row.members.values()).count("unreachable") == 2} == {"unknown"}


@pytest.mark.slow
def test_full_database_is_one_critical_alert() -> None:
    _truth, _rows, history = replayed("etcd-quota-exceeded-and-repaired")
    assert len({alert.key for alert in history.sent() if alert.level == "critical"}) == 1


@pytest.mark.slow
def test_third_restart_begins_its_own_incident() -> None:
    truth, _rows, history = replayed("etcd-third-restart")
    began = [incident.since for incident in history.incidents]
    assert began == pytest.approx([fault.since for fault in truth.faults], abs=2)
