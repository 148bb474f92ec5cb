"""The comparison after an absence agrees with what the simulated cluster did."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.absence import Absence
from helios_desktop.core.model.observation import launch
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.timestamps import NS
from tests.replays.simulation.gateway import wall_ns
from tests.replays.simulation.sleeps import RelaunchRun, SleepPlan, plans
from tests.support.examples import examples


class TermRun(RelaunchRun):
    """A run that also notes when each term began."""

    def _start_cluster(self) -> None:
        super()._start_cluster()
        self.terms_ns: dict[int, int] = {}
        self._note_terms(None)

    def _note_terms(self, _: None) -> None:
        for raft in filter(None, (server.raft for server in self.cluster.servers.values())):
            self.terms_ns.setdefault(raft.storage.term, wall_ns(self.queue.now))
        self.queue.schedule(self.queue.now + 0.05, self._note_terms, None)


def absences(run: RelaunchRun) -> list[Absence]:
    state = ClusterState()
    found = []
    for observation in (*run.before, launch(run.launched_ns), *run.after):
        state, events = apply_observation(state, observation)
        found += [event.body for event in events if isinstance(event.body, Absence)]
    return found


def check_claims(plan: SleepPlan) -> Absence:
    run = TermRun(plan, 0)
    (absence,) = absences(run)

    stops = [fault for fault in run.faults if fault.kind == "stop"]
    for node, count in absence.restarts.items():
        starts_ns = [wall_ns(fault.until_s) for fault in stops if node in fault.nodes]
        certain = sum(absence.since_ns + NS < start_ns <= absence.until_ns for start_ns in starts_ns)
        possible = sum(absence.since_ns - 2 * NS < start_ns <= absence.until_ns for start_ns in starts_ns)
        assert possible >= 1 if count is None else certain <= count <= possible

    if absence.after.term is not None:
        assert run.terms_ns.get(absence.after.term, 0) <= absence.until_ns + NS
    assert not any(word in absence.changes for word in ("fell", "left", "joined"))
    if not run.faults:
        assert absence.summary("").startswith("Same term and members")
    return absence


@pytest.mark.slow
@examples(10)
@given(plans(st.integers(2, 90).map(float)))
def test_claims_are_true(plan: SleepPlan) -> None:
    check_claims(plan)


@pytest.mark.slow
def test_restart_within_the_absence_is_counted() -> None:
    absence = check_claims(SleepPlan(3, 45, "fault within", watches_all=True))

    assert "node2 restarted once" in absence.changes
