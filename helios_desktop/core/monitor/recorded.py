"""Watches a cluster and records it into its journal, as the window and the gateway do."""

import asyncio
import os
import random
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.errors import EarlierFormatError
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.paths import DEMO, SUFFIX, journal_path
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.journal.writer_thread import Opening, RunInfo
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.fetching import fetch_history
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_desktop.core.system.files import is_locked, remove, remove_lock
from helios_desktop.core.system.tasks import in_background
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.system.version import program_version


def describe_run(config: ClusterConfig, now_ns: int) -> RunInfo:
    """Return the description of a recording session that starts now, or with its past."""
    about = {
        "cluster": config.name,
        "environment": config.environment,
        "sources": "\n".join(str(address) for address in config.addresses),
        "remarks": "\n".join(config.remarks),
    }
    return RunInfo(now_ns if config.past is None else config.past.since_ns, program_version(), FOLD_VERSION, about)


KEPT_DEMOS: Final = 3
"""How many journals of earlier demo clusters are kept."""

LOCK_POLL_S: Final = 1.0
"""How often to check whether another process still records the cluster."""


async def watch(
    config: ClusterConfig,
    folder: Path,
    now_ns: Callable[[], int],
    on_monitor: Callable[[Monitor], None],
    on_message: Callable[[str], None],
    limits: Callable[[], RetentionLimits] = RetentionLimits,
    refused: RefusedPasswords | None = None,
) -> None:
    """Watch a cluster and record it into `folder`, until cancelled.

    on_monitor: is called with each new monitor
    on_message: is called with a sentence if the cluster cannot be recorded
    limits:     the retention settings; called by the thread that writes
    """
    refused = refused or RefusedPasswords()
    path = journal_of(config, folder, now_ns())
    if _is_own_demo(config):
        await in_thread(partial(remove_old_demos, folder))
    while True:
        steady_ns = make_clock(now_ns)
        make_monitor = partial(
            Monitor,
            config,
            now_ns=steady_ns,
            rng=random.SystemRandom(),
            wall_ns=now_ns,
            refused=refused,
            fetch_history=fetch_history,
            folder=folder,
        )
        appender = JournalAppender(path, describe_run(config, steady_ns()), limits=limits)
        try:
            if await appender.open() is not Opening.BUSY:
                monitor = make_monitor(appender=appender)
                try:
                    await monitor.run_past()
                    on_monitor(monitor)
                    await monitor.run()
                finally:
                    await monitor.close_recording()
        finally:
            await appender.close()
        monitor = make_monitor()
        on_monitor(monitor)
        on_message(
            f"Not recorded: another process is recording this cluster to {path}. "
            "Recording starts when that process exits."
        )
        await _run_until_unlocked(monitor, path)
        config = replace(config, past=None, remarks=())


async def _run_until_unlocked(monitor: Monitor, path: Path) -> None:
    async with in_background(monitor.run(), "unrecorded monitor"):
        while await in_thread(partial(is_locked, path)):  # noqa: ASYNC110 - another process has the lock
            await asyncio.sleep(LOCK_POLL_S)


def saved_journal(saved_id: str, folder: Path) -> Path:
    """Return the journal of a saved cluster."""
    return journal_path(f"profile-{saved_id}", folder)


def journal_of(config: ClusterConfig, folder: Path, now_ns: int = 0) -> Path:
    """Return the journal of a cluster: named by the id of a saved cluster, otherwise by its first address.

    Each start of the demo is another cluster, so its journal is named by the present time.
    """
    if config.saved_id:
        return saved_journal(config.saved_id, folder)
    if _is_own_demo(config):
        start = time.strftime("%Y%m%d-%H%M%S", time.localtime(now_ns // NS))
        return journal_path(f"{DEMO}-{start}-{config.address.port}", folder)
    names = [f"{address.scheme}-{address.host}-{address.port}{address.path}" for address in config.addresses]
    earlier = journal_path("+".join(names), folder)  # as 0.3.0 named it
    return earlier if os.path.lexists(earlier) else journal_path(names[0], folder)


def notification_log_of(config: ClusterConfig, folder: Path) -> Path | None:
    """Return the file that says which alerts of a cluster were delivered; None for the demo, which never returns."""
    return None if _is_own_demo(config) else folder / "alerts" / f"{journal_of(config, folder).stem}.json"


def remove_old_demos(folder: Path) -> None:
    """Delete the journals of earlier demo clusters, except the last ones and those with notes."""
    with suppress(OSError):
        paths = sorted(folder.glob(f"{DEMO}*{SUFFIX}"), key=lambda path: path.stat().st_mtime, reverse=True)
        for path in paths[KEPT_DEMOS:]:
            if not (_may_have_notes(path) or is_locked(path)):
                remove(path)
                remove_lock(path)


def _may_have_notes(path: Path) -> bool:
    try:
        with opened(path) as reader:
            return bool(reader.notes())
    except RecordingError as error:
        return isinstance(error.__cause__, EarlierFormatError)


def _is_own_demo(config: ClusterConfig) -> bool:
    return config.follows_members and not config.saved_id
