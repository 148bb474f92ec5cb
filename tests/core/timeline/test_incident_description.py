"""Tests that incident descriptions are accurate, use the right tense and avoid repetition."""

from datetime import UTC
from functools import cache

import msgspec
import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.headline import headline_since_ns
from helios_desktop.core.diagnosis.incidents.impact_text import writes_remark
from helios_desktop.core.diagnosis.incidents.rows import with_title
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.graphs.bands import outage_label
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import ELECTED_CLUE, LOST_CLUE, Clue, FindingSpan
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.incident import Incident, Votes
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.core.text.formatting import length_text, plain_numbers
from helios_desktop.core.timeline.incident_description import IncidentDescription, describe_incident
from helios_protocol.timestamps import NS
from tests.core.diagnosis.incidents.wording import check_wording
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run
from tests.replays.lab.truth import Truth, gaps
from tests.replays.simulation.faults import CAUSES
from tests.replays.simulation.run import ALL_GATEWAYS, Run, Scenario
from tests.support.incidents import incident_of
from tests.tools.lab.catalogue import FAULTS


@cache
def lab_incidents(name: str) -> tuple[Truth, list[Incident], ClusterState]:
    """Return the last version of each incident, as a journal stores it, and the last state."""
    run = read_run(RECORDINGS / f"{name}{SUFFIX}")
    state = ClusterState()
    incidents_by_key: dict[tuple[str, int], Incident] = {}
    for observation in run.product:
        state, events = apply_observation(state, observation)
        incidents_by_key |= {event.body.key: event.body for event in events if isinstance(event.body, Incident)}
    return run.truth, msgspec.json.decode(msgspec.json.encode([*incidents_by_key.values()]), type=list[Incident]), state


@pytest.mark.slow
@pytest.mark.parametrize("name", FAULTS)
def test_real_fault_has_evidence_and_correct_elections(name: str) -> None:
    truth, incidents, state = lab_incidents(name)
    descriptions = [describe_incident(incident, state, UTC) for incident in incidents]
    for description in descriptions:
        check_wording(description)
        assert description.incident.is_planned or any(item.message for item in description.evidence), description.text
        for mark in description.marks:
            if mark.what.endswith(" became leader"):
                at_s = (mark.at_ns - truth.zero_ns) / NS
                assert any(mark.what.startswith(item.node) and abs(item.since - at_s) < 4 for item in truth.leaders)


@pytest.mark.slow
@pytest.mark.parametrize("kind", sorted(CAUSES))
def test_description_of_a_simulated_fault_is_well_worded(kind: str) -> None:
    run = Run(Scenario(kind, is_leader=True, duration_s=15), "ours")
    run.run()
    for incident in run.results[ALL_GATEWAYS].found:
        check_wording(describe_incident(incident, run.monitors[ALL_GATEWAYS].state, UTC))


@pytest.mark.slow
@pytest.mark.parametrize("cause", RULES)
@pytest.mark.parametrize("nodes", [("n1",), ("n1", "n2")])
def test_each_rule_has_a_description(cause: str, nodes: tuple[str, ...]) -> None:
    incident = incident_of(cause=cause, nodes=nodes, since_ns=NS, until_ns=9 * NS)
    check_wording(describe_incident(incident, ClusterState(), UTC))


def test_reported_stop_does_not_suggest_lost_machine() -> None:
    clues = (Clue(kind="stopped:reported", node="n1"),)
    incident = incident_of(cause="stopped", nodes=("n1",), since_ns=NS)
    description = describe_incident(replace(incident.cut_off(9 * NS), clues=clues), ClusterState(), UTC)
    assert description.why.endswith(" was not running, according to its gateway.")
    assert description.steps
    assert not any("power loss" in step.why or "machine" in step.what for step in description.steps)


@pytest.mark.slow
def test_incident_that_is_over_needs_no_state() -> None:
    _truth, (incident,), _state = lab_incidents("power-off-leader")
    description = describe_incident(incident, ClusterState(), UTC)
    assert description.title == "n1 was down"
    assert description.why == "The leader exited, or its machine went down."
    assert description.impact.what.startswith("Possibly paused for up to 3.1")
    assert [mark.what for mark in description.marks] == ["n1, the leader, was down.", "Writes may have paused."]
    assert any(line.message and "has_restarted" in line.message.text for line in description.evidence)


def test_present_tense_only_while_monitoring() -> None:
    _truth, (incident,), state = lab_incidents("peer-certificate-wrong")
    description = describe_incident(incident, state, UTC)
    assert description.title == "n1 is probably stuck after a restart"
    assert description.steps[0].what.startswith("Read the logs on n1")
    description = describe_incident(incident, replace(state, open_incidents=()), UTC, incident.since_ns + 20 * NS)
    assert description.title == "n1 was probably stuck after a restart"
    assert description.duration.split() == ["for", "at", "least", "15", "s"]  # the fault was found after 5 s
    assert description.period.endswith("End not recorded.")


@pytest.mark.slow
def test_cause_that_follows_a_partition_has_its_own_time() -> None:
    truth, (incident,), state = lab_incidents("force-new-cluster-in-partition")
    description = describe_incident(incident, state, UTC)
    assert next(mark.at_ns for mark in description.marks if mark.what.startswith("Split brain")) > truth.zero_ns
    assert description.title.startswith("Split brain")


def test_restart_between_two_reports_has_only_an_upper_limit() -> None:
    description = describe_incident(incident_of("stopped", ["n3"], NS, 3 * NS, is_past=True), ClusterState(), UTC)
    assert description.duration.startswith("for up to ")


def recorded_descriptions(name: str) -> list[IncidentDescription]:
    """Return the incident descriptions as the GUI shows them for a recording, without the state's open incidents."""
    _truth, incidents, state = lab_incidents(name)
    return [describe_incident(incident, replace(state, open_incidents=()), UTC, state.now_ns) for incident in incidents]


@pytest.mark.slow
@pytest.mark.parametrize("name", FAULTS)
def test_real_pause_not_described_as_continued_writes(name: str) -> None:
    truth = lab_incidents(name)[0]
    for description in recorded_descriptions(name):
        since_s, until_s = ((at_ns - truth.zero_ns) / NS for at_ns in description.span_ns)
        if any(end - begin > 1.4 and since_s < end and begin < until_s for begin, end in gaps(truth)[:-1]):
            assert "Writes continued." not in (description.impact.what, writes_remark(description.incident))


@pytest.mark.slow
def test_recording_ending_after_fault_has_end_and_impact() -> None:
    (disk,) = recorded_descriptions("killed-follower-and-slow-disk")
    assert disk.span_ns[1] - disk.span_ns[0] == pytest.approx(41 * NS, abs=4 * NS)
    assert disk.period.endswith("Recovering when the recording stopped.")
    assert disk.impact.what.startswith("Slow for at least 3")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "title", "impact"),
    [
        ("paused-leader", "n2 was probably frozen", "Stopped for 0.9 to 3.1"),
        ("quota-exceeded", "The cluster ran out of space", "Refused for 39 to"),
        ("disk-hangs-all", "n1, n2 and n3 probably had hung disks", "Stopped for 38 to"),
        ("data-diverges", "Data differed on n1", ""),
        ("single-killed", "n1 was down", "Stopped for 38 to"),
        ("certificates-expire", "No member had a valid certificate", "Unknown."),
    ],
)
def test_title_and_impact(name: str, title: str, impact: str) -> None:
    description = recorded_descriptions(name)[-1]
    assert description.title == title
    assert description.impact.what.startswith(impact)


@pytest.mark.slow
def test_stall_before_election_is_not_leaderless() -> None:
    (description,) = recorded_descriptions("mtu-black-hole")
    assert description.incident.outage is not None
    assert outage_label(description.incident.outage) == "no writes"
    assert "no leader" not in description.impact.more


@pytest.mark.slow
def test_member_list_shrinks_when_the_new_cluster_is_forced() -> None:
    shrank = next(mark for mark in recorded_descriptions("force-new-cluster")[0].marks if "was forced" in mark.what)
    assert shrank.at_ns > lab_incidents("force-new-cluster")[0].zero_ns


def lab_description(name: str) -> IncidentDescription:
    _truth, (incident,), state = lab_incidents(name)
    return describe_incident(incident, state, UTC)


def test_stepwise_overload_is_one_outage_with_failed_writes() -> None:
    description = lab_description("too-many-requests-on-a-busy-machine")
    assert description.title == "n1 was overloaded"
    assert len(description.incident.outages) == 1
    assert "then slow or failing for at least" in description.impact.what
    assert writes_remark(description.incident) == "Writes were slow or failed."
    assert "Writes were possible again" not in description.text
    assert description.incident.outage is not None
    assert outage_label(description.incident.outage) == "writes stuck"
    assert description.graphs == ("pending", "commit_rate")


@pytest.mark.slow
def test_preexisting_fault_claims_no_start_or_member() -> None:
    description = lab_description("slow-links")
    assert "It may have begun earlier." in description.marks[0].more
    assert description.duration.startswith("for at least")
    assert "between the members" in description.steps[0].what
    assert description.impact.what.startswith("Slow for")


@pytest.mark.slow
def test_loss_bounded_by_last_report_and_restart() -> None:
    description = lab_description("single-killed")
    assert description.marks[0][1:] == ("n1, the leader, was down.", "Back at 04:03:16.")
    assert "firewall" not in description.text


@pytest.mark.slow
def test_new_learner_is_called_a_learner() -> None:
    assert "n4 added as a learner" in lab_description("learner-by-snapshot").why


@pytest.mark.slow
@pytest.mark.parametrize("name", ["crash-loop", "mtu-black-hole", "packet-loss", "slow-links", "log-pipe-blocks"])
def test_cause_and_slow_writes_end_with_fault(name: str) -> None:
    repair_s = next(mark.at for mark in lab_incidents(name)[0].marks if mark.phase == "repair")
    (description,) = recorded_descriptions(name)
    assert description.incident.slow_s < repair_s + 2
    assert (description.incident.faults[0].until_ns or description.span_ns[1]) - description.span_ns[0] < (
        repair_s + 2
    ) * NS


@pytest.mark.slow
def test_crash_loop_without_a_recorded_end_has_all_its_restarts() -> None:
    (description,) = recorded_descriptions("crash-loop")
    assert description.incident.main.detail == "7 restarts"
    assert "restarted 7 times" in description.evidence[0].what


@pytest.mark.slow
def test_unfinished_outage_duration_matches_graphs() -> None:
    _truth, (incident,), state = lab_incidents("followers-cut")
    description = describe_incident(incident, replace(state, open_incidents=()), UTC, state.now_ns)
    assert description.impact.what == f"Stopped{state.outages[-1].for_text}."


@pytest.mark.slow
def test_timeline_of_a_replaced_member_has_each_change() -> None:
    removal, addition = recorded_descriptions("replace-member")[0].marks
    assert removal.what == "n2 was removed."
    assert addition.what == "n2 was added."
    assert addition.at_ns - removal.at_ns == pytest.approx(15 * NS, abs=NS)


def test_lane_of_a_killed_member_has_no_gap_before_its_loss() -> None:
    _truth, (incident,), state = lab_incidents("killed-follower-and-slow-disk")
    stop = next(fault for fault in incident.faults if fault.cause == "stopped")
    first = next(span for span in state.role_spans[stop.node] if span.since_ns > stop.since_ns)
    assert first.reachability is Reachability.UNREACHABLE


@pytest.mark.slow
def test_large_reads_and_kill_share_description() -> None:
    _truth, (incident,), state = lab_incidents("killed-after-large-reads")
    description = describe_incident(incident, state, UTC)
    assert description.title == "n2 was down"
    assert [mark.what for mark in description.marks] == ["Large reads strained n2.", "n2 was down."]
    assert "memory" in description.graphs
    assert any("Find the client" in step.what for step in description.steps)


@pytest.mark.slow
def test_ongoing_incident_duration_is_monotonic() -> None:
    state = ClusterState()
    seen_durations = set()
    for observation in read_run(RECORDINGS / f"paused-leader{SUFFIX}").product:
        state, _events = apply_observation(state, observation)
        for incident in state.open_incidents:
            if state.health.headline.endswith("frozen") and incident.cause == "frozen":
                seen_durations.add(headline_since_ns(state, state.health))
                so_far = f"({length_text(incident.main.since_ns, state.now_ns)} so far)"
                assert seen_durations == {incident.main.since_ns}
                assert describe_incident(incident, state, UTC).duration == so_far
    assert seen_durations


@pytest.mark.parametrize(
    ("is_open", "duration"),
    [(True, "(at least 30 s so far, 20 s not observed)"), (False, "for at least 30 s (20 s not observed)")],
)
def test_duration_leaves_out_a_sleep(is_open: bool, duration: str) -> None:
    span = FindingSpan(cause="stopped", node="a", since_ns=5 * NS, until_ns=60 * NS, found_ns=10 * NS, last_ns=60 * NS)
    incident = incident_of("stopped", ["a"], 5 * NS, spans=(span,))
    incident = replace(incident, sleeps_ns=((20 * NS, 40 * NS),))
    state = ClusterState(now_ns=60 * NS, open_incidents=(incident,) if is_open else ())

    assert plain_numbers(describe_incident(incident, state, UTC, 60 * NS).duration) == duration


def test_title_omits_other_episodes_and_the_measurement() -> None:
    slow = incident_of("slow_replication", ["a"], 100 * NS, detail="200 ms")
    faults = (*incident_of("slow_disk", ["b"], 10 * NS, 20 * NS, severity=Severity.NOTICE).faults, *slow.faults)
    incident = with_title(replace(slow, faults=faults))

    title = describe_incident(incident, ClusterState(), UTC).title

    assert title == "Replication was slow on a"


def test_duration_is_that_of_the_episode_in_the_title() -> None:
    stop = incident_of("stopped", ["a"], 10 * NS, 20 * NS)
    faults = (*stop.faults, *incident_of("frozen", ["b"], 30 * NS, 50 * NS).faults)
    both = with_title(replace(stop, faults=faults))

    assert plain_numbers(describe_incident(stop, ClusterState(), UTC).duration) == "for 10 s"
    description = describe_incident(both, ClusterState(), UTC)
    assert (description.title, plain_numbers(description.duration)) == ("b was frozen", "for 20 s")


@pytest.mark.parametrize(
    ("votes", "ending"),
    [
        (Votes(1, 3, 2), "At the worst point, 1 of 3 voters was available; a quorum needs 2."),
        (Votes(2, 3, 2), "One more failure would have stopped writes."),
        (Votes(4, 5, 3), "went down."),
    ],
)
def test_why_says_how_close_the_quorum_was(votes: Votes, ending: str) -> None:
    stop = incident_of("stopped", ["n1"], NS, 9 * NS, votes=votes, clues=(Clue(kind=LOST_CLUE, node="n1"),))

    why = describe_incident(stop, ClusterState(), UTC).why

    assert why.startswith("The node ")
    assert why.endswith(ending)


@pytest.mark.parametrize("clues", [(), (Clue(kind=ELECTED_CLUE),)])
def test_term_graph_is_the_fallback_only_after_an_election(clues: tuple[Clue, ...]) -> None:
    stop = incident_of("stopped", ["n1"], NS, 9 * NS, clues=clues)

    assert ("term" in describe_incident(stop, ClusterState(), UTC).graphs) is bool(clues)
