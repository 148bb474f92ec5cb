"""What the fold makes of the history in logs."""

import re
from collections.abc import Sequence
from datetime import UTC
from typing import Final

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.incident import Incident, Votes
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.timeline.description import describe_incident
from helios_desktop.etcd.logs.history import LoggedFault, LoggedMember, LoggedOutage, LogHistory, RaftStep
from helios_desktop.etcd.logs.observations import observations_of
from helios_desktop.etcd.logs.parse.line import LogLine
from helios_protocol.timestamps import NS
from tests.support.etcd.real_logs import whole_history

DAY_S: Final = 86_400
NAMES: Final = ("a", "b", "c")


def at(second: float) -> int:
    return 1_798_000_000 * NS + round(second * NS)


def led(second: float, leader: str, term: int, members: Sequence[str] = NAMES) -> list[RaftStep]:
    roles = {name: Role.LEADER if name == leader else Role.FOLLOWER for name in members}
    return [
        RaftStep(at(second), name, role, term, leader, LogLine(f"{name}.log", term, at(second), "info", "led"), NAMES)
        for name, role in roles.items()
    ]


def fault(cause: str, members: str, since: float, until: float | None, *, is_lost: bool = True) -> LoggedFault:
    line = LogLine("b.log", 77, at(since), "warn", "sign", {"took": "2s"})
    until_ns = None if until is None else at(until)
    detail = "" if cause == "stopped" else "much"
    return LoggedFault(cause, tuple(members), at(since), until_ns, "It is so.", (line,), is_lost, detail=detail)


def outage(since: float, until: float, *, is_proved: bool = True, is_refused: bool = False) -> LoggedOutage:
    return LoggedOutage(TimeBounds(at(since - 0.5), at(since)), TimeBounds(at(until), at(until)), is_refused, is_proved)


def history(
    steps: Sequence[RaftStep] = (), faults: Sequence[LoggedFault] = (), outages: Sequence[LoggedOutage] = ()
) -> LogHistory:
    """Return a month in which `a` leads at first."""
    members = tuple(LoggedMember(name, name * 4, covered=((at(0), at(30 * DAY_S)),)) for name in NAMES)
    return LogHistory("c1", members, (*led(0, "a", 2), *steps), tuple(faults), tuple(outages))


def folded(past: LogHistory, until: float = 30 * DAY_S) -> tuple[ClusterState, list[Event]]:
    state = ClusterState()
    events = list[Event]()
    for observation in observations_of(past):
        if observation.received_ns <= at(until):
            state, found = fold(state, observation)
            events += found
    return state, events


def incidents(past: LogHistory) -> list[Incident]:
    return list({item.body.key: item.body for item in folded(past)[1] if isinstance(item.body, Incident)}.values())


def summaries(past: LogHistory) -> list[str]:
    return [plain_numbers(incident.summary("")) for incident in incidents(past)]


KILLED: Final = history(
    [*led(101.5, "b", 3, "bc"), *led(130, "b", 3, "a")], [fault("stopped", "a", 100, 130)], [outage(100, 101.5)]
)


def test_loss_of_the_leader_is_not_attributed_to_a_member() -> None:
    (lost,) = (event for event in folded(KILLED)[1] if event.type == "leader_lost")
    assert lost.observer == ""
    assert ("later log lines show" in summary(lost)) is True


def test_member_that_only_voted_is_not_called_a_candidate() -> None:
    state, events = folded(whole_history("paused-leader"), until=10**9)
    changes = {summary(event).partition(",")[0] for event in events if event.type == "state_change"}
    assert "Follower → Leaderless" in changes
    assert "andidate" not in " ".join([*changes, state.role_text(Role.CANDIDATE)])


def test_calm_month_is_a_few_observations_without_a_gap_and_claims_no_health() -> None:
    state, events = folded(history())
    assert len(list(observations_of(history()))) < 20
    assert [event.type for event in events] == ["leader_change"]
    assert state.now_ns == at(30 * DAY_S)
    assert state.gaps == ()
    assert state.blind_spans[1:] == ()
    health = assess(folded(history(), 10)[0], at(9 * DAY_S))
    assert health.text == "No fault logged. a is leader. The logs do not show whether writes work."
    assert health.level == Health.UNKNOWN
    assert health.writes == Writes.UNKNOWN


def test_incident_has_the_true_times_and_the_line_as_evidence() -> None:
    (incident,) = incidents(KILLED)
    assert summaries(KILLED) == ["a was down for 30 s; b took over; there was no leader for 1.5 to 2.0 s"]
    assert incident.since_ns == at(100)
    assert incident.until_ns == at(130)
    assert incident.severity == Severity.WARNING
    assert incident.votes == Votes(2, 3, 2)
    first, elected = describe_incident(incident, folded(KILLED)[0], UTC).evidence
    assert first.source == "b.log:77"
    assert elected.source == "b.log:3"
    assert first.message is not None
    assert '"msg":"sign","took":"2s"' in first.message.text


def test_view_follows_the_election_and_survives_a_checkpoint() -> None:
    during = folded(KILLED, 101)[0]
    after = folded(KILLED, 110)[0]
    assert during.health.has_leader is False
    assert after.health.leader == "b"
    assert after.health.members["a"].reachability is Reachability.UNREACHABLE
    assert restore(store(during)) == replace(during, pending_events=restore(store(during)).pending_events)


def test_member_is_unknown_outside_its_log() -> None:
    a, b, c = history().members
    members = (a, replace(b, covered=((at(0), at(50)),)), replace(c, covered=()))
    state, events = folded(replace(history(), members=members, steps=tuple(led(0, "a", 2, "ab"))))
    assert [item.reachability.value for item in state.health.members.values()] == ["reachable", "unknown", "unknown"]
    assert "There is no log of b and c for this time." in state.health.detail
    assert [event.type for event in events] == ["leader_change"]


def test_time_without_any_log_has_no_known_leader() -> None:
    members = tuple(replace(member, covered=((at(0), at(50)), (at(90), at(99)))) for member in history().members)
    past = replace(history(led(90, "a", 2)), members=members)
    assert folded(past, 60)[0].health.leader is None
    assert folded(past)[0].health.leader == "a"
    assert [(span.since_ns, span.until_ns) for span in folded(past)[0].blind_spans] == [(at(50), at(90))]


def test_leader_that_missed_an_election_does_not_lead_when_the_other_logs_end() -> None:
    a, *others = history().members
    members = (a, *(replace(other, covered=((at(0), at(50)),)) for other in others))
    assert folded(replace(history(led(10, "b", 3, "bc")), members=members))[0].health.leader is None


def test_two_losses_are_one_incident_and_keep_their_times() -> None:
    faults = [fault("stopped", "b", 100, 120), fault("stopped", "c", 106, 140)]
    past = history(led(121, "a", 3, "ab"), faults, [outage(106, 121)])
    assert summaries(past) == [
        "there was no leader for 15 to 16 s: b was down for 20 s, then c was down for 34 s",
    ]
    assert folded(past, 110)[0].health.writes is Writes.STOPPED
    assert [incident.votes for incident in incidents(past)] == [Votes(1, 3, 2)]


def test_summary_and_description_have_the_same_duration() -> None:
    past = history(faults=[fault("stopped", "b", 100.4, 169.3)])
    description = describe_incident(incidents(past)[0], folded(past)[0], UTC)
    assert (
        summaries(past)
        == [plain_numbers(f"{description.title} {description.duration}")]
        == ["b was down for 1 min 9 s"]
    )


def test_election_during_an_alarm_keeps_its_own_outage() -> None:
    faults = (replace(fault("no_space", "", 50, 200, is_lost=False), detail="full database"), *KILLED.faults)
    past = replace(KILLED, faults=faults, outages=(outage(50, 200, is_refused=True), *KILLED.outages))
    (incident,) = incidents(past)
    assert [fault.cause for fault in incident.faults] == ["no_space", "stopped"]
    assert [outage.is_refused for outage in incident.outages] == [True, False]


def test_incident_that_outlasts_the_logs_has_its_outage() -> None:
    past = replace(KILLED, faults=(fault("slow_disk", "a", 50, None, is_lost=False),))
    assert summaries(past) == ["a has a slow disk; b took over; there was no leader for 1.5 to 2.0 s"]


def test_cause_without_a_beginning_does_not_get_that_of_its_effect() -> None:
    past = replace(KILLED, faults=(replace(fault("stopped", "a", 100.5, 130), is_begin_seen=False),))
    assert summaries(past)[0].startswith("a was down for at least ")


def test_follower_that_is_down_does_not_explain_a_transfer() -> None:
    faults = [fault("stopped", "c", 10, None), fault("leader_change", "", 100, 100, is_lost=False)]
    (stopped,) = incidents(history(led(100, "b", 3, "ab"), faults))
    assert stopped.new_leader == "b"
    assert stopped.text() == "c is down"


def test_fault_that_a_better_cause_hides_for_a_while_stays_one_incident() -> None:
    faults = [fault("slow_disk", "c", 10, 500, is_lost=False), fault("stopped", "c", 100, 110)]
    assert summaries(history(faults=faults)) == ["c had a slow disk for 8 min 10 s (much), then c was down for 10 s"]


@pytest.mark.parametrize("cause", ["stopped", "frozen", "unreachable", "partitioned", "starved", ""])
def test_no_sentence_is_about_a_monitor(cause: str) -> None:
    past = history(KILLED.steps[3:], [fault(cause, "a", 100, 130)] * bool(cause), [outage(96, 101.5, is_proved=False)])
    state, events = folded(past)
    texts = [*map(summary, events), folded(past, 97)[0].health.text, folded(past, 110)[0].health.text]
    texts += (describe_incident(incident, state, UTC).text.partition("What to do")[0] for incident in incidents(past))
    assert not re.findall(r"(?i).*(?:that respond|monitor|connection|poll|from here).*", "\n".join(texts))


@pytest.mark.parametrize(
    "conclusion",
    [
        "7",
        '{"begins":{"cause":"stopped","text":"So.","since_ns":-99999999999999999999999}}',
        '{"begins":{"cause":"stopped","text":"So.","nodes":["\\u001b[2J"]}}',
    ],
)
def test_damaged_observation_is_counted_and_ignored(conclusion: str) -> None:
    damaged = Observation("a", 1, at(31 * DAY_S), Kind.LOG, f'{{"conclusion":{conclusion}}}')
    state, _events = fold(folded(history())[0], damaged)
    assert state.observers["a"].traffic.malformed == 1
    assert state.health.leader == "a"
    assert state.health.findings == ()


def test_how_a_process_ended_is_said_only_of_that_member() -> None:
    killed = replace(fault("stopped", "b", 100, 120), detail="killed or crashed")
    assert summaries(history(faults=[killed])) == ["b was down for 20 s (killed or crashed)"]
    (both,) = summaries(history(faults=[killed, fault("stopped", "c", 100, 120)]))
    assert both == "b and c were down for 20 s"


def test_unproved_outage_without_a_cause_is_said_once() -> None:
    (text,) = summaries(history(outages=[outage(100, 120, is_proved=False)]))
    assert text.count("no leader") == 1


def test_only_a_member_whose_log_proves_a_shutdown_was_stopped() -> None:
    shut_down = replace(fault("stopped", "b", 100, 120), variant="shut_down")
    assert summaries(history(faults=[shut_down])) == ["b was stopped for 20 s"]
    assert summaries(history(faults=[shut_down, fault("stopped", "c", 100, 120)])) == ["b and c were down for 20 s"]
