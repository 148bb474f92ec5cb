"""All open clusters. Each is watched by its own task, so an error in one does not affect the others."""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.model.observation import RECEIVING
from helios_desktop.core.model.short_names import ShortNames, short_names
from helios_desktop.core.monitor.journal_lookup import ClusterKey, key_of
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_system.tasks import Tasks, shielded

OnMonitor = Callable[[Monitor], None]
"""Receives each new monitor of a cluster."""
OnMessage = Callable[[str], None]
"""Receives a sentence that says why a cluster is not shown or not recorded."""
Watch = Callable[[ClusterConfig, OnMonitor, OnMessage], Coroutine[Any, Any, None]]
"""Watches a cluster until cancelled."""
ServeDemo = Callable[[], AbstractAsyncContextManager[tuple[ClusterConfig, DemoAccess]]]
"""Serves the demo cluster while it is entered. Raises OSError if that fails."""


class OpenCluster:
    """One open cluster. Only its fleet changes it.

    Attributes:
        demo: Access to fault injection if this program serves the cluster; otherwise None.
        is_dead: An error has ended the cluster's task. Opening the cluster again starts a new task.
        config: How to connect at present.
        monitor: What to show; None at first. After an error it is no longer updated.
        journal: The file into which that monitor began to record, if any. A stopped monitor no longer knows it.
        message: Why there is nothing to show, or nothing new; "" if there is no problem.
        is_ready: Set as soon as there is a monitor or a message.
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
    def key(self) -> ClusterKey:
        """The cluster's identity."""
        return key_of(self.config)

    @property
    def is_seeding(self) -> bool:
        """Whether this is the demo, and it has nothing to show yet because it is still simulating its history."""
        return self.demo is not None and self.config.past is not None and not self.is_ready.is_set()

    @property
    def names(self) -> ShortNames:
        """The short names of its members."""
        return short_names(() if self.monitor is None else self.monitor.state.members)


class Fleet:
    """Opens and closes clusters. All methods must be called on one event loop, and `end` must be the last call.

    If a caller is cancelled while it waits, the cluster is opened or closed anyway: its window may have been closed.

    Args:
        watch: Watches one cluster until cancelled. Each cluster runs it in a task of its own.
        serve_demo: Serves the demo cluster for `open_demo`.

    Attributes:
        refused: The refused passwords, shared by all monitors.
    """

    def __init__(self, watch: Watch, serve_demo: ServeDemo) -> None:
        self.refused = RefusedPasswords()
        self._watch = watch
        self._serve_demo = serve_demo
        self._opened: dict[OpenCluster, asyncio.Task[None] | None] = {}
        self._demo: asyncio.Future[OpenCluster] | None = None
        self._running = Tasks()
        self._tasks: dict[asyncio.Task[None], OpenCluster | None] = {}
        """All tasks that have not ended, also of closed clusters; None is the demo."""
        self._listeners: tuple[Callable[[], None], ...] = ()

    @property
    def opened(self) -> tuple[OpenCluster, ...]:
        """Return the open clusters, in the order in which they were opened."""
        return tuple(self._opened)

    def listen(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call `listener` when a cluster is opened, closed or changed. Return a function that stops this."""
        self._listeners = (*self._listeners, listener)

        def stop() -> None:
            self._listeners = tuple(other for other in self._listeners if other is not listener)

        return stop

    def find(self, config: ClusterConfig) -> OpenCluster | None:
        """Return the open cluster whose `ClusterKey` matches `config`, or None. The demo never matches."""
        key = key_of(config)
        matches = (other for other in self._opened if other.demo is None and other.key.matches(key))
        # A match with the same saved ID wins over a match by address.
        return min(matches, key=lambda other: other.config.saved_id != config.saved_id, default=None)

    async def open(self, config: ClusterConfig) -> OpenCluster:
        """Start watching a cluster in a background task, without waiting for a connection.

        If the cluster is open, it is returned as it is. With other settings, such as a new password, it reconnects,
        and keeps its subscriptions.

        Returns:
            The cluster, as soon as it has a `monitor`, or a `message` that says why there is nothing to show.
        """
        opened = self.find(config)
        if opened is None:
            self._allow_typed_password(config)
            opened = OpenCluster(config)
            self._start_watching(opened)
        else:
            self._apply(opened, _merged(opened.config, config))
            if config.credentials.is_typed and opened.monitor is not None:
                opened.monitor.reconnect_now()  # unlike an edit, logging in ends a Disconnect

        await opened.is_ready.wait()
        return opened

    async def reconfigure(self, opened: OpenCluster, config: ClusterConfig) -> None:
        """Replace the settings of a cluster, unless it was closed. Its history and its subscriptions continue.

        A new name or label drops no connection. The method returns at the same point as `open`.
        """
        if opened not in self._opened:
            return

        # A cluster that is saved for the first time has no other history to switch to.
        opened.config = replace(opened.config, saved_id=config.saved_id)
        self._apply(opened, replace(config, topics=opened.config.topics))
        await opened.is_ready.wait()

    async def open_demo(self) -> OpenCluster:
        """Serve and watch the demo cluster, or return it if it is open. Raises OSError if it cannot be served."""
        if self._demo is not None and self._demo.done() and not self._is_running(self._demo.result()):
            await self.close(self._demo.result())
        if self._demo is None:
            self._demo = asyncio.get_running_loop().create_future()
            self._create_task(self._run_demo(self._demo, self._previous_tasks(None)), None)

        opened = await shielded(self._demo)
        await opened.is_ready.wait()
        return opened

    async def close(self, opened: OpenCluster) -> None:
        """Stop watching a cluster. It is removed immediately; the method returns when its recording is written."""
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
        """Close all clusters. None may be opened afterwards."""
        await self._running.close()

    def _apply(self, opened: OpenCluster, config: ClusterConfig) -> None:
        """Give new settings to the running monitor, or replace it if it cannot adopt them."""
        is_retry = self._allow_typed_password(config)
        continues = self._is_running(opened) and _try_to_continue(opened, config)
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
        """Allow a password that the user has just typed, and return whether it had been refused."""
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
        """Return the tasks that watched this cluster before, and still use its journal."""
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
            if monitor.topics != opened.config.topics:  # they were changed under the monitor that it replaces
                monitor.subscribe(opened.config.topics)
            monitor.listen_to_topics(keep_topics)
            if opened.monitor is not None and opened.journal == monitor.recording_path:
                monitor.doubt = opened.monitor.doubt  # the history is still mixed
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
        """Serve and watch the demo cluster. Set the result of `demo` when it is served, or its exception."""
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
            return  # another task watches it now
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
    """Return the open cluster with this `SavedCluster.id`, or None."""
    return next((cluster for cluster in clusters if cluster.config.saved_id == saved_id), None)


def _merged(present: ClusterConfig, wanted: ClusterConfig) -> ClusterConfig:
    """Return how to watch a cluster that is opened again. An address alone takes away no name, gateway or login."""
    wanted = replace(wanted, topics=present.topics)
    if wanted.saved_id:
        return wanted

    merged = present.with_addresses(wanted.addresses)
    if wanted.credentials.is_anonymous and (present.saved_id or not present.credentials.is_anonymous):
        return merged
    if present.saved_id:
        scope = present.scope | wanted.scope
        return replace(merged, credentials=replace(wanted.credentials, scope=scope), read_credentials=None)
    return wanted


def _try_to_continue(opened: OpenCluster, config: ClusterConfig) -> bool:
    """Apply the settings to the running monitor. Return False if they need a new monitor."""
    present = replace(opened.config, login_path=config.login_path)  # that may have been learnt since
    monitor = opened.monitor
    if monitor is None:
        return present == config
    if present.saved_id != config.saved_id or not opened.is_ready.is_set():
        return False  # the cluster has another history, or this monitor is already being replaced
    if monitor.reconfigure(config):
        return True
    if present.named_like(config) != config or monitor.config.unapproved != config.unapproved:
        return False

    # Without a change, a name that a recorder has sent stays.
    if present != config or monitor.config.saved_id != config.saved_id:
        monitor.rename(config)
    return True
