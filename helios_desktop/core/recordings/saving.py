"""Saves, trims, merges and rebuilds recordings. Each call can take a long time, so run it in a thread.

A new recording gets its name only when it is complete. After an error, nothing is left of it.

`rebuild` derives the events again, of a recording that is damaged or that an older version made.
"""

import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from itertools import groupby
from pathlib import Path
from types import ModuleType
from typing import Final

from msgspec import Struct
from msgspec.structs import fields
from msgspec.structs import replace as replace_fields

from helios_desktop.core.cluster import state
from helios_desktop.core.cluster.checkpoint import FOLD_VERSION, restore, store
from helios_desktop.core.cluster.series import SamplesError, longest_samples, split_samples
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.anonymise import Anonymiser, HostFinder
from helios_desktop.core.journal.block import inflated
from helios_desktop.core.journal.copying import (
    CopyPart,
    TimeSlice,
    Within,
    copy_gaps,
    copy_notes,
    copy_part,
    find_observation,
    gaps_within,
    insert_part,
    notes_within,
    slice_before,
    slice_from,
    stretches,
)
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.errors import FAILURES, AlteredSchemaError, is_damage
from helios_desktop.core.journal.notes import put
from helios_desktop.core.journal.reader import CheckpointRow, JournalReader
from helios_desktop.core.journal.recording import (
    ANONYMISED,
    Manifest,
    NewFile,
    NothingRecordedError,
    Progress,
    RecordingError,
    cluster_meta,
    new_recording,
    nothing_readable,
    open_reader,
    opened,
    reading,
    unwritable,
)
from helios_desktop.core.journal.recovery import copy_readable
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model import event, messages, observation, topics
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.recordings.reprocess import (
    UNCHANGED,
    Rewriting,
    Step,
    beginning_of,
    start_checkpoints,
    write_again,
)
from helios_desktop.core.sources.helios import codec, subscription
from helios_desktop.core.system.files import beside, remove

_PROTOCOL_MODULES: Final = (event, observation, codec, messages, topics, subscription, state)
_REWRITE_STEP: Final = 1_000
_COPY_STEPS: Final = 1_000


def build_anonymiser(reader: JournalReader, slices: Sequence[TimeSlice], step: Step) -> Anonymiser:
    """Find the hosts and addresses in everything that is saved. `step` is called with the number of observations."""
    finder = HostFinder(protocol_words())
    for text in (*cluster_meta(reader.meta()).values(), *(gap.reason for gap in reader.gaps())):
        finder.scan(text)
    for note in reader.notes():
        finder.scan(note.text)
    names: set[str] = set()
    for time_slice in slices:
        if time_slice.is_begun:
            finder.scan(_state_json(beginning_of(reader, time_slice, step).state))
        for count, (_seq, seen) in enumerate(reader.observations(time_slice.first_seq - 1, time_slice.last_seq), 1):
            finder.scan(seen.text)
            if seen.observer not in names or seen.source not in names:
                names.update((seen.observer, seen.source))
                finder.scan(seen.observer)
                finder.scan(seen.source)
            if count % _REWRITE_STEP == 0:
                step(_REWRITE_STEP)
    return finder.anonymiser()


def anonymising(anonymiser: Anonymiser) -> Rewriting:
    """Return functions that replace the names in a text, and in the state at the start of a slice."""

    def in_state(known: ClusterState) -> ClusterState:
        return restore(zlib.compress(anonymiser.rewrite(_state_json(known)).encode()))

    return Rewriting(anonymiser.rewrite, in_state)


def protocol_words() -> set[str]:
    """Return the words of the protocol, which are never taken for a host name."""
    words = set(EVENT_TYPES)
    for module in _PROTOCOL_MODULES:
        words |= _module_words(module)
    return words


def _module_words(module: ModuleType) -> set[str]:
    words: set[str] = set()
    for known in vars(module).values():
        if isinstance(known, type) and issubclass(known, Struct):
            words.update(name for field in fields(known) for name in (field.name, field.encode_name))
        elif isinstance(known, type) and issubclass(known, StrEnum):
            words.update(known)
    return words


def _state_json(known: ClusterState) -> str:
    return zlib.decompress(store(known)).decode()


@dataclass(frozen=True)
class Maker:
    """The program version and the current time, for the manifest of a new recording."""

    program: str
    now_ns: int


def save(
    source: Path,
    target: Path,
    maker: Maker,
    *,
    since_ns: int | None = None,
    until_ns: int | None = None,
    is_anonymised: bool = False,
    progress: Callable[[float], None] = lambda _done: None,
    is_cancelled: Callable[[], bool] = lambda: False,
) -> Manifest:
    """Save what was received in [since_ns, until_ns) of a recording, or of a journal that may be written meanwhile.

    progress: called with 0 to 1 in the same thread, as is `is_cancelled`, many times per second
    Raises `RecordingError` with a sentence for the user, and `CancelledError`.
    """
    within = Within(since_ns, until_ns)
    with ExitStack() as stack:
        reader = stack.enter_context(_reading(source, target))
        slices = stretches(reader, within)
        if not slices:
            raise NothingRecordedError(_empty(source, has_bounds=since_ns is not None or until_ns is not None))
        work = Progress(_size(slices), progress, is_cancelled)
        if is_anonymised:
            anonymiser = build_anonymiser(reader, slices, work.advance)
            new = stack.enter_context(new_recording(target))
            writer = Writer(new.connection)
            write_again(writer, reader, slices, within, anonymising(anonymiser), work.advance)
            about = {key: anonymiser.rewrite(value) for key, value in cluster_meta(reader.meta()).items()}
            writer.describe({**about, ANONYMISED: "1"})
        else:
            parts = [copy_part_of(reader, one, work.advance) for one in slices]
            new = stack.enter_context(new_recording(target))
            _copy(new, reader, parts, work)
            _copy_remarks(new, reader, parts, within)
            Writer(new.connection).describe(cluster_meta(reader.meta()))
        return _finished(new, maker, work)


def merge(
    sources: Sequence[Path],
    target: Path,
    maker: Maker,
    *,
    is_one_cluster: bool = False,
    progress: Callable[[float], None] = lambda _done: None,
    is_cancelled: Callable[[], bool] = lambda: False,
) -> Manifest:
    """Merge recordings of one cluster. Raises the same errors as `save`.

    Where they overlap, only one is used: that of the recorder that started first.

    is_one_cluster: the recordings belong together although their clusters have different names
    """
    with ExitStack() as stack:
        readers = {source: stack.enter_context(_reading(source, target)) for source in dict.fromkeys(sources)}
        about = merged_meta(list(readers.values()), is_one_cluster=is_one_cluster)
        slices = [one for reader in readers.values() for one in all_slices(reader)]
        work = Progress(_size(slices), progress, is_cancelled)
        parts = merge_parts(list(readers.values()), slices, work.advance)
        if not parts:
            raise RecordingError("Nothing to merge: these recordings are empty. Choose others.")
        new = stack.enter_context(new_recording(target))
        for path, of_path in groupby(parts, key=lambda part: part.time_slice.path):
            _copy(new, readers[path], list(of_path), work)
        for reader in readers.values():
            _copy_remarks(new, reader, [part for part in parts if part.time_slice.path == reader.path], Within())
        Writer(new.connection).describe(about)
        return _finished(new, maker, work)


RunKey = tuple[int, str]
"""What identifies a run, in whichever file it is: when it started, and the program."""


def insert(source: Path, journal: Path, gap_since_ns: int, newer: RunKey | None) -> RunKey | None:
    """Insert what a gateway recorded at the end of the gap that begins then, while this process records the journal.

    Return the first run of the inserted part, to pass as `newer` with the next older part. Raises `RecordingError`, and
    `sqlite3.Error` or OSError if the journal cannot be written.
    """
    with opened(source) as reader, closing(open_journal(journal)) as connection:
        for time_slice in reversed(all_slices(reader)):
            part = copy_part_of(reader, time_slice, lambda _count: None)
            key = _run_key(time_slice)
            join = partial(_join, reader, part) if newer in {None, key} else None
            if not insert_part(reader, connection, part, gap_since_ns, join):
                raise RecordingError(f"{journal} has no room for older data: it is too large, or had a wrong clock.")
            newer = key
    return newer


@contextmanager
def _reading(source: Path, target: Path) -> Iterator[JournalReader]:
    """Read a file as it is now, even if it is written meanwhile."""
    with opened(source) as reader:
        if target.exists() and target.samefile(source):
            raise RecordingError(f"{target} is the source recording. Choose another file name.")
        reader.connection.execute("BEGIN")
        yield reader


def _copy(new: NewFile, reader: JournalReader, parts: Sequence[CopyPart], work: Progress) -> None:
    with reading(reader.path):
        for part in parts:
            copy_part(reader, new.connection, part, work.advance)


def _copy_remarks(new: NewFile, reader: JournalReader, parts: Sequence[CopyPart], within: Within) -> None:
    with new.connection:
        copy_gaps(new.connection, gaps_within(reader, within))
        copy_notes(new.connection, notes_within(reader, within), parts)


def _finished(new: NewFile, maker: Maker, work: Progress) -> Manifest:
    new.pack(work.advance)
    manifest = new.finish(maker.program, maker.now_ns)
    work.finish()
    return manifest


def _size(slices: Sequence[TimeSlice]) -> int:
    """Return the approximate number of steps."""
    return sum(one.observations for one in slices)


def _empty(source: Path, *, has_bounds: bool) -> str:
    if has_bounds:
        return f"Nothing to save: {source} has no data in this time range. Choose another one."
    return f"Nothing to save: {source} has no data yet."


def merged_meta(readers: Sequence[JournalReader], *, is_one_cluster: bool) -> Mapping[str, str]:
    """Return the facts about the cluster for the merged recording, with the addresses of all.

    Raises `RecordingError` if the clusters differ, or if invented host names could stand for different hosts.
    """
    metas = [cluster_meta(reader.meta()) for reader in readers]
    names = sorted({_cluster_name(about) for about in metas if about.get("cluster")})
    if len(names) > 1 and not is_one_cluster:
        sentence = (
            f"These recordings are from different clusters: {', '.join(names)}. "
            "If this is one cluster with several names, add --one-cluster."
        )
        raise RecordingError(sentence)
    for reader, about in zip(readers, metas, strict=True):
        if ANONYMISED in about and len(metas) > 1:
            sentence = (
                f"{reader.path} has invented host names, which can stand for other hosts in another recording. "
                "Merge the original recordings first, then anonymise the result."
            )
            raise RecordingError(sentence)
    sources = dict.fromkeys(address for about in metas for address in about.get("sources", "").split())
    merged: dict[str, str] = {}
    for about in reversed(metas):
        merged.update({key: value for key, value in about.items() if value})
    return {**merged, "sources": "\n".join(sources)}


def _cluster_name(about: Mapping[str, str]) -> str:
    """Return the name of a cluster. Each start of the demo is another cluster, at an address of its own."""
    is_demo = about.get("environment") == "DEMO"
    return f"{about['cluster']} ({about.get('sources', '')})" if is_demo else about["cluster"]


def all_slices(reader: JournalReader) -> list[TimeSlice]:
    """Return all slices of a recording. Raises `RecordingError` if it is damaged."""
    with reading(reader.path):
        return stretches(reader, Within())


def merge_parts(readers: Sequence[JournalReader], slices: Sequence[TimeSlice], step: Step) -> list[CopyPart]:
    """Return the parts of the new file in order, with their new numbers. `found` are all slices. `step` may raise.

    Raises `RecordingError` if a file is damaged.
    """
    by_path = {reader.path: reader for reader in readers}
    in_order = sorted(slices, key=lambda one: (*_run_key(one), one.first_ns, -one.last_ns))
    parts: list[CopyPart] = []
    used: list[TimeSlice] = []
    for _run, of_run in groupby(in_order, key=_run_key):
        for whole, is_cut in _without_overlap(by_path, list(of_run)):
            for time_slice in _outside(by_path[whole.path], whole, used):
                part = copy_part_of(by_path[time_slice.path], time_slice, step)
                is_next = is_cut and time_slice.first_seq == whole.first_seq
                parts.append(_place_after(parts[-1], part, by_path, is_cut=is_next) if parts else part)
        used = [part.time_slice for part in parts]
    return parts


def _outside(reader: JournalReader, time_slice: TimeSlice, used: Sequence[TimeSlice]) -> list[TimeSlice]:
    """Return the parts of a slice at times that no other recorder covers: otherwise all that happened would be doubled.

    The runs of one recorder can overlap too, if its clock was set back. They are different times.
    """
    if time_slice.run.clock_change_ns is not None:
        return [time_slice]
    for other in used:
        if other.path == time_slice.path or other.last_ns < time_slice.first_ns or other.first_ns > time_slice.last_ns:
            continue
        with reading(reader.path):
            begin = reader.first_from(time_slice.first_seq, time_slice.last_seq, other.first_ns)
            rest = slice_before(reader, time_slice, begin), slice_from(reader, time_slice, other.last_ns + 1)
        return [part for one in rest if one is not None for part in _outside(reader, one, used)]
    return [time_slice]


def _run_key(time_slice: TimeSlice) -> RunKey:
    return time_slice.run.started_ns, time_slice.run.program


def _without_overlap(
    readers: Mapping[Path, JournalReader], slices: Sequence[TimeSlice]
) -> list[tuple[TimeSlice, bool]]:
    """Shorten the slices of one run so that they do not overlap: each ends where a longer one begins.

    Each slice is returned with whether the one before it was shortened for this reason.
    """
    taken: list[tuple[TimeSlice, bool]] = []
    for time_slice in slices:
        if not taken:
            taken.append((time_slice, False))
            continue
        earlier, was_cut = taken[-1]
        at = _find_start(readers, earlier, time_slice)
        if at is None:
            taken.append((time_slice, False))
        elif time_slice.last_ns > earlier.last_ns:
            rest = slice_before(readers[earlier.path], earlier, at)
            taken[-1:] = [(time_slice, was_cut)] if rest is None else [(rest, was_cut), (time_slice, True)]
    return taken


def _find_start(readers: Mapping[Path, JournalReader], earlier: TimeSlice, time_slice: TimeSlice) -> int | None:
    """Return the number in `earlier` of the first observation of `time_slice`, None if it is not there."""
    with reading(time_slice.path):
        first = readers[time_slice.path].observation(time_slice.first_seq)
    with reading(earlier.path):
        return None if first is None else find_observation(readers[earlier.path], earlier, first)


def copy_part_of(reader: JournalReader, time_slice: TimeSlice, step: Step) -> CopyPart:
    """Return a part with its original numbers, and the checkpoints that it needs at its start."""
    if not time_slice.is_begun:
        return CopyPart(time_slice, time_slice.run.first_event)
    with reading(reader.path):
        states = start_checkpoints(reader, time_slice, step)
    return CopyPart(time_slice, states[0].next_event, states=states)


def _place_after(earlier: CopyPart, part: CopyPart, readers: Mapping[Path, JournalReader], *, is_cut: bool) -> CopyPart:
    """Return the same part with the numbers that it gets after another one."""
    time_slice, last = part.time_slice, earlier.time_slice
    used_seq, used_event = last.last_seq + earlier.seq_shift, last.end_event + earlier.event_shift
    if _is_same_run(last, time_slice) and part.states and (is_cut or _is_adjacent(last, part)):
        event_shift = max(earlier.event_shift, used_event - part.first_event)
        states = _without_known_samples(part.states, *_last_samples(readers[last.path], earlier))
        return replace(
            part,
            seq_shift=used_seq + 1 - time_slice.first_seq,
            event_shift=event_shift,
            is_continued=True,
            states=states,
        )
    # A checkpoint at the start of a part has a number of its own, between the two parts.
    first_seq = time_slice.first_seq - len(part.states[:1])
    return replace(
        part,
        seq_shift=0 if first_seq > used_seq else used_seq + 1 - first_seq,
        event_shift=0 if part.first_event >= used_event else used_event - part.first_event,
    )


def _is_same_run(last: TimeSlice, time_slice: TimeSlice) -> bool:
    """Return whether a fold can continue from one slice to the other."""
    return _run_key(last) == _run_key(time_slice) and last.run.fold == time_slice.run.fold


def _is_adjacent(last: TimeSlice, part: CopyPart) -> bool:
    """Return whether a part begins exactly where another ends, by the numbers of the same recorder."""
    return part.time_slice.first_seq == last.last_seq + 1 and part.first_event == last.end_event


def _last_samples(reader: JournalReader, part: CopyPart) -> tuple[int, bytes]:
    """Return the time up to which the checkpoints of a part have samples, and the samples of the last one."""
    time_slice = part.time_slice
    last = reader.connection.execute(
        "SELECT at_ns, samples FROM checkpoint WHERE run = ? AND seq >= ? AND seq <= ? ORDER BY seq DESC LIMIT 1",
        (time_slice.run.id, time_slice.first_seq - 1, time_slice.last_seq),
    ).fetchone()
    in_part = [] if last is None else [(int(last[0]), inflated(last[1]))]
    return max([*in_part, *((state.at_ns, state.samples) for state in part.states)], default=(0, b""))


def _join(reader: JournalReader, part: CopyPart, later: bytes) -> tuple[Sequence[CheckpointRow], bytes]:
    """Distribute the first samples of the run that continues a part: each one belongs to the checkpoint after it."""
    states, rest = part.states, split_samples(later, *_last_samples(reader, part))[1]
    if states:
        earlier, _later = split_samples(later, states[0].at_ns, states[0].samples)
        states = (replace(states[0], samples=longest_samples(earlier, states[0].samples)), *states[1:])
    return states, rest


def _without_known_samples(states: Sequence[CheckpointRow], until_ns: int, known: bytes) -> Sequence[CheckpointRow]:
    """Return the checkpoints, the first without the samples that an earlier checkpoint has."""
    try:
        first = replace(states[0], samples=split_samples(states[0].samples, until_ns, known)[1])
    except SamplesError:
        first = states[0]  # of a later program; a reader leaves the graphs empty
    return (first, *states[1:])


@dataclass(frozen=True)
class Rebuilt:
    """The manifest of the new recording, and how many observations are missing, at least."""

    manifest: Manifest
    lost: int


def needs_rebuild(reader: JournalReader) -> bool:
    """Return whether another version of the fold derived some of the events. Raises as `JournalReader` does."""
    return any(run.fold != FOLD_VERSION for run in reader.runs())


def rebuild(
    source: Path,
    target: Path,
    maker: Maker,
    *,
    progress: Callable[[float], None] = lambda _done: None,
    is_cancelled: Callable[[], bool] = lambda: False,
) -> Rebuilt:
    """Make a new recording from the observations of `source`. Nothing may write to `source` meanwhile.

    What cannot be read of a damaged recording becomes a gap.

    Raises `RecordingError`, also if no observation can be read, and `CancelledError`.
    """
    if target.exists() and target.samefile(source):
        raise RecordingError(f"{target} is the source recording. Choose another file name.")
    try:
        return Rebuilt(_rebuild_whole(source, target, maker, progress, is_cancelled), 0)
    except RecordingError as error:
        if not (error.is_damaged or isinstance(error.__cause__, AlteredSchemaError)):
            raise
    return _recover(source, target, maker, progress, is_cancelled)


def _rebuild_whole(
    source: Path, target: Path, maker: Maker, progress: Callable[[float], None], is_cancelled: Callable[[], bool]
) -> Manifest:
    with open_reader(source) as reader, new_recording(target) as new:
        with reading(source):
            slices = stretches(reader, Within())
            work = Progress(sum(one.observations for one in slices), progress, is_cancelled)
            writer = Writer(new.connection)
            write_again(writer, reader, slices, Within(), UNCHANGED, work.advance)
            writer.describe(cluster_meta(reader.meta()))
        _detach_notes(new)
        new.pack(lambda _count: None)
        manifest = new.finish(maker.program, maker.now_ns)
        work.finish()
        return manifest


def _recover(
    source: Path, target: Path, maker: Maker, progress: Callable[[float], None], is_cancelled: Callable[[], bool]
) -> Rebuilt:
    """Copy what can be read into a file beside the target, which is then rebuilt like any other."""
    work = Progress(_COPY_STEPS, lambda done: progress(done / 2), is_cancelled)
    copy = beside(target, ".part")
    try:
        lost = copy_readable(source, copy, lambda done: work.advance(int(done * _COPY_STEPS) - work.done))
        manifest = _rebuild_whole(copy, target, maker, lambda done: progress(0.5 + done / 2), is_cancelled)
    except FAILURES as error:
        raise (nothing_readable(source) if is_damage(error) else unwritable(target, error)) from error
    finally:
        remove(copy)
    return Rebuilt(manifest, lost)


def _detach_notes(new: NewFile) -> None:
    """Keep a note only at its time if its event is missing now, or has another number."""
    with JournalReader(new.path) as reader:
        notes = reader.notes()
        rows = reader.rows(note.event for note in notes if note.event is not None)
    with new.connection:
        for note in notes:
            if note.event is not None and (note.event not in rows or rows[note.event].at_ns != note.at_ns):
                put(new.connection, replace_fields(note, event=None))
