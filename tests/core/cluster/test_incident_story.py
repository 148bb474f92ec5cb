"""The stories of real and simulated faults are true, in the right tense, and say nothing twice."""

import re
from collections import Counter
from datetime import UTC
from functools import cache

import msgspec
import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.incident_story import IncidentStory, incident_story
from helios_desktop.core.cluster.rules import RULES
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.declaration import EFFECTS
from tests.tools.lab.replay import RECORDINGS, SUFFIX, read_run
from tests.tools.lab.truth import Truth
from tests.tools.truth.faults import CAUSES
from tests.tools.truth.run import ALL_GATEWAYS, Run, Scenario

_PRESENT = re.compile(
    r"\b(is|are|has|does|runs|responds|refuses|reports|waits|gets|takes|needs|blocks|looks|counts|locks|hits|lowers"
    r"|forces|interrupts|remains|would \w+ed)\b"
)


@cache
def lab_incidents(name: str) -> tuple[Truth, list[Incident], ClusterState]:
    """Return the last version of each incident, as a journal stores it, and the last state."""
    run, state = read_run(RECORDINGS / f"{name}{SUFFIX}"), ClusterState()
    found: dict[tuple[str, int], Incident] = {}
    for observation in run.product:
        state, events = fold(state, observation)
        found |= {event.body.key: event.body for event in events if isinstance(event.body, Incident)}
    return run.truth, msgspec.json.decode(msgspec.json.encode([*found.values()]), type=list[Incident]), state


def check_wording(story: IncidentStory) -> None:
    told = [story.title, story.why, *(" ".join(one[:2]) for one in story.evidence)]
    texts = [*told, *story.impact, *(one.what for one in story.marks), *(one.what for one in story.steps)]
    sentences = Counter(one.strip(". ") for text in texts for one in text.split(". ") if one.strip())
    assert [one for one, count in sentences.items() if count > 1 and not one.startswith(("The same", "Its up"))] == []
    assert story.why
    assert not re.search(r"[{}]|None|  [a-z]+\.", " ".join(texts)), story.text
    assert [one.at_ns for one in story.marks] == sorted(one.at_ns for one in story.marks)
    assert all(story.range_ns[0] <= one.at_ns <= story.range_ns[1] for one in story.marks)
    assert story.range_ns[1] - story.range_ns[0] >= 60 * NS - 1
    if story.incident.until_ns is not None:
        assert not _PRESENT.search(" ".join(told)), story.text
        assert not any(step.what.startswith(("Start", "Bring back", "Wait")) for step in story.steps)


@pytest.mark.parametrize("name", FAULTS)
def test_story_of_a_real_fault_has_the_right_member_and_cause(name: str) -> None:
    truth, incidents, state = lab_incidents(name)
    expected, stories = FAULTS[name].expected, [incident_story(one, state, UTC) for one in incidents]
    suspects = {node for mark in truth.marks for node in mark.suspects}
    causes = {one.cause for one in incidents}
    assert causes <= {*expected.causes, *expected.alternatives, *expected.side_effects, *EFFECTS}
    assert causes or not expected.causes
    for story in stories:
        check_wording(story)
        assert story.incident.cause in EFFECTS or set(re.findall(r"\bn\d\b", story.title)) <= suspects
        assert story.incident.is_planned or any(one.message for one in story.evidence), story.text
        for mark in story.marks:
            if mark.what.endswith(" became leader"):
                at_s = (mark.at_ns - truth.zero_ns) / NS
                assert any(mark.what.startswith(one.node) and abs(one.since - at_s) < 4 for one in truth.leaders)


@pytest.mark.parametrize("kind", sorted(CAUSES))
def test_story_of_a_simulated_fault_is_well_worded(kind: str) -> None:
    run = Run(Scenario(kind, is_leader=True, duration_s=15), "documented")
    run.run()
    for incident in run.results[ALL_GATEWAYS].found:
        check_wording(incident_story(incident, run.monitors[ALL_GATEWAYS].state, UTC))


@pytest.mark.parametrize("cause", RULES)
@pytest.mark.parametrize("nodes", [("n1",), ("n1", "n2")])
def test_each_rule_has_a_story_in_the_past_tense(cause: str, nodes: tuple[str, ...]) -> None:
    incident = Incident(subject="", cause=cause, nodes=nodes, since_ns=NS, until_ns=9 * NS, phrases=("", "it failed"))
    check_wording(incident_story(incident, ClusterState(), UTC))


def test_incident_that_is_over_needs_no_state() -> None:
    _truth, (incident,), _state = lab_incidents("power-off-leader")
    story = incident_story(incident, ClusterState(), UTC)
    assert story.title == "n1 was stopped"
    assert story.why == "The process of the leader ended, and the other members elected a new leader."
    assert story.impact.what.startswith("Stopped for 0.9 to 3.1")
    assert [one.what for one in story.marks] == [
        "n1 stopped responding",
        "n3 became leader",
        "n1 was back after a restart",
    ]
    assert story.evidence[0].message is not None
    assert "has_restarted" in story.evidence[0].message.text


def test_open_incident_is_in_the_present_tense_only_while_it_is_watched() -> None:
    _truth, (incident,), state = lab_incidents("peer-certificate-wrong")
    story = incident_story(incident, state, UTC)
    assert (story.title, story.steps[0].what) == ("n1 is probably stopped", "Start n1.")
    story = incident_story(incident, replace(state, open_incidents=()), UTC, incident.since_ns + 20 * NS)
    assert (story.title, story.duration.split()) == ("n1 was probably stopped", ["for", "at", "least", "20", "s"])
    assert story.period.endswith("Its end was not recorded.")


def test_cause_that_follows_a_partition_has_its_own_time() -> None:
    truth, (incident,), state = lab_incidents("force-new-cluster-in-partition")
    story = incident_story(incident, state, UTC)
    assert next(one.at_ns for one in story.marks if one.what == "A second leader appeared") > truth.zero_ns
    assert story.duration == ""


def test_writes_did_not_continue_if_another_incident_stopped_or_slowed_them() -> None:
    _truth, (links, _killed), state = lab_incidents("followers-cut")
    assert incident_story(links, state, UTC).impact.what == "Stopped at times."
    _truth, incidents, state = lab_incidents("killed-follower-and-slow-disk")
    assert all(incident_story(one, state, UTC).impact.what.startswith("Slow for about 3") for one in incidents)


def test_restart_between_two_reports_has_only_an_upper_limit() -> None:
    _truth, (_forced, restart), state = lab_incidents("force-new-cluster")
    story = incident_story(restart, state, UTC)
    assert story.duration.startswith("for up to ")
    assert story.marks[0].what == "n3 was last seen working"
