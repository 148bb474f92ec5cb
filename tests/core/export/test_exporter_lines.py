"""Tests for the line formats: JSON Lines, spreadsheet-safe CSV and the documented Go client's log."""

import csv
import io
import json
import sqlite3
from datetime import UTC
from zoneinfo import ZoneInfo

import msgspec
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.export.csv_columns import CSV_COLUMNS, csv_header, csv_line, subjects_of, table_line
from helios_desktop.core.export.event_json import json_line, row_record
from helios_desktop.core.export.formats import log_line
from helios_desktop.core.export.graph_table import graph_table
from helios_desktop.core.export.markdown import markdown_line
from helios_desktop.core.graphs.samples import Samples
from helios_desktop.core.model.event import Event, Gap, TermChange
from helios_desktop.core.model.observation import Kind, Observation, tick
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.core.timeline.row import Row, RowKind, event_row
from helios_protocol.messages import ServerError
from helios_protocol.topics import Topic
from tests.core.timeline.periods import period
from tests.support.cancelling import cancelled_if
from tests.support.incidents import incident_of
from tests.support.journals import events_from


def row_of(line: str) -> dict[str, str]:
    (row,) = csv.reader(io.StringIO(line, newline=""), strict=True)
    return dict(zip(CSV_COLUMNS, row, strict=True))


def test_log_line_is_that_of_the_go_logger_with_a_summary() -> None:
    frame = {"type": "error", "timestamp": "2024-01-15T10:30:00Z", "data": {"error": "a<b & c>d\u2028"}}
    (event,) = events_from(frame)
    assert log_line(event_row(0, event), event, UTC) == (
        '2024/01/15 10:30:00 {"data":{"error":"a\\u003cb \\u0026 c\\u003ed\\u2028"},'
        '"summary":"gw:8080 reported an error: a\\u003cb \\u0026 c\\u003ed",'
        '"timestamp":"2024-01-15T10:30:00Z","type":"error"}\n'
    )


def test_log_writes_integers_as_go_does() -> None:
    (event,) = events_from({"type": "pong"})
    text = '{"type":"x","data":{"a":1.0,"b":-2.50,"c":1e3,"d":18446744073709551615,"e":1e300}}'
    event = msgspec.structs.replace(event, observation=Observation("o", 1, 5, Kind.FRAME, text))
    line = log_line(event_row(0, event), event, UTC)
    assert '"a":1,"b":-2.5,"c":1000,"d":18446744073709551615,"e":1e' in line


def test_log_uses_the_selected_time_zone() -> None:
    zone = ZoneInfo("Europe/Berlin")
    summer = Event("term_change", 1_720_000_000 * 10**9, "", "o", "", TermChange(1, 2), tick(0))
    winter = Event("term_change", 1_705_314_600 * 10**9, "", "o", "", TermChange(1, 2), tick(0))
    assert log_line(event_row(0, summer), summer, zone).startswith("2024/07/03 11:46:40 ")
    assert log_line(event_row(0, winter), winter, zone).startswith("2024/01/15 11:30:00 ")


def test_log_marks_inferred_events() -> None:
    observation = tick(5)
    event = Event("term_change", 5, "", "o", "", TermChange(1, 2), observation, (observation,))
    message = json.loads(log_line(event_row(0, event), event, UTC)[len("1970/01/01 00:00:00 ") :])
    assert message["derived"] is True
    assert message["data"] == {"old_term": 1, "new_term": 2}


STARTS = ("=", "+", "-", "@", "\t", "\r", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")


@pytest.mark.parametrize("start", STARTS)
def test_csv_cell_is_never_a_formula(start: str) -> None:
    hostile = f"{start}1+cmd|'/C calc'!A0"
    body = ServerError(hostile)
    event = Event(hostile, 5, hostile, hostile, hostile, body, Observation("o", 1, 5, Kind.FRAME, "x"))
    row = row_of(csv_line(event_row(0, event), event, UTC))
    assert {row[key] for key in ("reported_by", "node")} == {f"'{hostile}"}
    assert row["type"] == (f"'{hostile}" if hostile.isprintable() else hostile.encode("unicode_escape").decode())
    assert not any(cell.startswith(STARTS) for cell in row.values())


@pytest.mark.parametrize("separator", ",;\t|")
@pytest.mark.parametrize("before", [",", ";", "\t", "|", "\n", "\r", '";"', "; ", ";;"])
def test_csv_has_no_formula_with_any_separator(separator: str, before: str) -> None:
    text = "disk" + "".join(f"{before}{sign}1+2" for sign in "=+-@\uff1d")
    event = Event("error", 5, "", text, text, ServerError(text), Observation("o", 1, 5, Kind.FRAME, "x"))
    line = csv_line(event_row(0, event), event, UTC)
    for output in (line, table_line(("Time", text), "\t")):
        rows = csv.reader(io.StringIO(output, newline=""), delimiter=separator)
        assert [cell for row in rows for cell in row if cell.lstrip(' "').startswith(tuple("=+-@\uff1d"))] == []
    assert json.loads(row_of(line)["data"]) == {"error": text}


@given(st.text())
def test_csv_preserves_any_text(text: str) -> None:
    text = text.replace("\x00", "")
    event = Event("error", 5, "", text, "", ServerError(text), Observation("o", 1, 5, Kind.FRAME, "x"))
    row = row_of(csv_line(event_row(0, event), event, UTC))
    assert row["reported_by"].replace("'", "") == text.replace("'", "")
    assert json.loads(row["data"]) == {"error": text}


def test_csv_has_a_header_and_crlf_line_endings() -> None:
    assert csv_header() == ",".join(CSV_COLUMNS) + "\r\n"
    (event,) = events_from({"type": "pong"})
    assert csv_line(event_row(0, event), event, UTC).endswith("\r\n")


def test_json_line_has_no_line_break() -> None:
    (event,) = events_from({"type": "error", "data": {"error": "two\nlines → here"}})
    line = json_line(row_record(event_row(0, event), event))
    assert line.endswith("\n")
    assert line.count("\n") == 1
    assert json.loads(line)["data"] == {"error": "two\nlines → here"}


def test_csv_has_one_time_with_its_zone() -> None:
    event = Event("term_change", 1_720_000_000 * 10**9 + 5, "", "o", "", TermChange(1, 2), tick(0))
    row = row_of(csv_line(event_row(0, event), event, ZoneInfo("Europe/Berlin")))
    assert row["time"] == "2024-07-03 11:46:40.000"
    assert row["time_zone"] == "UTC+02:00"


@pytest.mark.parametrize(
    ("name", "is_converted"),
    [
        *((name, True) for name in ("0012", "1-2", "3/4", "12e3", "123E45", "1.5", "10:30", "8888888888888888")),
        *((name, False) for name in ("0", "7", "12345", "node-1", "127.0.0.1:8080", "8e9e05c5", "a1", "n.1")),
    ],
)
def test_csv_name_is_not_converted_to_a_number_or_date(name: str, *, is_converted: bool) -> None:
    event = Event("term_change", 5, "", "o", name, TermChange(1, 2), tick(0))
    assert row_of(csv_line(event_row(0, event), event, UTC))["node"] == ("'" if is_converted else "") + name


def test_csv_omits_empty_json() -> None:
    (event,) = events_from({"type": "pong"})
    for source_event in (event, None):
        row = row_of(csv_line(event_row(0, event), source_event, UTC))
        assert row["data"] == row["extra"] == ""


def test_csv_cell_is_cut_at_the_limit_of_excel() -> None:
    event = Event("error", 5, "", "o", "", ServerError("x" * 40_000), Observation("o", 1, 5, Kind.FRAME, "x"))
    assert max(map(len, row_of(csv_line(event_row(0, event), event, UTC)).values())) <= 32_767


def test_markdown_escapes_markup_from_a_server() -> None:
    event = Event("error", 0, "", "o", "a|\nb", ServerError("![x](y) <b>"), tick(0))
    line = markdown_line(event_row(0, event), UTC)
    assert r"| a\| b | a\| b reported an error: !\[x\](y) \<b\> |" in line


def test_subscription_is_attributed_to_cluster() -> None:
    event = Event("subscription", 0, "", "node1", "", Gap("", "topic_off", 0, topic=Topic.LATENCY), tick(0))
    row = row_of(csv_line(event_row(0, event), event, UTC))
    assert row["node"] == "cluster"
    assert row["summary"] == "Subscription turned off: Latency."


def test_negative_number_is_no_formula_but_such_a_text_is() -> None:
    assert table_line((-1.5, "-1.5", "")) == "-1.5,'-1.5,\r\n"


def test_control_characters_in_a_type_are_escaped() -> None:
    row = Row(key="a", at_ns=0, kind=RowKind.OTHER, type="a\x1b[2J", subject="Unknown")
    assert "\x1b" not in csv_line(row, None, UTC)
    assert "\x1b" not in log_line(row, None, UTC)


def test_graph_table_names_the_sender_and_can_be_cancelled() -> None:
    columns = {"a": Samples(np.array([1.0, 2.0]), np.ones(2), np.empty(0))}

    table = graph_table(columns, TimeStyle.UTC, ",", [(0, ""), (2, "node1")])

    assert [row[-1] for row in csv.reader(table.splitlines())] == ["Sent by", "unknown", "node1"]
    with cancelled_if(lambda: True), pytest.raises(sqlite3.OperationalError, match="interrupted"):
        graph_table(columns, TimeStyle.UTC, ",")


def test_derived_row_without_nodes_is_about_the_cluster() -> None:
    stop = incident_of("no_leader")
    event = Event("incident", 5, "", "", "gateway", stop, tick(5), evidence=(tick(4),))

    assert subjects_of(period("outage", 1, 2), event) == ("cluster",)
