"""Registry of observation parsers by source. Separate from `registry.py` so that pure code avoids network imports."""

from typing import Any, Final

from helios_desktop.core.model.observation import HELIOS_SOURCE
from helios_desktop.core.sources.helios.reader import READER
from helios_desktop.core.sources.reader import Reader

READERS: Final[dict[str, Reader[Any]]] = {HELIOS_SOURCE: READER}
