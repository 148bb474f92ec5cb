"""Manage saved clusters, their credentials and running monitors."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, NoReturn

from msgspec import structs

from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.config.saved_clusters import SavedClusterError, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.monitor.fleet import Fleet, OnMessage, OnMonitor, OpenCluster
from helios_desktop.core.monitor.journal_lookup import apply_retention
from helios_desktop.core.monitor.journaling import watch
from helios_desktop.core.monitor.login_path import remember_login_path
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.threads import in_thread
from helios_desktop.demo.demo_cluster import DemoOptions, demo_cluster
from helios_protocol.timestamps import EpochNs

_FIRST_RETENTION_S: Final = 15.0
"""Delay before the first retention pass, which gives restored clusters time to open their journals."""
_RETENTION_INTERVAL_S: Final = 3_600.0


class ClusterManager:
    """Manager that monitors and records multiple clusters concurrently.

    Args:
        demo_options: Options for the next start of the demo cluster.
        now_ns: The clock function.
        saved_clusters: The saved cluster store. Updated when a cluster's topic subscriptions or login URL path change.
        secrets: The saved passwords and tokens.
        journals: The journal directory.
        scratch: A temporary folder, which the caller removes.
        limits: A function that returns the retention settings. Called from journal writer threads.

    Attributes:
        fleet: The collection of open clusters.
        mutes: The clusters whose alerts are muted.
    """

    def __init__(
        self,
        demo_options: DemoOptions,
        now_ns: Callable[[], EpochNs],
        saved_clusters: SavedClusters,
        secrets: Secrets,
        *,
        journals: Path,
        scratch: Path,
        limits: Callable[[], RetentionLimits] = RetentionLimits,
    ) -> None:
        self.saved_clusters = saved_clusters
        self.secrets = secrets
        self.now_ns = now_ns
        self.fleet = Fleet(self._watch, self._serve_demo)
        self.demo_options = demo_options
        self.journals = journals
        self.mutes = Mutes(journals, now_ns)
        self._limits = limits
        self.scratch = scratch

    async def open(self, config: ClusterConfig) -> OpenCluster:
        """Start monitoring a cluster with its saved subscription toggles. See `Fleet.open`."""
        with suppress(SavedClusterError):
            if (saved := self.saved_clusters.by_id(config.saved_id)) is not None:
                config = replace(config, topics=saved.topics)
        return await self.fleet.open(config)

    async def apply_retention(self) -> NoReturn:
        """Periodically delete expired data from the journals of closed clusters, until cancelled.

        The first pass runs after 15 s and later passes run hourly, in a worker thread. For open clusters, the journal
        writer applies retention.
        """
        await asyncio.sleep(_FIRST_RETENTION_S)
        while True:
            await in_thread(partial(apply_retention, self.journals, self.now_ns(), self._limits().age_s))
            await asyncio.sleep(_RETENTION_INTERVAL_S)

    async def _watch(self, config: ClusterConfig, show: OnMonitor, on_message: OnMessage) -> None:
        def show_monitor(monitor: Monitor) -> None:
            remember_login_path(monitor, self.saved_clusters)
            monitor.listen_to_topics(partial(self._save_topics, monitor))
            show(monitor)

        await watch(
            config=config,
            folder=self.journals,
            now_ns=self.now_ns,
            on_monitor=show_monitor,
            on_message=on_message,
            limits=self._limits,
            refused=self.fleet.refused,
        )

    def _save_topics(self, monitor: Monitor) -> None:
        """Store the monitor's topic subscriptions in its saved cluster.

        If saving fails, the subscriptions remain in effect until the cluster is closed.
        """
        with suppress(SavedClusterError):
            if (saved := self.saved_clusters.by_id(monitor.config.saved_id)) is not None:
                self.saved_clusters.save(structs.replace(saved, topics=monitor.topics))

    @asynccontextmanager
    async def _serve_demo(self) -> AsyncIterator[tuple[ClusterConfig, DemoAccess]]:
        async with demo_cluster(self.demo_options) as demo:
            yield demo.config(), demo.access
