"""Spawn recorder processes for tests to kill. Each line on standard input is a journal path.

For each path, a new process opens the journal and records until killed, at about a busy monitor's rate, with bursts.
Progress is reported on standard output, so that the test knows what the file must contain:

    pid NUMBER                   the process started
    opened HOW                   the journal was opened
    put COUNT                    the recorder has received COUNT observations; at most one line per 5 ms
    written COUNT                the recorder reports COUNT observations on disk
    ended                        the process ended

All modules are imported up front, so that each process starts within milliseconds.
"""

import asyncio
import os
import sys
import time
from pathlib import Path
from random import Random

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.writer_thread import RunInfo
from tests.core.journal.stream import FOLD, ObservationStream


def say(*fields: object) -> None:
    """Write one line, short enough for the pipe write to be atomic."""
    os.write(sys.stdout.fileno(), (" ".join(map(str, fields)) + "\n").encode())


async def record(path: Path, rng: Random) -> None:
    """Record until the process is killed."""
    appender = JournalAppender(path, RunInfo(time.time_ns(), "victim", FOLD))
    say("opened", (await appender.open()).name)
    stream = ObservationStream(appender.first_event, appender.started_ns)
    written_count = appender.status.last_event
    first = appender.first_event
    while True:
        # Each observation reports one event, so that both counts are equal.
        for _ in range(2_000 if rng.random() < 0.01 else 10):
            appender.record(stream.frame())
            if appender.wants_checkpoint:
                appender.put_checkpoint(stream.checkpoint())
        say("put", len(stream.seen))
        if appender.status.last_event != written_count:
            written_count = appender.status.last_event
            say("written", written_count - first + 1)
        await asyncio.sleep(0.005)


def main() -> None:
    """Start one process per line."""
    rng = Random(1)
    for line in sys.stdin:
        seed = rng.random()
        pid = os.fork()
        if not pid:
            asyncio.run(record(Path(line.strip()), Random(seed)))
        say("pid", pid)
        os.waitpid(pid, 0)
        say("ended")


if __name__ == "__main__":
    main()
