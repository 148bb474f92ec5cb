"""Store recordings in the NATS object store.

Each object holds one hour of one cluster's history, merged from all recorders.
"""

import asyncio
import hashlib
import logging
import random
import tempfile
import time
from base64 import urlsafe_b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from enum import Enum, auto
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final, NamedTuple

from nats.js.api import ObjectInfo, ObjectStoreConfig
from nats.js.errors import BadObjectMetaError, NotFoundError

from helios_desktop.core.journal.copying import time_slices
from helios_desktop.core.journal.files import NothingRecordedError, RecordingError, opened, reading
from helios_desktop.core.journal.gaps import MAX_PAUSE_NS
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.recordings.handover import group_handovers
from helios_desktop.core.recordings.saving import concatenate, save
from helios_desktop.core.system.threads import in_thread
from helios_desktop.service.recorder.nats.client import MALFORMED, NatsConnection
from helios_desktop.service.recorder.nats.storage import FAILURES
from helios_protocol.endpoints import RecordingResult
from helios_protocol.timestamps import NS, EpochNs
from helios_system.tasks import error_name

BUCKET: Final = "helios_recordings"
HOUR_NS: Final = 3600 * NS
RETENTION_S: Final = 90 * 86_400.0
_TRANSFER_S: Final = 60.0
_HOURS: Final = 24
"""Number of past hours to backfill if they are missing from NATS."""
_MAX_BYTES: Final = 256 * 1024 * 1024
_PERIOD_S: Final = 20.0
_SEAM_MARGIN_NS: Final = 3 * NS // 4
"""Distance of a handover from the end of a copy. The other recorder may have received its last message just later."""
_SLOT_NS: Final = 10 * NS
"""Length of the time slots in which recordings from different recorders are compared.

A reachable cluster sends data at least once per slot, so a slot without data means that the cluster was unreachable.
"""
_CORRUPTION_ERRORS: Final = (BadObjectMetaError, *MALFORMED)

_log = logging.getLogger(__name__)


class Upload(Enum):
    """The outcome of storing one hour of a journal."""

    NOT_NEEDED = auto()
    SENT = auto()  # another recorder may still overwrite it
    FAILED = auto()


class _RecordedSpan(NamedTuple):
    """A gapless time range [since_ns, until_ns) in the recording at `path`.

    `data_slots` contains the numbers of the time slots (each `_SLOT_NS` long) in which the cluster sent data.
    """

    path: Path
    since_ns: int
    until_ns: int
    data_slots: set[int]


class SharedRecordings:
    """Recording storage in NATS, with one object per cluster and hour.

    Start `run` as a background task to process queued uploads. In all methods, `cluster` is the cluster's name in NATS
    (see `shared_name`), and hours are counted from the epoch.
    """

    def __init__(self, connection: NatsConnection) -> None:
        self._nats = connection
        self._watched: dict[str, Path] = {}
        self._pending: set[tuple[int, str, Path]] = set()
        """Pending uploads, as (hour, cluster, journal) tuples.

        An hour stays queued until its upload has been read back, because another recorder may overwrite it.
        """

    @contextmanager
    def storing(self, cluster: str, journal: Path) -> Iterator[None]:
        """Queue each completed hour of the journal for upload while the context is active.

        The current, incomplete hour is queued on exit.

        Args:
            cluster: The cluster's name in NATS, such as "helios-prod".
            journal: This recorder's journal of the cluster.
        """
        self._watched[cluster] = journal
        try:
            yield
        finally:
            del self._watched[cluster]
            self._add(cluster, journal, 1)

    def add_last_day(self, cluster: str, journal: Path) -> None:
        """Queue the last day of a journal, so that `run` uploads the parts that NATS lacks.

        Args:
            cluster: The cluster's name in NATS, such as "helios-prod".
            journal: This recorder's journal of the cluster. Nothing happens if the file is missing.
        """
        if journal.exists():
            self._add(cluster, journal, _HOURS)

    def unstored_clusters(self) -> frozenset[str]:
        """Return the clusters whose current or previous hour is queued for upload."""
        previous_hour = time.time_ns() // HOUR_NS - 1
        return frozenset(cluster for hour, cluster, _journal in self._pending if hour >= previous_hour)

    def _add(self, cluster: str, journal: Path, past_hours: int) -> None:
        hour = time.time_ns() // HOUR_NS
        self._pending.update((hour - back, cluster, journal) for back in range(past_hours + 1))

    async def run(self) -> None:
        """Upload the queued hours of recorded data, newest first, until cancelled.

        Failed uploads are logged and retried.
        """
        current_hour = time.time_ns() // HOUR_NS
        while True:
            await asyncio.sleep(_PERIOD_S * random.SystemRandom().uniform(0.5, 1.5))
            previous_hour = current_hour
            current_hour = time.time_ns() // HOUR_NS
            for hour in range(max(previous_hour, current_hour - _HOURS), current_hour):
                self._pending.update((hour, *watched) for watched in self._watched.items())

            for hour, cluster, journal in sorted(self._pending, reverse=True):
                # The backlog after a restart can take hours to upload, and must not delay the hour that has just ended.
                if self._nats.error is not None or time.time_ns() // HOUR_NS != current_hour:
                    break
                started_s = time.monotonic()
                is_due = hour >= current_hour - _HOURS and (hour < current_hour or cluster not in self._watched)
                if not is_due or await self.store(cluster, journal, hour) is Upload.NOT_NEEDED:
                    self._pending.discard((hour, cluster, journal))
                await asyncio.sleep(4 * (time.monotonic() - started_s))  # leave most of the CPU time for the monitors

    async def store(self, cluster: str, journal: Path, hour: int) -> Upload:
        """Merge one hour of the journal into the recording in NATS. Failures are logged.

        Args:
            cluster: The cluster's name in NATS, such as "helios-prod".
            journal: This recorder's journal of the cluster.
            hour: The number of the hour since the epoch.
        """
        within = hour * HOUR_NS, (hour + 1) * HOUR_NS
        try:
            if not (own := await in_thread(partial(_spans, journal, *within))):
                return Upload.NOT_NEEDED
            with tempfile.TemporaryDirectory() as folder:
                stored = await self._download(cluster, hour, Path(folder), *within)
                kept = _without_missed_slots(stored, own)
                if all(_covers(kept, span.since_ns, span.until_ns) for span in own):
                    return Upload.NOT_NEEDED
                joined = Path(folder, "joined.helios")
                if not await in_thread(partial(_join, own, stored, joined)):
                    return Upload.NOT_NEEDED
                await self._upload(f"{cluster}/{_name_of(hour)}", await asyncio.to_thread(joined.read_bytes))
        except (*FAILURES, RecordingError) as error:
            _log.warning("NATS: %s/%s was not stored: %s", cluster, _name_of(hour), error_name(error))
            return Upload.FAILED
        return Upload.SENT

    async def find(
        self, cluster: str, journal: Path, since_ns: EpochNs, until_ns: EpochNs, target: Path
    ) -> RecordingResult:
        """Merge a time range from the journal and NATS into a new file. Uses only the journal if NATS is down.

        Args:
            cluster: The cluster's name in NATS, such as "helios-prod".
            journal: This recorder's journal of the cluster, which need not exist.
            since_ns: The start of the range.
            until_ns: The end of the range, exclusive.
            target: The file to create.

        Raises:
            OSError: The journal cannot be read, or the file cannot be written.
        """
        with tempfile.TemporaryDirectory() as folder:
            stored = []
            is_partial = False
            try:
                for hour in range(since_ns // HOUR_NS, (until_ns - 1) // HOUR_NS + 1):
                    stored += await self._download(cluster, hour, Path(folder), since_ns, until_ns)
            except FAILURES as error:
                _log.warning("NATS: the recordings of %s cannot be read: %s", cluster, error_name(error))
                is_partial = True
            try:
                own = await in_thread(partial(_spans, journal, since_ns, until_ns))
                return RecordingResult(await in_thread(partial(_join, own, stored, target)), is_partial)
            except RecordingError as error:
                raise OSError(str(error)) from None

    async def _upload(self, name: str, data: bytes) -> None:
        jetstream = self._nats.jetstream()
        try:
            bucket = await jetstream.object_store(BUCKET)
        except NotFoundError:
            config = ObjectStoreConfig(ttl=RETENTION_S, replicas=self._nats.nats_config.replicas)
            bucket = await jetstream.create_object_store(BUCKET, config)
        try:
            await bucket.put(name, data)
        except _CORRUPTION_ERRORS:
            # WORKAROUND(nats-py 2.17): `put` cannot replace an object with corrupt metadata.
            # Remove this when it can.
            subject = f"$O.{BUCKET}.M.{urlsafe_b64encode(name.encode()).decode()}"
            await jetstream.purge_stream(f"OBJ_{BUCKET}", subject=subject)
            await bucket.put(name, data)

    async def _download(
        self, cluster: str, hour: int, folder: Path, since_ns: int, until_ns: int
    ) -> list[_RecordedSpan]:
        """Download an hour's recording to `folder` and return its gapless time ranges, or [] if missing or corrupt."""
        name = _name_of(hour)
        # Version 0.2.0 had a bucket per cluster.
        for bucket, key in ((BUCKET, f"{cluster}/{name}"), (cluster, name)):
            with suppress(NotFoundError):
                store = await self._nats.jetstream().object_store(bucket)
                try:
                    async with asyncio.timeout(_TRANSFER_S):
                        info = await store.get_info(key)
                        while (data := await self._read_chunks(bucket, info)) is None:
                            # Another recorder may just have replaced the object, which deletes the old chunks.
                            if info == (info := await store.get_info(key)):
                                raise BadObjectMetaError
                    await in_thread(partial((folder / name).write_bytes, data))
                    return await in_thread(partial(_spans, folder / name, since_ns, until_ns))
                except (*_CORRUPTION_ERRORS, RecordingError) as error:
                    _log.error("NATS: the stored recording %s is damaged, and is ignored: %s", key, error_name(error))
        return []

    async def _read_chunks(self, bucket: str, info: ObjectInfo) -> bytearray | None:
        """Read an object's content. Return None if it is incomplete or too large.

        Avoids `ObjectStore.get`, which waits forever for missing chunks and follows links with no size limit.
        """
        data = bytearray()
        seq = 0
        subject = f"$O.{bucket}.C.{info.nuid}"
        with suppress(NotFoundError):
            while len(data) < (info.size or 0) <= _MAX_BYTES:
                chunk = await self._nats.jetstream().get_msg(f"OBJ_{bucket}", seq + 1, subject, next=True)
                data += chunk.data or b""
                seq = chunk.seq or 0
        return data if info.digest == f"SHA-256={urlsafe_b64encode(hashlib.sha256(data).digest()).decode()}" else None


async def is_complete(journal: Path, since_ns: EpochNs, until_ns: EpochNs) -> bool:
    """Return whether the journal file has cluster data throughout [since_ns, until_ns).

    The file is read in a thread; if it is unreadable, the result is False.
    """
    with suppress(RecordingError):
        spans = await in_thread(partial(_spans, journal, since_ns, until_ns))
        return _covers([span for span in spans if span.data_slots.issuperset(_whole_slots(span))], since_ns, until_ns)
    return False


def _covers(spans: Sequence[_RecordedSpan], since_ns: int, until_ns: int) -> bool:
    return any(span.since_ns - MAX_PAUSE_NS <= since_ns and until_ns <= span.until_ns + MAX_PAUSE_NS for span in spans)


def _spans(path: Path, since_ns: int, until_ns: int) -> list[_RecordedSpan]:
    """Return a file's gapless recorded periods within the time range, oldest first.

    A missing file yields an empty list. An unreadable file raises `RecordingError`.
    """
    if not path.exists():
        return []
    bounds = list[list[int]]()
    slots = set[int]()
    with opened(path) as reader, reading(path), reader.snapshot():
        chunks = sorted(reader.chunks_during(since_ns, until_ns), key=lambda chunk: chunk.first_ns)
        # A recorder that starts just after another has stopped leaves a short gap, which a third may be able to fill.
        groups = group_handovers(time_slices(reader, TimeWindow(since_ns, until_ns)))
        restarts_ns = {group[0].first_ns for group in groups if group[0].clock_change_ns is None}
        # Scan every line, not just the chunk headers: a suspended recorder leaves a gap inside a chunk.
        for line in (line for chunk in chunks for line in reader.lines(chunk)):
            if not since_ns <= (at_ns := line.received_ns) < until_ns:
                continue
            if not bounds or at_ns - bounds[-1][1] > MAX_PAUSE_NS or at_ns in restarts_ns:
                restarts_ns.discard(at_ns)
                bounds.append([at_ns, at_ns])
            bounds[-1][1] = max(bounds[-1][1], at_ns)
            if line.kind is Kind.FRAME or line.status == HTTPStatus.OK:
                slots.add(at_ns // _SLOT_NS)
    return [_RecordedSpan(path, first_ns, last_ns + 1, slots) for first_ns, last_ns in bounds]


def _without_missed_slots(spans: Sequence[_RecordedSpan], others: Sequence[_RecordedSpan]) -> list[_RecordedSpan]:
    """Return `spans` without the time slots in which only `others` have cluster data.

    A recorder keeps recording even when it cannot reach the cluster. Removing these empty slots lets another recorder's
    data replace them.
    """
    slots_with_data = {slot for other in others for slot in _whole_slots(other) if slot in other.data_slots}
    parts = []
    for span in spans:
        missed_slots = slots_with_data.intersection(_whole_slots(span)) - span.data_slots
        # Ignore isolated slots, which can differ by chance when the cluster itself fails or recovers.
        missed_slots &= _neighbours(missed_slots)
        # The connection was lost and restored in the adjacent slots.
        missed_slots |= {slot for slot in _neighbours(missed_slots) if {slot - 1, slot, slot + 1} <= slots_with_data}
        since_ns = span.since_ns
        for slot in _whole_slots(span):
            if slot in missed_slots:
                parts.append(span._replace(since_ns=since_ns, until_ns=slot * _SLOT_NS))
                since_ns = (slot + 1) * _SLOT_NS
        parts.append(span._replace(since_ns=since_ns))
    return [part for part in parts if part.since_ns < part.until_ns]


def _neighbours(slots: set[int]) -> set[int]:
    return {slot + step for slot in slots for step in (-1, 1)}


def _whole_slots(span: _RecordedSpan) -> range:
    return range(-(-span.since_ns // _SLOT_NS), span.until_ns // _SLOT_NS)


def _choose(spans: Sequence[_RecordedSpan]) -> list[_RecordedSpan]:
    """Select non-overlapping parts of `spans` that together cover the same time ranges.

    The selection switches between files as rarely as possible, because clients must then regenerate the events.
    """
    parts: list[_RecordedSpan] = []
    while spans:
        since_ns = min(span.since_ns for span in spans)
        if not parts:
            since_ns += NS  # the first observations of complete copies differ by up to a tick
        best = max((span for span in spans if span.since_ns <= since_ns), key=lambda span: span.until_ns)
        spans = [span for span in spans if span.until_ns > best.until_ns + NS]
        if any(max(span.since_ns, best.since_ns) < best.until_ns - MAX_PAUSE_NS for span in spans):
            best = best._replace(until_ns=best.until_ns - _SEAM_MARGIN_NS)

        is_continued = parts and parts[-1].path == best.path
        parts.append(best._replace(since_ns=parts.pop().since_ns) if is_continued else best)
        spans = [span._replace(since_ns=max(span.since_ns, best.until_ns)) for span in spans]
    return parts


def _join(own: Sequence[_RecordedSpan], stored: Sequence[_RecordedSpan], target: Path) -> bool:
    """Merge recorded periods from the local journal (`own`) and from NATS (`stored`) into the new file `target`.

    If the data from NATS is corrupt, only the local data is used. Returns False if there is no data to write.
    """
    created_ns = time.time_ns()
    paths = list[Path]()
    try:
        with tempfile.TemporaryDirectory() as folder:
            for part in _choose([*_without_missed_slots(own, stored), *_without_missed_slots(stored, own)]):
                with suppress(NothingRecordedError):
                    path = Path(folder, f"{len(paths)}.helios")
                    save(part.path, path, created_ns, since_ns=part.since_ns, until_ns=part.until_ns)
                    paths.append(path)
            if paths:
                concatenate(paths, target, created_ns, is_ordered=True)
    except RecordingError as error:
        if not stored:
            raise
        _log.error("NATS: a stored recording cannot be joined, and is ignored: %s", error_name(error))
        return _join(own, (), target)
    return bool(paths)


def _name_of(hour: int) -> str:
    return f"{datetime.fromtimestamp(hour * 3600, UTC):%Y-%m-%dT%H}.helios"
