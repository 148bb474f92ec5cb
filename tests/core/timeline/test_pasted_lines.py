"""Lines of a raw message and formatted numbers that users paste into a filter."""

import json
from pathlib import Path

import msgspec
import pytest

from helios_desktop.core.model.event_filter import TextMatcher
from helios_desktop.core.timeline.filter_syntax import filter_text, parse_filter
from helios_desktop.core.timeline.row import Query
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.timelines import build_live_timeline, recorded_timeline

VALUES: list[object] = [
    *("node2", "node23", "node2 ", "", "5", "true", 'a "b", c: d', "C:\\wal", "a > b || c", "größe", "磁盘", "/x/"),
    *(5, 50, -5, 5.5, 5e-07, 5e22, True, False, None, [], {}),
]


def is_found(text: str, raw: str, row: str = "") -> bool:
    event_filter = parse_filter(text)
    assert parse_filter(filter_text(event_filter)) == event_filter
    return TextMatcher(event_filter).matches(row, raw)


@pytest.mark.parametrize("value", VALUES, ids=ascii)
def test_line_finds_only_its_value(value: object) -> None:
    compact = [msgspec.json.encode({"type": other, "old_type": value}).decode() for other in VALUES]
    spaced = [json.dumps({"old_type": value, "type": other}) for other in VALUES]
    place = [repr(other) for other in VALUES].index(repr(value))

    for messages in (compact, spaced):
        (line,) = (line for line in msgspec.json.format(messages[place]).splitlines() if '"type"' in line)
        matcher = TextMatcher(parse_filter(line))
        assert [raw for raw in messages if matcher.matches(line, raw)] == [messages[place]]


@pytest.mark.parametrize(
    ("text", "matching", "other"),
    [
        ('"peers": [', '{"peers":["a"]}', '{"peers":null}'),
        ('"stats": {', '{"stats":{"a":1}}', '{"stats":1}'),
        ('  "a": 1,\n  "b": 2', '{"a":1,"b":2}', '{"a":2,"b":1}'),
        ('-"a": 1,', '{"a":10}', '{"a":1}'),
        ('"a":"größe" disk', r'{"a":"gr\u00f6\u00dfe","b":"disk"}', '{"a":"größe"}'),
        ('    "node",', '["node","b"]', '["node2","b"]'),
        (r'    "n\u00f6de"', r'["a","n\u00f6de"]', '["a","node"]'),
        (r'    "C:\\wal"', r'["a","C:\\wal"]', '["a","C:/wal"]'),
        (r'    "a \"b\""', r'["a \"b\""]', '["a b"]'),
        ("500,729", '{"index":500729}', '{"index":1500729}'),
        ("500,729", '{"index":500729,"a":1}', '{"index":5007290}'),
        ("500,729", '{"index":500729}', '{"mean":0.500729}'),
        ("500,729", "500,729 entries", "1,500,729 or 500,729,000 entries"),
        ("1,500,729", '{"index":1500729}', "1.500.729"),
        ("\u22121,204", '{"offset":-1204}', '{"offset":-120}'),
    ],
)
def test_pasted_text(text: str, matching: str, other: str) -> None:
    assert is_found(text, matching)
    assert not is_found(text, other)


def test_excluded_number() -> None:
    assert not is_found("-500,729", "", row="commit 500729")
    assert is_found("-500,729", "", row="commit 500")


def test_pasted_type_lists_pongs() -> None:
    assert not Query(filter=parse_filter('"type": "pong",'), is_messages=True).hides_pongs


def test_stored_and_live_messages_match_alike(tmp_path: Path) -> None:
    driver = SpecDriver()
    for index in (500_729, 500):
        driver.frame(GATEWAY, "status", driver.data | {"commit_index": index})
        driver.frame(GATEWAY, "snapshot", {"index": index, "term": 729})
    driver.frame(GATEWAY, "error", {"error": "größe 500,729"})
    expected_types = {
        "500,729": ["error", "snapshot", "status"],
        '"index": 500729,': ["snapshot"],
        '"commit_index": 500729,': ["status"],
        '"error": "größe 500,729"': ["error"],
    }

    with recorded_timeline(driver.observations, tmp_path / "a.journal") as recorded:
        for timeline in (recorded, build_live_timeline(driver.observations)):
            for text, types in expected_types.items():
                rows = timeline.newest(Query(filter=parse_filter(text), is_messages=True), 10)
                assert [row.type for row in rows] == types, text
