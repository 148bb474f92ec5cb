"""Malicious server messages do not break any panel."""

import asyncio
import json
import random
from pathlib import Path
from typing import Any, Final

import pytest

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.captured_frames import captured_frames
from tests.support.examples import IS_FUZZING
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import select_event, show

pytestmark = pytest.mark.qt_log_ignore(".*", extend=True)

ODD: Final[tuple[Any, ...]] = (
    *(None, True, 0, -1, 2**63, 10**30, 0.1, 1e-300, 1.7e308, -1.7e308),
    *("", "\0", "\u202e", "x" * 3000, "%s{0}", "Leader", "Candidate", "node1", "-5s", "9999999h0m0s"),
    *("9999-12-31T23:59:59Z", "0001-01-01T00:00:00Z", "2023-02-30T00:00:00Z", [], {}, [[]], {"": None}, ["node1"] * 3),
)


def spoiled(message: Any, rng: random.Random) -> Any:
    """Return a randomly corrupted copy of the message."""
    if rng.random() < 0.1:
        return rng.choice(ODD)
    match message:
        case dict():
            return {key: spoiled(value, rng) for key, value in message.items() if rng.random() > 0.02}
        case list():
            return [spoiled(value, rng) for value in message]
    return message


@pytest.mark.slow
@pytest.mark.fuzz
@pytest.mark.parametrize("seed", range(50 if IS_FUZZING else 1))
async def test_malicious_messages_do_not_break_any_panel(
    seed: int, fake: FakeCluster, captures: Path, hidden_window: MainWindow
) -> None:
    rng = random.Random(seed)
    by_type: dict[str, list[Any]] = {}
    for raw in captured_frames(captures):
        frame = json.loads(raw)
        by_type.setdefault(frame["type"], []).append(frame.get("data"))
    fake.go_live()
    window = hidden_window
    window.resize(1500, 1000)
    window.show()
    show(window.view, fake.monitor)
    graphs = window.panels.charts
    timeline = window.panels.timeline
    timeline.header.tabs.toggle()
    for step in range(30):
        fake.now_s += 1
        for kind, message in by_type.items():
            fake.frame(f"node{rng.randint(1, 3)}", kind, spoiled(rng.choice(message), rng))
        fake.tick()
        if step % 3 == 0:
            graphs.selection.show(list(graphs.selection.titles))
            window.throttle.refresh()
            select_event(window.view, fake.monitor.log.end - 1)
            await asyncio.sleep(0)  # paints; a nested loop would disturb the tasks of the window
