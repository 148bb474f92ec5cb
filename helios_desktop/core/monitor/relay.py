"""How a gateway passes on what it observes of a real cluster, so that its clients see the same as if they were there.

A client first gets a checkpoint: the state at that moment, and the latest samples of the graphs. Then it gets every
observation, and folds it like the gateway does.

A later version can fold the observations of an earlier one, but not the reverse. So the client names its version of the
fold in the WebSocket subprotocol, and the gateway asks an earlier one to update.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

import msgspec
from msgspec import Struct

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import Colour
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.member_report import safe_name
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.sources.net.address import short_name
from helios_protocol.json_codec import DECODE_ERRORS

PROTOCOL: Final = f"helios-observations-{FOLD_VERSION}"
OFFERED_PROTOCOLS: Final = (PROTOCOL, "helios-observations-35")
"""A gateway of version 0.1.0 accepts only its own, and would send the messages of one node instead."""
_ANY_PROTOCOL: Final = re.compile(r"helios-observations-([0-9]{1,9})")
_MAX_LABEL: Final = 16


def fold_version_of(protocol: str) -> int:
    """Return the `FOLD_VERSION` in a WebSocket subprotocol: 35 for "helios-observations-35"; 0 for other protocols."""
    match = _ANY_PROTOCOL.fullmatch(protocol)
    return 0 if match is None else int(match[1])


@dataclass(frozen=True)
class NamedCheckpoint(Checkpoint):
    """A checkpoint from a relaying gateway, with the gateway's name and label for the cluster.

    Attributes:
        name: The cluster's name; "" for none.
        environment: The environment label, such as "PROD"; "" for none.
        colour: The colour of that label; "" if none was chosen.
    """

    name: str = ""
    environment: str = ""
    colour: Colour = ""

    def applied_to(self, config: ClusterConfig) -> ClusterConfig:
        """Return `config` with this checkpoint's cluster name, environment label and colour as defaults.

        The name replaces only a name that was derived from the addresses. The label and the colour apply only if
        `config.environment` is empty.
        """
        if self.name and config.name == short_name(config.addresses):
            config = replace(config, name=safe_name(self.name))
        if not config.environment:
            config = replace(config, environment=safe_name(self.environment)[:_MAX_LABEL], colour=self.colour)
        return config


class _CheckpointMessage(Struct, frozen=True, gc=False, tag_field="type", tag="checkpoint"):
    data: NamedCheckpoint


class _ObservationsMessage(Struct, frozen=True, gc=False, tag_field="type", tag="observations"):
    data: tuple[Observation, ...]


_decode: Final = msgspec.json.Decoder(_CheckpointMessage | _ObservationsMessage).decode


def read_relayed(text: str) -> Checkpoint | Sequence[Observation]:
    """Decode a relayed message into a checkpoint or observations. Return () for a pong, or any other text."""
    try:
        return _decode(text).data
    except DECODE_ERRORS:
        return ()
