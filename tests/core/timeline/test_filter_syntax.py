"""Tests for parsing, formatting and autocompleting filter queries."""

from contextlib import suppress
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.model.event_filter import EventFilter, LiteralText, PatternError
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.timeline.filter_syntax import FilterTextError, completions, filter_text, parse_filter
from helios_protocol.message_types import PERIODIC_TYPES, types_of
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic

TEXT = st.text(st.characters(exclude_categories=["Cs"]), max_size=12)
NAMES = st.frozensets(TEXT, min_size=1, max_size=3)
HIDDEN = st.frozensets(TEXT, max_size=3)
TYPES = st.one_of(
    NAMES, st.sampled_from(Topic).map(types_of), st.frozensets(st.sampled_from(sorted(EVENT_TYPES)), min_size=1)
)
TIMES = st.integers(0, 4_000_000_000 * 10**9)
PUNCTUATED = TEXT.map("{}!".format) | st.sampled_from(('node:"a b', "-type:x", "/a/", '"', "\\", "since:"))
FILTERS = st.builds(
    EventFilter,
    types=st.none() | TYPES,
    hidden_types=HIDDEN | TYPES,
    text=st.lists(st.from_regex(r"\w{1,6}(-\w{1,6})?", fullmatch=True).map(str.lower), max_size=3).map(" ".join),
    literals=st.lists(
        st.builds(LiteralText, PUNCTUATED, is_hidden=st.booleans(), field=st.sampled_from(("", "key", "node"))),
        max_size=2,
    ).map(tuple),
    severities=st.none() | st.frozensets(st.sampled_from(Severity), min_size=1),
    nodes=st.none() | NAMES,
    hidden_nodes=HIDDEN,
    observers=st.none() | NAMES,
    hidden_observers=HIDDEN,
    pattern=st.sampled_from(("", "a/b", r"\d+ ms$", r"a\/b", "node:x y", "[/]", " ")),
    since_ns=st.none() | TIMES,
    until_ns=st.none() | TIMES,
)


@pytest.mark.slow
@given(FILTERS)
def test_filter_text_round_trip(event_filter: EventFilter) -> None:
    parsed_filter = parse_filter(filter_text(event_filter))
    # `\/` and `/` are the same expression.
    assert replace(parsed_filter, pattern="") == replace(event_filter, pattern="")
    assert parsed_filter.pattern == event_filter.pattern.replace(r"\/", "/")


@pytest.mark.parametrize("word", ["s", "utc", "may"])
def test_word_after_a_time_stays_a_word(word: str) -> None:
    event_filter = EventFilter(text=word, until_ns=0)

    assert parse_filter(filter_text(event_filter)) == event_filter


@given(TEXT)
def test_any_text_is_a_filter_or_an_error(text: str) -> None:
    with suppress(FilterTextError, PatternError):
        assert isinstance(parse_filter(text), EventFilter)


def test_text_reads_like_a_search() -> None:
    event_filter = parse_filter("node:node3 type:leader_change severity:critical topic:latency -source:node1 election")
    assert event_filter == EventFilter(
        types=frozenset({"leader_change"}) | types_of(Topic.LATENCY),
        text="election",
        severities=frozenset({Severity.CRITICAL}),
        nodes=frozenset({"node3"}),
        hidden_observers=frozenset({"node1"}),
    )
    assert parse_filter(r"/took \d+ ms/").pattern == r"took \d+ ms"
    assert parse_filter("-severity:info").severities == frozenset(Severity) - {Severity.INFO}
    assert parse_filter("since:2026-12-23").since_ns == 1_797_984_000 * 10**9
    assert filter_text(EventFilter(hidden_types=PERIODIC_TYPES)).startswith("-type:custom_metrics,")


@pytest.mark.parametrize("text", ["severity:loud", "topic:weather", "since:soon", "/disk/ /full/"])
def test_unknown_value_error_message(text: str) -> None:
    with pytest.raises(FilterTextError, match=r"\.$"):
        parse_filter(text)


def test_keys_and_values_are_completed() -> None:
    assert completions("no", {}) == ["node:"]
    assert completions("election -so", {}) == ["election -source:"]
    assert completions("node:", {"node": ["node1", "a b"]}) == ['node:"a b"', "node:node1"]
    assert completions("type:pong,leader_c", {}) == ["type:pong,leader_change"]
    assert completions("severity:crit", {}) == ["severity:critical"]
    assert completions("severity:critical", {}) == []
    assert completions("", {}) == []
    assert completions("2.4 s", {}) == []


@pytest.mark.parametrize(
    "time", ["0:00", "30m", "-30m", "2026-12-23", "2026-12-23 00:00", '"2026-12-23 00:00:00"', "2026-12-22T23:00Z"]
)
def test_time_is_read_and_written_in_the_shown_zone(time: str) -> None:
    zone = ZoneInfo("Europe/Berlin")
    midnight_ns = 1_797_980_400 * NS
    event_filter = parse_filter(f"since:{time} disk", (midnight_ns - NS, midnight_ns + 1_800 * NS), zone)
    assert event_filter == EventFilter(since_ns=midnight_ns, text="disk")
    assert filter_text(event_filter, zone) == "since:2026-12-23 00:00:00 disk"


@pytest.mark.parametrize(
    "text", ["term>6", "term <= 6", "-term!=6", "a OR b", "NOT a", "term\uff1e6", "a && b", "node:a|b", "!a"]
)
def test_operator_gives_hint(text: str) -> None:
    with pytest.raises(FilterTextError, match="Unsupported operator"):
        parse_filter(text)


@pytest.mark.parametrize(
    "text",
    [
        '"term>6"',
        '-"a != b"',
        '"OR"',
        "/a>b|c/",
        "a -> b",
        "a->b",
        "a or b",
        "ERROR",
        "<nil>",
        'error:"a > b"',
        'node:"a|b"',
    ],
)
def test_literal_is_not_operator(text: str) -> None:
    event_filter = parse_filter(text)
    assert parse_filter(filter_text(event_filter)) == event_filter


def test_quoted_path_keeps_its_backslashes() -> None:
    (literal,) = parse_filter(r'"C:\data\wal"').literals
    assert literal == LiteralText(r"C:\data\wal", is_hidden=False, field="")


@pytest.mark.parametrize(
    ("text", "since_minute", "until_minute"),
    [
        ("since:8 min ago", 52 * 60 - 8, None),
        ("since:now", 52 * 60, None),
        ("since:03:00", 51 * 60, None),
        ("since:23:00 until:01:00", 47 * 60, 49 * 60),
    ],
)
def test_time_means_its_latest_occurrence(text: str, since_minute: int | None, until_minute: int | None) -> None:
    start_ns = 20_000 * 86_400 * NS

    event_filter = parse_filter(f"{text} disk", (start_ns, start_ns + 52 * 3_600 * NS))

    assert event_filter.since_ns == (since_minute and start_ns + since_minute * 60 * NS)
    assert event_filter.until_ns == (until_minute and start_ns + until_minute * 60 * NS)
    assert event_filter.text == "disk"


@pytest.mark.parametrize(
    "text",
    [
        "node:a -node:b type:error -type:pong severity:warning,critical source:c -source:d disk -full",
        "since:2026-12-23 00:00:00.250 until:2026-12-23 00:00:01.000000001",
        r"/\d+ a\/b/",
    ],
)
def test_filter_is_written_as_it_was_typed(text: str) -> None:
    assert filter_text(parse_filter(text)) == text
