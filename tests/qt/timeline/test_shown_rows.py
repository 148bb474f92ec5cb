"""What the timeline shows can be found and exported."""

import csv
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from pytestqt.qtbot import QtBot

from helios_desktop.core.export.event_source import source_of
from helios_desktop.core.export.events_file import ExportRequest, Format, first_lines, write_export
from helios_desktop.core.model.event import Event, LeaderChange, LeaderLost, NodeReach
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.incident import Outage, Votes
from helios_desktop.core.model.messages import ServerError, StateChange
from helios_desktop.qt.timeline import row_delegate
from helios_desktop.qt.timeline.filter_text import parse_filter
from helios_desktop.qt.timeline.header import Tab
from tests.qt.timeline.test_incidents import NS, Incidents, event, incident, snapshot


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


def shown(timeline: Incidents) -> list[str]:
    texts, index = [], timeline.model.index(0, 0)
    while index.isValid():
        texts.append(plain_numbers(index.data()))
        index = timeline.panel.incident_list.indexBelow(index)
    return texts


def exported(timeline: Incidents, folder: Path, scope: int = 0) -> list[str]:
    _name, chosen, rows = timeline.panel._scopes()[scope]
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
    assert exported(timeline, tmp_path) == shown(timeline)
    timeline.panel.incident_list.expandAll()
    texts = [text.rstrip(".") for text in shown(timeline)]
    for word in sorted({word for text in texts for word in text.split()}):
        timeline.panel.header.choose(parse_filter(word))
        timeline.panel.incident_list.expandAll()
        assert {text.rstrip(".") for text in shown(timeline)} >= {text for text in texts if word in text.split()}
        assert exported(timeline, tmp_path) == shown(timeline)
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
