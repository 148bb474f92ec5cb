"""No view claims anything about the time in which the monitor slept, however it wakes up."""

import re
from collections.abc import Iterator
from datetime import UTC
from itertools import pairwise
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.diagnosis.headline import headline_duration
from helios_desktop.core.diagnosis.incidents.impact_text import impact_of, outage_sentence, writes_remark
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.lanes import LaneData
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.samples import value_at
from helios_desktop.core.model.event import UNMONITORED
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import tick
from helios_desktop.core.timeline.fault_bars import fault_bars
from helios_desktop.core.timeline.historical_health import DISCONNECTED_TYPES, NO_DATA_TYPES
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.replays.lab.replay import RECORDINGS, read_run
from tests.replays.simulation.sleeps import (
    ETCD_RECORDINGS,
    NEVER_S,
    Comparison,
    SleepPlan,
    SleepRun,
    Views,
    cut_recording,
    plans,
)
from tests.support.examples import examples
from tests.tiers import slow_except

SLEEP_S: Final = 12
GAP_TYPES: Final = NO_DATA_TYPES | DISCONNECTED_TYPES
CHANGE_TYPES: Final = {"state_change", "leader_change", "term_change", "peer_change", "snapshot"}
LENGTHS_S: Final = st.integers(30, 119).map(lambda tenths: tenths / 10) | st.integers(12, 30) | st.integers(30, 150)
PLANS: Final = plans(
    LENGTHS_S,
    is_suspend=st.booleans(),
    late_s=st.just(0) | st.integers(0, 45) | st.just(NEVER_S),
).filter(lambda plan: plan.length_s >= SLEEP_S or not plan.is_suspend)
REGRESSIONS: Final = {
    "late network": SleepPlan(0, 40, late_s=20),
    "fault on both sides": SleepPlan(16, 20.4, "fault across", "go", watches_all=True, is_suspend=False),
    "outages at both ends": SleepPlan(12, 62.3, "outages at both ends", watches_all=True, is_suspend=False),
    "restart found on waking": SleepPlan(5, 60, "fault within", watches_all=True),
    "network stays away": SleepPlan(7, 29.1, late_s=NEVER_S),
    "outage on both sides": SleepPlan(4, 20, "outage across", watches_all=True, late_s=10),
    "writes during a stall": SleepPlan(5465, 8.9, "outages at both ends", nodes=5, watches_all=True, is_suspend=False),
    "election without a winner": SleepPlan(5156, 14.4, "fault across", watches_all=True, write_s=1_000, late_s=12),
    "first leader queued": SleepPlan(6126, 35.1, "random", "go", is_suspend=False),
    "first leader after reconnect": SleepPlan(6223, 28.3, "fault within", "go", write_s=1_000),
    "short stall": SleepPlan(266, 7.9, dialect="go", nodes=5, watches_all=True, is_suspend=False),
}


def false_claims(run: Comparison) -> list[str]:
    """Return the false claims of the monitor that slept."""
    rows = run.sleeper.rows()
    claims = [*_long_minimums(run), *_new_warnings(run, rows)]
    if run.until_ns - run.since_ns >= SLEEP_S * NS:
        claims += (*_drawn_through(run, rows), *_stated_through(run, rows), *_dated_before(run, rows))
        claims += (*_dated_after(run, rows), *_wrong_alerts(run))
    return claims


def _middle_ns(run: Comparison) -> int:
    return (run.since_ns + run.until_ns) // 2


def _drawn_through(run: Comparison, rows: list[Row]) -> Iterator[str]:
    middle_ns = _middle_ns(run)
    start_ns = run.sleeper.start_ns
    state = run.sleeper.projection.state
    series = run.sleeper.projection.series

    bars = fault_bars(rows)
    for bar in bars:
        if bar.overlaps(middle_ns, middle_ns):
            yield f"bar: {bar.word}"

    period = GraphPeriod(start_ns, state.now_ns, state, series)
    lanes = LaneData([period], bars, TimeScale(start_ns, state.now_ns, 100_000))
    for segment in (*lanes.of_leaders(), *(segment for node in lanes.nodes for segment in lanes.of_node(node))):
        if segment.since_ns < middle_ns < segment.until_ns:
            yield f"lane: {segment.word}"

    # Medians weigh a value by the time for which it holds.
    for key, line in series.items():
        if key.kind != "sender" and value_at(line, middle_ns / NS) is not None:
            yield f"line: {key.kind}"


def _stated_through(run: Comparison, rows: list[Row]) -> Iterator[str]:
    middle_ns = _middle_ns(run)
    for state in run.sleeper.states:
        health = state.health
        is_good_news = health.level is Health.HEALTHY or health.is_available
        if is_good_news and (health.since_ns or state.now_ns) < middle_ns < state.now_ns:
            yield f"headline: {health.headline}"
            break

    covering = [row for row in rows if row.covers(middle_ns)]
    gap_count = sum(row.type in NO_DATA_TYPES for row in covering)
    if gap_count != 1:
        yield f"no data: {gap_count} rows"
    for row in covering:
        if row.type not in GAP_TYPES:
            yield f"row through the sleep: {row.type}: {row.text} {row.duration}"
    for row in rows:
        is_on_both_sides = row.fault is not None and row.at_ns < middle_ns < row.until_ns
        if is_on_both_sides and not ("not observed" in row.text and row.duration[:1] in ("", ">")):
            yield f"duration includes the sleep: {row.text} {row.duration}"
        incident = row.incident
        if incident and "continued" in writes_remark(incident):
            until_ns = max(fault.until_ns or incident.active_ns for fault in incident.faults)
            if incident.since_ns < middle_ns < until_ns:
                yield f"Writes continued: {row.text}"


def _subject(row: Row) -> tuple[str, ...]:
    return ("outage",) if row.outage else (row.type, *row.nodes)  # an outage's cause may show only later


def _dated_before(run: Comparison, rows: list[Row]) -> Iterator[str]:
    # The monitor that stayed awake shows whether a message from before the sleep revealed the problem.
    early_rows = {_subject(row) for row in run.awake.rows() if row.at_ns < run.since_ns}
    early_terms = {state.term for state in run.awake.states if state.now_ns < run.since_ns and state.term}
    if len(early_terms) > 1:
        early_rows.add(("term_change",))  # listed only if no winner is seen, which the sleep can hide
    for row in rows:
        is_new = row.key not in (run.sleeper.keys_before or ()) and row.type not in GAP_TYPES
        if is_new and row.at_ns < run.since_ns and _subject(row) not in early_rows:
            yield f"row dated before: {row.type}: {row.text}"

    early_keys = {alert.key for _at_ns, alert in run.awake.sent if alert.since_ns < run.since_ns}
    early_ns = [row.at_ns for row in run.awake.rows() if row.at_ns < run.since_ns]
    for at_ns, alert in run.sleeper.sent:
        was_seen = alert.key in early_keys or alert.since_ns in early_ns
        if at_ns > run.since_ns > alert.since_ns and not was_seen:
            yield f"alert dated before: {alert.kind}: {alert.text}"


def _dated_after(run: Comparison, rows: list[Row]) -> Iterator[str]:
    if not run.commits_ns:
        return  # a cut recording lacks the member list that a real session requests on waking
    awake_rows = [row for row in run.awake.rows() if row.type in CHANGE_TYPES]
    missed = {row.text for row in awake_rows if run.since_ns < row.at_ns < run.until_ns - 3 * NS}
    missed -= {row.text for row in awake_rows if row.at_ns >= run.until_ns - 3 * NS}
    for row in rows:
        if row.at_ns >= run.until_ns and row.text in missed and UNMONITORED not in row.text:
            yield f"row dated after, without “{UNMONITORED}”: {row.type}: {row.text}"


def _long_minimums(run: Comparison) -> Iterator[str]:
    for outage in run.sleeper.projection.state.outages:
        since_ns = outage.began_ns.latest
        until_ns = outage.lasted_until_ns
        if run.commits_ns:
            pauses = pairwise(run.commits_ns) if outage.is_proved else [(since_ns, until_ns)]
        else:
            uncut_outages = run.awake.projection.state.outages
            pauses = [(uncut.began_ns.earliest, uncut.ended_ns or until_ns) for uncut in uncut_outages]
        true_ns = max((end - start for start, end in pauses if start < until_ns and since_ns < end), default=0)
        if outage.shortest_ns > true_ns + NS // 5:
            yield f"minimum too long: {outage_sentence(outage)} True: {true_ns / NS:.1f} s"


def _new_warnings(run: Comparison, rows: list[Row]) -> Iterator[str]:
    is_calm = not run.awake.sent and all(row.severity < Severity.WARNING for row in run.awake.rows())
    if not is_calm:
        return
    for row in rows:
        if row.severity >= Severity.WARNING and row.type not in GAP_TYPES:
            yield f"warning: {row.type}: {row.text}"


def _wrong_alerts(run: Comparison) -> Iterator[str]:
    alerts = [(at_ns, alert) for at_ns, alert in run.sleeper.sent if alert.until_ns is None]
    if run.is_network_back:
        # If a gateway really goes away, it depends on the random backoff whether the loss lasts long enough to alert.
        has_lost_gateway = any(row.type in GAP_TYPES for row in run.awake.rows())
        if not (run.awake.sent or has_lost_gateway):
            yield from (f"alert: {alert.kind}: {alert.text}" for _at_ns, alert in alerts)
    elif not any(at_ns < run.until_ns + 90 * NS for at_ns, _alert in alerts):
        yield "no alert, although the network stays away"


@pytest.mark.slow
@examples(25)
@given(PLANS)
def test_simulated_sleep(plan: SleepPlan) -> None:
    assert not false_claims(SleepRun(plan).comparison)


@pytest.mark.slow
@examples(10)
@given(st.sampled_from(ETCD_RECORDINGS), st.floats(0, 1), LENGTHS_S)
def test_sleep_cut_from_etcd_recording(name: str, position: float, length_s: float) -> None:
    assert not false_claims(cut_recording(name, position, length_s))


@pytest.mark.parametrize("name", slow_except(REGRESSIONS, "late network", "fault on both sides"))
def test_known_plan(name: str) -> None:
    assert not false_claims(SleepRun(REGRESSIONS[name]).comparison)


@pytest.mark.slow
def test_restart_found_on_waking_is_one_row_without_a_claim_about_writes() -> None:
    sleeper = SleepRun(REGRESSIONS["restart found on waking"]).comparison.sleeper

    (row,) = (row for row in sleeper.rows() if row.severity >= Severity.WARNING)
    assert row.incident is not None
    impact = impact_of(row.incident, sleeper.projection.state, UTC, 0, is_lasting=False)

    assert row.text.endswith(" restarted (while not monitored)")
    assert impact[:2] == ("Unknown.", "The cluster was not being monitored.")


@pytest.mark.slow
def test_outage_on_both_sides_is_announced_once() -> None:
    run = SleepRun(REGRESSIONS["outage on both sides"]).comparison

    fired_ns = [at_ns for at_ns, alert in run.sleeper.sent if alert.until_ns is None]

    assert max(fired_ns) < run.since_ns


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cuts_s", "sleeps_s"),
    [
        ([(25, 40), (50, 65)], [(25, 40), (50, 65)]),
        ([(25, 40), (40.05, 55)], [(25, 55)]),
    ],
)
def test_fault_keeps_each_sleep(cuts_s: list[tuple[float, float]], sleeps_s: list[tuple[int, int]]) -> None:
    """A waking that is too short for a status does not end a sleep."""
    observations = read_run(RECORDINGS / "leader-cut-from-one.json.xz").product
    first_ns = observations[0].received_ns
    wakings = [tick(first_ns + int(until_s * NS)) for _since_s, until_s in cuts_s]
    views = Views(first_ns, first_ns)

    for observation in sorted([*observations, *wakings], key=lambda observation: observation.received_ns):
        at_s = (observation.received_ns - first_ns) / NS
        if not any(since_s < at_s < until_s for since_s, until_s in cuts_s):
            views.apply(observation)

    (fault,) = (row.fault for row in views.rows() if row.fault)
    found_s = [[(at_ns - first_ns) / NS for at_ns in sleep] for sleep in fault.sleeps_ns]
    assert found_s == [pytest.approx(sleep, abs=1) for sleep in sleeps_s]


@pytest.mark.slow
def test_headline_and_resolved_alert_leave_out_the_sleep() -> None:
    run = SleepRun(REGRESSIONS["fault on both sides"]).comparison
    state = next(state for state in run.sleeper.states if state.now_ns > run.until_ns + 15 * NS)
    _at_ns, resolved = run.sleeper.sent[-1]

    # The node went down 20 s before the sleep.
    assert re.fullmatch(r"at least 3\d\ss", headline_duration(state, state.health, state.now_ns))
    assert re.search(r" 2\d\ss not observed\.$", resolved.text)


@pytest.mark.slow
def test_learner_lane_ends_at_the_sleep() -> None:
    assert not false_claims(cut_recording("learner-by-snapshot.json.xz", 0.25, 26.5))
