"""All sources. A new one needs its own folder, and a place in this list."""

from typing import Final

from helios_desktop.core.sources.etcd import ETCD
from helios_desktop.core.sources.helios import HELIOS
from helios_desktop.core.sources.reader import Reader
from helios_desktop.core.sources.source import Source

SOURCES: Final[dict[str, Source]] = {source.name: source for source in (HELIOS, ETCD)}

READERS: Final[dict[str, Reader]] = {name: read for source in SOURCES.values() for name, read in source.readers.items()}
"""How to read a response, by the `source` of its observation."""

(STREAM,) = (source.stream for source in SOURCES.values() if source.stream is not None)
"""How to read frames. They do not name their source, so only one source can push messages."""


def source_of_scheme(scheme: str) -> Source | None:
    """Return the source that has a scheme of its own, such as `etcd`, or `etcds` for TLS; otherwise None."""
    return next((source for name, source in SOURCES.items() if name and scheme.lower() in {name, f"{name}s"}), None)
