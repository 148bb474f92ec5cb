"""A recording that is damaged, or that an older version made, becomes a whole new one."""

import random
import sqlite3
import zlib
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.journal.files import CancelledError, RecordingError, open_reader
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.recorder import add_note
from helios_desktop.core.recordings.saving import needs_rebuild, rebuild, save
from tests.core.journal.checks import PAGE, check_whole, damage_page_of
from tests.core.journal.life import CREATOR, NS, kept_in, life, record
from tests.examples import examples

FIRST_LIFE: Final = list(life(1, 400))
SECOND_LIFE: Final = list(life(2, 300, FIRST_LIFE[-1].received_ns + 30 * NS))


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("whole")
    record(folder / "prod.journal", FIRST_LIFE, SECOND_LIFE)
    save(folder / "prod.journal", folder / "prod.helios", CREATOR)
    numbers = sorted(kept_in(folder / "prod.helios").events)
    add_note(folder / "prod.helios", Note(1, FIRST_LIFE[0].received_ns, None, numbers[0], "first", 0))
    return folder / "prod.helios"


@pytest.mark.slow
def test_rebuilt_recording_has_the_same_events(whole: Path, tmp_path: Path) -> None:
    rebuilt = rebuild(whole, tmp_path / "new.helios", CREATOR)
    assert rebuilt.lost == 0
    assert kept_in(tmp_path / "new.helios") == kept_in(whole)
    with JournalReader(whole) as source, JournalReader(tmp_path / "new.helios") as reader:
        assert reader.runs() == source.runs()
        assert reader.notes() == source.notes()
    assert rebuilt.manifest.cluster == "Prod"


@pytest.mark.slow
def test_recording_of_an_older_fold_version_is_detected_and_rebuilt(whole: Path, tmp_path: Path) -> None:
    older, target = tmp_path / "older.helios", tmp_path / "new.helios"
    older.write_bytes(whole.read_bytes())
    with closing(sqlite3.connect(older)) as connection, connection:
        connection.execute("UPDATE run SET fold = ?", (FOLD_VERSION - 1,))
        connection.execute("UPDATE checkpoint SET fold = ?, state = x'00'", (FOLD_VERSION - 1,))
        connection.execute("DELETE FROM event")
    with JournalReader(older) as reader:
        assert needs_rebuild(reader)
    rebuild(older, target, CREATOR)
    with JournalReader(target) as reader:
        assert not needs_rebuild(reader)
    assert kept_in(target) == kept_in(whole)


@pytest.mark.slow
@given(st.lists(st.integers(1, 10_000), min_size=1, max_size=3))
@examples(4)
def test_recovery_keeps_readable_observations_and_reports_the_missing_ones(
    whole: Path, tmp_path_factory: pytest.TempPathFactory, places: list[int]
) -> None:
    folder = tmp_path_factory.mktemp("damaged")
    content = bytearray(whole.read_bytes())
    with JournalReader(whole) as reader:
        ((root,),) = reader.select("SELECT rootpage FROM sqlite_schema WHERE name = 'chunk'")
    # Without the first page or this root, nothing can be found.
    pages = [page for page in range(2, len(content) // PAGE + 1) if page != root]
    for place in places:
        at = (pages[place % len(pages)] - 1) * PAGE
        content[at : at + PAGE] = random.Random(at).randbytes(PAGE)
    damaged, target = folder / "damaged.helios", folder / "new.helios"
    damaged.write_bytes(content)
    rebuilt = rebuild(damaged, target, CREATOR)
    assert damaged.read_bytes() == content
    before, after = kept_in(whole).observations, kept_in(target).observations
    assert len(after) + rebuilt.lost == len(before)
    assert rebuilt.manifest.observations == len(after)
    rest = iter(before)
    assert all(any(one == known for known in rest) for one in after)
    assert sum(gap.lost for gap in rebuilt.manifest.gaps) == rebuilt.lost
    with closing(sqlite3.connect(target)) as connection:
        check_whole(connection)
    assert sorted(path.name for path in folder.iterdir()) == ["damaged.helios", "new.helios"]


@pytest.mark.slow
def test_recovery_of_a_journal_counts_missing_observations_by_their_numbers(whole: Path, tmp_path: Path) -> None:
    journal, target = tmp_path / "prod.journal", tmp_path / "new.helios"
    record(journal, FIRST_LIFE, SECOND_LIFE)
    damage_page_of(journal, "chunk", is_root=False)
    rebuilt = rebuild(journal, target, CREATOR)
    before, after = kept_in(whole).observations, kept_in(target).observations
    assert rebuilt.lost == len(before) - len(after) > 0
    assert [gap.lost for gap in rebuilt.manifest.gaps if gap.reason == "damaged"] == [rebuilt.lost]


@pytest.mark.slow
@pytest.mark.parametrize("line", [b'[1,"a",1,"frame","\xff","",0]', b'[1,"a",1,99]'])
def test_recovery_skips_only_the_broken_row(whole: Path, tmp_path: Path, line: bytes) -> None:
    damaged, target = tmp_path / "damaged.helios", tmp_path / "new.helios"
    damaged.write_bytes(whole.read_bytes())
    with closing(sqlite3.connect(damaged)) as connection, connection:
        first_seq, packed = connection.execute(
            "SELECT first_seq, observations FROM chunk WHERE first_seq <= 200 ORDER BY first_seq DESC LIMIT 1"
        ).fetchone()
        lines = zlib.decompress(packed).split(b"\n")
        lines[200 - first_seq] = line
        changed = zlib.compress(b"\n".join(lines))
        connection.execute("UPDATE chunk SET observations = ? WHERE first_seq = ?", (changed, first_seq))
    assert rebuild(damaged, target, CREATOR).lost == 1
    before = kept_in(whole).observations
    assert kept_in(target).observations == before[:199] + before[200:]


@pytest.mark.slow
def test_truncated_recording_is_refused_and_can_be_recovered(whole: Path, tmp_path: Path) -> None:
    damaged = tmp_path / "damaged.helios"
    damaged.write_bytes(whole.read_bytes()[: whole.stat().st_size // 2])
    with pytest.raises(RecordingError) as raised:
        open_reader(damaged)
    assert raised.value.is_damaged
    with pytest.raises(RecordingError, match="is damaged"):
        save(damaged, tmp_path / "copy.helios", CREATOR)
    rebuilt = rebuild(damaged, tmp_path / "new.helios", CREATOR)
    assert rebuilt.manifest.observations > 0
    with open_reader(tmp_path / "new.helios") as reader:
        assert reader.extent().observations == rebuilt.manifest.observations


def test_file_that_is_not_a_recording_is_refused(tmp_path: Path) -> None:
    letter = tmp_path / "letter.helios"
    letter.write_text("Dear reader, this is not a database.")
    with pytest.raises(RecordingError, match="not a Helios Desktop recording"):
        rebuild(letter, tmp_path / "new.helios", CREATOR)
    with pytest.raises(RecordingError, match="is the source recording"):
        rebuild(letter, letter, CREATOR)
    assert [path.name for path in tmp_path.iterdir()] == ["letter.helios"]


@pytest.mark.slow
def test_error_if_nothing_can_be_read(whole: Path, tmp_path: Path) -> None:
    damaged = tmp_path / "damaged.helios"
    damaged.write_bytes(whole.read_bytes()[:PAGE])
    with pytest.raises(RecordingError, match=r"no observation in it can be read"):
        rebuild(damaged, tmp_path / "new.helios", CREATOR)
    assert [path.name for path in tmp_path.iterdir()] == ["damaged.helios"]


@pytest.mark.slow
@pytest.mark.parametrize("is_damaged", [False, True])
def test_rebuild_reports_progress_and_can_be_cancelled(whole: Path, tmp_path: Path, is_damaged: bool) -> None:
    source, steps = tmp_path / "source.helios", list[float]()
    content = bytearray(whole.read_bytes())
    if is_damaged:
        content = content[: -3 * PAGE]
    source.write_bytes(content)
    rebuild(source, tmp_path / "new.helios", CREATOR, progress=steps.append)
    assert steps
    assert steps == sorted(steps)
    assert steps[-1] == 1.0
    (tmp_path / "new.helios").unlink()
    with pytest.raises(CancelledError):
        rebuild(source, tmp_path / "new.helios", CREATOR, is_cancelled=lambda: True)
    assert [path.name for path in tmp_path.iterdir()] == ["source.helios"]
