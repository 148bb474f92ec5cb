"""All sources: Helios, and those that plugins have added."""

from collections.abc import Sequence
from typing import Final

from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.sources.helios import HELIOS
from helios_desktop.core.sources.helios.codec import decode
from helios_desktop.core.sources.helios.rest import BODY_TYPES
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.source import LiveSource, Source

SOURCES: Final[dict[str, Source]] = {HELIOS.name: HELIOS}
LIVE_SOURCES: Final[dict[str, LiveSource]] = {HELIOS.name: HELIOS}
"""The live sources by `Address.source`."""

read_frame: Final = decode
"""Decodes the text of a frame. Frames do not name their source, so only one source can push messages."""


def add_source(source: Source) -> None:
    """Make a source known by its name."""
    SOURCES[source.name] = source
    if isinstance(source, LiveSource):
        LIVE_SOURCES[source.name] = source


def is_message(observation: Observation) -> bool:
    """Return whether the observation is a cluster's message: a frame, or a response of a source that pushes none."""
    if observation.kind is Kind.REST:
        return observation.source.partition("?")[0] not in BODY_TYPES
    return observation.kind in {Kind.FRAME, Kind.LOG}


def source_of_scheme(scheme: str) -> LiveSource | None:
    """Return the source that has a scheme of its own, such as `etcd`, or `etcds` for TLS; otherwise None."""
    name = scheme.lower().removesuffix("s")
    return LIVE_SOURCES.get(name) if name else None


def accepts_tokens(addresses: Sequence[Address]) -> bool:
    """Return whether these servers can have a secret without a username."""
    return any(LIVE_SOURCES[address.source].accepts_tokens for address in addresses)
