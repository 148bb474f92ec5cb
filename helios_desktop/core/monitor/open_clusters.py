"""Manage the set of open clusters. Each is monitored in its own task, so that errors stay isolated."""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.model.observation import RECEIVING
from helios_desktop.core.monitor.journal_lookup import ClusterKey, key_of
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_desktop.core.text.short_names import ShortNames, short_names
from helios_system.tasks import Tasks, shielded

OnMonitor = Callable[[Monitor], None]
"""Callback invoked with each new monitor for a cluster."""
OnMessage = Callable[[str], None]
"""Callback invoked with a user-facing message explaining why a cluster is not shown or not recorded."""
Watch = Callable[[ClusterConfig, OnMonitor, OnMessage], Coroutine[Any, Any, None]]
"""Coroutine function that monitors a cluster until cancelled."""
ServeDemo = Callable[[], AbstractAsyncContextManager[tuple[ClusterConfig, DemoAccess]]]
"""Factory for an async context manager that serves the demo cluster.

Entering the context yields the demo's connection settings and fault injection interface, or raises `OSError`.
"""


class OpenCluster:
    """A cluster in `OpenClusters`. Only that collection may modify it.

    Attributes:
        demo: The fault injection interface if this process serves the cluster, otherwise None.
        is_dead: Whether the cluster's task has crashed. Opening the cluster again starts a new task.
        config: The current connection settings.
        monitor: The cluster's monitor, or None until it is created. It stops updating after a crash.
        journal: The path of the monitor's journal, if any. Kept here because a stopped monitor no longer exposes it.
        message: An explanation of why data is missing or stale, or "" if there is no problem.
        is_ready: An `asyncio.Event` that is set once `monitor` or `message` is available, or the task has ended.
    """

    def __init__(self, config: ClusterConfig, demo: DemoAccess | None = None) -> None:
        self.config = config
        self.monitor: Monitor | None = None
        self.journal: Path | None = None
        self.message = ""
        self.demo = demo
        self.is_ready = asyncio.Event()
        self.is_dead = False

    @property
    def shown_config(self) -> ClusterConfig:
        """The monitor's configuration, or `config` while there is no monitor.

        Use it for display, because it includes any cluster name and label that a gateway has reported.
        """
        return self.config if self.monitor is None else self.monitor.config

    @property
    def is_connected(self) -> bool:
        """Whether the monitor has at least one working connection."""
        if self.monitor is None or self.is_dead:
            return False
        return any(observer.connection.phase in RECEIVING for observer in self.monitor.state.observers.values())

    @property
    def locked_journal(self) -> Path | None:
        """The journal's path if another process is recording to it, which `message` then explains."""
        return None if self.monitor is None or self.is_dead else self.monitor.locked_journal

    @property
    def key(self) -> ClusterKey:
        """The cluster's identity."""
        return key_of(self.config)

    @property
    def is_seeding(self) -> bool:
        """Whether this is the demo cluster and it is still generating its simulated history."""
        return self.demo is not None and self.config.seed_history is not None and not self.is_ready.is_set()

    @property
    def names(self) -> ShortNames:
        """An abbreviator that strips the members' common domain, such as `eu-west-1.compute.internal`, from names."""
        return short_names(() if self.monitor is None else self.monitor.state.members)


class OpenClusters:
    """The collection of open clusters and their monitoring tasks.

    All methods must be called on the same event loop, and `end` must be the last call. Opening or closing a cluster
    completes even if the caller is cancelled, for example because its window was closed.

    Args:
        watch: Monitors one cluster until cancelled. Runs in a separate task for each cluster.
        serve_demo: Serves the demo cluster for `open_demo`.

    Attributes:
        refused: The passwords that a server has rejected. All monitors share them to avoid sending them again.
    """

    def __init__(self, watch: Watch, serve_demo: ServeDemo) -> None:
        self.refused = RefusedPasswords()
        self._watch = watch
        self._serve_demo = serve_demo
        self._opened: dict[OpenCluster, asyncio.Task[None] | None] = {}
        self._demo: asyncio.Future[OpenCluster] | None = None
        self._running = Tasks()
        self._tasks: dict[asyncio.Task[None], OpenCluster | None] = {}
        """The cluster of each unfinished task, even if that cluster is closed. The demo's task maps to None."""
        self._listeners: tuple[Callable[[], None], ...] = ()

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """The open clusters, in the order in which they were opened."""
        return tuple(self._opened)

    def listen(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call `listener` when a cluster is opened, closed or changed. Return an unsubscribe function."""
        self._listeners = (*self._listeners, listener)

        def stop() -> None:
            self._listeners = tuple(other for other in self._listeners if other is not listener)

        return stop

    def find(self, config: ClusterConfig) -> OpenCluster | None:
        """Return the open cluster that matches `config` by saved ID or address, or None. The demo never matches."""
        key = key_of(config)
        if config.recorder_clusters is not None:
            key = key._replace(places=key.places | {config.recorder_clusters.root.place})
        matches = (other for other in self._opened if other.demo is None and other.key.matches(key))
        # A match with the same saved ID wins over a match by address.
        return min(matches, key=lambda other: other.config.saved_id != config.saved_id, default=None)

    async def open(self, config: ClusterConfig) -> OpenCluster:
        """Start monitoring a cluster in a background task, without waiting for a connection.

        A cluster that is already open is reused. If `config` changes a setting such as the password, the monitor
        reconnects and keeps its subscriptions.

        Returns:
            The open cluster. The call waits until either its `monitor` is set or its `message` explains why there is no
            data.
        """
        opened = self.find(config)
        if opened is None:
            self._allow_typed_password(config)
            opened = OpenCluster(config)
            self._start_watching(opened)
        else:
            self._apply(opened, _merged(opened.config, config))
            if config.credentials.is_typed and opened.monitor is not None:
                opened.monitor.reconnect_now()  # unlike editing settings, logging in overrides a manual disconnect

        await opened.is_ready.wait()
        return opened

    async def reconfigure(self, opened: OpenCluster, config: ClusterConfig) -> None:
        """Replace a cluster's settings, preserving its history and subscriptions. Ignores closed clusters.

        Changing only the name or environment label does not drop any connection. The call waits until the cluster has
        a monitor, or a message that explains why there is no data.
        """
        if opened not in self._opened:
            return

        # A cluster that is saved for the first time has no other history to switch to.
        opened.config = replace(opened.config, saved_id=config.saved_id)
        self._apply(opened, replace(config, topics=opened.config.topics))
        await opened.is_ready.wait()

    async def open_demo(self) -> OpenCluster:
        """Start and monitor the demo cluster, or return it if already open. Raises `OSError` if it cannot start."""
        if self._demo is not None and self._demo.done() and not self._is_running(self._demo.result()):
            await self.close(self._demo.result())
        if self._demo is None:
            self._demo = asyncio.get_running_loop().create_future()
            self._create_task(self._run_demo(self._demo, self._previous_tasks(None)), None)

        opened = await shielded(self._demo)
        await opened.is_ready.wait()
        return opened

    async def close(self, opened: OpenCluster) -> None:
        """Stop monitoring a cluster. Removes it immediately, then waits for its journal to be flushed."""
        if opened not in self._opened:
            return

        task = self._cancel(opened)
        del self._opened[opened]
        if opened.demo is not None:
            self._demo = None
        self._notify()
        if task is not None:
            await asyncio.wait({task})

    async def end(self) -> None:
        """Close all clusters. The collection must not be used afterwards."""
        await self._running.close()

    def _apply(self, opened: OpenCluster, config: ClusterConfig) -> None:
        """Apply new settings to the running monitor, or replace the monitor if it cannot be reconfigured."""
        is_retry = self._allow_typed_password(config)
        continues = self._is_running(opened) and _try_reconfigure(opened, config)
        is_insecure_once = config.is_insecure_once or opened.config.is_insecure_once
        opened.config = replace(config, former_addresses=opened.config.addresses, is_insecure_once=is_insecure_once)
        if continues:
            if is_retry and opened.monitor is not None:
                opened.monitor.reconnect_now()
            self._notify()
        else:
            self._cancel(opened)
            opened.is_ready.clear()
            self._start_watching(opened)

    def _allow_typed_password(self, config: ClusterConfig) -> bool:
        """Unblock the password in `config` if the user has just typed it. Return whether it was unblocked.

        A password is blocked after a server rejects it, so that it is not sent again.
        """
        return config.credentials.is_typed and self.refused.allow(config.credentials)

    # Tasks

    def _is_running(self, opened: OpenCluster) -> bool:
        task = self._opened.get(opened)
        return task is not None and not task.done()

    def _start_watching(self, opened: OpenCluster) -> None:
        opened.is_dead = False
        task = self._create_task(self._run(opened, self._previous_tasks(opened.key)), opened)
        task.add_done_callback(partial(self._on_stopped, opened))
        self._opened[opened] = task
        self._notify()

    def _create_task(self, coroutine: Coroutine[Any, Any, None], opened: OpenCluster | None) -> asyncio.Task[None]:
        task = self._running.start(coroutine, "monitor")
        self._tasks[task] = opened
        task.add_done_callback(self._tasks.pop)
        return task

    def _previous_tasks(self, key: ClusterKey | None) -> set[asyncio.Task[None]]:
        """Return a cluster's monitoring tasks that were cancelled but have not finished.

        These tasks might still be using the cluster's journal. If `key` is None, return the demo's unfinished tasks.
        """
        if key is None:
            return {task for task, other in self._tasks.items() if other is None}
        cluster_tasks = (task for task, other in self._tasks.items() if other is not None and other.key.matches(key))
        return {task for task in cluster_tasks if task.cancelling()}

    async def _run(self, opened: OpenCluster, previous: set[asyncio.Task[None]]) -> None:
        if previous:
            await asyncio.wait(previous)

        def keep_topics() -> None:
            opened.config = replace(opened.config, topics=opened.shown_config.topics)
            self._notify()

        def on_monitor(monitor: Monitor) -> None:
            if monitor.topics != opened.config.topics:  # the topics changed while the previous monitor was active
                monitor.subscribe(opened.config.topics)
            monitor.listen_to_topics(keep_topics)
            if opened.monitor is not None and opened.journal == monitor.recording_path:
                monitor.identity_warning = opened.monitor.identity_warning  # the journal may still mix two clusters
            opened.monitor = monitor
            opened.journal = monitor.recording_path
            opened.message = ""
            opened.is_ready.set()
            self._notify()

        def on_message(message: str) -> None:
            opened.message = message
            opened.is_ready.set()
            self._notify()

        await self._watch(opened.config, on_monitor, on_message)

    async def _run_demo(self, demo: asyncio.Future[OpenCluster], previous: set[asyncio.Task[None]]) -> None:
        """Serve and monitor the demo cluster until cancelled.

        Args:
            demo: A future that receives the open cluster, or the exception if startup fails.
            previous: Unfinished tasks of earlier demos, to wait for before starting.
        """
        try:
            if previous:
                await asyncio.wait(previous)
            async with self._serve_demo() as (config, access):
                opened = OpenCluster(config, access)
                task = asyncio.current_task()
                if task is not None:
                    task.add_done_callback(partial(self._on_stopped, opened))
                self._opened[opened] = task
                demo.set_result(opened)
                self._notify()
                await self._run(opened, set())
        except Exception as error:
            if demo.done():
                raise
            self._demo = None
            demo.set_exception(error)
        finally:
            demo.cancel()  # has no effect if it is done

    def _cancel(self, opened: OpenCluster) -> asyncio.Task[None] | None:
        task = self._opened[opened]
        if task is not None:
            self._running.cancel(task)
        return task

    def _on_stopped(self, opened: OpenCluster, task: asyncio.Task[None]) -> None:
        if self._opened.get(opened, task) is not task:
            return  # a newer task has taken over
        error = None if task.cancelled() else task.exception()
        if error is not None:
            opened.is_dead = True
            opened.message = f"The monitor stopped because of an error in Helios Desktop: {error}"
        opened.is_ready.set()
        self._notify()

    def _notify(self) -> None:
        for listener in self._listeners:
            listener()


def find_saved(clusters: Iterable[OpenCluster], saved_id: str) -> OpenCluster | None:
    """Return the open cluster with the given saved-cluster ID, or None."""
    return next((cluster for cluster in clusters if cluster.config.saved_id == saved_id), None)


def _merged(current: ClusterConfig, requested: ClusterConfig) -> ClusterConfig:
    """Return the settings to use when the user opens a cluster that is already open.

    If `requested` only supplies an address, the current name, other gateways and credentials are kept.
    """
    requested = replace(requested, topics=current.topics)
    if requested.saved_id:
        return requested

    merged = current.with_addresses(requested.addresses)
    if requested.credentials.is_anonymous and (current.saved_id or not current.credentials.is_anonymous):
        return merged
    if current.saved_id:
        scope = current.scope | requested.scope
        return replace(merged, credentials=replace(requested.credentials, scope=scope), read_credentials=None)
    return requested


def _try_reconfigure(opened: OpenCluster, config: ClusterConfig) -> bool:
    """Apply the settings to the running monitor. Return False if they need a new monitor."""
    current = replace(opened.config, login_path=config.login_path)  # the path may have been discovered since
    monitor = opened.monitor
    if monitor is None:
        return current == config
    if current.saved_id != config.saved_id or not opened.is_ready.is_set():
        return False  # the cluster uses a different journal, or this monitor is already being replaced
    if monitor.reconfigure(config):
        return True
    if current.named_like(config) != config or monitor.config.unapproved != config.unapproved:
        return False

    # If nothing changed, keep any name that a recorder has sent.
    if current != config or monitor.config.saved_id != config.saved_id:
        monitor.rename(config)
    return True
