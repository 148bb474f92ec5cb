"""What the first page of a report says about incidents, and what it does not claim."""

from datetime import UTC
from typing import Any

import pytest

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan
from helios_desktop.core.export.incident_story import RecordedPart, Story, checks, figures, headline, lines, read_story
from helios_desktop.core.model.event import DataLost, Event, Fact, Incident, IncidentCause, LeaderChange, LeaderLost
from helios_desktop.core.model.formatting import Clock
from helios_desktop.core.model.observation import tick

NS = 1_000_000_000
START_S = 1_800_000_000
"""2027-01-15 08:00:00 UTC"""
END_S = 600
CLOCK = Clock(UTC, START_S * NS, (START_S + END_S) * NS)


def ns(second: float) -> int:
    return START_S * NS + round(second * NS)


def event(second: float, event_type: str, body: Fact, after_s: float | None = None) -> Event:
    at_ns = ns(second)
    after_ns = None if after_s is None else ns(after_s)
    return Event(event_type, at_ns, "", "", "", body, tick(at_ns), (tick(at_ns),), after_ns)


def incident(cause: IncidentCause, node: str, since_s: float, until_s: float | None = None, **more: Any) -> Incident:
    return Incident(cause, node, ns(since_s), None if until_s is None else ns(until_s), **more)


def story(*events: Event, members: int = 3, learners: frozenset[str] = frozenset()) -> Story:
    names = frozenset(f"node{number + 1}" for number in range(members))
    leaderships = (LeadershipSpan("node1", 1, ns(0)),)
    end = ClusterState(now_ns=ns(END_S), members=names, learners=learners, leaderships=leaderships)
    return read_story([RecordedPart(ns(0), ns(END_S), ClusterState(), end, events)], ())


def printed(found: Story) -> list[str]:
    """Return the lines of *What happened*."""
    return [f"{CLOCK.time(line.at_ns, 1)[3:]} {line.sign}: {line.what} {line.more}".strip() for line in lines(found)]


def test_writes_resume_only_with_a_leader_that_keeps_its_majority() -> None:
    found = story(
        event(100, "incident", incident(IncidentCause.STOPPED, "node3", 100)),
        event(200.9, "leader_change", LeaderChange("node1", "node2", 2), after_s=200),
        event(201, "outage", incident(IncidentCause.STOPPED, "node1", 200.5)),
        event(203, "leader_lost", LeaderLost("node2", 2, ""), after_s=202),
        event(300, "leader_change", LeaderChange("node2", "node2", 3), after_s=299),
        event(301, "incident_resolved", incident(IncidentCause.STOPPED, "node1", 200.5, 299)),
    )
    leaders = [line for line in printed(found) if " leader: " in line]
    assert [line.endswith("Writes resumed.") for line in leaders] == [False, True]


def test_outage_without_a_quorum() -> None:
    partitioned = incident(IncidentCause.PARTITIONED, "node1", 130)
    stopped = incident(IncidentCause.STOPPED, "node2", 400)
    found = story(
        event(130.4, "leader_lost", LeaderLost("node1", 7, ""), after_s=130),
        event(131.4, "leader_change", LeaderChange("node1", "node2", 8), after_s=131.3),
        event(139, "incident", partitioned),
        event(400.2, "leader_lost", LeaderLost("node2", 8, ""), after_s=400),
        event(402, "incident", stopped),  # the monitor did not know yet that there was no quorum
        event(489.4, "leader_change", LeaderChange("node2", "node3", 103), after_s=489.3),
        event(490, "incident_resolved", incident(IncidentCause.PARTITIONED, "node1", 130, 489)),
        event(560, "incident_resolved", incident(IncidentCause.STOPPED, "node2", 400, 550, new_leader="node3")),
    )
    assert headline(found) == (
        "Writes were stopped for 1\xa0min 29\xa0s",
        "node2, the leader, was stopped while node1 was partitioned, so no leader could be elected. It is resolved.",
    )
    assert printed(found) == [
        (
            "02:10.0 lost: node1, the leader, was partitioned. Its process ran, but it took no part in the cluster. "
            "From here on, the cluster tolerated no failure."
        ),
        "02:11.4 leader: node2 became leader of term 8, after 0.9 to 1.4\xa0s without a leader.",
        (
            "06:40.0 critical: node2, the leader, was stopped. Writes stopped with it. "
            "1 of 3 votes was left, and a leader needs 2."
        ),
        "08:09.0 back: node1 was reachable again after 5\xa0min 59\xa0s.",
        "08:09.4 leader: node3 became leader of term 103, after 1\xa0min 29\xa0s without a leader. Writes resumed.",
        "09:10.0 back: node2 was started again after 2\xa0min 30\xa0s.",
    ]
    assert [figure[1:] for figure in figures(found, CLOCK)][:3] == [
        ("1\xa0min 29\xa0s", "and 0.9 to 1.4\xa0s before"),
        ("None", "no commit index went down"),
        ("node1, node2", "partitioned; stopped"),
    ]
    assert [question for question, _answer in checks(found, CLOCK)] == ["Why did node2 stop?", "What cut node1 off?"]
    assert "before 08:06:40" in checks(found, CLOCK)[0][1]


def test_quorum_lost_although_the_leader_still_reports() -> None:
    lost = [incident(IncidentCause.STOPPED, node, second) for node, second in (("node2", 100), ("node3", 200))]
    found = story(event(107, "incident", lost[0]), event(207, "outage", lost[1]))
    assert headline(found) == (
        "Writes were stopped for at least 6\xa0min 40\xa0s",
        (
            "node3 was stopped while node2 was stopped, so no leader could be elected. "
            "At the end of this report, it was not resolved."
        ),
    )


def test_lost_learner_is_no_lost_vote() -> None:
    lost = [incident(IncidentCause.STOPPED, node, second) for node, second in (("node4", 100), ("node2", 200))]
    events = [event(one.since_ns // NS - START_S + 7, "incident", one) for one in lost]
    assert printed(story(*events, members=4, learners=frozenset({"node4"}))) == [
        "01:40.0 lost: node4 was stopped.",
        "03:20.0 lost: node2 was stopped. From here on, the cluster tolerated no failure.",
    ]


def test_transfer_does_not_stop_writes() -> None:
    transfer = incident(IncidentCause.TRANSFERRED, "node1", 60, 60, new_leader="node2", is_probable=True)
    found = story(
        event(60, "leader_change", LeaderChange("node1", "node2", 2), after_s=58),
        event(68, "incident_resolved", transfer),
    )
    text = "Leadership was probably transferred from node1 to node2."
    assert headline(found) == ("Writes continued", text)
    assert printed(found) == [f"01:00.0 leader: {text} There was no leader for up to 2.0\xa0s."]


def test_unstable_leadership_is_one_line() -> None:
    changes = [
        event(at, "leader_change", LeaderChange("node1", "node2", at), after_s=at - 1) for at in range(60, 90, 5)
    ]
    unstable = incident(IncidentCause.FLAPPING, "", 60, 85, elections=6)
    found = story(*changes, event(92, "incident_resolved", unstable))
    assert printed(found) == ["01:00.0 lost: Leadership was unstable: 6 elections."]


@pytest.mark.parametrize(
    ("node", "title", "lost"), [("", "Data was lost", "2\xa0008"), ("node2", "Writes continued", "None")]
)
def test_lost_data(node: str, title: str, lost: str) -> None:
    loss = DataLost(node, 173, 1, 2_108, 100)
    found = story(event(60, "data_lost", loss), event(60, "outage", incident(IncidentCause.DATA_LOST, node, 59, 59)))
    assert headline(found)[0] == title
    assert figures(found, CLOCK)[1][1] == lost
    assert "The term fell from 173 to 1." in printed(found)[0]


def test_late_report_of_an_election_is_no_time_without_a_leader() -> None:
    found = story(
        event(1, "leader_change", LeaderChange(None, "node1", 1)),
        event(2, "leader_lost", LeaderLost("node1", 1, "its new role is candidate"), after_s=1),
        event(2, "leader_change", LeaderChange("node1", "node1", 1), after_s=2),
    )
    assert (headline(found)[0], printed(found)) == ("No incidents", [])


def test_without_any_leader_nothing_is_claimed() -> None:
    state = ClusterState(now_ns=ns(END_S), members=frozenset({"node1"}))
    found = read_story([RecordedPart(ns(0), ns(END_S), ClusterState(), state)], ())
    assert headline(found) == ("Unknown", "No gateway reported a leader in this range.")
    assert figures(found, CLOCK)[0][1] == "Unknown"
    assert headline(read_story([], ()))[0] == "No data"


@pytest.mark.parametrize("cause", IncidentCause)
def test_every_cause_has_a_sentence_and_something_to_check(cause: IncidentCause) -> None:
    found = story(event(60, "incident", incident(cause, "a. {b}", 55, new_leader="node2")))
    ((question, answer),) = checks(found, CLOCK)
    assert question.endswith("?")
    assert answer.endswith(".")
    assert printed(found)[0].endswith(".")
    assert "{who}" not in printed(found)[0]
