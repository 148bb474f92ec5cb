"""The timeline's filter matches the words that a row shows, even if an earlier version indexed other words."""

import lzma
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.search import reworded_events
from helios_desktop.core.model.event_filter import EventFilter, tokens
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.timeline.row import ALL_KINDS, Query, RowKind
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from tests.compatibility.releases import RELEASES
from tests.support.spec_messages import CALM, GATEWAY, send_latencies
from tests.support.timelines import journal_of, rows_of

KINDS = ALL_KINDS - {RowKind.PERIODIC}


def unpack(name: str, folder: Path) -> Path:
    path = folder / f"{name}.helios"
    path.write_bytes(lzma.decompress((RELEASES / "0.11.0" / f"{name}.helios.xz").read_bytes()))
    return path


def store_summary(path: Path, event_type: str, summary: str) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        assert connection.execute("UPDATE event SET summary = ? WHERE type = ?", (summary, event_type)).rowcount
        connection.execute("INSERT INTO event_text (event_text) VALUES ('rebuild')")


def types_matching(timeline: Timeline, text: str) -> set[str]:
    return {row.type for row in rows_of(timeline, Query(KINDS, EventFilter(text=text)))}


@pytest.mark.parametrize(
    ("event_type", "new_words", "old_words"),
    [("state_change", "first seen", "by this time"), ("node_restarted", "of uptime", "before")],
)
def test_recording_of_0_11(event_type: str, new_words: str, old_words: str, tmp_path: Path) -> None:
    with opened(unpack("etcd", tmp_path)) as reader:
        timeline = read_timeline(reader)
        assert event_type in types_matching(timeline, new_words)
        assert event_type not in types_matching(timeline, old_words)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["demo", "etcd", "helios"])
def test_every_word_finds_its_row(name: str, tmp_path: Path) -> None:
    with opened(unpack(name, tmp_path)) as reader:
        timeline = read_timeline(reader)
        rows = rows_of(timeline, Query(KINDS))
        for word in {word for row in rows for word in tokens(row.text) if word.isalpha()}:
            found_keys = {row.key for row in rows_of(timeline, Query(KINDS, EventFilter(text=word)))}
            assert found_keys >= {row.key for row in rows if word in tokens(row.text)}, word


def test_incident_in_other_words(tmp_path: Path) -> None:
    path = unpack("etcd", tmp_path)
    store_summary(path, "incident", "n1 had an interruption")
    with opened(path) as reader:
        timeline = read_timeline(reader)
        assert "incident" in types_matching(timeline, "took over")
        assert not types_matching(timeline, "interruption")


def test_incidents_of_the_same_version_are_not_decoded(tmp_path: Path) -> None:
    with opened(unpack("demo", tmp_path)) as reader:
        assert reworded_events(reader, "0.11.0", 91) == []
        assert reworded_events(reader, "0.12.0", 91)


@pytest.mark.slow
def test_latency_spike_and_slow_link(tmp_path: Path) -> None:
    driver = send_latencies([*CALM, 103, *CALM])
    driver.phase(GATEWAY, Phase.LIVE, Cause.SLOW_LINK)
    path = tmp_path / "a.journal"
    with journal_of(driver.observations, path) as reader:
        store_summary(path, "latency_rise", "Latency of append_entries on node1 rose to 103 ms (usually 2.5 ms)")
        store_summary(path, "latency_rise_ended", "Latency of append_entries on node1 fell again")
        timeline = read_timeline(reader)
        assert "latency_rise" in types_matching(timeline, "latency spike")
        assert types_matching(timeline, "baseline") == {"latency_rise"}
        assert types_matching(timeline, "are delayed") == {"connection_slow"}
        for old_words in ("rose", "usually", "fell again", "arrive late"):
            assert not types_matching(timeline, old_words)
