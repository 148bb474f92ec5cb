"""All sources. A new one needs its own folder, and a place in this list."""

from typing import Final

from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.sources.etcd import ETCD, ETCD_LOGS
from helios_desktop.core.sources.helios import HELIOS
from helios_desktop.core.sources.helios.codec import decode
from helios_desktop.core.sources.helios.rest import BODY_TYPES
from helios_desktop.core.sources.source import Source

SOURCES: Final[dict[str, Source]] = {source.name: source for source in (HELIOS, ETCD, ETCD_LOGS)}

read_frame: Final = decode
"""Decodes the text of a frame. Frames do not name their source, so only one source can push messages."""


def is_message(observation: Observation) -> bool:
    """Return whether it is a message of the cluster: a frame, or a response of a source that pushes none."""
    if observation.kind is Kind.REST:
        return observation.source.partition("?")[0] not in BODY_TYPES
    return observation.kind in {Kind.FRAME, Kind.LOG}


def source_of_scheme(scheme: str) -> Source | None:
    """Return the source that has a scheme of its own, such as `etcd`, or `etcds` for TLS; otherwise None."""
    return next((source for name, source in SOURCES.items() if name and scheme.lower() in {name, f"{name}s"}), None)
