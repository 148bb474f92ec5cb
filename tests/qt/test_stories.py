"""Snapshot tests of the GUI text before, during and after a real incident, and of its report.

The texts are in `fixtures/scenes/story-*.txt`, below the run's ground truth. Read both before you accept a change.
"""

from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.model.observation import Kind
from helios_desktop.core.text.formatting import TimeStyle, time_text
from helios_desktop.qt.status.card_text import cards_of
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.wording.connection_text import display_level
from helios_protocol.timestamps import NS
from tests.qt.scenes import check_text
from tests.qt.settling import settle
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.reports import event_row_texts, record, report, summary_paragraphs

STORIES: Final = {
    "plain-all": ("plain-leader-then-follower-killed", (-3, 3, 20, 70, 135)),
    "plain-one": ("plain-leader-then-follower-killed-survivor-watched", (-3, 20, 80, 135)),
    "sidecar-leader": ("sidecar-leader-killed", (19, 45, 84)),
    "sidecar-majority": ("sidecar-majority-killed", (19, 45, 89)),
    "sidecar-one": ("sidecar-only-leader-watched-followers-killed", (19, 45, 89)),
    "sidecar-idle": ("sidecar-two-gateways-down-idle", (19, 45, 84)),
}
"""Each story's recording, and the times in seconds at which to capture the window's text."""


async def read_window(window: MainWindow) -> list[str]:
    """Return the text of the headline, cards, rows and, if available, *Why?*."""
    view = window.view
    panels = window.panels
    await settle(window)
    lines = [f"{display_level(view.state, view.health).value}: {' | '.join(filter(None, panels.header.headline))}"]
    lines += (f"card: {card.text}" for card in cards_of(view.state, view.health, view.now_ns, view.times))
    for row in reversed([line.row for line in panels.timeline.model.lines]):
        lines.append(f"{row.kind}: {time_text(row.at_ns, view.times)} {row.text} | {row.duration}".rstrip(" |"))
    if panels.header.why.isVisible() and view.state.open_incidents:
        user.click(panels.header.why)
        await settle(window)
        text = panels.why.text
        lines += [f"Why? {panels.side.title.text()}", *(f"  {line}" for line in text.plain_text.splitlines() if line)]
        end_of_advice = text.cursorRect(text.document().find("What happened")).top()
        assert end_of_advice < text.viewport().height(), "impact and advice need no scrolling"
        user.press(window, "Esc")
    return lines


@pytest.mark.slow
@pytest.mark.parametrize("name", STORIES)
async def test_story_of_a_real_incident(hidden_window: MainWindow, tmp_path: Path, name: str) -> None:
    (run, seconds) = STORIES[name]
    window = hidden_window
    recording = read_recording(RECORDINGS / f"{run}.json.xz")
    fake = FakeCluster(name="prod", environment="", start_s=recording.observations[0].received_ns // NS)
    window.view.set_appearance(DARK, TimeStyle.UTC)
    window.resize(1_366, 700)  # what a screen of 768 pixels leaves
    window.show()
    show(window.view, fake.monitor)
    lines = [f"## Truth: 0 s is {time_text(recording.zero_ns, TimeStyle.UTC)}", *recording.truth.lines()]
    observations = iter(recording.observations)
    for second in seconds:
        for observation in observations:
            fake.now_s = observation.received_ns / NS
            fake.see(observation)
            if observation.kind is Kind.TICK and observation.received_ns >= recording.zero_ns + second * NS:
                break
        lines += ["", f"## At {second} s", *await read_window(window)]
    page = report(record(tmp_path / "run.helios", recording.observations))
    notes = [element.text for kind in ("why", "blind") for element in page.all("p", class_=kind)]
    check_text(
        f"story-{name}", [*lines, "", "## Report", *summary_paragraphs(page).values(), *notes, *event_row_texts(page)]
    )
