"""After `kill -9` at any moment, the journal is readable and at most one second of data is lost."""

import json
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Final

import pytest

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.reader import JournalReader
from tests.core.journal.recording import a_run, recording
from tests.core.journal.victim_processes import victims
from tests.support.examples import IS_FUZZING
from tests.support.journal_checks import check_journal_integrity
from tests.support.systems import posix_processes
from tests.support.waiting import until

KILLS: Final = 200 if IS_FUZZING else 20
LONG_EVERY: Final = 20
"""Every Nth process runs long enough to verify that data older than one second survives."""
CHECK_EVERY: Final = 20


@pytest.mark.slow
@pytest.mark.fuzz
@posix_processes
def test_killed_recorder_loses_at_most_the_last_second(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    rng = Random(5)
    seqs = 0
    with victims() as launcher:
        for number in range(1, KILLS + 1):
            is_long = number % LONG_EVERY == 0
            least, most = launcher.live(path, rng.randrange(250, 300) if is_long else rng.randrange(30))
            assert least or not is_long
            count = written_by_last(path, seqs)
            assert least <= count <= most, f"kill {number}"
            seqs += count
            if number % CHECK_EVERY == 0:
                with closing(open_journal(path)) as connection:
                    check_journal_integrity(connection)
    with JournalReader(path) as reader:
        assert len(reader.runs()) == KILLS
        assert reader.extent().observations == reader.extent().events == seqs > KILLS


async def test_writer_waits_at_most_a_quarter_of_a_second(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A busy machine can delay any write, so this checks the waits that the writer asks for."""
    waits_s = list[float]()
    async with recording(JournalAppender(tmp_path / "a.journal", a_run())) as live:
        monkeypatch.setattr(live.appender._writer_thread._stop_requested, "wait", waits_s.append)
        live.record(*live.stream.frames(5))
        await until(lambda: live.appender.status.last_event == live.stream.next_event - 1)
    assert max(waits_s) <= 0.25


def written_by_last(path: Path, before: int) -> int:
    """Return how many observations the last process wrote after the first `before`, and check their order."""
    with JournalReader(path) as reader:
        first_event = reader.runs()[-1].first_event
        rows = [(seq, json.loads(item.text)["data"]["latency_ms"]) for seq, item in reader.observations(before)]
        stored_rows = reader.rows(range(first_event, reader.end_event()))
        events = [(number, stored_rows[number].seq) for number in sorted(stored_rows)]
    assert rows == [(before + 1 + number, number) for number in range(len(rows))]
    assert events == [(first_event + number, before + 1 + number) for number in range(len(rows))]
    return len(rows)
