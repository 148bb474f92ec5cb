"""The demo's first screen tells what happened, without scrolling."""

import pytest

from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.window_host import WindowHost
from helios_gateway.demo.demo_cluster import DemoOptions
from tests.support.waiting import until


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
async def test_stopped_leader_election_and_spike_are_in_view(host: WindowHost, program: Program, seed: int) -> None:
    program.demo_options = DemoOptions(seed=seed, has_past=True)
    host.window.resize(1_280, 800)
    await host.start_demo()
    model, rows = host.window.panels.timeline.model, host.window.panels.timeline.rows
    await until(lambda: model.lines)
    # Shortly after midnight, the days have headings.
    texts = [line.row.text for line in model.lines if not line.heading][
        : rows.viewport().height() // rows.sizeHintForRow(0)
    ]
    for words in ("the leader, was stopped. Back at", "became leader", "Replication was slow"):
        assert any(words in text for text in texts), texts
    assert host.window.view.health.headline == "Healthy"
