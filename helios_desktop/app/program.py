"""What all windows share: the saved clusters with their secrets, the open clusters, and the way to open recordings."""

import asyncio
import contextlib
import random
import sqlite3
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import structs

from helios_desktop.app.commands import demo_cluster
from helios_desktop.cli.options import DemoOptions
from helios_desktop.cli.record import run_of
from helios_desktop.config.saved_clusters import ProfileError, Profiles
from helios_desktop.config.secrets import Secrets
from helios_desktop.doctor.crash_log import CrashLog
from helios_desktop.events.event import Event
from helios_desktop.journal.database import (
    DEMO,
    FAILURES,
    RECORDING_SUFFIX,
    SUFFIX,
    DamagedError,
    in_thread,
    is_locked,
    journal_path,
    remove,
    remove_lock,
)
from helios_desktop.journal.reader import JournalReader
from helios_desktop.journal.recorder import Recorder
from helios_desktop.journal.recording import Manifest, RecordingError, open_reader, opened, read_manifest, unreadable
from helios_desktop.journal.retention import RetentionLimits
from helios_desktop.journal.search import first_led_ns
from helios_desktop.journal.writer_thread import Opening
from helios_desktop.monitor.clock import make_clock
from helios_desktop.monitor.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.monitor.fetching import fetch_history
from helios_desktop.monitor.fleet import Fleet, Say, Show
from helios_desktop.monitor.monitor import Monitor, Relay
from helios_desktop.monitor.recordings import Maker, needs_rebuild, rebuild
from helios_desktop.monitor.replay import Replay, open_replay
from helios_desktop.monitor.state_at import EmptyError
from helios_desktop.observation import STATUS_PERIOD_NS, Kind, Observation
from helios_desktop.protocol.timestamps import NS
from helios_desktop.sources.helios.address import Address, AddressError, parse_address
from helios_desktop.sources.helios.credentials import Credentials, RefusedPasswords
from helios_desktop.tasks import in_background
from helios_desktop.version import program_version

KEPT_DEMOS: Final = 3
"""How many journals of earlier demo clusters stay."""
LOCK_POLL_S: Final = 1.0
"""How often to check whether another process still records the cluster."""
_MAX_CHECKED_BYTES: Final = 256 * 1024 * 1024
"""A larger recording is not checked for damage before it is shown, because that takes too long."""
_MAX_ADDRESSES: Final = 1_000
"""More than any cluster has. A manipulated recording can contain millions."""


class Program:
    """Watches any number of clusters at the same time, and records each into `journals`.

    demo_options: for the demo cluster, the next time it is started
    scratch: a temporary folder, which the caller removes
    limits:  the retention settings; called by the threads that write journals
    faults:  the crash reports; if not given, there are none
    """

    def __init__(
        self,
        demo_options: DemoOptions,
        now_ns: Callable[[], int],
        profiles: Profiles,
        secrets: Secrets,
        *,
        journals: Path,
        scratch: Path,
        limits: Callable[[], RetentionLimits] = RetentionLimits,
        faults: CrashLog | None = None,
    ) -> None:
        self.profiles = profiles
        self.secrets = secrets
        self.now_ns = now_ns
        self.fleet = Fleet(self._watch, self._serve_demo)
        self.demo_options = demo_options
        self.journals = journals
        self.scratch = scratch
        self.faults = faults or CrashLog(scratch / "faults")
        self._limits = limits
        self._opener = Opener(scratch)

    async def open_recording(self, path: Path) -> tuple[Replay, str]:
        """Open a recording like `Opener.open`. The caller closes the replay."""
        return await self._opener.open(path, self.now_ns())

    async def _watch(self, target: ClusterConfig, show: Show, say: Say) -> None:
        def show_monitor(monitor: Monitor) -> None:
            remember_login_path(monitor, self.profiles)
            show(monitor)

        await watch(target, self.journals, self.now_ns, show_monitor, say, self._limits, self.fleet.refused)

    @asynccontextmanager
    async def _serve_demo(self) -> AsyncIterator[tuple[ClusterConfig, DemoAccess]]:
        async with demo_cluster(self.demo_options) as demo:
            yield demo.target(), demo.access


@dataclass(frozen=True)
class _Readable:
    """A file that can be replayed: the recording, or a repaired copy of it.

    at_ns:    where the replay begins
    sentence: what is missing, "" if nothing is
    """

    path: Path
    manifest: Manifest
    at_ns: int | None
    sentence: str = ""


class Opener:
    """Opens recordings. If one is damaged or from another version, a repaired copy is created in `folder`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._copies = 0

    async def open(self, path: Path, now_ns: int) -> tuple[Replay, str]:
        """Return a replay, and a sentence about missing parts, "" if the recording is complete.

        The replay begins when the leader and the members are known. Raises `RecordingError`.
        """
        found = await asyncio.to_thread(self._find_readable, path, now_ns)
        try:
            return await open_replay(found.path, target_of(found.manifest, path), found.at_ns), found.sentence
        except EmptyError:
            raise RecordingError(f"{path} is empty.") from None
        except FAILURES as error:
            raise unreadable(path, error) from error

    def _find_readable(self, path: Path, now_ns: int) -> _Readable:
        try:
            with open_reader(path) as reader:
                if not needs_rebuild(reader) and _is_intact(reader):
                    manifest = read_manifest(reader)
                    return _Readable(path, manifest, _start_ns(reader, manifest))
        except RecordingError as error:
            if not error.is_damaged:
                raise
        except (sqlite3.DatabaseError, DamagedError):
            pass  # the damage is in a part that `open_reader` does not check
        return self._repair(path, now_ns)

    def _repair(self, path: Path, now_ns: int) -> _Readable:
        self._copies += 1
        target = self._folder / f"{path.stem[:60]}-{self._copies}{RECORDING_SUFFIX}"
        made = rebuild(path, target, Maker(program_version(), now_ns))
        with open_reader(target) as reader:
            found = _Readable(target, made.manifest, _start_ns(reader, made.manifest))
        reason = f"{path} is damaged, or was recorded by another version of Helios Desktop."
        if made.lost:
            reason = (
                f"{path} is damaged: at least {made.lost} message could not be read, and is shown as a gap."
                if made.lost == 1
                else f"{path} is damaged: at least {made.lost} messages could not be read, and are shown as gaps."
            )
        copy = "You see a temporary copy: save it as a recording to keep it and the notes that you add."
        return replace(found, sentence=f"{reason} {copy}")


def _start_ns(reader: JournalReader, manifest: Manifest) -> int | None:
    """Return when every gateway has sent a status after the first leader was known, None if there never was one."""
    led_ns = first_led_ns(reader)
    return None if led_ns is None else min(led_ns + STATUS_PERIOD_NS + NS, manifest.last_ns or led_ns)


def _is_intact(reader: JournalReader) -> bool:
    """Return whether SQLite finds no damage."""
    if reader.path.stat().st_size > _MAX_CHECKED_BYTES:
        return True
    (found,) = reader.connection.execute("PRAGMA quick_check(1)").fetchone()
    return bool(found == "ok")


def target_of(manifest: Manifest, path: Path) -> ClusterConfig:
    """Return the cluster that a recording is about, without credentials."""
    addresses: list[Address] = []
    for source in manifest.sources[:_MAX_ADDRESSES]:
        with suppress(AddressError):
            addresses.append(parse_address(source))
    return ClusterConfig(
        manifest.cluster or path.stem, tuple(addresses), Credentials(), environment=manifest.environment
    )


async def watch(
    target: ClusterConfig,
    folder: Path,
    now_ns: Callable[[], int],
    show: Callable[[Monitor], None],
    say: Callable[[str], None],
    limits: Callable[[], RetentionLimits] = RetentionLimits,
    refused: RefusedPasswords | None = None,
    relay: Relay | None = None,
) -> None:
    """Watch a cluster and record it into `folder`, until cancelled.

    show:   is called with each new monitor
    say:    is called with a sentence if the cluster cannot be recorded
    limits: the retention settings; called by the thread that writes
    relay:  see `Monitor`
    """
    refused = RefusedPasswords() if refused is None else refused
    path = journal_of(target, folder, now_ns())
    if _is_own_demo(target):
        await in_thread(partial(remove_old_demos, folder))
    while True:
        steady_ns = make_clock(now_ns)
        make_monitor = partial(
            Monitor,
            target,
            now_ns=steady_ns,
            rng=random.SystemRandom(),
            wall_ns=now_ns,
            refused=refused,
            fetch_history=fetch_history,
            relay=relay,
        )
        recorder = Recorder(path, run_of(target, steady_ns()), limits=limits)
        try:
            if await recorder.open() is not Opening.BUSY:
                monitor = make_monitor(recorder=recorder)
                show(monitor)
                try:
                    await monitor.run()
                finally:
                    await monitor.close_recording()
        finally:
            await recorder.close()
        monitor = make_monitor()
        show(monitor)
        say(
            f"Not recorded: another process is recording this cluster to {path}. "
            "Recording starts when that process exits."
        )
        await _run_until_unlocked(monitor, path)


async def _run_until_unlocked(monitor: Monitor, path: Path) -> None:
    async with in_background(monitor.run(), "unrecorded monitor"):
        while await in_thread(partial(is_locked, path)):  # noqa: ASYNC110 - another process has the lock
            await asyncio.sleep(LOCK_POLL_S)


def saved_journal(profile_id: str, folder: Path) -> Path:
    """Return the journal of a saved cluster."""
    return journal_path(f"profile-{profile_id}", folder)


def journal_of(target: ClusterConfig, folder: Path, now_ns: int = 0) -> Path:
    """Return the journal of a cluster: named by the id of a saved cluster, otherwise by all its addresses.

    Each start of the demo is another cluster, so its journal is named by the present time.
    """
    if target.profile_id:
        return saved_journal(target.profile_id, folder)
    if _is_own_demo(target):
        start = time.strftime("%Y%m%d-%H%M%S", time.localtime(now_ns // NS))
        return journal_path(f"{DEMO}-{start}-{target.address.port}", folder)
    addresses = (f"{address.scheme}-{address.host}-{address.port}{address.path}" for address in target.addresses)
    return journal_path("+".join(addresses), folder)


def remove_old_demos(folder: Path) -> None:
    """Delete the journals of earlier demo clusters, except the last ones and those with notes."""
    with suppress(OSError):
        paths = sorted(folder.glob(f"{DEMO}*{SUFFIX}"), key=lambda path: path.stat().st_mtime, reverse=True)
        for path in paths[KEPT_DEMOS:]:
            with suppress(RecordingError), opened(path) as reader:
                if reader.notes():
                    continue
            if not is_locked(path):
                remove(path)
                remove_lock(path)


def _is_own_demo(target: ClusterConfig) -> bool:
    return target.follows_members and not target.profile_id


def remember_login_path(monitor: Monitor, profiles: Profiles) -> None:
    """Save the path of each successful login in the saved cluster that `monitor` watches, so that it is tried first.

    If the gateways have different paths, the first one stays. If the file cannot be written, the next login only
    takes longer.
    """
    profile_id, known = monitor.target.profile_id, monitor.target.login_path

    def save_new_path(observation: Observation, _events: tuple[Event, ...]) -> None:
        nonlocal known
        if observation.kind is not Kind.CONNECTION:
            return
        paths = {observer.login_path for observer in monitor.state.observers.values()} - {""}
        if len(paths) == 1 and known not in paths:
            (known,) = paths
            with contextlib.suppress(ProfileError):
                profile = profiles.by_id(profile_id)
                if profile is not None and profile.login_path != known:
                    profiles.save(structs.replace(profile, login_path=known))

    if profile_id:
        monitor.listen(save_new_path)
