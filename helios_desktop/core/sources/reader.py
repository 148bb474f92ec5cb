"""Interface for parsing a source's observations into member reports. Readers are pure, so replay is deterministic."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec import Struct

from helios_desktop.core.model.member_report import Capabilities, MemberReport
from helios_desktop.core.model.observation import Observation
from helios_protocol.messages import DecodedFrame, Status
from helios_protocol.timestamps import DurationNs, EpochNs, OffsetNs
from helios_protocol.topics import Topic


class ParseResult[M](Struct, frozen=True, gc=False):
    """Result of parsing one observation with a `Reader`.

    `frame` and the fields after it only apply to sources that push messages.

    Attributes:
        memory: Updated parser state, or the original object if unchanged.
        report: Updated member report, or the original object if unchanged.
        capabilities: The server's capabilities, or None if unchanged.
        is_malformed: Whether the observation is not a valid message or response for this source.
        is_error: Whether the observation is a response with an error status.
        is_partly_parsed: Whether fields were skipped because of their type or size.
        is_out_of_order: Whether the message was ignored as a duplicate or as stale.
        rtt_ns: Round-trip time measured by this observation, or None.
        clock_offset_ns: Clock offset (server minus local), or None if unknown. Only used if `rtt_ns` is set.
        frame: The received message. It becomes an event unless it is a duplicate.
        is_repeated: Whether the message is a duplicate. If so, `is_out_of_order` is also true.
        lost: Number of messages lost before this one. None means no gap; 0 means a gap of unknown size.
        missed_statuses: Number of expected statuses missing before this one.
        topics: The subscription sent by the client, or None if unchanged.
        may_resume: Whether the server might resume the previous stream. The connection's first message shows whether it
            did.
        is_resumed: Whether the stream was resumed. Only set for the first message after `may_resume`, otherwise None.
        created_ns: Earliest local time at which a message on a resumed stream was created, or None if unknown.
        is_raft_disabled: Whether the response reports that Raft is disabled on the node.
        ended_simulation: Whether the server has restarted and is now simulating a different cluster.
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
    created_ns: EpochNs | None = None
    is_raft_disabled: bool = False
    ended_simulation: bool = False


@dataclass(frozen=True)
class Reader[M]:
    """Parser for one source's observations.

    Attributes:
        memory: Type of the per-server parser state: a frozen struct without required arguments. The state is stored
            in checkpoints. Its timestamp fields must be annotated as `EpochNs`, so that `monitor/clock.py` can adjust
            them after a clock change.
        capabilities: Default server capabilities, used until a `ParseResult` overrides them.
        read: Parse function. Takes a server's parser state, its current member report, the observation to parse, and
            the parser states of the source's other servers. The observation is never an evaluation tick. Must not raise
            on any input.
        status_message: Returns the last accepted Helios status in a parser state, if any.
    """

    memory: type[M]
    capabilities: Capabilities
    read: Callable[[M, MemberReport, Observation, Sequence[M]], ParseResult[M]]
    status_message: Callable[[M], Status | None] = lambda _memory: None
