"""Long texts are in blocks of their own, so that blocks stay within the limits of SQLite and of the memory."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final, cast

import pytest
from msgspec.structs import replace

from helios_desktop.core.journal.block import decode_header, may_have, phrase_keys
from helios_desktop.core.journal.bulk_reader import Passage
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search, latest_events
from helios_desktop.core.journal.writer import Item, Writer
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Observation
from tests.core.journal.checks import blocks_of, pack_all
from tests.core.journal.stream import START_NS, ObservationStream

FRAMES: Final = 70
LONG: Final = 40_000
MOST: Final = 1_000_000
"""The size limit of a value in these tests. All frames together have nearly three times as much."""


@pytest.fixture
def stream() -> ObservationStream:
    return ObservationStream()


@pytest.fixture
def path(tmp_path: Path, stream: ObservationStream, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A journal of long frames. One is longer than a block."""
    monkeypatch.setattr("helios_desktop.core.journal.writer.MAX_CHARACTERS", 100_000)
    path = tmp_path / "a.journal"
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        writer.write([stream.frame(10 * LONG if number == 30 else LONG) for number in range(FRAMES)])
    return path


@pytest.fixture
def reader(path: Path) -> Iterator[JournalReader]:
    with JournalReader(path) as reader:
        reader.connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, MOST)
        yield reader


def test_observations_with_long_texts_are_read(reader: JournalReader, stream: ObservationStream) -> None:
    assert [one for _seq, one in reader.observations()] == _observations(stream)


def test_rows_with_long_texts_are_read(reader: JournalReader, stream: ObservationStream) -> None:
    assert list(reader.rows(stream.events)) == list(stream.events)


def test_events_with_long_texts_are_read(reader: JournalReader, stream: ObservationStream) -> None:
    passage = Passage(reader, replace(EventFilter(), types=frozenset({"latency"})))
    read = [event.observation for block in passage.events() for event in block]
    assert read == [event.observation for event in stream.events.values()]
    assert [one for block in passage.observations() for one in block] == _observations(stream)


def test_pattern_searches_long_texts(reader: JournalReader, stream: ObservationStream) -> None:
    page = Search(reader, replace(EventFilter(), pattern="latenc[y]")).older(2**63 - 1, 1_000)
    assert page.numbers.tolist() == list(stream.events)


def test_events_with_long_texts_are_packed(path: Path, reader: JournalReader, stream: ObservationStream) -> None:
    with closing(open_journal(path)) as connection:
        pack_all(connection)
        lengths = [sum(len(one.text) for one in block.observations if one) for block in blocks_of(connection)]
    assert len([length for length in lengths if length > 100_000]) == 1
    assert [one for _seq, one in reader.observations()] == _observations(stream)
    assert latest_events(reader, replace(EventFilter(), text="latency"), 1_000) == list(reversed(stream.events))


def test_invalid_item_rolls_back_the_batch(path: Path, stream: ObservationStream) -> None:
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        with pytest.raises(AssertionError):
            writer.write([stream.frame(), cast("Item", "of an unknown kind")])
        assert writer.last_event == FRAMES


def _observations(stream: ObservationStream) -> list[Observation]:
    return [one.observation for one in stream.seen]


def test_word_filter_excludes_nearly_all_words_that_a_facet_does_not_have(tmp_path: Path) -> None:
    stream = ObservationStream()
    with closing(open_journal(tmp_path / "words.journal")) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        # The events of each node have other numbers, and all of these are short.
        writer.write([stream.frame(node=f"node{number % 10}") for number in range(100)])
        pack_all(connection)
        header_row = connection.execute("SELECT * FROM block").fetchone()
    header, words = decode_header(header_row), header_row[10]
    wrong = sum(
        may_have(words, place, phrase_keys((str(number),)))
        for place, facet in enumerate(header.facets)
        for number in range(10, 100)
        if number % 10 != int(facet.node[-1])
    )
    assert wrong < 40  # of some 800


def test_headers_of_different_blocks_share_their_facets(tmp_path: Path) -> None:
    stream = ObservationStream()
    with closing(open_journal(tmp_path / "a.journal")) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        for nodes in (("node1",), ("node1", "node2")):
            writer.write([stream.frame(node=node) for node in nodes])
    with JournalReader(tmp_path / "a.journal") as reader, reader.snapshot() as (first, second):
        assert len(second.facets) == 2
        assert first.facets[0] is second.facets[0]


def test_readers_notice_that_an_event_of_a_packed_block_was_completed(tmp_path: Path) -> None:
    path, stream = tmp_path / "a.journal", ObservationStream()
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        writer.write(stream.frames(3))
        pack_all(connection)
        with JournalReader(path) as before:
            assert before.rows((1,))[1].node == "node1"
            writer.write([stream.completing(1)])
            with JournalReader(path) as after:
                for reader in (before, after):
                    assert reader.rows((1,))[1].node == "node9"
