"""Fetches what a gateway has recorded of a cluster, hour by hour, newest first.

`fetch_history` completes a journal: when a gateway passes on its observations, the journal has a gap up to its
checkpoint (`NewRun`). Each part is inserted at the end of this gap. What is left of it is fetched after the next
connect.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import NOT_FETCHED, RecordingGap
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.recordings.saving import insert
from helios_desktop.core.sources.failures import CallError
from helios_desktop.core.sources.source import MAX_RECORDING_NS, Download
from helios_desktop.core.system.threads import in_thread

_ATTEMPTS: Final = 5
_log = logging.getLogger(__name__)


async def fetch_history(journal: Path, download: Download, inserted: Callable[[], None]) -> None:
    """Fetch what the journal lacks, while this process records it. `inserted` is called after each part.

    Raises `CallError`, `RecordingError`, and `sqlite3.Error` or OSError if the journal cannot be written.
    """
    with TemporaryDirectory(prefix="helios-") as folder:
        while (gap := await in_thread(partial(_newest_gap, journal))) is not None:
            newer = None
            async for part in fetch_parts(download, gap.since_ns, gap.until_ns, Path(folder)):
                newer = await in_thread(partial(insert, part, journal, gap.since_ns, newer))
                part.unlink()
                inserted()
            await in_thread(partial(_close_gap, journal, gap))
            inserted()


def _newest_gap(journal: Path) -> RecordingGap | None:
    with JournalReader(journal) as reader:
        gaps = [gap for gap in reader.gaps() if gap.reason == NOT_FETCHED]
        return max(gaps, key=lambda gap: gap.until_ns, default=None)


def _close_gap(journal: Path, gap: RecordingGap) -> None:
    with closing(open_journal(journal)) as connection, connection:
        connection.execute("DELETE FROM gap WHERE since_ns = ? AND reason = ?", (gap.since_ns, gap.reason))


async def fetch_parts(download: Download, since_ns: int, until_ns: int, folder: Path) -> AsyncIterator[Path]:
    """Yield one recording per hour with data in [since_ns, until_ns).

    Raises `CallError`, and OSError if a part cannot be written.

    The hours begin at full hours, and what is in `folder` already is not fetched again. So a later call with the same
    folder continues an interrupted one.
    """
    end_ns = until_ns
    while end_ns > since_ns:
        start_ns = max(since_ns, (end_ns - 1) // MAX_RECORDING_NS * MAX_RECORDING_NS)
        path = folder / f"{start_ns}-{end_ns}{RECORDING_SUFFIX}"
        if path.exists() or await _download(download, start_ns, end_ns, path):
            yield path
        end_ns = start_ns


async def _download(download: Download, start_ns: int, end_ns: int, path: Path) -> bool:
    unfinished = path.with_suffix(".part")
    try:
        for attempt in range(1, _ATTEMPTS + 1):
            try:
                has_data = await download(start_ns, end_ns, unfinished)
                break
            except CallError as error:
                # The gateway creates one part at a time.
                if attempt == _ATTEMPTS or error.failure.cause not in {Cause.SERVER_ERROR, Cause.UNREACHABLE}:
                    raise
                _log.info("a part of the recording is fetched again: %s", error)
                await asyncio.sleep(max(1.0, error.failure.retry_after_s))
        if has_data:
            unfinished.replace(path)
        return has_data
    finally:
        unfinished.unlink(missing_ok=True)
