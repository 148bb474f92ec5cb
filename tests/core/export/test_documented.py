"""Messages with nothing but documented keys are exported faster than others. The result must be the same."""

import json
from datetime import UTC
from pathlib import Path
from typing import Any

import msgspec
from hypothesis import given, settings
from hypothesis import strategies as st

from helios_desktop.core.export.documented import documented_message
from helios_desktop.core.export.event_json import event_data
from helios_desktop.core.export.events_file import BYTE_ORDER_MARK, Format, Wanted, csv_head, csv_line, write_export
from helios_desktop.core.export.source import EventSource
from helios_desktop.core.journal.block import plain_event
from helios_desktop.core.model.observation import Kind, Observation
from tests.core.export.story import frame, write_journal

TEXTS = st.sampled_from(["", "node2", "node1", "=1+1", 'a "b", c', "ü"])
NUMBERS = st.sampled_from([0, 1, -3, 7.0, 0.793860, 2**63, 1e300])
PEERS = st.lists(TEXTS, max_size=3)
STATS_KEYS = ("count", "avg_value_ms", "min_value_ms", "max_value_ms")


def objects(required: dict[str, Any], optional: dict[str, Any]) -> st.SearchStrategy[dict[str, Any]]:
    """Return objects with these keys in any order. Each value can also be null, and some have another key."""
    return st.fixed_dictionaries(required, optional={**optional, "other": TEXTS}).flatmap(
        lambda found: st.permutations(list(found.items())).map(dict)
    )


def or_null(values: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    return st.one_of(values, values, st.none())


STATUS = objects(
    {"node_id": TEXTS},
    {
        "state": or_null(TEXTS),
        **dict.fromkeys(("term", "commit_index", "last_applied"), or_null(NUMBERS)),
        "leader": or_null(TEXTS),
        "peers": or_null(PEERS),
    },
)
DATA = {
    "status": STATUS,
    "status_update": STATUS,
    "latency": objects(
        {}, {"aggregated": or_null(st.dictionaries(TEXTS, objects(dict.fromkeys(STATS_KEYS, NUMBERS), {}), max_size=2))}
    ),
    "uptime": objects({"current_uptime": TEXTS}, {"total_sessions": or_null(NUMBERS), "total_uptime": or_null(TEXTS)}),
    "snapshot": objects(
        {"index": or_null(NUMBERS)}, dict.fromkeys(("term", "size_bytes", "duration_ms"), or_null(NUMBERS))
    ),
    "custom_metrics": st.dictionaries(TEXTS, objects({"type": TEXTS, "value": NUMBERS}, {"help": TEXTS}), max_size=2),
    "error": objects({"error": TEXTS}, {"message": TEXTS}),
    "pong": or_null(objects({}, {})),
}
MESSAGES = st.one_of(
    [
        st.fixed_dictionaries(
            {"type": st.just(name)}, optional={"timestamp": TEXTS, "data": data, "seq": st.integers(0, 9)}
        )
        for name, data in DATA.items()
    ]
)


@settings(max_examples=500)
@given(MESSAGES)
def test_documented_message_is_exported_as_it_was_received(message: dict[str, Any]) -> None:
    text = json.dumps(message)
    found = documented_message(text)
    if found is not None:
        event = plain_event(Observation("o", 1, 5, Kind.FRAME, text), "")
        _data, encoded, extra = event_data(event)
        assert (event.type, event.timestamp) == (message["type"], found.timestamp)
        assert msgspec.json.encode(found.data) == encoded
        assert extra == {}


def test_documented_messages_of_all_types_are_recognised() -> None:
    stats = dict.fromkeys(STATS_KEYS, 1)
    data = {
        "status": {"node_id": "node1", "peers": ["node3", "node2"]},
        "status_update": {"node_id": "node1"},
        "latency": {"aggregated": {"append_entries": stats}},
        "uptime": {"current_uptime": "1h"},
        "snapshot": {"index": 1},
        "custom_metrics": {"requests": {"type": "counter", "value": 1}},
        "error": {"error": "x"},
        "pong": {},
    }
    assert data.keys() == DATA.keys()
    for name, body in data.items():
        assert documented_message(json.dumps({"type": name, "data": body})) is not None


def test_csv_of_a_recording_equals_the_lines_of_its_events(tmp_path: Path) -> None:
    messages = [
        {"type": "error", "timestamp": "2024-01-15T10:30:00Z", "data": {"error": "a, b"}},
        {"type": "error", "timestamp": "=1,2", "data": {"error": "=1+1"}},
        {"type": "error", "data": {"error": "1-2"}},
        {"type": "error", "data": {"error": 'say "x"\r\n'}},
        {"type": "error", "data": {"error": "x"}, "other": "y" * 40_000},
        {"type": "custom_metrics", "data": {f"metric{n}": {"type": "gauge", "value": n} for n in range(900)}},
        {"type": "pong"},
        {"type": "state_change", "data": {"old_state": "Leader", "new_state": "Follower", "term": 2}},
        "{broken",
    ]
    events = write_journal(tmp_path / "journal", [frame(second, message) for second, message in enumerate(messages)])
    wanted = Wanted(Format.CSV, 0)
    count = write_export(
        tmp_path / "out",
        EventSource(tmp_path / "journal"),
        wanted,
        progress=lambda _done: None,
        is_cancelled=lambda: False,
    )
    assert count == len(events) >= len(messages)
    expected = BYTE_ORDER_MARK + csv_head() + "".join(csv_line(event, UTC) for event in events)
    assert (tmp_path / "out").read_bytes().decode() == expected
