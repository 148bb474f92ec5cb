"""The range of an outage contains the true pause between two commits."""

from collections.abc import Iterator
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.diagnosis.incidents.impact_text import outage_sentence
from helios_desktop.core.model.outage import Certainty
from tests.replays.simulation.gateway import DIALECTS, simulated_s
from tests.replays.simulation.pauses import FAULTS, Pause, PausePlan, PauseRun
from tests.support.examples import examples
from tests.tiers import slow_except

ERROR_S: Final = 0.2
PLANS: Final = st.builds(
    PausePlan,
    seed=st.integers(0, 2**32),
    fault=st.sampled_from(FAULTS),
    nodes=st.sampled_from((3, 5)),
    dialect=st.sampled_from(DIALECTS),
    watched=st.none() | st.integers(0, 2),
    period_s=st.sampled_from((1.0, 5.0)),
    write_s=st.sampled_from((0.05, 0.2, 0.5)),
    lead_s=st.integers(0, 300).map(lambda tenths: 30 - tenths / 10),
    length_s=st.integers(30, 250).map(lambda tenths: tenths / 10),
    extra_s=st.none() | st.floats(0, 1.5),
)
REGRESSIONS: Final = {
    "commits just after a status": PausePlan(0, "freeze leader", period_s=1.0, lead_s=21.3),
    "first write just after a status": PausePlan(
        113, "isolate leader", dialect="ours", period_s=1.0, write_s=0.05, lead_s=0.4, length_s=23.41
    ),
    "leader has not noticed its isolation": PausePlan(
        419, "isolate leader", dialect="go", watched=0, period_s=1.0, write_s=0.05, lead_s=14.95
    ),
    "restart is dated from an old uptime": PausePlan(
        1304, "stop majority", period_s=1.0, write_s=0.5, lead_s=18.83, length_s=24.07, extra_s=0.56
    ),
    "new leader is deposed before it commits": PausePlan(
        80, "stop majority", nodes=5, period_s=1.0, write_s=0.5, lead_s=22.0, length_s=8.0
    ),
    "isolated leader catches up": PausePlan(
        4847, "isolate leader", dialect="ours", watched=0, period_s=1.0, write_s=0.05, lead_s=30.0, length_s=3.0
    ),
    "two elections between statuses": PausePlan(
        3159, "isolate leader", dialect="ours", watched=2, write_s=0.05, lead_s=8.0, length_s=4.8, extra_s=1.36
    ),
    "old commits in a short-lived term": PausePlan(
        601, "isolate leader", nodes=5, dialect="ours", write_s=0.5, lead_s=9.458, length_s=13.625
    ),
}


def false_claims(run: PauseRun) -> Iterator[str]:
    """Yield each false claim, including the ranges that the monitor corrected later."""
    for outage in run.monitor.stated:
        if outage.certainty is Certainty.LOCAL:
            continue  # its range is about the monitored nodes
        pause = max(run.pauses_of(outage), key=lambda pause: pause.length_s)
        shortest_s, longest_s = outage.range_s
        if shortest_s is not None and shortest_s > pause.length_s + ERROR_S:
            yield f"minimum too long: {outage_sentence(outage)} {pause}"
        if longest_s is not None and longest_s < pause.length_s - ERROR_S:
            yield f"maximum too short: {outage_sentence(outage)} {pause}"

    reported: set[Pause] = set()
    for outage in run.monitor.state.outages:
        pauses = [pause for pause in run.pauses_of(outage) if pause.length_s > run.plan.write_s + ERROR_S]
        if not pauses:
            continue
        unreported = [pause for pause in pauses if pause not in reported]
        if not unreported:
            yield f"several rows: {pauses}"
            continue

        pause = unreported[0]
        reported.add(pause)
        working_s = max((at_s for at_s in run.monitor.seen_s.values() if at_s <= pause.since_s), default=0)
        if simulated_s(outage.began_ns.latest) < working_s:
            yield f"dated before new commits: {outage_sentence(outage)} {pause}"


@pytest.mark.slow
@examples(40)
@given(PLANS)
def test_outage_contains_the_true_pause(plan: PausePlan) -> None:
    assert not list(false_claims(PauseRun(plan)))


@pytest.mark.parametrize("name", slow_except(REGRESSIONS, "commits just after a status"))
def test_known_plan_has_a_true_outage(name: str) -> None:
    run = PauseRun(REGRESSIONS[name])

    assert run.monitor.state.outages
    assert not list(false_claims(run))
