"""A condition that lasts becomes one alert, which is resolved once."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert, AlertKey, Condition
from helios_desktop.core.alerts.conditions import Alerts, ConditionReport, check_alerts, find_conditions, seems_over
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import ClusterHealth, Writes
from tests.core.cluster.incidents.builders import incident_of
from tests.core.cluster.scene import NS, STOPPED, three_live
from tests.examples import examples

START_NS = 1_800_000_000 * NS


class ConditionSequence:
    """Checks conditions once per second."""

    def __init__(self) -> None:
        self.alerts = Alerts()
        self.now_ns = START_NS
        self.news: list[Alert] = []

    def go(
        self,
        seconds: int,
        *kinds: AlertKind,
        unknown: frozenset[AlertKind] = frozenset(),
        severity: Severity = Severity.WARNING,
    ) -> list[Alert]:
        """Keep these conditions for some seconds, and return the alerts that changed."""
        conditions = tuple(Condition(kind, "", f"{kind}.", severity) for kind in kinds)
        news: list[Alert] = []
        for _ in range(seconds):
            self.now_ns += NS
            self.alerts, reported = check_alerts(self.alerts, ConditionReport(conditions, unknown), self.now_ns)
            news += reported
        self.news += news
        return news


def passed_s(alert: Alert) -> float:
    return ((alert.until_ns or 0) - alert.since_ns) / NS


def test_short_problem_of_the_monitor_is_no_alert() -> None:
    story = ConditionSequence()
    assert story.go(10, "not_recording") == story.go(1) == []
    assert [alert.kind for alert in story.go(11, "not_recording")] == ["not_recording"]


def test_node_that_is_back_before_its_incident_is_over_is_no_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.scene.frame("node3", "error", STOPPED)
    cluster.wait(2, but=("node3",))
    cluster.scene.beat_with_contacts(but=())
    cluster.wait(40)
    types = [event.type for event in cluster.scene.events if event.type.startswith("incident")]
    assert types == ["incident", "incident_changed", "incident_resolved"]
    assert cluster.changed == []


def test_alert_gets_a_higher_severity_once_and_keeps_it() -> None:
    story = ConditionSequence()
    (begun,) = story.go(10, "incident")
    (worse,) = story.go(10, "incident", severity=Severity.CRITICAL)
    assert (worse.number, begun.severity, worse.severity) == (begun.number, Severity.WARNING, Severity.CRITICAL)
    assert story.go(10, "incident") == []
    assert story.go(10, "incident", severity=Severity.CRITICAL) == []


def test_resolved_alert_has_its_duration() -> None:
    story = ConditionSequence()
    (begun,) = story.go(20, "incident")
    assert begun.until_ns is None
    (over,) = story.go(30)
    assert (over.number, passed_s(over)) == (begun.number, 20)
    assert story.alerts.active == {}
    assert story.alerts.resolved == (over,)


def test_flapping_condition_is_one_alert() -> None:
    story = ConditionSequence()
    story.go(5, "incident")
    for _ in range(4):
        story.go(2)
        story.go(2, "incident")
    assert len(story.news) == 1
    (alert,) = story.alerts.active.values()
    assert alert.times == 5
    assert story.go(60) == []
    assert [one.times for one in story.go(1)] == [5]


def test_recurring_alert_within_ten_minutes_continues_the_old_one() -> None:
    story = ConditionSequence()
    story.go(11, "not_recording")
    story.go(60)
    (again,) = story.go(11, "not_recording")
    assert (again.times, again.number) == (2, 2)
    assert story.alerts.resolved == ()
    story.go(700)
    (again,) = story.go(11, "not_recording")
    assert again.times == 1
    assert len(story.alerts.resolved) == 1


def test_unknown_condition_neither_begins_nor_ends_an_alert() -> None:
    story = ConditionSequence()
    story.go(5, "incident")
    assert story.go(100, unknown=frozenset({"incident"})) == []
    (over,) = story.go(10)
    assert over.until_ns is not None
    assert over.until_ns - over.after_ns == 101 * NS


def test_alert_does_not_end_while_its_condition_is_unknown() -> None:
    story = ConditionSequence()
    story.go(20, "observer_lost")
    story.go(1)
    assert story.go(60, unknown=frozenset({"observer_lost"})) == []
    assert story.go(5, "observer_lost") == []
    assert len(story.news) == 1


def test_no_alert_right_after_this_machine_was_suspended() -> None:
    story = ConditionSequence()
    story.go(1, "observer_lost")
    story.now_ns += 8 * 3600 * NS
    assert story.go(12, "observer_lost") == []
    assert story.go(5) == []
    assert len(story.go(16, "observer_lost")) == 1


def test_time_that_goes_back_holds_back_neither_an_alert_nor_an_end() -> None:
    story = ConditionSequence()
    story.go(20, "observer_lost")
    story.go(2, "not_recording")
    story.now_ns -= 8 * 3600 * NS
    news = story.go(10, "not_recording")
    assert {(one.kind, one.until_ns is None) for one in news} == {("observer_lost", False), ("not_recording", True)}


class ClusterWithAlerts:
    """A cluster whose gateways report every 5 s, and its alerts."""

    def __init__(self) -> None:
        self.scene = three_live()
        self.alerts = Alerts()
        self.changed: list[Alert] = []

    def wait(self, seconds: int, leader: str = "node1", term: int = 1, but: tuple[str, ...] = ()) -> None:
        """Let time pass. Nodes in `but` do not report."""
        for second in range(1, seconds + 1):
            events = self.scene.wait(1)
            report = find_conditions(self.scene.state, events)
            self.alerts, changed = check_alerts(self.alerts, report, self.scene.now_ns)
            self.changed += changed
            if second % 5 == 0:
                self.scene.beat_with_contacts(leader, term, but)


def test_incident_is_one_alert_with_the_final_cause_and_the_duration() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.scene.frame("node1", "error", STOPPED)
    cluster.wait(1, but=("node1",))
    cluster.scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    cluster.wait(20, "node2", 2, but=("node1",))
    (begun,) = cluster.changed
    assert begun.text.startswith("node1 is stopped; node2 took over; writes may have paused for up to ")
    assert (begun.severity, begun.until_ns) == (Severity.WARNING, None)
    cluster.wait(40, "node2", 2)
    begun, over = cluster.changed
    assert over.number == begun.number
    assert over.text.startswith("node1 was ")
    assert 20 <= passed_s(over) <= 30


def test_incident_that_says_only_that_writes_are_stopped_says_it_once() -> None:
    health = ClusterHealth(writes=Writes.STOPPED, writes_text="Writes are stopped.")
    state = ClusterState(health=health, open_incidents=(incident_of("writes_stopped"),))
    assert [condition.text for condition in find_conditions(state).conditions] == ["Writes are stopped."]


def test_timers_that_are_always_late_still_lead_to_an_alert() -> None:
    story = ConditionSequence()
    for _check in range(6):
        story.now_ns += 10 * NS
        story.go(1, "observer_lost")
    assert len(story.news) == 1


def test_alert_of_an_earlier_run_seems_over_only_if_its_members_are_back() -> None:
    cluster = ClusterWithAlerts()
    cluster.scene.frame("node3", "error", STOPPED)
    cluster.wait(10, but=("node3",))
    assert seems_over(("incident", "health+"), ["node2"], cluster.scene.state)
    assert not seems_over(("incident", "health+"), ["node2", "node3"], cluster.scene.state)


def test_expiring_certificate_does_not_keep_back_the_end_of_an_earlier_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    expiring = incident_of(subject="certificate", cause="certificate", nodes=("node3",), since_ns=0)
    state = replace(cluster.scene.state, open_incidents=(expiring,))
    assert seems_over(("incident", "node3"), ["node3"], state)
    assert not seems_over(("incident", "certificate"), ["node3"], state)


def test_lost_quorum_is_one_critical_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.scene.frame("node2", "error", STOPPED)
    cluster.wait(10, but=("node2",))
    cluster.scene.frame("node3", "error", STOPPED)
    cluster.wait(10, but=("node2", "node3"))
    first, *_second_loss, second = cluster.changed
    assert (first.subject, first.severity) == ("health", Severity.WARNING)
    assert (second.subject, second.severity) == ("health", Severity.CRITICAL)
    assert second.text == "Writes are stopped: node2 and node3 are stopped."


def test_leadership_transfer_is_no_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    cluster.scene.beat_with_contacts("node2", 2)
    cluster.wait(50, "node2", 2)
    assert "incident_resolved" in [event.type for event in cluster.scene.events]
    assert cluster.changed == []


def test_repeated_elections_are_one_alert_with_a_rising_count() -> None:
    cluster = ClusterWithAlerts()
    texts = []
    for term in range(2, 12):
        leader = ("node1", "node2", "node3")[term % 3]
        cluster.scene.now_ns += NS // 2  # between two ticks
        cluster.scene.frame(leader, "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": term})
        cluster.scene.now_ns -= NS // 2
        cluster.wait(5, leader, term)
        texts += [alert.text for alert in cluster.alerts.active.values()]
    (alert,) = cluster.changed
    assert alert.text.startswith("Leadership is unstable (3 elections)")
    assert texts[-1].startswith("Leadership is unstable (10 elections)")


KINDS: tuple[AlertKind, ...] = ("incident", "not_recording", "observer_lost")
conditions = st.builds(
    Condition,
    st.sampled_from(KINDS),
    st.sampled_from(["", "node1"]),
    st.just("So."),
    st.sampled_from([Severity.WARNING, Severity.CRITICAL]),
    st.one_of(st.none(), st.integers(START_NS - 100 * NS, START_NS)),
)
looks = st.tuples(
    st.lists(conditions, max_size=3, unique_by=lambda one: one.key),
    st.frozensets(st.sampled_from(KINDS), max_size=2),
    st.sampled_from([1, 1, 1, 1, 20, 10_000]),
    st.integers(1, 12),
)


@pytest.mark.slow
@examples(40)
@given(st.lists(looks, max_size=12))
def test_each_alert_begins_and_ends_once(
    reported: list[tuple[list[Condition], frozenset[AlertKind], int, int]],
) -> None:
    alerts, now_ns = Alerts(), START_NS
    lasting: dict[AlertKey, Alert] = {}
    numbers: set[int] = set()
    for found, unknown, step_s, times in reported:
        for _ in range(times):
            now_ns += step_s * NS
            alerts, news = check_alerts(alerts, ConditionReport(tuple(found), unknown), now_ns)
            for one in news:
                if one.until_ns is None:
                    before = lasting.get(one.key)
                    if before is None:
                        assert one.number not in numbers
                    else:
                        assert (one.number, one.severity > before.severity) == (before.number, True)
                    numbers.add(one.number)
                    lasting[one.key] = one
                else:
                    begun = lasting.pop(one.key)
                    assert begun.number == one.number
                    assert one.since_ns <= one.after_ns <= one.until_ns <= now_ns
            assert {key: one.number for key, one in lasting.items()} == {
                key: one.number for key, one in alerts.active.items()
            }
            recent = [
                one.key for one in alerts.resolved if one.kind != "incident" and (one.until_ns or 0) > now_ns - 600 * NS
            ]
            assert len(recent) == len(set(recent))
