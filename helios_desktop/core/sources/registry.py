"""All sources. A new one needs its own folder, and a place in this list."""

from typing import Final

from helios_desktop.core.sources.etcd import ETCD
from helios_desktop.core.sources.helios import HELIOS
from helios_desktop.core.sources.source import Reader, Source

SOURCES: Final[dict[str, Source]] = {source.name: source for source in (HELIOS, ETCD)}

READERS: Final[dict[str, Reader]] = {name: read for source in SOURCES.values() for name, read in source.readers.items()}
"""How to read a response, by the `source` of its observation."""
