"""Recordings of sequences: `etcd-SEED`, and `go-NAME` of three nodes of the Go server (commit 8187d96).

The Go nodes had one write per second, a heartbeat of 200 ms and an election timeout of 1.5 s. Their truth is from
their logs, and their times count from the start of the run.
"""

import lzma
from pathlib import Path
from typing import Final

import msgspec

from helios_desktop.core.model.observation import Observation
from tests.tools.lab.history import History
from tests.tools.lab.replay import replay_with_history
from tests.tools.sequences.plan import SequenceTruth

RECORDINGS: Final = Path(__file__).parent / "recordings"


class Recording(msgspec.Struct, frozen=True):
    """The times of `truth` count from `zero_ns`."""

    truth: SequenceTruth
    zero_ns: int
    observations: list[Observation]

    def history(self) -> History:
        """Return what the present rules make of it."""
        return replay_with_history(self.observations, self.zero_ns)[1]

    def write(self, path: Path) -> None:
        """Write a compressed file."""
        path.write_bytes(lzma.compress(msgspec.json.encode(self), preset=6 | lzma.PRESET_EXTREME))


def read_recording(path: Path) -> Recording:
    return msgspec.json.decode(lzma.decompress(path.read_bytes()), type=Recording)
