"""Translates the frames and REST responses of a Helios gateway for the fold."""

from typing import Final

from helios_desktop.core.model.observation import Observation
from helios_desktop.core.sources.helios.codec import decode_body
from helios_desktop.core.sources.helios.dialects import PartialDecoder
from helios_desktop.core.sources.helios.rest import BODY_TYPES, RAFT_NOT_ENABLED
from helios_desktop.core.sources.helios.subscription import Ping, Subscribe, Unsubscribe, decode_request
from helios_desktop.core.sources.reader import DecodedResponse, SentFrame

_FIRST_ERROR_STATUS: Final = 400


def read_sent(text: str) -> SentFrame:
    """Decode a frame that was sent."""
    match decode_request(text):
        case Ping():
            return SentFrame(is_ping=True)
        case Subscribe(topics):
            return SentFrame(topics=topics)
        case Unsubscribe():
            return SentFrame(topics=frozenset())
        case _:
            return SentFrame()


def read_response(observation: Observation) -> DecodedResponse | None:
    """Decode a REST response; None if the request was not one to a gateway."""
    body_type = BODY_TYPES.get(observation.source.partition("?")[0])
    if body_type is None:
        return None
    if observation.status >= _FIRST_ERROR_STATUS:
        return DecodedResponse(None, is_raft_disabled=RAFT_NOT_ENABLED in observation.text.lower())
    decoder = PartialDecoder()
    body = decode_body(body_type, observation.text, decoder)
    return DecodedResponse(body, is_partly_parsed=bool(decoder.unread))
