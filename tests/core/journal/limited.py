"""A test journal with retention limits."""

import sqlite3
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.journal.retention import GIB, Retention, RetentionLimits
from helios_desktop.core.journal.writer import NewRun, Writer
from helios_desktop.core.model.observation import ClockChange, tick
from tests.core.journal.stream import START_NS, ObservationStream
from tests.support.journal_checks import observation_numbers

SEGMENT: Final = 100
PLENTY: Final = 100 * GIB


@dataclass
class JournalWithLimits:
    """A file with its writer, and a simulated clock and disk."""

    path: Path
    connection: sqlite3.Connection
    writer: Writer
    stream: ObservationStream
    now_ns: int = START_NS
    free: int = PLENTY
    asked: int = 0

    def write_segments(self, count: int, state_size: int = 200) -> None:
        """Write segments, each with a checkpoint at its end."""
        for _ in range(count):
            self.writer.write([*self.stream.frames(SEGMENT), self.stream.checkpoint(state_size)])
        self.now_ns = self.stream.now_ns

    def grow_old(self) -> None:
        """Pause for ten days, then record one more tick, in the same run."""
        self.stream.pause(10 * 86_400)
        self.writer.write([self.stream.tick()])
        self.now_ns = self.stream.now_ns

    def restart(self, at_ns: int) -> None:
        """Simulate a process restart by starting a new run at `at_ns`."""
        self.stream = ObservationStream(self.writer.last_event + 1, at_ns)
        self.writer.begin_run(at_ns, self.stream.next_event, "test", 1)

    def set_clock(self, by_ns: int) -> None:
        """Change the clock while the process is recording."""
        stream = self.stream
        ended_ns, stream.now_ns = stream.now_ns, stream.now_ns + by_ns
        self.writer.write([NewRun(ended_ns, stream.now_ns, stream.next_event), stream.checkpoint()])
        change = stream.tick()
        clock_tick = replace(change.observation, text=tick(0, ClockChange(by_ns)).text)
        self.writer.write([replace(change, observation=clock_tick)])

    def record_for(self, seconds: int) -> None:
        """Continue recording for the given number of seconds."""
        self.stream.pause(seconds)
        self.write_segments(1)

    def retention(self, limits: RetentionLimits) -> Retention:
        """Return a `Retention` that uses the simulated clock and disk."""
        return Retention(self.path, lambda: limits, self._free, lambda: self.now_ns)

    def retain(self, limits: RetentionLimits) -> int:
        """Run retention until nothing is left to delete. Return the number of steps."""
        return run(self.retention(limits), self.connection)

    def seqs(self) -> list[int]:
        """Return the sequence numbers of the remaining observations."""
        return observation_numbers(self.connection)

    def note(self, at_ns: int, until_ns: int | None = None, event: int | None = None) -> None:
        """Add a note."""
        with self.connection:
            self.connection.execute(
                "INSERT INTO note (at_ns, until_ns, event, text, written_ns) VALUES (?, ?, ?, 'n', 0)",
                (at_ns, until_ns, event),
            )

    def _free(self, folder: Path) -> int:
        assert folder == self.path.parent
        self.asked += 1
        return self.free


def run(retention: Retention, connection: sqlite3.Connection) -> int:
    steps = 1
    while retention.step(connection):
        steps += 1
        assert steps < 10_000
    return steps
