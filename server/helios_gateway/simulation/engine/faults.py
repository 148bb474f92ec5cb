"""Fault types for the simulator, encoded as JSON objects such as `{"fault": "stop", "node": "node3"}`."""

import math
import re
from typing import Final

from msgspec import Struct

MAX_DELAY_MS: Final = 10_000.0
MAX_STEP_S: Final = 3_600.0
_NODE_NAME: Final = re.compile(r"node[1-9][0-9]{0,2}")


class FaultError(ValueError):
    """Raised when a fault cannot be injected. The message has the form "FIELD: REASON".

    Args:
        field: The name of the invalid field, such as "node".
        reason: The explanation, without a full stop, such as "node2 is not running".
    """

    def __init__(self, field: str, reason: str) -> None:
        super().__init__(f"{field}: {reason}")
        self.field = field
        self.reason = reason


class Stop(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="stop"):
    """Fault that stops a node's process. Its disk is preserved."""

    node: str


class Start(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="start"):
    """Command that starts a stopped node. With `empty_disk`, its term, vote and log are erased first."""

    node: str
    empty_disk: bool = False


class Freeze(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="freeze"):
    """Fault that suspends a node's process, like SIGSTOP. Its state and connections are preserved."""

    node: str


class Thaw(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="thaw"):
    """Command that resumes a frozen process.

    Attributes:
        node: The name of the frozen node, such as "node2".
    """

    node: str


class Add(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="add"):
    """Command that starts a new node and adds it to the cluster. The name defaults to the next free one.

    If `start` is false, the node becomes a member but stays stopped until a `Start` command.
    """

    node: str | None = None
    start: bool = True


class Remove(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="remove"):
    """Command that removes a node from the cluster and then stops it."""

    node: str


class Transfer(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="transfer"):
    """Command that transfers leadership to a node, by default the follower with the longest matching log."""

    node: str | None = None


class TakeSnapshot(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="snapshot"):
    """Command that makes a node take a snapshot immediately."""

    node: str


class Partition(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="partition"):
    """Fault that cuts `nodes` off from the rest of the cluster.

    If `one_way` is true, only the messages sent by `nodes` are dropped.
    """

    nodes: tuple[str, ...]
    one_way: bool = False


class Heal(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="heal"):
    """Command that clears partitions, delays and packet loss on the links of `nodes` (default: all links)."""

    nodes: tuple[str, ...] | None = None


class Slow(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="slow"):
    """Fault that delays messages to and from a node (default: all nodes). A delay of 0 clears the fault.

    `jitter_ms` is the maximum random delay added to each message.
    """

    delay_ms: float
    node: str | None = None
    jitter_ms: float = 0.0


class SlowDisk(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="slow_disk"):
    """Fault that makes each of a node's disk writes take `delay_ms`. A delay of 0 clears the fault."""

    node: str
    delay_ms: float


class PacketLoss(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="lose"):
    """Fault that randomly drops messages to and from a node, or all nodes if `node` is omitted.

    `loss` is the fraction of messages to drop, from 0 to 1. A value of 0 clears the fault.
    """

    loss: float
    node: str | None = None


class Speed(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="speed"):
    """Command that sets the simulation speed, in simulated seconds per real second (1 to 50)."""

    factor: float


class Pause(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="pause"):
    """Command that pauses the simulation."""


class Resume(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="resume"):
    """Command that resumes a paused simulation."""


class AdvanceTime(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="step"):
    """Command that fast-forwards the simulation by the given number of simulated seconds."""

    seconds: float


ProcessFault = Stop | Start | Freeze | Thaw | SlowDisk | TakeSnapshot
MembershipFault = Add | Remove | Transfer
NetworkFault = Partition | Heal | Slow | PacketLoss
ClusterFault = ProcessFault | MembershipFault | NetworkFault
TimeFault = Speed | Pause | Resume | AdvanceTime
Fault = ClusterFault | TimeFault


def check(fault: Fault) -> None:
    """Validate a fault's values, raising `FaultError` if one is out of range. Ignores the current cluster state."""
    match fault:
        case Speed(factor):
            _check_range("factor", factor, 1.0, 50.0)
        case AdvanceTime(seconds):
            _check_range("seconds", seconds, 0.001, MAX_STEP_S)
        case Slow(delay_ms, _, jitter_ms):
            _check_range("delay_ms", delay_ms, 0.0, MAX_DELAY_MS)
            _check_range("jitter_ms", jitter_ms, 0.0, MAX_DELAY_MS)
        case SlowDisk(_, delay_ms):
            _check_range("delay_ms", delay_ms, 0.0, MAX_DELAY_MS)
        case PacketLoss(loss):
            _check_range("loss", loss, 0.0, 1.0)
        case Partition(nodes):
            _check_names(nodes)
        case Heal(nodes) if nodes is not None:
            _check_names(nodes)
        case Add(node) if node is not None and not _NODE_NAME.fullmatch(node):
            raise FaultError("node", f"the name must be from node1 to node999, not {quoted(node)}")
        case _:
            pass


def _check_range(field: str, value: float, minimum: float, maximum: float) -> None:
    if not (math.isfinite(value) and minimum <= value <= maximum):
        raise FaultError(field, f"must be from {minimum:g} to {maximum:g}, not {value:g}")


def _check_names(nodes: tuple[str, ...]) -> None:
    if not nodes:
        raise FaultError("nodes", "must contain at least one node")
    if len(set(nodes)) < len(nodes):
        raise FaultError("nodes", "contains a node twice")


def quoted(name: str) -> str:
    """Quote a client-supplied name for an error message, truncating long names."""
    return repr(name if len(name) <= 40 else name[:39] + "…")
