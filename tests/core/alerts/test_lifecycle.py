"""Tests that a persistent condition raises one alert and resolves it once."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert, AlertKey, Alerts, Condition, ConditionReport
from helios_desktop.core.alerts.detection.cluster import appears_resolved, find_conditions
from helios_desktop.core.alerts.lifecycle import check_alerts
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import ClusterHealth, Health, Writes
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from tests.support.examples import examples
from tests.support.incidents import incident_of
from tests.support.reducer_driver import NS, STOPPED, latency, peer, three_node_driver

START_NS = 1_800_000_000 * NS


class ConditionSequence:
    """Test driver that evaluates alert conditions once per second."""

    def __init__(self) -> None:
        self.alerts = Alerts()
        self.now_ns = START_NS
        self.alert_history: list[Alert] = []

    def go(
        self,
        seconds: int,
        *kinds: AlertKind,
        unknown: frozenset[AlertKind] = frozenset(),
        severity: Severity = Severity.WARNING,
    ) -> list[Alert]:
        """Hold the given conditions for `seconds` and return the alerts that changed."""
        conditions = tuple(Condition(kind, "", f"{kind}.", severity) for kind in kinds)
        updates: list[Alert] = []
        for _ in range(seconds):
            self.now_ns += NS
            self.alerts, changed_alerts = check_alerts(self.alerts, ConditionReport(conditions, unknown), self.now_ns)
            updates += changed_alerts
        self.alert_history += updates
        return updates


def passed_s(alert: Alert) -> float:
    return ((alert.until_ns or 0) - alert.since_ns) / NS


def test_short_problem_of_the_monitor_is_no_alert() -> None:
    sequence = ConditionSequence()
    assert sequence.go(10, "not_recording") == sequence.go(1) == []
    assert [alert.kind for alert in sequence.go(11, "not_recording")] == ["not_recording"]


@pytest.mark.parametrize(
    ("cause", "reason"),
    [(Cause.UNSUPPORTED, "not supported by this installation"), (Cause.BAD_CREDENTIALS, "no valid login")],
)
def test_no_data_alert_explains_rejected_connection(cause: Cause, reason: str) -> None:
    nodes = ("node1", "node2", "node3")
    cluster = ClusterWithAlerts()
    cluster.wait(10)

    for node in nodes:
        cluster.driver.phase(node, Phase.REJECTED, cause)
    cluster.wait(20, but=nodes)

    (alert,) = cluster.changed
    assert alert.text.endswith(f"The monitor cannot connect: {reason}.")


@pytest.mark.slow
def test_lost_gateway_alert_outlasts_its_diagnosis() -> None:
    """An incident that explains the missing status is not evidence that the gateway is back."""
    cluster = ClusterWithAlerts()
    cluster.driver.phase("node3", Phase.BACKOFF, Cause.TIMEOUT)
    for _ in range(5):  # the leader still reaches node3
        cluster.driver.beat(but=("node3",))
        contact = {"last_contact_unix": cluster.driver.now_ns // NS}
        cluster.driver.frame("node1", "latency", latency(peer("node2") | contact, peer("node3") | contact))
        cluster.wait(4)
    assert [alert.key for alert in cluster.changed] == [("observer_lost", "node3")]

    cluster.wait(60, but=("node3",))
    assert [(alert.kind, alert.until_ns) for alert in cluster.changed] == [("observer_lost", None), ("incident", None)]

    cluster.driver.phase("node3", Phase.LIVE)
    cluster.wait(60)
    assert not cluster.alerts.active


@pytest.mark.slow
def test_quick_node_recovery_raises_no_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.driver.frame("node3", "error", STOPPED)
    cluster.wait(2, but=("node3",))
    cluster.driver.beat_with_contacts(but=())
    cluster.wait(40)
    types = [event.type for event in cluster.driver.events if event.type.startswith("incident")]
    assert types == ["incident", "incident_changed", "incident_resolved"]
    assert cluster.changed == []


def test_alert_gets_a_higher_severity_once_and_keeps_it() -> None:
    sequence = ConditionSequence()
    (first_alert,) = sequence.go(10, "incident")
    (worse,) = sequence.go(10, "incident", severity=Severity.CRITICAL)
    assert worse.number == first_alert.number
    assert first_alert.severity == Severity.WARNING
    assert worse.severity == Severity.CRITICAL
    assert sequence.go(10, "incident") == []
    assert sequence.go(10, "incident", severity=Severity.CRITICAL) == []


def test_resolved_alert_has_its_duration() -> None:
    sequence = ConditionSequence()
    (first_alert,) = sequence.go(20, "incident")
    assert first_alert.until_ns is None
    (over,) = sequence.go(30)
    assert over.number == first_alert.number
    assert passed_s(over) == 20
    assert sequence.alerts.active == {}
    assert sequence.alerts.resolved == (over,)


def test_flapping_condition_is_one_alert() -> None:
    sequence = ConditionSequence()
    sequence.go(5, "incident")
    for _ in range(4):
        sequence.go(2)
        sequence.go(2, "incident")
    assert len(sequence.alert_history) == 1
    (alert,) = sequence.alerts.active.values()
    assert alert.times == 5
    assert sequence.go(60) == []
    assert [item.times for item in sequence.go(1)] == [5]


def test_recurrence_within_ten_minutes_continues_alert() -> None:
    sequence = ConditionSequence()
    sequence.go(11, "not_recording")
    sequence.go(60)
    (recurrence,) = sequence.go(11, "not_recording")
    assert recurrence.times == 2
    assert recurrence.number == 2
    assert sequence.alerts.resolved == ()
    sequence.go(700)
    (recurrence,) = sequence.go(11, "not_recording")
    assert recurrence.times == 1
    assert len(sequence.alerts.resolved) == 1


def test_unknown_condition_neither_begins_nor_ends_an_alert() -> None:
    sequence = ConditionSequence()
    sequence.go(5, "incident")
    assert sequence.go(100, unknown=frozenset({"incident"})) == []
    (over,) = sequence.go(10)
    assert over.until_ns is not None
    assert over.until_ns - over.after_ns == 101 * NS


def test_alert_does_not_end_while_its_condition_is_unknown() -> None:
    sequence = ConditionSequence()
    sequence.go(20, "observer_lost")
    sequence.go(1)
    assert sequence.go(60, unknown=frozenset({"observer_lost"})) == []
    assert sequence.go(5, "observer_lost") == []
    assert len(sequence.alert_history) == 1


def test_no_alert_right_after_this_machine_was_suspended() -> None:
    sequence = ConditionSequence()
    sequence.go(1, "observer_lost")
    sequence.now_ns += 8 * 3600 * NS
    assert sequence.go(12, "observer_lost") == []
    assert sequence.go(5) == []
    assert len(sequence.go(16, "observer_lost")) == 1


def test_clock_rollback_delays_no_alert_or_resolution() -> None:
    sequence = ConditionSequence()
    sequence.go(20, "observer_lost")
    sequence.go(2, "not_recording")
    sequence.now_ns -= 8 * 3600 * NS
    updates = sequence.go(10, "not_recording")
    assert {(item.kind, item.until_ns is None) for item in updates} == {
        ("observer_lost", False),
        ("not_recording", True),
    }


class ClusterWithAlerts:
    """A cluster with alert tracking. Its gateways report every 5 s."""

    def __init__(self) -> None:
        self.driver = three_node_driver()
        self.alerts = Alerts()
        self.changed: list[Alert] = []

    def wait(self, seconds: int, leader: str = "node1", term: int = 1, but: tuple[str, ...] = ()) -> None:
        """Advance the clock. Nodes in `but` do not report."""
        for second in range(1, seconds + 1):
            events = self.driver.wait(1)
            report = find_conditions(self.driver.state, events)
            self.alerts, updates = check_alerts(self.alerts, report, self.driver.now_ns)
            self.changed += updates
            if second % 5 == 0:
                self.driver.beat_with_contacts(leader, term, but)


@pytest.mark.slow
def test_incident_alert_has_final_cause_and_duration() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.driver.frame("node1", "error", STOPPED)
    cluster.wait(1, but=("node1",))
    cluster.driver.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    cluster.wait(20, "node2", 2, but=("node1",))
    (first_alert,) = cluster.changed
    assert first_alert.text.startswith("node1 is down; node2 took over; writes may have paused for up to ")
    assert first_alert.severity == Severity.WARNING
    assert first_alert.until_ns is None
    cluster.wait(40, "node2", 2)
    first_alert, over = cluster.changed
    assert over.number == first_alert.number
    assert over.text.startswith("node1 was ")
    assert 20 <= passed_s(over) <= 30


def test_stopped_writes_are_mentioned_once() -> None:
    health = ClusterHealth(writes=Writes.STOPPED, writes_text="Writes are stopped.")
    state = ClusterState(health=health, open_incidents=(incident_of("writes_stopped"),))
    assert [condition.text for condition in find_conditions(state).conditions] == ["Writes are stopped."]


def test_timers_that_are_always_late_still_lead_to_an_alert() -> None:
    sequence = ConditionSequence()
    for _check in range(6):
        sequence.now_ns += 10 * NS
        sequence.go(1, "observer_lost")
    assert len(sequence.alert_history) == 1


def test_previous_run_alert_ends_only_after_recovery() -> None:
    cluster = ClusterWithAlerts()
    cluster.driver.frame("node3", "error", STOPPED)
    cluster.wait(10, but=("node3",))
    assert appears_resolved(("incident", "health+"), ["node2"], cluster.driver.state)
    assert not appears_resolved(("incident", "health+"), ["node2", "node3"], cluster.driver.state)


@pytest.mark.parametrize("writes", [Writes.WORKING, Writes.IDLE])
def test_unknown_health_ends_alert_only_with_writes(writes: Writes) -> None:
    state = three_node_driver().state
    state = replace(state, health=replace(state.health, level=Health.UNKNOWN, writes=writes))

    assert appears_resolved(("incident", "health"), [], state) is (writes is Writes.WORKING)


def test_expiring_certificate_does_not_delay_resolution() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    expiring = incident_of(subject="certificate", cause="certificate", nodes=("node3",), since_ns=0)
    state = replace(cluster.driver.state, open_incidents=(expiring,))
    assert appears_resolved(("incident", "node3"), ["node3"], state)
    assert not appears_resolved(("incident", "certificate"), ["node3"], state)


def test_lost_quorum_is_one_critical_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.driver.frame("node2", "error", STOPPED)
    cluster.wait(10, but=("node2",))
    cluster.driver.frame("node3", "error", STOPPED)
    cluster.wait(10, but=("node2", "node3"))
    first, *_second_loss, second = cluster.changed
    assert first.subject == "health"
    assert first.severity == Severity.WARNING
    assert second.subject == "health"
    assert second.severity == Severity.CRITICAL
    assert second.text == "Writes are stopped: node2 and node3 are down."


def test_leadership_transfer_is_no_alert() -> None:
    cluster = ClusterWithAlerts()
    cluster.wait(10)
    cluster.driver.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    cluster.driver.beat_with_contacts("node2", 2)
    cluster.wait(50, "node2", 2)
    assert "incident_resolved" in [event.type for event in cluster.driver.events]
    assert cluster.changed == []


@pytest.mark.slow
def test_repeated_elections_are_one_alert_with_a_rising_count() -> None:
    cluster = ClusterWithAlerts()
    texts = []
    for term in range(2, 12):
        leader = ("node1", "node2", "node3")[term % 3]
        cluster.driver.now_ns += NS // 2  # between two ticks
        cluster.driver.frame(leader, "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": term})
        cluster.driver.now_ns -= NS // 2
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
    st.lists(conditions, max_size=3, unique_by=lambda item: item.key),
    st.frozensets(st.sampled_from(KINDS), max_size=2),
    st.sampled_from([1, 1, 1, 1, 20, 10_000]),
    st.integers(1, 12),
)


@pytest.mark.slow
@examples(40)
@given(st.lists(looks, max_size=12))
def test_each_alert_begins_and_ends_once(
    steps: list[tuple[list[Condition], frozenset[AlertKind], int, int]],
) -> None:
    alerts = Alerts()
    now_ns = START_NS
    active_alerts: dict[AlertKey, Alert] = {}
    numbers: set[int] = set()
    for active_conditions, unknown, step_s, times in steps:
        for _ in range(times):
            now_ns += step_s * NS
            alerts, updates = check_alerts(alerts, ConditionReport(tuple(active_conditions), unknown), now_ns)
            for item in updates:
                if item.until_ns is None:
                    before = active_alerts.get(item.key)
                    if before is None:
                        assert item.number not in numbers
                    else:
                        assert item.number == before.number
                        assert (item.severity > before.severity) is True
                    numbers.add(item.number)
                    active_alerts[item.key] = item
                else:
                    active_alert = active_alerts.pop(item.key)
                    assert active_alert.number == item.number
                    assert item.since_ns <= item.after_ns <= item.until_ns <= now_ns
            assert {key: item.number for key, item in active_alerts.items()} == {
                key: item.number for key, item in alerts.active.items()
            }
            recent = [
                item.key
                for item in alerts.resolved
                if item.kind != "incident" and (item.until_ns or 0) > now_ns - 600 * NS
            ]
            assert len(recent) == len(set(recent))


def test_ended_outage_alert_mentions_new_outage() -> None:
    outage = Outage(TimeBounds(START_NS - 60 * NS, START_NS - 59 * NS), START_NS - 30 * NS, START_NS - 29 * NS)
    incident = incident_of("stopped", ["node3"], START_NS - 60 * NS, outages=(outage,))
    health = ClusterHealth(writes=Writes.STOPPED, writes_text="Writes are stopped.")
    (condition,) = find_conditions(
        replace(three_node_driver().state, health=health, open_incidents=(incident,))
    ).conditions
    assert condition.text.endswith("Writes are stopped.")
