"""The faults that can be injected into a simulation, as JSON objects such as `{"fault": "stop", "node": "node3"}`."""

import math
import re
from typing import Final

from msgspec import Struct

MAX_DELAY_MS: Final = 10_000.0
MAX_STEP_S: Final = 3_600.0
_NODE_NAME: Final = re.compile(r"node[1-9][0-9]{0,2}")


class FaultError(ValueError):
    """A fault cannot be injected into the simulation. The text is "FIELD: REASON".

    Args:
        field: The name of the fault's field whose value is rejected, such as "node".
        reason: A clause without a full stop, such as "node2 is not running".
    """

    def __init__(self, field: str, reason: str) -> None:
        super().__init__(f"{field}: {reason}")
        self.field = field
        self.reason = reason


class Stop(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="stop"):
    """Stop the process of a node. Its disk remains."""

    node: str


class Start(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="start"):
    """Start a stopped node. With `empty_disk`, it has lost its term, its vote and its log."""

    node: str
    empty_disk: bool = False


class Freeze(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="freeze"):
    """Suspend the process of a node, as SIGSTOP does. It keeps its state and its connections."""

    node: str


class Thaw(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="thaw"):
    """Continue a frozen process.

    Attributes:
        node: The name of the frozen node, such as "node2".
    """

    node: str


class Add(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="add"):
    """Start a new node and add it to the cluster. By default, it gets the next free name.

    If not `start`, it becomes a member although its process does not run, which `Start` can change later.
    """

    node: str | None = None
    start: bool = True


class Remove(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="remove"):
    """Remove a node from the cluster, then stop it."""

    node: str


class Transfer(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="transfer"):
    """Transfer leadership to a node, by default to the follower with the longest matching log."""

    node: str | None = None


class TakeSnapshot(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="snapshot"):
    """Make a node take a snapshot now."""

    node: str


class Partition(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="partition"):
    """Separate these nodes from all others. If `one_way`, only the messages that they send are dropped."""

    nodes: tuple[str, ...]
    one_way: bool = False


class Heal(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="heal"):
    """End partitions, delays and loss on the links of `nodes`, by default on all links."""

    nodes: tuple[str, ...] | None = None


class Slow(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="slow"):
    """Delay each message from and to a node, by default all messages. 0 ends the fault.

    jitter_ms: the maximum of a random addition to each delay
    """

    delay_ms: float
    node: str | None = None
    jitter_ms: float = 0.0


class SlowDisk(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="slow_disk"):
    """Make each write to the disk of a node take this long. 0 ends the fault."""

    node: str
    delay_ms: float


class PacketLoss(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="lose"):
    """Drop a share (0 to 1) of the messages from and to a node, by default of all messages. 0 ends the fault."""

    loss: float
    node: str | None = None


class Speed(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="speed"):
    """Set the speed of the simulation, in simulated seconds per second (1 to 50)."""

    factor: float


class Pause(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="pause"):
    """Pause the simulation."""


class Resume(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="resume"):
    """Resume the simulation."""


class AdvanceTime(Struct, frozen=True, forbid_unknown_fields=True, tag_field="fault", tag="step"):
    """Advance the simulation by this many simulated seconds, as fast as possible."""

    seconds: float


ProcessFault = Stop | Start | Freeze | Thaw | SlowDisk | TakeSnapshot
MembershipFault = Add | Remove | Transfer
NetworkFault = Partition | Heal | Slow | PacketLoss
ClusterFault = ProcessFault | MembershipFault | NetworkFault
TimeFault = Speed | Pause | Resume | AdvanceTime
Fault = ClusterFault | TimeFault


def check(fault: Fault) -> None:
    """Raise `FaultError` if a value is out of range. Whether the cluster allows the fault now is not checked."""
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
    """Put a name from a request in quotes, and shorten it if it is long."""
    return repr(name if len(name) <= 40 else name[:39] + "…")
