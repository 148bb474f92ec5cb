"""How a source translates observations for the fold. Readers are pure, so that a replay gives the same messages."""

from collections.abc import Callable
from dataclasses import dataclass

from msgspec import Struct

from helios_desktop.core.model.messages import Body, DecodedFrame, PolledBody
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.topics import Topic

Reader = Callable[[str, str], tuple[PolledBody | None, str]]
"""Reads a response. Takes its text and the context, and returns the message in it, if any, and the new context.

The context is a text that the source needs to read later responses, such as the names of the members. It is kept per
server, and is "" at first.
"""


class SentFrame(Struct, frozen=True, gc=False):
    """What a frame that this program sent means. `topics` is the new subscription, None if it stays the same."""

    is_ping: bool = False
    topics: frozenset[Topic] | None = None


class DecodedResponse(Struct, frozen=True, gc=False):
    """A response that stands in for a message that was not pushed.

    body:             None if the response is an error
    is_partly_parsed: parts of it had a wrong type or were too large, and are left out
    is_raft_disabled: the error says that the node runs without Raft
    """

    body: Body | None
    is_partly_parsed: bool = False
    is_raft_disabled: bool = False


@dataclass(frozen=True)
class StreamReader:
    """Reads the observations of a source that pushes messages. No input raises an exception.

    read_frame, read_sent: take the text of a frame that was received, or sent
    read_response:         returns None if the request was not one of this source
    """

    read_frame: Callable[[str], DecodedFrame]
    read_sent: Callable[[str], SentFrame]
    read_response: Callable[[Observation], DecodedResponse | None]
