"""*Why?* explains the health of the cluster: the cause, what to do, which nodes are connected, and the evidence."""

from pathlib import Path

import pytest
from PySide6.QtCore import Qt, QUrl
from PySide6.QtGui import QGuiApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.rule import Step
from helios_desktop.core.model.observation import Cause
from helios_desktop.qt.inspector.details_page import pretty, steps
from helios_desktop.qt.inspector.health_details import (
    MAX_NODES,
    MAX_REASONS,
    HealthDetails,
    connectivity_text,
    draw_connectivity,
)
from helios_desktop.qt.style.theme import DARK, MONO_FAMILY
from tests.core.sources.etcd.polled import without_metrics
from tests.qt.real_cluster import RealCluster
from tests.qt.recordings import Until, written
from tests.qt.rings import Ring
from tests.qt.scene import Story, strict_tasks, view_of
from tests.tools.pictures import recorded


def page_of(qtbot: QtBot, story: Story) -> HealthDetails:
    page = HealthDetails(view_of(story), strict_tasks())
    qtbot.addWidget(page)
    page.resize(440, 800)
    page.show()
    page.refresh()
    return page


@pytest.fixture
def cluster() -> RealCluster:
    """Return three real gateways, one node of which has stopped."""
    made = RealCluster()
    made.open()
    made.run(20)
    made.down = frozenset({"node-2"})
    made.lose("node-2", Cause.REFUSED)
    made.run(17)
    return made


def test_why_names_the_cause_and_the_consequence_for_writes(qtbot: QtBot, cluster: RealCluster) -> None:
    page = page_of(qtbot, cluster.story)
    assert page.title == "node-2 is probably stopped"
    assert page.text.plain_text.startswith("node-2 is probably stopped. Writes work. One more failure stops them.")


def test_what_to_do_is_concrete(qtbot: QtBot, cluster: RealCluster) -> None:
    page = page_of(qtbot, cluster.story)
    text = page.text.plain_text
    assert "Start node-2." in text
    assert "Check the last lines of its log before 08:00:2" in text


def test_command_of_a_step_is_monospaced_and_can_be_selected_by_itself(qtbot: QtBot, live: Story) -> None:
    page = page_of(qtbot, live)
    text, command = page.text, "etcdctl member remove '<b>&'"
    text.show_body(steps([Step("Remove it.", "It never ran.", command)]), "steps")
    cursor = text.document().find("etcdctl")
    assert cursor.block().text() == command
    assert cursor.charFormat().font().family() == MONO_FAMILY
    assert text.textInteractionFlags() & Qt.TextInteractionFlag.TextSelectableByMouse


def test_healthy_cluster_has_nothing_to_do(qtbot: QtBot, live: Story) -> None:
    page = page_of(qtbot, live)
    assert page.title == "Healthy"
    assert "What to do" not in page.text.plain_text


def test_evidence_opens_the_raw_message_and_copies_it(qtbot: QtBot, cluster: RealCluster) -> None:
    page = page_of(qtbot, cluster.story)
    evidence = view_of(cluster.story).health.reasons[0].evidence
    assert evidence is not None
    message = evidence.text
    assert "{" not in page.text.plain_text
    page.text.anchorClicked.emit(QUrl("raw:0"))
    assert pretty(message) in page.text.plain_text.replace("\N{NO-BREAK SPACE}", " ")
    page.text.anchorClicked.emit(QUrl("copy:0"))
    assert QGuiApplication.clipboard().text() == message
    page.text.anchorClicked.emit(QUrl("raw:0"))
    assert "{" not in page.text.plain_text


def test_split_brain_lists_who_claims_leadership(qtbot: QtBot) -> None:
    made = RealCluster()
    made.open()
    made.run(20)
    made.leaders = ("node-1", "node-3")
    made.run(17)
    page = page_of(qtbot, made.story)
    text = page.text.plain_text
    assert "node-1 and node-3 both claim leadership in term 42." in text
    assert "Stop all writes by clients." in text


def test_large_cluster_lists_the_most_severe_reasons_and_has_no_drawing(qtbot: QtBot) -> None:
    ring = Ring(25)
    ring.down = frozenset({"node20"})
    ring.beat(3)
    page = page_of(qtbot, ring.story)
    evidence = page.text.plain_text.partition("Evidence\n")[2]
    assert evidence.splitlines()[1].startswith("node20 does not ")
    assert evidence.count("responds to") < MAX_REASONS
    assert "Connectivity" not in page.text.plain_text
    assert len(ring.story.monitor.state.nodes) > MAX_NODES


def test_connectivity_is_drawn_and_described_in_words(qtbot: QtBot, cluster: RealCluster) -> None:
    page = page_of(qtbot, cluster.story)
    assert "node-3 does not reach node-2." in page.text.accessibleDescription()
    assert "node-3 reaches node-1." in page.text.accessibleDescription()
    state = cluster.story.monitor.state
    image = draw_connectivity(state, view_of(cluster.story).health, DARK, 392, 2.0)
    assert image is not None
    assert (image.width(), image.devicePixelRatio()) == (784, 2.0)
    colours = {image.pixelColor(x, y).name() for x in range(image.width()) for y in range(image.height())}
    assert DARK.critical.name() in colours
    assert connectivity_text(Story().monitor.state) == ""


def test_selected_text_stays_while_values_change(qtbot: QtBot, cluster: RealCluster) -> None:
    page = page_of(qtbot, cluster.story)
    page.text.selectAll()
    before = page.text.plain_text
    cluster.run(10)
    page.refresh()
    assert page.text.plain_text == before
    assert page.text.textCursor().hasSelection()


async def test_what_changed_compares_with_the_time_before_the_incident(
    qtbot: QtBot, tmp_path: Path, until: Until
) -> None:
    story = await recorded(tmp_path)
    await written(story, until)
    page = page_of(qtbot, story)
    await until(lambda: "What changed" in page.text.plain_text)
    rows = page.text.plain_text.partition("What changed\n")[2].splitlines()
    place = rows.index("Leader")
    assert rows[place : place + 3] == ["Leader", "node2", "node3"]
    await story.monitor.close_recording()


def test_why_says_what_is_not_seen_without_metrics(qtbot: QtBot) -> None:
    story = Story()
    for observation in without_metrics().observations:
        story.see(observation)
    story.now_s = story.monitor.state.now_ns / 1e9
    assert "No metrics from a, b and c. Without them" in page_of(qtbot, story).text.plain_text
