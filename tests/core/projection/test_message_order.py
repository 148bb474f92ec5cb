"""The protocol promises neither an order nor a timing of messages."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.definitions import latency_graphs, metric_graphs
from helios_desktop.core.graphs.graph import GraphRow, VisibleData
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.node_values import NodeContext, status_panels
from helios_desktop.core.timeline.row import Query
from helios_protocol.timestamps import format_timestamp
from tests.support.reducer_driver import NS, START_S, ReducerDriver
from tests.support.spec_messages import GATEWAY, SpecDriver, reconnect
from tests.support.spec_server import EXAMPLES
from tests.support.timelines import build_live_timeline, recorded_timeline, rows_of
from tests.tiers import slow_except

TYPES = ("status", "latency", "uptime", "snapshot", "custom_metrics", "error")
FOLLOWER = {"state": "Follower", "leader": "node2"}
TENTHS = st.fixed_dictionaries(dict.fromkeys(TYPES, st.integers(0, 49)))
IN_ORDER = {message_type: tenth for tenth, message_type in enumerate(TYPES)}
STATUS_LAST = IN_ORDER | {"status": 40}


def first_messages(tenths: Mapping[str, int], status: Mapping[str, Any]) -> ReducerDriver:
    """Send each type's example at the given tenth of a second, and then another status."""
    driver = ReducerDriver(GATEWAY)
    for tenth in range(60):
        for message_type in (name for name in TYPES if tenths[name] == tenth):
            driver.frame(
                GATEWAY, message_type, EXAMPLES[message_type] | dict(status if message_type == "status" else {})
            )
        driver.now_ns += NS // 10
        if tenth % 10 == 9:
            driver.tick()
    driver.frame(GATEWAY, "status", EXAMPLES["status"] | dict(status))
    driver.tick()
    return driver


def lines_of(driver: ReducerDriver) -> set[tuple[str, str, str]]:
    state = driver.state
    keys = driver.series.keys()
    period = GraphPeriod(START_S * NS, state.now_ns, state, driver.series)
    lines = set()
    for definition in (*latency_graphs(keys), *metric_graphs(keys, state)):
        graph = GraphRow(definition)
        graph.update(VisibleData([period], TimeScale(START_S * NS, state.now_ns, 800), state.now_ns, state))
        lines |= {(definition.title, trace.line.name, graph.sender) for trace in graph.lines}
    return lines


def panel_values(driver: ReducerDriver) -> dict[str, tuple[Any, bool]]:
    context = NodeContext("node1", driver.state, driver.state.health, driver.now_ns)
    values = (value for panel in status_panels(context, "") for value in panel.values)
    return {value.label: (value.read(context), value.is_stale(context)) for value in values}


def without_times(values: dict[str, tuple[Any, bool]]) -> dict[str, object]:
    times = {"Taken", "Current", "Total"}
    return {label: (value is None if label in times else value, is_old) for label, (value, is_old) in values.items()}


@settings(max_examples=25)
@given(tenths=TENTHS, status=st.sampled_from([{}, FOLLOWER]))
@example(tenths=STATUS_LAST, status={})
@example(tenths=STATUS_LAST, status=FOLLOWER)
def test_order_of_first_messages_changes_no_view(tenths: dict[str, int], status: dict[str, Any]) -> None:
    expected = first_messages(IN_ORDER, status)

    driver = first_messages(tenths, status)

    assert list(driver.state.nodes) == ["node1", "node2", "node3"]
    assert ("append_entries latency", "avg", "node1") in lines_of(expected)
    assert lines_of(driver) == lines_of(expected)
    assert without_times(panel_values(driver)) == without_times(panel_values(expected))
    assert {event.node for event in driver.events if event.type in ("snapshot", "error")} == {"node1"}


def test_early_rows_name_the_node(tmp_path: Path) -> None:
    observations = first_messages(STATUS_LAST, {}).observations
    query = Query(filter=EventFilter(types=frozenset({"snapshot", "error"})))
    expected = ["node1 took a snapshot", "node1 reported an error:"]

    assert [row.subject for row in rows_of(build_live_timeline(observations), query)] == expected
    with recorded_timeline(observations, tmp_path / "early.helios") as timeline:
        assert [row.subject for row in rows_of(timeline, query)] == expected


@pytest.mark.parametrize("total", ["5s", "4s", "20s"])
def test_total_uptime_advances_with_the_current_one(total: str) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", {"current_uptime": "5s", "total_sessions": 1, "total_uptime": total})

    driver.run(20)

    values = panel_values(driver)
    assert values["Current"][0] == 25 * NS
    assert values["Total"][0] == (40 if total == "20s" else 25) * NS


def test_total_uptime_stays_when_the_node_goes_silent() -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", {"current_uptime": "5s", "total_uptime": "5s"})
    driver.run(60)

    driver.wait(30)

    assert panel_values(driver)["Total"] == (60 * NS, True)


def test_overtaken_uptime_is_dated_by_its_timestamp() -> None:
    driver = SpecDriver()
    started_ns = driver.now_ns - NS
    timestamp = format_timestamp(driver.now_ns)
    driver.wait(10)
    driver.frame(GATEWAY, "status", driver.data, timestamp=format_timestamp(driver.now_ns))
    driver.wait(2)

    driver.frame(GATEWAY, "uptime", {"current_uptime": "1s"}, timestamp=timestamp)

    started = driver.observer(GATEWAY).report.started_ns
    assert started is not None
    assert started.value == started_ns


@pytest.mark.parametrize("loses_connection", [True, False])
@pytest.mark.parametrize("delay_s", slow_except([10, 60, 400], 10, 60))
def test_late_uptime_dates_a_restart(delay_s: int, loses_connection: bool) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", {"current_uptime": "2h", "total_sessions": 3})
    driver.run(20)
    if loses_connection:
        reconnect(driver, 0)
    started_ns = driver.now_ns
    driver.data |= FOLLOWER | {"term": 6}
    driver.run(delay_s)
    closed = [event.body for event in driver.events if event.type == "incident_resolved"]

    driver.frame(GATEWAY, "uptime", {"current_uptime": f"{delay_s}s", "total_sessions": 4})
    driver.run(40)

    (row,) = (row for row in rows_of(build_live_timeline(driver.observations, every=1_000)) if row.is_loss)
    assert started_ns - 10 * NS <= row.at_ns < started_ns == row.end_ns
    assert row.duration.startswith("up to")
    latest = {event.body.key: event.body for event in driver.events if isinstance(event.body, Incident)}
    assert all(latest[incident.key] == incident for incident in closed if isinstance(incident, Incident))
