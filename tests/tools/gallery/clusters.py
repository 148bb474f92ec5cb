"""A Raft simulation on the gallery's clock that feeds a `FakeCluster`, with node names in any writing system."""

import json
import re
from typing import Any, Final

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_gateway.backend import NodeEvent, NodeStarted, NodeStopped, Notice
from helios_gateway.simulation.engine.faults import AdvanceTime, Fault, Start, Stop
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_gateway.websocket.envelopes import EnvelopeEncoder
from helios_protocol.messages import PeerChange, Snapshot, StateChange, Status
from helios_protocol.subscription import PING_FRAME
from helios_protocol.topics import ALL_TOPICS
from tests.support.fakes import NS, START_S, FakeCluster

BEAT_S: Final = 5
TOKEN_S: Final = 900
RETRY_S: Final = 8
SEED: Final = 7
_RTT_S: Final = 0.0018
_INDEX: Final = re.compile(r'"(term|commit_index|last_applied|index|value|count|size_bytes)":(\d+)')
_MILLISECONDS: Final = re.compile(r'_ms":([\d.]+)')
_UPTIME: Final = re.compile(r'_uptime":"')


class GalleryCluster:
    """A simulated cluster with one gateway per node, monitored by `fake`.

    Args:
        *names: Display names for node1, node2 and so on.
        appender: If given, must be open, with a run that started at `START_S`.
        adds: Offset for all indices and counts. If nonzero, latencies are minutes long and uptimes months long.
    """

    def __init__(
        self,
        *names: str,
        name: str = "prod-eu",
        environment: str = "PROD",
        appender: JournalAppender | None = None,
        adds: int = 0,
    ) -> None:
        self._adds = adds
        simulation = Simulation(seed=SEED, nodes=len(names), is_stable=True)
        self.names = dict(zip(simulation.members(), names, strict=True))
        self.gateways = {node: f"10.20.0.{11 + number}:8443" for number, node in enumerate(self.names)}
        self.fake = FakeCluster(
            *(f"https://{address}" for address in self.gateways.values()),
            name=name,
            environment=environment,
            start_s=START_S,
            appender=appender,
        )
        self._cluster = SimulatedCluster(simulation, now_ns=lambda: self.fake.now_ns)
        self._cluster.listen(self._on_notice)
        self._envelopes = {node: EnvelopeEncoder(f"boot-{node}", lambda: self.fake.now_ns) for node in self.names}
        self._last = dict.fromkeys(self.names, 0)
        self._open: set[str] = set()
        self._lost: set[str] = set()

    @property
    def leader(self) -> str:
        """The leader's simulation ID, such as node1 or node2."""
        statuses = {node: self._cluster.status(node) for node in self.names}
        return next(node for node, item in statuses.items() if isinstance(item, Status) and item.state == "Leader")

    async def run(self, seconds: int) -> None:
        """Advance the clock, with a tick every second, statuses and pings every 5 s, and latency and uptime between."""
        for _second in range(seconds):
            self.fake.now_s = float(int(self.fake.now_s) + 1)
            await self._cluster.apply(AdvanceTime(1.0))
            self.fake.tick()
            # One period for all, so that their statuses are from the same time.
            second = int(self.fake.now_s) % BEAT_S
            for node in self.names:
                if node not in self._lost and self._cluster.is_running(node):
                    self._beat(node, second)

    async def fault(self, fault: Fault) -> None:
        """Inject a fault."""
        await self._cluster.apply(fault)

    def lose(self, node: str, cause: Cause, phase: Phase = Phase.BACKOFF, **more: Any) -> None:
        """Simulate a failed connection to a node's gateway, by default with a retry due soon."""
        self._lost.add(node)
        self._open.discard(node)
        retry_at_ns = self.fake.now_ns + RETRY_S * NS if phase is Phase.BACKOFF else None
        self.fake.phase(self.gateways[node], phase, cause, attempt=3, retry_at_ns=retry_at_ns, **more)

    def mute(self, *nodes: str) -> None:
        """Stop sending messages from these nodes, but keep their connections open."""
        self._lost.update(nodes)

    def _beat(self, node: str, second: int) -> None:
        if node not in self._open:
            self._go_live(node)
        elif second == 0:
            self._frame(node, "status", self._cluster.status(node))
            self._ping(node)
        elif second == 1:
            if latency := self._cluster.latency(node):
                self._frame(node, "latency", latency)
        elif second == 2:
            self._frame(node, "uptime", self._cluster.uptime(node))

    def _go_live(self, node: str) -> None:
        self._open.add(node)
        for phase in (Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE):
            expires_at_ns = self.fake.now_ns + TOKEN_S * NS
            self.fake.phase(self.gateways[node], phase, token_expires_at_ns=expires_at_ns)
        self.fake.sent_subscribe(self.gateways[node], ALL_TOPICS)
        self._frame(node, "status", self._cluster.status(node))
        self._ping(node)

    def _ping(self, node: str) -> None:
        self.fake.see(Observation(self.gateways[node], 1, self.fake.now_ns, Kind.SENT, PING_FRAME))
        self.fake.now_s += _RTT_S
        self._frame(node, "pong", None)

    def _on_notice(self, notice: Notice) -> None:
        match notice:
            case NodeEvent(node, body) if node in self._open:
                self._frame(node, _type_of(body), body)
            case NodeStopped(node) if node in self._open:
                self.lose(node, Cause.REFUSED)
            case NodeStarted(node):
                self._lost.discard(node)
            case _:
                pass

    def _frame(self, node: str, message_type: str, body: object) -> None:
        envelope = self._envelopes[node].wrap(message_type, body)
        text = envelope.text(self._last[node]).decode()
        if self._adds:
            text = _INDEX.sub(lambda found: f'"{found[1]}":{int(found[2]) + self._adds}', text)
            text = _MILLISECONDS.sub(lambda found: f'_ms":{float(found[1]) * 123_456}', text)
            text = _UPTIME.sub('_uptime":"3443h59m', text)
        self._last[node] = envelope.seq
        for node_id, name in self.names.items():
            text = text.replace(f'"{node_id}"', json.dumps(name, ensure_ascii=False))
        self.fake.see(Observation(self.gateways[node], 1, self.fake.now_ns, Kind.FRAME, text))


def _type_of(body: object) -> str:
    match body:
        case StateChange():
            return "state_change"
        case PeerChange():
            return "peer_change"
        case Snapshot():
            return "snapshot"
        case _:
            return "custom_metrics"


async def elected(*names: str, appender: JournalAppender | None = None, **more: Any) -> GalleryCluster:
    """Return a recovered cluster with three minutes of history, during which its leader was briefly stopped."""
    cluster = GalleryCluster(*names, appender=appender, **more)
    await cluster.run(90)
    first = cluster.leader
    await cluster.fault(Stop(first))
    await cluster.run(25)
    await cluster.fault(Start(first))
    await cluster.run(65)
    return cluster
