"""The readers of all sources. The pure parts use this table, and not `registry.py`, which also has what connects."""

from typing import Any, Final

from helios_desktop.core.model.observation import HELIOS_SOURCE
from helios_desktop.core.sources.helios.reader import READER
from helios_desktop.core.sources.reader import Reader

READERS: Final[dict[str, Reader[Any]]] = {HELIOS_SOURCE: READER}
