"""Lets a monitor begin with what the logs of its cluster say about the time before it connects."""

import asyncio
from collections.abc import Iterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from itertools import chain

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.cluster_check import keep_logins, release_logins_later
from helios_desktop.core.sources.registry import LIVE_SOURCES, member_source
from helios_desktop.core.sources.source import FilesError, MemberSource, OnProgress
from helios_protocol.timestamps import EpochNs
from helios_system.tasks import Tasks


@dataclass
class _LoggedPast:
    since_ns: int
    observations: Iterator[Observation]


async def with_logged_past(
    config: ClusterConfig, since_ns: EpochNs, tasks: Tasks, on_progress: OnProgress
) -> ClusterConfig:
    """Read the logs of a cluster's members, so that a monitor can begin with their contents.

    Args:
        config: The cluster.
        since_ns: The time from which to read.
        tasks: Gets the task that keeps the SSH logins for the monitor, so that the user is asked only once.
        on_progress: Is called with the bytes read, and the total or 0 if unknown. It can raise to cancel.

    Returns:
        A copy of `config` with `past` and `remarks` set. `past` is None if the logs yield no observation.

    Raises:
        FilesError: The source has no access to logs, or they cannot be read.
    """
    source = LIVE_SOURCES[config.address.source]
    if not isinstance(source, MemberSource):
        raise FilesError((member_source() or source).wording.no_past)
    async with AsyncExitStack() as logins:
        await logins.enter_async_context(keep_logins(config))
        endpoints = [config.endpoint(address) for address in config.addresses]
        contents = await source.read_past(endpoints, since_ns, on_progress)
        tasks.start(release_logins_later(logins.pop_all()), "logins")
        await asyncio.sleep(0)  # a task that is cancelled before it has begun would release nothing
    rest = iter(contents.observations)
    first = next(rest, None)
    past = None if first is None else _LoggedPast(first.received_ns, chain([first], rest))
    return replace(config, past=past, remarks=contents.remarks)
