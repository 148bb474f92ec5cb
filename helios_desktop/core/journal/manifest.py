"""The manifest of a recording: its cluster, its time range, how much it contains, and what is missing."""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from itertools import accumulate, pairwise
from operator import attrgetter
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.journal.reader import JournalReader, RunRow
from helios_desktop.core.journal.schema import CLOCK_DIFFERS, OWNER, PLACES, VERSION
from helios_desktop.core.journal.writer import RecordingGap
from helios_desktop.core.model.observation import Int64
from helios_protocol.timestamps import NS, EpochNs

MANIFEST: Final = "manifest"
"""This is the manifest's key in `meta`. A journal has no manifest, because it grows."""

BETWEEN_RUNS: Final = "not recording"
"""This is the reason of a gap between two runs. Programs read it, so it never changes."""

DELETED: Final = "let go"
"""This is the reason of a gap that retention left within a run. Programs read it, so it never changes."""


class MissingSpan(Struct, frozen=True):
    """A period that is partly or completely missing from a recording.

    Attributes:
        reason: `BETWEEN_RUNS`, `DELETED`, or the reason of a `RecordingGap`. Show `reason_text` to the user.
        lost: The minimum number of missing observations; 0 if unknown.
    """

    since_ns: Int64
    until_ns: Int64
    reason: str
    lost: int = 0

    @property
    def reason_text(self) -> str:
        """The reason in words for the user."""
        texts = {BETWEEN_RUNS: "the cluster was not being monitored", DELETED: "deleted by retention"}
        return texts.get(self.reason, self.reason)


class Manifest(Struct, frozen=True):
    """Facts about a recording or a journal at one point in time.

    Attributes:
        format: The version of the tables.
        cluster: The name of the cluster; "" if unknown.
        environment: The name of the environment; "" if unknown.
        sources: The addresses of the gateways, without secrets.
        observers: The names of the gateways that reported something.
        first_ns: When the first observation was received, as `EpochNs`; None if there are no observations.
        last_ns: When the last observation was received, as `EpochNs`; None if there are no observations.
        observations: The number of observations.
        events: The number of events, including periodic messages.
        gaps: The missing periods, oldest first.
        notes: The number of notes.
        program: The version that wrote the file; for a journal, the version of the last run.
        created_ns: When the file was saved; for a journal, when its first run began.
    """

    format: int
    cluster: str
    environment: str
    sources: tuple[str, ...]
    observers: tuple[str, ...]
    first_ns: Int64 | None
    last_ns: Int64 | None
    observations: int
    events: int
    gaps: tuple[MissingSpan, ...]
    notes: int
    program: str
    created_ns: Int64


def read_manifest(reader: JournalReader) -> Manifest:
    """Return the stored manifest of a recording with the current number of notes, or the current facts about a journal.

    Raises `sqlite3.Error`.
    """
    try:
        stored = msgspec.json.decode(reader.meta().get(MANIFEST, ""), type=Manifest)
    except msgspec.MsgspecError:  # it has none, or that of a later version
        return compute_manifest(reader)
    return replace(stored, notes=len(reader.notes()))


def compute_manifest(reader: JournalReader) -> Manifest:
    """Read a journal's or recording's current summary, such as its cluster, time range, counts and gaps."""
    meta = reader.meta()
    runs = reader.runs()
    extent = reader.extent()
    return Manifest(
        format=VERSION,
        cluster=meta.get("cluster", ""),
        environment=meta.get("environment", ""),
        sources=tuple(meta.get("sources", "").split()),
        observers=tuple(sorted(reader.observers())),
        first_ns=extent.first_ns,
        last_ns=extent.last_ns,
        observations=extent.observations,
        events=extent.events,
        gaps=missing_spans(reader, runs),
        notes=len(reader.notes()),
        program=runs[-1].program if runs else "",
        created_ns=runs[0].started_ns if runs else 0,
    )


def cluster_meta(meta: Mapping[str, str]) -> dict[str, str]:
    """Return the metadata that describes the cluster, and so can be copied to another file.

    Args:
        meta: The result of `JournalReader.meta`.

    Returns:
        All entries, such as "cluster", "environment" and "sources", except "manifest", "owner" and "places".
    """
    return {key: value for key, value in meta.items() if key not in {MANIFEST, OWNER, PLACES, CLOCK_DIFFERS}}


def encode_manifest(manifest: Manifest) -> str:
    """Return the text to store under the key `MANIFEST` in the table `meta`."""
    return msgspec.json.encode(manifest).decode()


class GapCoverage:
    """Finds out whether a period is within one of many gaps, without checking each of them."""

    def __init__(self, gaps: Sequence[RecordingGap]) -> None:
        ordered = sorted(gaps, key=attrgetter("since_ns"))
        self._starts_ns = [gap.since_ns for gap in ordered]
        self._latest_ends_ns = list(accumulate((gap.until_ns for gap in ordered), max))

    def covers(self, since_ns: EpochNs, until_ns: EpochNs) -> bool:
        """Return whether a single gap contains the whole period [since_ns, until_ns]."""
        begun = bisect_right(self._starts_ns, since_ns)
        return begun > 0 and until_ns <= self._latest_ends_ns[begun - 1]


def missing_spans(reader: JournalReader, runs: Sequence[RunRow]) -> tuple[MissingSpan, ...]:
    """Return the periods of which nothing, or not everything, is in the file, oldest first.

    Args:
        reader: The journal or recording.
        runs: All runs, as `reader.runs()` returns them.
    """
    gaps = reader.gaps()
    spans = [MissingSpan(gap.since_ns, gap.until_ns, gap.reason, gap.lost) for gap in gaps]
    coverage = GapCoverage(gaps)
    with reader.snapshot():
        for before, after in pairwise(reader.chunks()):
            at = bisect_right(runs, before.last_seq, key=attrgetter("first_seq"))
            if at == len(runs) or runs[at].first_seq > after.first_seq:
                if before.last_seq + 1 < after.first_seq:  # retention deletes everything between two checkpoints
                    spans.append(MissingSpan(before.last_ns, after.first_ns, DELETED))
                continue
            run = runs[at]
            # If the clock was set, no time is missing. If the previous run was killed, a gap already covers this time.
            is_covered = coverage.covers(before.last_ns, max(before.last_ns, run.started_ns))
            # One gateway can take over from another that ran at the same time. Both have a tick per second.
            is_seamless = run.started_ns <= before.last_ns and after.first_ns - before.last_ns <= NS
            if run.clock_change_ns is None and after.first_ns > before.last_ns and not (is_covered or is_seamless):
                spans.append(MissingSpan(before.last_ns, after.first_ns, BETWEEN_RUNS))
    return tuple(sorted(spans, key=lambda span: span.since_ns))
