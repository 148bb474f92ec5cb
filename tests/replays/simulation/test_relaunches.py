"""A relaunch shows what a sleep of the same length shows, if that sleep closes every connection."""

from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.headline import headline_duration
from helios_desktop.core.diagnosis.incidents.rows import open_rows
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Phase,
    connection_observation,
    launch,
    tick,
)
from helios_desktop.core.timeline.historical_health import DISCONNECTED_TYPES, NO_DATA_TYPES
from helios_desktop.core.timeline.row import RowKind
from tests.replays.simulation.sleeps import RelaunchRun, SleepPlan, Views, plans
from tests.support.examples import examples
from tests.tiers import slow_except

DAY_S: Final = 86_400
GAP_TYPES: Final = NO_DATA_TYPES | DISCONNECTED_TYPES | {"start", "monitor_resumed"}
"""The rows for the cause and the end of a gap. These views have no journal, which dates them for a relaunch."""
SLEPT: Final = ConnectionChange(Phase.BACKOFF, Cause.SLEPT, attempt=1)
REGRESSIONS: Final = {
    "frozen node": SleepPlan(241, 15, "fault across", watches_all=True, write_s=1_000),
    "refused before": SleepPlan(89, 15, "outage across", nodes=5, watches_all=True),
    "incident closes on return": SleepPlan(133, 90, "fault across", "go", nodes=5),
}


def watch(run: RelaunchRun, *, is_relaunched: bool) -> Views:
    views = Views(run.before[0].received_ns, run.before[-1].received_ns)
    for observation in run.before:
        views.apply(observation)

    state = views.projection.state
    if is_relaunched:
        views.projection.state = restore(store(state))
        views.apply(launch(run.launched_ns))
    else:
        for name, observer in state.observers.items():
            views.apply(connection_observation(name, observer.connection.epoch, run.launched_ns, SLEPT))
        views.apply(tick(run.launched_ns))

    for observation in run.after:
        views.apply(observation)
    return views


def screen(state: ClusterState) -> object:
    """Return what the headline, the panels and the list of incidents are made from."""
    health = state.health
    headline = health.level, health.text, headline_duration(state, health, state.now_ns)
    members = {node: (member.role, member.reachability) for node, member in health.members.items()}
    incidents = [(row.summary, row.duration, row.state) for row in open_rows(state, state.now_ns)]
    return state.now_ns, headline, members, dict(state.nodes), incidents, state.absence


def listed(views: Views) -> list[object]:
    rows = (row for row in views.rows() if row.type not in GAP_TYPES and row.kind is not RowKind.STEPS)
    return [(row.at_ns, row.text, row.duration, row.severity) for row in rows]


def check_same_views(plan: SleepPlan, skipped_s: float) -> None:
    run = RelaunchRun(plan, skipped_s)
    relaunched = watch(run, is_relaunched=True)
    woken = watch(run, is_relaunched=False)

    for ours, theirs in zip(relaunched.states, woken.states, strict=True):
        if ours.now_ns != run.launched_ns:  # no session has started yet
            assert screen(ours) == screen(theirs)
    assert listed(relaunched) == listed(woken)
    assert relaunched.sent == woken.sent


@pytest.mark.slow
@examples(20)
@given(plans(st.integers(15, 150).map(float)), st.sampled_from((0, 0, 3_600, 3 * DAY_S)))
def test_relaunch_equals_sleep(plan: SleepPlan, skipped_s: float) -> None:
    check_same_views(plan, skipped_s)


@pytest.mark.parametrize("name", slow_except(REGRESSIONS, "frozen node"))
def test_known_plan(name: str) -> None:
    check_same_views(REGRESSIONS[name], DAY_S)


@pytest.mark.slow
def test_reconnecting_after_a_sleep_does_not_end_a_silence() -> None:
    run = RelaunchRun(REGRESSIONS["frozen node"], 0)
    state = next(state for state in watch(run, is_relaunched=False).states if state.now_ns > run.launched_ns)
    assert [row.state for row in open_rows(state, state.now_ns)] == ["ongoing"]


@pytest.mark.slow
@examples(15)
@given(plans(st.floats(0.1, 15)))
def test_quick_relaunch_shows_no_old_news_and_keeps_its_faults(plan: SleepPlan) -> None:
    run = RelaunchRun(plan, 0)
    views = watch(run, is_relaunched=True)
    before = [state for state in views.states if state.now_ns < run.launched_ns][-1]
    after = [state for state in views.states if state.now_ns >= run.launched_ns]

    for state in after:
        if state.returned_ns < run.launched_ns:
            assert state.health.level is not Health.HEALTHY
            assert state.health.leader is None

    lasting = {incident.key for incident in before.open_incidents if incident.over_ns is None}
    for state in after[:10]:
        assert lasting <= {incident.key for incident in state.open_incidents}
    if not run.faults:
        assert not views.sent
        assert all(row.severity < Severity.WARNING for row in views.rows())
