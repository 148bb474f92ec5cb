"""Simulator entry point: a cluster running the Raft algorithm, with a client workload and random faults.

The simulation is deterministic: the same seed and the same calls give exactly the same events.
"""

import math
import random
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.faults import ClusterFault, FaultError
from helios_gateway.simulation.engine.network import EventQueue, NetworkProfile
from helios_gateway.simulation.engine.node import SimulatedNode
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import LogEntry, Put, RaftSettings
from helios_gateway.simulation.engine.reports import MetricsChanged, MetricView, NodeView, SimulationEvent

MAX_NODES: Final = 9
"""Maximum initial cluster size. More nodes can be added later."""
START_TIMEOUT_S: Final = 600.0

KEY_COUNT: Final = 2000
MEAN_SESSIONS: Final = 26
THINK_TIME_S: Final = 1.0
RETRY_S: Final = 0.25
REQUEST_TIMEOUT_S: Final = 1.5
REPORTED_DURATIONS: Final = 20
METRICS_INTERVAL_S: Final = 5.0

CHAOS_RETRY_S: Final = 2.0
TRANSFER_TIMEOUT_S: Final = 2.5
DEMO_SETTINGS: Final = RaftSettings(snapshot_threshold=2_500)
"""Raft settings for the demo. Snapshots are taken only about every two minutes, to avoid cluttering the timeline."""


class Simulation:
    """A simulated Raft cluster with clients. The constructor returns once all nodes follow a leader.

    Args:
        seed: The random seed. The same seed and calls give exactly the same events.
        nodes: The initial number of nodes, 1 to `MAX_NODES`.
        is_stable: Whether to suppress random faults until `start_random_faults` is called.
        favourite: The node that starts the first election, and so becomes the first leader. Random if None.
        settings: The timing and limits of each server, or None for the defaults.
        network_profile: The baseline network characteristics, or None for the defaults.
        raft_class: `Raft`, or a subclass in a test.
        inspect: Called with the cluster after each step, including during startup. Exceptions propagate.

    Raises:
        ValueError: `nodes` is out of range.
        RuntimeError: The nodes do not follow a leader within `START_TIMEOUT_S` simulated seconds.
    """

    def __init__(
        self,
        *,
        seed: int,
        nodes: int = 3,
        is_stable: bool = False,
        favourite: str | None = None,
        settings: RaftSettings | None = None,
        network_profile: NetworkProfile | None = None,
        raft_class: type[Raft] = Raft,
        inspect: Callable[[RaftCluster], None] | None = None,
    ) -> None:
        if not 1 <= nodes <= MAX_NODES:
            raise ValueError(f"a simulation starts with 1 to {MAX_NODES} nodes, not {nodes}")

        self._event_queue = EventQueue()
        # Each component has its own generator, so that the clients do not influence the network.
        self._cluster = RaftCluster(
            self._event_queue,
            random.Random(f"{seed} servers"),
            nodes=nodes,
            settings=settings or RaftSettings(),
            network_profile=network_profile or NetworkProfile(),
            raft_class=raft_class,
        )
        self._inspect = None if inspect is None else partial(inspect, self._cluster)

        if favourite is not None and (raft := self._cluster.servers[favourite].raft) is not None:
            raft.deadline = self._event_queue.now
            self._cluster.servers[favourite].update_timer()
        while not self._cluster.is_in_sync():
            if self._event_queue.now > START_TIMEOUT_S:
                raise RuntimeError(f"the nodes do not follow a leader after {START_TIMEOUT_S:g} simulated seconds")
            self._run(0.1)

        Clients(self._cluster, random.Random(f"{seed} clients"))
        self._seed = seed
        if not is_stable:
            self.start_random_faults()
        self._cluster.events.clear()

    def start_random_faults(self) -> None:
        """Start injecting random faults.

        The constructor already calls this unless asked for a stable cluster. Do not call it a second time, or two fault
        schedules will run in parallel.
        """
        Chaos(self._cluster, random.Random(f"{self._seed} life"))

    @property
    def now_s(self) -> float:
        """Simulated seconds since the servers started."""
        return self._event_queue.now

    def advance(self, seconds: float) -> list[SimulationEvent]:
        """Advance the simulation and return the resulting events in order.

        `seconds` must be finite and non-negative.
        """
        if not 0.0 <= seconds < math.inf:
            raise ValueError(f"time advances by a finite number of seconds, not {seconds}")
        self._run(seconds)
        return self._cluster.take_events()

    def _run(self, seconds: float) -> None:
        # Rounded to nanoseconds, so that a thousand small steps end at the same time as one large step.
        self._event_queue.run_until(round(self._event_queue.now + seconds, 9), self._inspect)

    def apply(self, fault: ClusterFault) -> list[SimulationEvent]:
        """Inject a fault, and return its immediate events. Raises `FaultError` if the fault is not possible now."""
        self._cluster.apply(fault)
        if self._inspect is not None:
            self._inspect()
        return self._cluster.take_events()

    def active_faults(self) -> list[ClusterFault]:
        """Return the process, disk and network faults that are in effect."""
        return list(self._cluster.active_faults())

    def members(self) -> tuple[str, ...]:
        """Return the names of all nodes, running or not, in numeric order."""
        return self._cluster.members()

    def view(self, node: str) -> NodeView:
        """Return the state of a node. Raises `KeyError` if it does not exist."""
        return self._cluster.servers[node].view()


class Clients:
    """Simulated client workload that generates writes and reports custom metrics.

    There are 10 to 40 client sessions, and each sends one write at a time. The constructor schedules the work on the
    cluster's event queue, and replaces the cluster's commit callback.
    """

    def __init__(self, cluster: RaftCluster, rng: random.Random) -> None:
        self._cluster = cluster
        self._event_queue = cluster.event_queue
        self._rng = rng
        self._last_request_id = 0
        self._sessions = 0
        self._target_sessions = 0
        self._requests = 0
        self._errors = 0
        self._durations_s = deque[float](maxlen=REPORTED_DURATIONS)
        self._pending: dict[int, tuple[float, int]] = {}  # (send time, session) by request ID
        self._period_s = rng.uniform(40.0, 70.0)
        self._phase = rng.uniform(0.0, math.tau)
        cluster.on_committed = self._on_committed
        self._update_sessions(0)
        self._event_queue.schedule(self._event_queue.now + METRICS_INTERVAL_S, self._report_metrics, 0)

    def _update_sessions(self, _: int) -> None:
        """Open client sessions to match the varying simulated load, and retry timed-out requests.

        Reschedules itself every simulated second.
        """
        now = self._event_queue.now
        angle = math.tau * now / self._period_s + self._phase
        self._target_sessions = round(MEAN_SESSIONS * (1.0 + 0.4 * math.sin(angle) + 0.15 * math.sin(2.7 * angle)))
        while self._sessions < self._target_sessions:
            self._sessions += 1
            self._schedule_request(self._sessions)
        timed_out = [number for number, (sent_s, _) in self._pending.items() if sent_s < now - REQUEST_TIMEOUT_S]
        for request_id in timed_out:
            self._errors += 1
            self._send_request(self._pending.pop(request_id)[1])
        self._event_queue.schedule(now + 1.0, self._update_sessions, 0)

    def _schedule_request(self, session: int) -> None:
        # Exponentially distributed pauses, so that the requests of all sessions form a Poisson process.
        pause_s = -THINK_TIME_S * math.log(1.0 - self._rng.random())
        self._event_queue.schedule(self._event_queue.now + pause_s, self._send_request, session)

    def _send_request(self, session: int) -> None:
        if self._sessions > self._target_sessions:
            self._sessions -= 1  # close this session
            return
        leaders = self._cluster.leaders()
        if len(leaders) == 1:
            raft = leaders[0].raft
        elif leaders:
            raft = self._rng.choice(leaders).raft
        else:
            raft = None
        self._last_request_id += 1
        request_id = self._last_request_id
        draw = self._rng.random()
        # Squaring skews the distribution towards a few hot keys.
        put = Put(request_id, int(draw * draw * KEY_COUNT), 200 + request_id * 37 % 600)
        if raft is None or not raft.propose(put):
            self._event_queue.schedule(self._event_queue.now + RETRY_S, self._send_request, session)
            return
        self._pending[request_id] = (self._event_queue.now, session)

    def _on_committed(self, entries: list[LogEntry]) -> None:
        for entry in entries:
            command = entry.command
            if isinstance(command, Put):
                pending = self._pending.pop(command.id, None)
                if pending is not None:
                    self._requests += 1
                    self._durations_s.append(round(self._event_queue.now - pending[0], 5))
                    self._schedule_request(pending[1])

    def _report_metrics(self, _: int) -> None:
        """Send the changed client metrics to every responding node, and schedule the next report.

        This imitates the metric reports that real clients send to a gateway.
        """
        now = self._event_queue.now
        metrics = self._metrics()
        for server in self._cluster.servers.values():
            if server.is_responding:
                changed = {
                    name: metric
                    for name, metric in metrics.items()
                    if name not in server.metrics or server.metrics[name].value != metric.value
                }
                if changed:
                    server.metrics = {**server.metrics, **changed}
                    self._cluster.add_event(MetricsChanged(now, server.id, changed))
        self._event_queue.schedule(now + METRICS_INTERVAL_S, self._report_metrics, 0)

    def _metrics(self) -> dict[str, MetricView]:
        put = {"op": "put"}
        return {
            "request_count": MetricView("counter", "Completed requests", self._requests, put),
            "request_errors": MetricView("counter", "Requests that timed out", self._errors, put),
            "active_sessions": MetricView("gauge", "Open client sessions", self._sessions, None),
            "request_duration_seconds": MetricView(
                type="histogram",
                help="Time from a request to its response",
                value=self._requests,
                labels=put,
                observations=tuple(self._durations_s),
            ),
        }


class Chaos:
    """Random fault injector that only acts while the cluster is healthy.

    The constructor schedules three recurring faults on the cluster's event queue. Each has its own schedule:

    - A node joins temporarily (first within 30 s).
    - The leader crashes (first within 100 s).
    - Leadership is transferred (first within 150 s).

    With this timing, a client monitoring any single node sees a role change within three minutes.
    """

    def __init__(self, cluster: RaftCluster, rng: random.Random) -> None:
        self._cluster = cluster
        self._event_queue = cluster.event_queue
        self._rng = rng
        self._schedule(12.0, 30.0, self._add_node, "")
        self._schedule(70.0, 100.0, self._crash_leader, "")
        self._schedule(130.0, 150.0, self._transfer_leadership, "")

    def _schedule(self, min_s: float, max_s: float, action: Callable[[str], None], node: str) -> None:
        self._event_queue.schedule(self._event_queue.now + self._rng.uniform(min_s, max_s), action, node)

    def _retry(self, action: Callable[[str], None], node: str) -> None:
        self._schedule(CHAOS_RETRY_S, CHAOS_RETRY_S, action, node)

    def _add_node(self, _: str) -> None:
        if not self._cluster.is_healthy:
            self._retry(self._add_node, "")
            return
        try:
            node = self._cluster.add()
        except FaultError:  # the cluster has the maximum number of nodes
            self._schedule(120.0, 240.0, self._add_node, "")
            return
        self._schedule(35.0, 50.0, self._remove_node, node)

    def _remove_node(self, node: str) -> None:
        # The user may have removed it in the meantime.
        if node in self._cluster.members():
            if not self._cluster.is_healthy:
                self._retry(self._remove_node, node)
                return
            with suppress(FaultError):  # the user has removed all other nodes
                self._cluster.remove(node)
        self._schedule(120.0, 240.0, self._add_node, "")

    def _crash_leader(self, _: str) -> None:
        leader = self._cluster.leader
        if leader is None or not self._cluster.is_healthy:
            self._retry(self._crash_leader, "")
            return
        self._cluster.stop(leader.id, "crash")
        self._schedule(6.0, 12.0, self._restart_node, leader.id)

    def _restart_node(self, node: str) -> None:
        server = self._cluster.servers.get(node)
        if server is not None and server.raft is None:
            server.start()
        self._schedule(240.0, 480.0, self._crash_leader, "")

    def _transfer_leadership(self, _: str) -> None:
        leader = self._cluster.leader
        followers = [server for server in self._cluster.servers.values() if server is not leader]
        if leader is None or not followers or not self._cluster.is_healthy:
            self._retry(self._transfer_leadership, "")
            return
        target = min(followers, key=_last_leader_key).id
        self._cluster.transfer_leadership(target)
        self._schedule(TRANSFER_TIMEOUT_S, TRANSFER_TIMEOUT_S, self._check_transfer, target)

    def _check_transfer(self, target: str) -> None:
        leader = self._cluster.leader
        if leader is not None and leader.id == target:
            self._schedule(200.0, 400.0, self._transfer_leadership, "")
        else:
            self._transfer_leadership("")


def _last_leader_key(server: SimulatedNode) -> tuple[float, int]:
    """Return a sort key that orders nodes by when they were last leader, earliest first.

    Nodes that have not been leader since they started sort before all others.
    """
    last_leader_s = server.uptime.last_leader_s
    return (-1.0 if last_leader_s is None else last_leader_s, int(server.id.removeprefix("node")))
