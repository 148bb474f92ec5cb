"""How a source translates observations into the report of a member. Readers are pure, so a replay gives the same."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from msgspec import Struct

from helios_desktop.core.model.member_report import Capabilities, MemberReport
from helios_desktop.core.model.observation import Observation
from helios_protocol.messages import DecodedFrame, Status
from helios_protocol.timestamps import DurationNs, OffsetNs
from helios_protocol.topics import Topic

M = TypeVar("M")


class ParseResult(Struct, Generic[M], frozen=True, gc=False):
    """What a `Reader` has derived from one observation.

    The fields from `frame` on are only for sources that push messages.

    Attributes:
        memory: The reader's memory afterwards; the object that was passed in if nothing changed.
        report: The member's report afterwards; the object that was passed in if nothing changed.
        capabilities: The server's capabilities; None if they stay the same.
        is_malformed: The observation should be a message or a response of this source, but is not.
        is_error: The observation is a response with an error status.
        is_partly_parsed: Parts of the message had a wrong type or were too large, and are left out.
        is_out_of_order: The message was ignored, because it is a duplicate or older than the known state.
        rtt_ns: The round-trip time that this observation measured, or None.
        clock_offset_ns: The server's clock minus ours; None if unknown. It is used only if `rtt_ns` is not None.
        frame: The message that was received. It becomes an event, unless it `is_repeated`.
        is_repeated: The same message has arrived before.
        lost: The number of messages lost before this one. None means no gap; 0 means a gap of unknown size.
        missed_statuses: How many statuses should have arrived before this one, and did not.
        topics: The subscription that we sent; None if it stays the same.
        may_resume: The server may continue where the last connection ended; its first message shows that.
        is_resumed: For that first message, whether the server did continue there; None for any other observation.
        is_raft_disabled: A response says that the node runs without Raft.
        ended_simulation: The server has restarted, and simulates another cluster now.
    """

    memory: M
    report: MemberReport
    capabilities: Capabilities | None = None
    is_malformed: bool = False
    is_error: bool = False
    is_partly_parsed: bool = False
    is_out_of_order: bool = False
    rtt_ns: DurationNs | None = None
    clock_offset_ns: OffsetNs | None = None
    frame: DecodedFrame | None = None
    is_repeated: bool = False
    lost: int | None = None
    missed_statuses: int = 0
    topics: frozenset[Topic] | None = None
    may_resume: bool = False
    is_resumed: bool | None = None
    is_raft_disabled: bool = False
    ended_simulation: bool = False


@dataclass(frozen=True)
class Reader(Generic[M]):
    """Reads the observations of one source.

    Attributes:
        memory: The type of the reader's state per observer: a frozen struct that needs no arguments. The state is
            stored in checkpoints, and its times are shifted according to their annotations (`monitor/clock.py`).
        capabilities: The capabilities that are assumed for a server until a reading has others.
        read: Takes the memory, the report, any observation of that observer except a tick, and the memories of the
            other observers of this source. No input raises an exception.
        status_message: Takes the memory, and returns the last accepted Helios status message, if any.
    """

    memory: type[M]
    capabilities: Capabilities
    read: Callable[[M, MemberReport, Observation, Sequence[M]], ParseResult[M]]
    status_message: Callable[[M], Status | None] = lambda _memory: None
