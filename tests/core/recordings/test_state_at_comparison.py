"""Comparing two points in time, one of which is before the recording."""

from pathlib import Path

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.recordings.state_at import NOW, compare
from helios_desktop.core.recordings.time_arguments import BeforeEnd
from tests.qt.recordings import begin, go_on
from tests.qt.scene import NS


async def test_comparison_before_the_recording_uses_the_first_known_leader(tmp_path: Path) -> None:
    path = tmp_path / "cluster.helios"
    story = await begin(path)
    for node in ("node1", "node2", "node3"):
        story.phase(node, Phase.CONNECTING)
    story.now_s += 5
    story.go_live()
    go_on(story, 10)
    await story.monitor.close_recording()
    with JournalReader(path) as reader:
        found = compare(reader, (BeforeEnd(3_600 * NS), NOW), story.now_ns, story.monitor.state, None)
    assert found.first_ns == story.now_ns - 3_600 * NS
    assert found.before.health.leader == "node1"
