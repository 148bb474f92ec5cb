"""What the timeline shows can be found and exported."""

import csv
import json
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from PySide6.QtCore import QEvent, QStandardPaths, Qt
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QTextEdit
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.export.csv_columns import table_line
from helios_desktop.core.export.event_source import EventSource, source_of
from helios_desktop.core.export.events_file import ExportRequest, Format, first_lines, row_line, write_export
from helios_desktop.core.export.timeline_row import row_of_event
from helios_desktop.core.model.event import Event, LeaderChange, LeaderLost, NodeReach
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.incident import Outage, Votes
from helios_desktop.core.model.messages import ServerError, StateChange
from helios_desktop.core.model.timestamps import format_timestamp
from helios_desktop.core.timeline.filter_text import parse_filter
from helios_desktop.qt.timeline import row_delegate
from helios_desktop.qt.timeline.change_search import READ_AT_ONCE, ChangeSearch
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.messages import MAX_MESSAGES
from helios_desktop.qt.widgets.writing_dialog import default_path
from tests.qt.recorded import Recorded, Recording
from tests.qt.recordings import Until
from tests.qt.scene import show
from tests.qt.timeline.test_export_dialog import settled
from tests.qt.timeline.test_incidents import CONFIG, NS, Incidents, event, incident, snapshot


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


def exported(timeline: Incidents, folder: Path, scope: int = 0) -> list[str]:
    _name, chosen, rows, _is_complete = timeline.panel._scopes()[scope]
    path, request = folder / "a.csv", ExportRequest(Format.CSV, 0, chosen, rows=rows)
    write_export(path, source_of(timeline.source), request, progress=lambda _done: None, is_cancelled=lambda: False)
    records = list(csv.DictReader(path.read_text("utf-8-sig").splitlines()))
    assert all(record["node"] for record in records)
    return [record["summary"] for record in records]


@pytest.mark.slow
@settings(max_examples=30, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    steps=st.lists(st.tuples(st.integers(0, 6), st.sampled_from(["node1", "node2"])), min_size=3, max_size=8),
    tab=st.sampled_from(Tab),
)
def test_each_word_finds_its_row_and_the_export_has_the_rows_shown(
    qtbot: QtBot, tmp_path: Path, steps: list[tuple[int, str]], tab: Tab
) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(tab)
    timeline.add(*(choices(3 * at, node)[kind] for at, (kind, node) in enumerate(steps, 1)))
    assert exported(timeline, tmp_path) == shown(timeline, has_counts=True)
    timeline.panel.incident_list.expandAll()
    texts = [text.rstrip(".") for text in shown(timeline)]
    for word in sorted({word for text in texts for word in text.split()}):
        timeline.panel.header.choose(parse_filter(word))
        timeline.panel.incident_list.expandAll()
        assert {text.rstrip(".") for text in shown(timeline)} >= {text for text in texts if word in text.split()}
        assert exported(timeline, tmp_path) == shown(timeline, has_counts=True)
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


def test_loss_of_the_quorum_is_listed_and_exported_once(qtbot: QtBot, tmp_path: Path) -> None:
    timeline, began = Incidents(qtbot), incident(10)
    outage = Outage((began.at_ns, began.at_ns + NS), began.at_ns + 5 * NS)
    began = replace(began, body=replace(began.body, outages=(outage,), votes=Votes(left=1, voters=3, quorum=2)))
    timeline.add(began, replace(began, type="incident_changed"))
    assert "Quorum lost, writes stopped: 1 of 3 votes left, 2 needed" in timeline.lines(0)
    (sentence,) = exported(timeline, tmp_path, scope=-1)
    assert "Writes" in sentence
    assert "stopped" in sentence


def test_long_title_is_cut_before_the_impact_on_writes(qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> None:
    timeline, drawn = Incidents(qtbot), list[str]()
    monkeypatch.setattr(row_delegate, "_draw_text", lambda _painter, _left, _area, text: drawn.append(text))
    timeline.add(incident(10, "long-name" * 20, until_s=20))
    timeline.panel.grab()
    assert drawn[drawn.index("Writes continued.") - 1].endswith("…")


def test_export_of_everything_says_how_long_an_incident_lasted(qtbot: QtBot) -> None:
    timeline = Incidents(qtbot)
    timeline.add(incident(10), incident(10, until_s=21))
    lines = first_lines(source_of(timeline.source), ExportRequest(Format.MARKDOWN, 0), 9, lambda: False)
    assert [line.split("|")[-2].strip() for line in lines] == ["", "11 s"]


def test_raw_message_behind_several_rows_is_exported_once(qtbot: QtBot) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(Tab.ALL)
    timeline.add(*choices(10, "node1")[2:5], choices(11, "node1")[6])
    rows = timeline.panel.incident_list.rows()
    lines = first_lines(source_of(timeline.source), ExportRequest(Format.FRAMES, 0, rows=rows), 9, lambda: False)
    assert (len(rows), len(lines)) == (4, 2)


def test_export_finds_the_words_shown_in_the_journal_and_in_memory(tmp_path: Path) -> None:
    recording = Recording(tmp_path / "a.journal")
    recording.add(replace(one, evidence=(one.observation,)) for one in choices(1, "node1")[1:3])
    recording.close()
    with EventSource(recording.path, choices(2, "node2"), 3).open(parse_filter("became leader")) as reader:
        assert [one.node for block in reader.events() for one in block] == ["node1", "node2"]
        assert list(reader.count_events())[-1].total == list(reader.count_observations())[-1].total == 2


def test_folded_row_keeps_its_count(qtbot: QtBot) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(Tab.TIMELINE)
    timeline.add(*(snapshot(at_s, "node1") for at_s in range(5)))
    row = timeline.panel.incident_list.rows()[0]
    assert all("(4 earlier)" in row_line(row, kind, None) for kind in (Format.CSV, Format.MARKDOWN, Format.EVENTS))
    assert '"earlier":4' in row_line(row, Format.LOG, None)


@pytest.mark.parametrize("is_cut", [False, True])
async def test_export_says_whether_the_rows_were_limited(qtbot: QtBot, tmp_path: Path, is_cut: bool) -> None:
    timeline, path = Incidents(qtbot), tmp_path / "a.jsonl"
    timeline.panel.header.choose_tab(Tab.ALL)
    timeline.add(*(snapshot(at_s, "node1") for at_s in range(MAX_MESSAGES + 1 if is_cut else 3)))
    dialog = timeline.panel.open_export()
    assert dialog is not None
    dialog.formats.show_value(Format.EVENTS)
    said = await dialog._write_chosen()(path, lambda _done: None, lambda: False)
    assert ("newest" in said, "newest" in dialog.scope.name) == (is_cut, is_cut)
    assert json.loads(path.read_text("utf-8").splitlines()[0])["complete"] is not is_cut
    dialog.reject()
    await settled()


@pytest.mark.parametrize("key", [Qt.Key.Key_E, Qt.Key.Key_K, Qt.Key.Key_A])
def test_filter_leaves_export_and_search_keys_to_the_window(qtbot: QtBot, key: Qt.Key) -> None:
    timeline = Incidents(qtbot)
    asked = QKeyEvent(QEvent.Type.ShortcutOverride, key, Qt.KeyboardModifier.ControlModifier)
    asked.accept()  # as on X11, whichever platform runs the test
    timeline.panel.header.search.event(asked)
    assert asked.isAccepted() is (key is Qt.Key.Key_A)


def test_default_name_is_unused_in_any_format(qtbot: QtBot, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(QStandardPaths, "writableLocation", lambda _kind: str(tmp_path))
    timeline = Incidents(qtbot)
    for _export in range(3):
        default_path(timeline.source, ".csv").with_suffix(".md").touch()
    assert len(list(tmp_path.glob("*.md"))) == 3


def test_negative_number_is_no_formula_but_such_a_text_is() -> None:
    assert table_line((-1.5, "-1.5", "")) == "-1.5,'-1.5,\r\n"


@pytest.mark.parametrize("file_format", [kind for kind in Format if kind.has_events])
def test_export_of_everything_has_the_sentences_of_the_window(qtbot: QtBot, file_format: Format) -> None:
    timeline = Incidents(qtbot)
    timeline.panel.header.choose_tab(Tab.ALL)
    timeline.add(*choices(10, "node1"), event(10, "state_change", StateChange("Candidate", "Leader", 10)))
    lines = first_lines(source_of(timeline.source), ExportRequest(file_format, 0), 99, lambda: False)
    for sentence, line in zip(reversed(shown(timeline)), lines, strict=True):
        assert sentence in line
    assert sum("became leader" in line for line in lines) == 1


@pytest.mark.parametrize(
    "text", ["https://evil.example/a_b", "www.evil.example", "a@evil.example", "`http://a.example`|\\http://b.example"]
)
def test_markdown_has_no_link_from_a_server(qtbot: QtBot, text: str) -> None:
    view = QTextEdit()
    qtbot.addWidget(view)
    row = row_of_event(event(0, "error", ServerError(f"see {text} now")), {})
    view.setMarkdown(Format.MARKDOWN.header + row.as_markdown(None))
    assert "href" not in view.toHtml()
    assert row.text in view.toPlainText()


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
        assert timeline.panel._scopes()[0].is_complete
    header.choose(parse_filter("rare"))
    assert "All messages" in header.message.text()
    assert not timeline.panel._scopes()[0].is_complete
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
    assert (header.message.text(), timeline.panel._scopes()[0].is_complete) == ("searching…", False)
    await until(lambda: header.message.text() == "1 match")
    assert shown(timeline) == ["node1 reported an error: rare"]


@pytest.mark.parametrize("file_format", [Format.EVENTS, Format.LOG])
def test_exported_incident_has_the_time_and_the_nodes_shown(qtbot: QtBot, file_format: Format) -> None:
    timeline, ended = Incidents(qtbot), incident(10, "node1", until_s=60)
    timeline.add(replace(ended, body=replace(ended.body, new_leader="node2")))
    row = timeline.panel.incident_list.rows()[0]
    line = row_line(row, file_format, None)
    record = json.loads(line[line.index("{") :])
    assert row.at_ns < ended.at_ns
    assert (record["timestamp"], record["nodes"]) == (format_timestamp(row.at_ns), ["node1", "node2"])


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
        assert timeline.panel._scopes()[0].is_complete
    timeline.panel.close_files()
