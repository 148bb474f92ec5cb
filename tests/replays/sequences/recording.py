"""Recorded fault sequences: `etcd-NAME`, `go-NAME` (Go server, commit 8187d96) and `plain-NAME` (PySyncObj).

The PySyncObj nodes (0.3.17) sent only Helios protocol messages. They had a heartbeat of 200 ms and an election timeout
of 3 to 5 s. Their ground truth comes from a client that wrote twice per second or, in an idle cluster, checked for a
majority.

`sidecar-NAME` is hashicorp/raft in Nomad 1.11.3, with a `NodeGateway` sidecar process for each node. While a node is
down, its gateway sends `error` in place of each status. `gateway_refused` covers any gateway-only fault.

The Go nodes had one write per second (ten in `go-snapshot-under-load`), a heartbeat of 200 ms and an election
timeout of 1.5 s. Their ground truth comes from their logs, with times relative to the start of the run.
"""

import lzma
from pathlib import Path
from typing import Final

import msgspec

from helios_desktop.core.model.observation import Observation
from tests.replays.judging.statements import History
from tests.replays.lab.replay import replay_with_history
from tests.replays.sequences.judge import Judgment, false_seconds, judge
from tests.replays.sequences.plan import SequenceTruth
from tests.support.files import FIXTURES

RECORDINGS: Final = FIXTURES / "sequences"


class Recording(msgspec.Struct, frozen=True):
    """A recorded fault sequence. Times in `truth` are relative to `zero_ns`."""

    truth: SequenceTruth
    zero_ns: int
    observations: list[Observation]

    def history(self) -> History:
        """Replay the recording with the current rules and return the history."""
        return self.judged()[0]

    def judged(self) -> tuple[History, list[Judgment]]:
        """Return the history and the oracle's results, including the per-second checks."""
        rows, history = replay_with_history(self.observations, self.zero_ns)
        is_etcd = any(observation.source.endswith("/maintenance/status") for observation in self.observations)
        return history, [*judge(self.truth, history, may_guess=is_etcd), *false_seconds(self.truth, rows)]

    def write(self, path: Path) -> None:
        """Save the recording as a compressed file."""
        path.write_bytes(lzma.compress(msgspec.json.encode(self), preset=6 | lzma.PRESET_EXTREME))


def read_recording(path: Path) -> Recording:
    return msgspec.json.decode(lzma.decompress(path.read_bytes()), type=Recording)
