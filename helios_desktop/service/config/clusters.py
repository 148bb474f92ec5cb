"""Trace a cluster's error to its entry in the configuration, for `--check-config`."""

import re
from typing import Final

from helios_desktop.service.config.loader import ConfigError, LoadedConfig
from helios_gateway.gateway import SourceError

_SOURCES: Final = ("cluster", "sources")
_NATS: Final = ("cluster", "nats")
_MAY_HAVE_SECRET: Final = re.compile(r"[@?#=]")


def locate_source_error(error: SourceError, loaded: LoadedConfig) -> ConfigError:
    """Return the error with the file, line and entry that caused it."""
    cluster = loaded.config.cluster
    index = error.index
    if index is None:
        key = _NATS if cluster.nats else _SOURCES
        return loaded.error(key, f"{loaded.name(key)}: {error}")

    source = cluster.sources[index]
    quote = "" if _MAY_HAVE_SECRET.search(source) else f" (“{source}”)"
    return loaded.error(_SOURCES, f"{loaded.name(_SOURCES)}, entry {index + 1}{quote}: {error}", index=index)
