"""How a gateway passes on what it observes of a real cluster, so that its clients see the same as if they were there.

A client first gets a checkpoint: the state at that moment, and the latest samples of the graphs. Then it gets every
observation, and folds it like the gateway does.
"""

from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec import Struct

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.observation import Observation

PROTOCOL: Final = f"helios-observations-{FOLD_VERSION}"
"""The WebSocket subprotocol. A gateway with another version of the fold sends the messages of one node instead."""


class _CheckpointMessage(Struct, frozen=True, gc=False, tag_field="type", tag="checkpoint"):
    data: Checkpoint


class _ObservationsMessage(Struct, frozen=True, gc=False, tag_field="type", tag="observations"):
    data: tuple[Observation, ...]


_decode: Final = msgspec.json.Decoder(_CheckpointMessage | _ObservationsMessage).decode


def read_relayed(text: str) -> Checkpoint | Sequence[Observation]:
    """Return what is in a message: nothing in one of another type, such as a pong."""
    try:
        return _decode(text).data
    except DECODE_ERRORS:
        return ()
