"""Tests for holding alerts open after an edit. See `test_connection_edits.py` for scenarios with real sessions."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert, AlertProblem, Alerts, Condition, ConditionReport, EndedCondition
from helios_desktop.core.alerts.detection.continuity import AlertContinuity
from helios_desktop.core.alerts.lifecycle import UNSEEN_END_CHECKS, check_alerts
from helios_desktop.core.cluster.observer_state import ConnectionState, Freshness, ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import FindingSpan
from helios_desktop.core.model.health import ClusterHealth, Health, MemberHealth, Reachability, Writes
from helios_desktop.core.model.member_report import Capabilities, ListedMember, MemberReport
from helios_desktop.core.model.observation import Phase
from helios_protocol.timestamps import NS
from tests.support.incidents import incident_of

LOST = frozenset({AlertProblem("lost c", 1)})
DOWN = Condition("incident", "health", "c is down.", Severity.WARNING, nodes=("c",), due=LOST, named=LOST)
HELD = replace(DOWN, severity=Severity.NOTICE, due=frozenset())
END = EndedCondition("c was down.", NS)
NOTHING = ConditionReport()


def state_of(members: str = "abc", *, down: str = "", monitored: str | None = None) -> ClusterState:
    """Build a state in which each letter is a node. Node `a` has the address `a:80`."""
    observers = {
        f"{node}:80": ObserverState(
            f"{node}:80",
            report=MemberReport(node=node),
            connection=ConnectionState(Phase.BACKOFF if node in down else Phase.LIVE),
            freshness=Freshness(is_stale=node in down),
        )
        for node in monitored or members
    }
    member_health = {
        node: MemberHealth(node, reachability=Reachability.UNREACHABLE if node in down else Reachability.REACHABLE)
        for node in members
    }
    health = ClusterHealth(Health.DEGRADED if down else Health.HEALTHY, writes=Writes.WORKING, members=member_health)
    return ClusterState(observers=observers, members={node: ListedMember(node) for node in members}, health=health)


HEALTHY = state_of()
C_DOWN = state_of(down="c")
C_UNMONITORED = state_of(down="c", monitored="ab")
CONNECTING = ClusterState()


def with_observer(state: ClusterState, observer: ObserverState) -> ClusterState:
    return replace(state, observers={**state.observers, observer.name: observer})


def with_advice(condition: Condition, addresses: str = "c:80") -> Condition:
    text = (
        f"{condition.text} Helios Desktop no longer monitors c, so this alert stays open. "
        f"To detect a recovery, restore {addresses} with Edit connection."
    )
    problems = {AlertProblem("unmonitored c")}
    return replace(condition, text=text, due=condition.due | problems, named=condition.named | problems)


def ongoing(*conditions: Condition) -> ConditionReport:
    return ConditionReport(conditions)


def ended(end: EndedCondition, condition: Condition = DOWN) -> ConditionReport:
    return ConditionReport(ended={condition.key: end})


class Checker:
    """Runs one alert check per second. The configured addresses are the state's observers."""

    def __init__(self, state: ClusterState = C_DOWN, conditions: Sequence[Condition] = (DOWN,)) -> None:
        self.continuity = AlertContinuity()
        self.alerts = Alerts()
        self.now_ns = 0
        self.incident_opened_ns = 0
        self.check(state, ongoing(*conditions))

    def check(self, state: ClusterState, report: ConditionReport = NOTHING) -> ConditionReport:
        """Return the adjusted report. The state gets an open incident for each incident condition."""
        self.now_ns += NS
        span = FindingSpan(cause="stopped", since_ns=0, until_ns=0, found_ns=0, last_ns=self.now_ns)
        incidents = tuple(
            incident_of(
                "stopped",
                condition.nodes,
                self.incident_opened_ns,
                subject=condition.subject,
                spans=tuple(replace(span, node=node) for node in condition.nodes or [""]),
            )
            for condition in report.conditions
            if condition.kind == "incident"
        )

        state = replace(state, now_ns=self.now_ns, open_incidents=incidents)
        report = self.continuity.apply(report, self.alerts, state, state.observers)
        self.alerts, _changed = check_alerts(self.alerts, report, self.now_ns)
        return report


@pytest.mark.parametrize("end", [END, replace(END, is_end_seen=False)])
def test_reports_are_unchanged_without_edit(end: EndedCondition) -> None:
    checker = Checker()
    assert checker.check(C_DOWN, ongoing(DOWN)) == ongoing(DOWN)
    assert checker.check(HEALTHY, ended(end)) == ended(end)
    assert checker.check(HEALTHY) == NOTHING


def test_restart_holds_alert_with_latest_text() -> None:
    checker = Checker()
    checker.check(C_DOWN, ongoing(replace(DOWN, text="c is frozen.")))
    assert checker.check(CONNECTING) == ongoing(replace(HELD, text="c is frozen."))


@pytest.mark.parametrize(("report", "condition"), [(ongoing(DOWN), DOWN), (ended(END), HELD), (NOTHING, HELD)])
def test_removed_address_adds_advice(report: ConditionReport, condition: Condition) -> None:
    assert Checker().check(C_UNMONITORED, report) == ongoing(with_advice(condition))


@pytest.mark.parametrize(
    "state",
    [
        replace(C_UNMONITORED, has_peer_reports=True),
        with_observer(C_UNMONITORED, ObserverState("new:80")),
        with_observer(C_UNMONITORED, replace(C_DOWN.observers["c:80"], name="new:80")),
        with_observer(C_UNMONITORED, replace(C_DOWN.observers["a:80"], capabilities=Capabilities(lists_servers=True))),
    ],
    ids=["peer reports", "unidentified address", "new address", "discovery"],
)
def test_no_advice_if_node_may_have_other_source(state: ClusterState) -> None:
    assert Checker().check(state) == ongoing(HELD)


def test_advice_lists_unidentified_addresses() -> None:
    state = with_observer(with_observer(C_UNMONITORED, ObserverState("y:80")), ObserverState("x:80"))
    report = Checker(state).check(state_of(down="c", monitored="a"), ongoing(DOWN))
    assert report == ongoing(with_advice(DOWN, "x:80 or y:80"))


def test_node_that_was_never_monitored_does_not_hold_alert() -> None:
    checker = Checker(C_UNMONITORED)
    assert checker.check(C_UNMONITORED, ongoing(DOWN)) == ongoing(DOWN)
    assert checker.check(C_UNMONITORED, ended(END)) == ended(END)


def test_incident_end_is_ignored_while_node_is_missing() -> None:
    assert Checker().check(C_DOWN, ended(END)) == ongoing(HELD)


def test_reporting_gateway_confirms_end_unless_alert_is_held() -> None:
    reporting = replace(C_DOWN, observers=HEALTHY.observers)
    assert Checker().check(reporting, ended(END)) == ended(END)

    checker = Checker()
    checker.check(CONNECTING)
    assert checker.check(reporting, ended(END)) == ongoing(HELD)


@pytest.mark.parametrize(("is_end_seen", "until_s"), [(True, 1), (False, 3)])
def test_held_alert_ends_with_incident(until_s: int, *, is_end_seen: bool) -> None:
    checker = Checker()
    checker.check(CONNECTING)
    end = replace(END, is_end_seen=is_end_seen)
    assert checker.check(HEALTHY, ended(end)) == ended(replace(end, until_ns=until_s * NS))


@pytest.mark.parametrize(
    ("nodes", "members", "text"),
    [
        (("b", "c"), "ab", "b has recovered. c was removed from the cluster."),
        ((), "abc", "The cluster has recovered."),
    ],
)
def test_healthy_checks_end_held_alert(nodes: tuple[str, ...], members: str, text: str) -> None:
    checker = Checker(conditions=[replace(DOWN, nodes=nodes)])
    for _check in range(UNSEEN_END_CHECKS - 1):
        assert checker.check(state_of(members)) == ongoing(replace(HELD, nodes=nodes))
    assert checker.check(state_of(members)) == ended(EndedCondition(text, 2 * NS, is_end_seen=False))


@pytest.mark.parametrize(
    "interruption", [CONNECTING, replace(HEALTHY, health=ClusterHealth(Health.CRITICAL))], ids=["restart", "critical"]
)
def test_healthy_checks_must_be_consecutive(interruption: ClusterState) -> None:
    checker = Checker()
    checker.check(HEALTHY)
    checker.check(interruption)

    reports = [checker.check(HEALTHY) for _check in range(UNSEEN_END_CHECKS)]
    assert reports[-1] == ended(EndedCondition("c has recovered.", 4 * NS, is_end_seen=False))


def test_other_cluster_neither_ends_nor_rewrites_alert() -> None:
    checker = Checker()
    other_cluster = replace(state_of("xyz"), has_peer_reports=True)
    checker.check(other_cluster, ongoing(replace(DOWN, text="x is slow.")))
    assert checker.check(other_cluster, ended(END)) == ongoing(with_advice(HELD))


def test_replacing_all_nodes_without_edit_ends_alert() -> None:
    assert Checker().check(state_of("xyz", monitored="abcxyz"), ended(END)) == ended(END)


@pytest.mark.parametrize(("pause_s", "occurrence"), [(29, 2), (30, 3)])
def test_occurrences_are_numbered_across_incidents(pause_s: int, occurrence: int) -> None:
    def outage(number: int) -> Condition:
        problems = frozenset({AlertProblem("outage", number)})
        return replace(DOWN, due=problems, named=problems)

    checker = Checker(conditions=[outage(2)])
    checker.now_ns += (pause_s - 1) * NS
    checker.incident_opened_ns = checker.now_ns

    assert checker.check(C_DOWN, ongoing(outage(1))) == ongoing(outage(occurrence))
    assert checker.check(C_DOWN, ongoing(outage(2))) == ongoing(outage(occurrence + 1))


def test_active_alert_keeps_its_incident_after_restart() -> None:
    checker = Checker(conditions=[DOWN, replace(DOWN, subject="health+")])
    checker.check(CONNECTING)
    assert checker.check(C_DOWN, ongoing(DOWN)) == ongoing(DOWN, replace(HELD, subject="health+"))


SILENT = Condition("observer_lost", "c:80", "No status from c.", Severity.NOTICE)
ALL_SILENT = replace(SILENT, subject="")


def with_connection_alert(condition: Condition) -> Checker:
    checker = Checker(with_observer(C_DOWN, ObserverState("typo:80")), conditions=[])
    alert = Alert(1, *condition.key, "No data.", Severity.WARNING, since_ns=0, after_ns=0)
    checker.alerts = Alerts(active={alert.key: alert})
    return checker


@pytest.mark.parametrize(
    ("condition", "state", "expected"),
    [
        (SILENT, C_DOWN, NOTHING),
        (SILENT, CONNECTING, ongoing(SILENT)),
        (SILENT, C_UNMONITORED, ongoing(with_advice(SILENT))),
        (SILENT, replace(C_UNMONITORED, has_peer_reports=True), ongoing(SILENT)),
        (ALL_SILENT, C_UNMONITORED, NOTHING),
        (
            ALL_SILENT,
            replace(C_UNMONITORED, health=replace(C_DOWN.health, writes=Writes.UNKNOWN)),
            ongoing(with_advice(ALL_SILENT)),
        ),
    ],
    ids=["address kept", "connecting", "address removed", "peer reports", "writes work", "writes unknown"],
)
def test_connection_alert_after_edit(condition: Condition, state: ClusterState, expected: ConditionReport) -> None:
    assert with_connection_alert(condition).check(state) == expected


def test_detected_connection_problem_is_unchanged() -> None:
    assert with_connection_alert(SILENT).check(C_UNMONITORED, ongoing(SILENT)) == ongoing(SILENT)


@pytest.mark.parametrize(
    ("address", "state", "text"),
    [
        ("c:80", state_of(monitored="ab"), "c has recovered."),
        ("c:80", state_of("ab"), "c was removed from the cluster."),
        ("typo:80", CONNECTING, "The address typo:80 was removed from the connection."),
    ],
)
def test_removed_address_ends_connection_alert(address: str, state: ClusterState, text: str) -> None:
    condition = replace(SILENT, subject=address)
    report = with_connection_alert(condition).check(state)
    assert report == ended(EndedCondition(text, 2 * NS, is_end_seen=False), condition)
