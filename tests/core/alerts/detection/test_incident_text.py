"""Tests for the outages that an active alert adds to its text."""

from msgspec.structs import replace

from helios_desktop.core.alerts.alert import AlertProblem, Alerts, Condition, ConditionReport, OutageId, PastOutage
from helios_desktop.core.alerts.detection.incident_text import describe_open_incident
from helios_desktop.core.alerts.lifecycle import check_alerts
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.text.formatting import plain_numbers
from helios_protocol.timestamps import NS
from tests.support.reducer_driver import STOPPED, three_node_driver


def test_outage_without_an_alert_is_offered_but_a_possible_pause_is_not() -> None:
    driver = three_node_driver()
    driver.frame("node3", "error", STOPPED)
    driver.wait(5)
    driver.beat_with_contacts(but=("node3",))
    driver.wait(1)
    (incident,) = driver.state.open_incidents
    start_ns = incident.since_ns - 90 * NS
    outage = Outage(TimeBounds(start_ns, start_ns), start_ns + 10 * NS, start_ns + 12 * NS)
    pause = Outage(TimeBounds(start_ns + 30 * NS, start_ns + 35 * NS), start_ns + 35 * NS, start_ns + 36 * NS)

    text, (past_outage,) = describe_open_incident(replace(incident, outages=(outage, pause)), driver.state)

    assert text == "node3 is down. The cluster has a leader."
    assert plain_numbers(past_outage.sentence) == "Earlier, writes were stopped for 10 to 12 s."


def test_past_outage_stays_in_the_text_until_the_next_notification() -> None:
    outage = PastOutage(OutageId(10 * NS, is_proved=True), "Earlier, an outage.")
    alerts = Alerts()
    shown = []

    for second, node in enumerate(["n1", "n1", "n2", "n2"]):
        problems = frozenset({AlertProblem(f"lost {node}")})
        condition = Condition("incident", "health", f"{node} is down.", Severity.WARNING)
        condition = replace(condition, due=problems, named=problems, past_outages=(outage,))
        alerts, _changed = check_alerts(alerts, ConditionReport((condition,)), second * NS)
        shown.append(alerts.active[condition.key].text)

    assert shown == ["n1 is down. Earlier, an outage."] * 2 + ["n2 is down."] * 2
