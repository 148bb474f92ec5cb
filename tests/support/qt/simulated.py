"""A deterministic simulation that feeds a `FakeCluster` the messages that the demo gateway would send."""

from typing import Any

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_desktop.core.text.formatting import TimeStyle, moment
from helios_gateway.backend import NO_STATUS, NodeEvent, NodeStarted, NodeStopped, Notice
from helios_gateway.simulation.engine.faults import AdvanceTime, Fault
from helios_gateway.simulation.engine.raft_interface import RaftSettings
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.json_codec import encode
from helios_protocol.message_types import topic_of
from helios_protocol.topics import Topic
from tests.support.fakes import START_S, FakeCluster

STEPS_A_SECOND = 10


class FakeDemoCluster:
    """A simulated cluster with write load and snapshots, but no random faults. Drive it with `run` and `fault`."""

    def __init__(
        self,
        *,
        seed: int = 7,
        nodes: int = 3,
        appender: JournalAppender | None = None,
        settings: RaftSettings | None = None,
        name: str = "Demo",
    ) -> None:
        self.fake = FakeCluster(name=name, appender=appender)
        self.cluster = SimulatedCluster(
            Simulation(seed=seed, nodes=nodes, is_stable=True, settings=settings), now_ns=lambda: self.fake.now_ns
        )
        self.cluster.listen(self._see)
        self._second = 0
        self._connected: set[str] = set()
        self._connect()

    @property
    def leader(self) -> str:
        """The current leader according to the monitor."""
        return str(self.fake.monitor.state.health.leader)

    async def run(self, seconds: int) -> None:
        """Advance the simulation, delivering periodic messages."""
        for _second in range(seconds):
            for _step in range(STEPS_A_SECOND):
                self.fake.now_s += 1 / STEPS_A_SECOND
                await self.cluster.apply(AdvanceTime(1 / STEPS_A_SECOND))
            self._second += 1
            self.fake.now_s = float(START_S + self._second)
            self.fake.tick()
            self._connect()
            for number, node in enumerate(self.cluster.members()):
                if self.cluster.is_running(node) and (latency := self.cluster.latency(node)):
                    self._frame(node, "latency", latency)
                if (self._second + number) % 5 == 0:
                    self._status(node)
                if (self._second + number) % 10 == 0 and self.cluster.is_running(node):
                    self._frame(node, "uptime", self.cluster.uptime(node))
        self.fake.now_s += 0.2

    async def fault(self, fault: Fault) -> None:
        """Inject a fault immediately."""
        await self.cluster.apply(fault)

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Change the subscription on all gateways, as real sessions would."""
        self.fake.monitor.subscribe(topics)
        for node in self.cluster.members():
            self.fake.sent_subscribe(node, topics)

    def _connect(self) -> None:
        """Connect to any new members, as the demo does."""
        for node in self.cluster.members():
            if node not in self._connected:
                self._connected.add(node)
                for phase in (Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE):
                    self.fake.phase(node, phase)
                self._status(node)

    def _see(self, notice: Notice) -> None:
        match notice:
            case NodeEvent(str(node), body):
                self._frame(node, notice.message_type, body)
            case NodeStopped(node) | NodeStarted(node):
                self._status(node)
            case _:
                pass

    def _status(self, node: str) -> None:
        if self.cluster.is_running(node):
            self._frame(node, "status", self.cluster.status(node))
        else:
            self._frame(node, "error", NO_STATUS)

    def _frame(self, node: str, message_type: str, body: Any) -> None:
        if topic_of(message_type) not in {None, *self.fake.monitor.topics}:
            return
        at = moment(self.fake.now_ns, TimeStyle.UTC).isoformat()
        text = encode({"type": message_type, "timestamp": at, "data": body}).decode()
        self.fake.see(Observation(node, 1, self.fake.now_ns, Kind.FRAME, text))
