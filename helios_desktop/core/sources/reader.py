"""How a source translates observations into the report of a member. Readers are pure, so a replay gives the same."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from msgspec import Struct

from helios_desktop.core.model.messages import DecodedFrame
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.report import Capabilities, MemberReport
from helios_desktop.core.model.topics import Topic

M = TypeVar("M")


class Reading(Struct, Generic[M], frozen=True, gc=False):
    """What one observation means. `memory` and `report` are the objects that were passed in if they did not change.

    capabilities:     None if they stay the same
    is_malformed:     it should have been a message or a response of this source, and is not
    is_error:         a response with an error status
    is_partly_parsed: parts of it had a wrong type or were too large, and are left out
    is_out_of_order:  it is older than what is known, or arrived before, and was ignored
    is_status_withdrawn: the last status was true until now, and nothing is known from now on
    rtt_ns, clock_offset_ns: see `Traffic`; both are only used if `rtt_ns` is not None

    Only for sources that push messages:

    frame:             the message that was received. It becomes an event, unless it `is_repeated`
    lost:              how many messages are missing before this one: 0 if that is unknown; None if none is
    missed_statuses:   how many statuses should have arrived before this one, and did not
    topics:            the subscription that we sent; None if it stays the same
    may_resume:        the server may continue where the last connection ended; its first message shows that
    is_resumed:        that first message shows that it does, or that it does not; None for any other observation
    is_raft_disabled:  a response says that the node runs without Raft
    ended_simulation:  the server has restarted, and simulates another cluster now
    """

    memory: M
    report: MemberReport
    capabilities: Capabilities | None = None
    is_malformed: bool = False
    is_error: bool = False
    is_partly_parsed: bool = False
    is_out_of_order: bool = False
    is_status_withdrawn: bool = False
    rtt_ns: int | None = None
    clock_offset_ns: int | None = None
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

    memory:       the type of what it remembers per observer: a frozen struct that needs no arguments. It is stored in
                  checkpoints, and its fields that end in `_ns` are shifted like all times (`monitor/clock.py`)
    capabilities: those of a server until a reading names others
    read:         takes the memory, the report, any observation of that observer except a tick, and the memories of the
                  other observers of this source. No input raises an exception
    """

    memory: type[M]
    capabilities: Capabilities
    read: Callable[[M, MemberReport, Observation, Sequence[M]], Reading[M]]
