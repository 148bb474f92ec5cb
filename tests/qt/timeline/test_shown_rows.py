"""What the timeline shows can be found and exported."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from PySide6.QtCore import QEvent, Qt
from PySide6.QtGui import QKeyEvent
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.model.event import Event, LeaderChange, LeaderLost, NodeReach
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.messages import ServerError, StateChange
from helios_desktop.core.timeline.filter_text import parse_filter
from helios_desktop.qt.timeline import row_delegate
from helios_desktop.qt.timeline.change_search import READ_AT_ONCE, ChangeSearch
from helios_desktop.qt.timeline.header import Tab
from tests.qt.recorded import Recorded, Recording
from tests.qt.recordings import Until
from tests.qt.scene import show
from tests.qt.timeline.test_incidents import CONFIG, Incidents, event, incident, snapshot


def choices(at_s: int, node: str) -> list[Event]:
    return [
        incident(at_s, node, until_s=at_s + 11),
        snapshot(at_s, node),
        replace(event(at_s, "leader_change", LeaderChange("node0", node, at_s), node), after_ns=1),
        event(at_s, "leader_lost", LeaderLost(node, at_s, "no leader"), node),
        event(at_s, "node_unreachable", NodeReach(node, "no status"), node),
        event(at_s, "state_change", StateChange("Follower", "Candidate", at_s), node),
        event(at_s, "error", ServerError(f"disk {at_s} is full"), node),
    ]


def shown(timeline: Incidents, *, has_counts: bool = False) -> list[str]:
    texts, index = [], timeline.model.index(0, 0)
    while index.isValid():
        count = index.data(Qt.ItemDataRole.AccessibleTextRole).rpartition(", ")[2]
        texts.append(plain_numbers(index.data() + (f" ({count})" if has_counts and count.endswith("earlier") else "")))
        index = timeline.panel.incident_list.indexBelow(index)
    return texts


@pytest.mark.slow
@settings(max_examples=30, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    steps=st.lists(st.tuples(st.integers(0, 6), st.sampled_from(["node1", "node2"])), min_size=3, max_size=8),
    tab=st.sampled_from(Tab),
)
def test_each_word_finds_its_row(qtbot: QtBot, steps: list[tuple[int, str]], tab: Tab) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(tab)
    timeline.add(*(choices(3 * at, node)[kind] for at, (kind, node) in enumerate(steps, 1)))
    timeline.panel.incident_list.expandAll()
    texts = [text.rstrip(".") for text in shown(timeline)]
    for word in sorted({word for text in texts for word in text.split()}):
        timeline.panel.header.choose(parse_filter(word))
        timeline.panel.incident_list.expandAll()
        assert {text.rstrip(".") for text in shown(timeline)} >= {text for text in texts if word in text.split()}
    timeline.panel.header.choose(parse_filter("absent"))
    assert shown(timeline) == []


@pytest.mark.parametrize(
    ("typed", "found"),
    [
        ("became leader", "node2 became leader, term 12"),
        ("node:node2", "node2 became leader, term 12"),
        ("type:leader_lost", "node1 lost leadership: no leader"),
    ],
)
def test_filter_opens_the_incident_with_the_match(qtbot: QtBot, typed: str, found: str) -> None:
    timeline = Incidents(qtbot)
    timeline.add(*choices(11, "node1")[3:5], choices(12, "node2")[2], incident(10, until_s=20))
    timeline.panel.incident_list.collapse(timeline.model.index(0, 0))
    timeline.panel.header.choose(parse_filter(typed))
    assert shown(timeline)[1:] == [found]


def test_long_title_is_cut_before_the_impact_on_writes(qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> None:
    timeline, drawn = Incidents(qtbot), list[str]()
    monkeypatch.setattr(row_delegate, "_draw_text", lambda _painter, _left, _area, text: drawn.append(text))
    timeline.add(incident(10, "long-name" * 20, until_s=20))
    timeline.panel.grab()
    assert drawn[drawn.index("Writes continued.") - 1].endswith("…")


@pytest.mark.parametrize("key", [Qt.Key.Key_E, Qt.Key.Key_K, Qt.Key.Key_A])
def test_filter_leaves_export_and_search_keys_to_the_window(qtbot: QtBot, key: Qt.Key) -> None:
    timeline = Incidents(qtbot)
    asked = QKeyEvent(QEvent.Type.ShortcutOverride, key, Qt.KeyboardModifier.ControlModifier)
    asked.accept()  # as on X11, whichever platform runs the test
    timeline.panel.header.search.event(asked)
    assert asked.isAccepted() is (key is Qt.Key.Key_A)


def test_filter_says_that_it_is_limited_and_all_messages_has_the_rest(
    qtbot: QtBot, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.qt.timeline.changes.MAX_KEPT", 2)
    timeline = Incidents(qtbot)
    header = timeline.panel.header
    header.choose_tab(Tab.TIMELINE)
    timeline.add(*(event(at_s, "error", ServerError(text)) for at_s, text in enumerate(["rare", "usual", "usual"])))
    for unaffected in ("", "rare node:node2", "rare type:snapshot", "rare since:2024-01-01T00:00:00"):
        header.choose(parse_filter(unaffected))
        assert not timeline.model.is_limited
    header.choose(parse_filter("rare"))
    assert "All messages" in header.message.text()
    assert timeline.model.is_limited
    header.choose_tab(Tab.ALL)
    assert shown(timeline) == ["node1 reported an error: rare"]


@pytest.mark.usefixtures("qapp")
def test_search_reads_a_change_again_only_if_it_was_replaced() -> None:
    log = EventLog()
    log.extend(event(0, "error", ServerError(text)) for text in ("disk", "network"))
    read = Mock(side_effect=log.__getitem__)
    search = ChangeSearch(read)

    def found(typed: str) -> list[int]:
        search.prepare(parse_filter(typed), {}, log)
        return list(filter(search.matches, range(2)))

    assert (found("net"), found("disk"), read.call_count) == ([1], [0], 2)
    log.extend([replace(log[1], body=ServerError("disk"), completes=log[1])])
    assert (found("disk"), read.call_count) == ([0, 1], 3)


@pytest.mark.parametrize("cached", [1, 1_000])
async def test_long_search_does_not_block_the_window(
    qtbot: QtBot, until: Until, monkeypatch: pytest.MonkeyPatch, cached: int
) -> None:
    monkeypatch.setattr("helios_desktop.qt.timeline.change_search._MAX_CACHED", cached)
    timeline = Incidents(qtbot)
    header = timeline.panel.header
    header.choose_tab(Tab.TIMELINE)
    timeline.add(*(event(at_s, "error", ServerError("usual" if at_s else "rare")) for at_s in range(3 * READ_AT_ONCE)))
    header.choose(parse_filter("rare"))
    assert (header.message.text(), timeline.model.is_searching) == ("searching…", True)
    await until(lambda: header.message.text() == "1 match")
    assert shown(timeline) == ["node1 reported an error: rare"]


async def test_timeline_says_that_older_incidents_were_not_read(
    qtbot: QtBot, tmp_path: Path, until: Until, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.qt.timeline.incidents.MAX_KEPT", 2)
    timeline, recording = Incidents(qtbot), Recording(tmp_path / "a.journal")
    events = [incident(at_s, until_s=at_s + 5) for at_s in (10, 30, 50)]
    recording.add(replace(ended, evidence=(ended.observation,)) for ended in events)
    recording.close()
    show(timeline.view, Recorded(CONFIG, recording.path, EventLog(start=4)))
    await until(lambda: timeline.model.total == 2)
    assert "newest only" in timeline.panel.header.message.text()
    for unaffected in (parse_filter("type:snapshot"), replace(parse_filter(""), since_ns=events[-1].at_ns)):
        timeline.panel.header.choose(unaffected)
        assert not timeline.model.is_limited
    timeline.panel.close_files()
