"""Generate observations directly from a simulated cluster, bypassing the network."""

from collections.abc import Callable
from typing import Any

from helios_desktop.core.model.observation import ConnectionChange, Kind, Observation, Phase, connection_observation
from helios_gateway.backend import NodeEvent, NodeStarted, NodeStopped, Notice
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.json_codec import encode
from helios_protocol.messages import ServerError
from helios_protocol.timestamps import EpochNs, format_timestamp


class SimulationObserver:
    """Adapter that converts a simulated cluster's messages to observations.

    The observations have connection number (`epoch`) 0 and no sequence numbers, so that a real connection can take over
    afterwards.

    Args:
        cluster: The cluster to observe. A node's events are forwarded once `send_status` has been called for it.
        now_ns: Clock used to timestamp observations.
        on_observation: Called with each observation.
    """

    def __init__(
        self, cluster: SimulatedCluster, now_ns: Callable[[], EpochNs], on_observation: Callable[[Observation], None]
    ) -> None:
        self._cluster = cluster
        self._now_ns = now_ns
        self._on_observation = on_observation
        self._nodes: set[str] = set()
        cluster.listen(self._on_notice)

    def send_status(self, node: str) -> None:
        """Emit a node's `status` message, or an `error` message if the node is stopped.

        On the first call for a node, the message is preceded by an observation that the connection is live. From then
        on, the node's events are forwarded too.
        """
        if node not in self._nodes:
            self._nodes.add(node)
            self._on_observation(connection_observation(node, 0, self._now_ns(), ConnectionChange(Phase.LIVE)))
        status = self._cluster.status(node)
        self.send(node, "error" if isinstance(status, ServerError) else "status", status)

    def send(self, node: str, message_type: str, body: Any) -> None:
        """Pass one message to `on_observation`.

        Args:
            node: The node that sends the message.
            message_type: The `type`, such as "latency".
            body: The `data`: any value that msgspec can encode.
        """
        now_ns = self._now_ns()
        message = {"type": message_type, "timestamp": format_timestamp(now_ns, 6), "data": body, "simulated": True}
        self._on_observation(
            Observation(observer=node, epoch=0, received_ns=now_ns, kind=Kind.FRAME, text=encode(message).decode())
        )

    def disconnect(self) -> None:
        """Stop forwarding all nodes' events, without reporting a disconnection.

        Call `send_status` to resume forwarding for a node.
        """
        self._nodes.clear()

    def _on_notice(self, notice: Notice) -> None:
        match notice:
            case NodeEvent(str(node), body) if node in self._nodes:
                self.send(node, notice.message_type, body)
            case NodeStopped(node) | NodeStarted(node) if node in self._nodes:
                self.send_status(node)
            case _:
                pass
