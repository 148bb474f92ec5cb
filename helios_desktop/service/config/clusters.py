"""Check the configured clusters for `--check-config`, and trace an error to its entry in the configuration."""

import logging
import re
from collections.abc import Awaitable, Callable
from typing import Final

from helios_desktop.service.config.loader import LoadedConfig, with_value
from helios_desktop.service.config.schema import Config
from helios_gateway.gateway import SourceError

OpenWorkload = Callable[[Config], Awaitable[object]]

_SOURCES: Final = ("cluster", "sources")
_NATS: Final = ("cluster", "nats")
_MAY_HAVE_SECRET: Final = re.compile(r"[@?#=]")


async def check_clusters(loaded: LoadedConfig, open_workload: OpenWorkload) -> None:
    """Raise `ConfigError` if the recorder would refuse to start because of a cluster or the NATS address.

    Args:
        loaded: The configuration.
        open_workload: Resolves the clusters for a start, without running them. Raises `SourceError`.
    """
    problem = await _problem(loaded.config, open_workload)
    if not problem:
        return

    index = await _find_entry(problem, loaded.config, open_workload)
    if index is None:
        raise loaded.error(_NATS, f"{loaded.name(_NATS)}: {problem}")
    source = loaded.config.cluster.sources[index]
    quote = "" if _MAY_HAVE_SECRET.search(source) else f" (“{source}”)"
    raise loaded.error(_SOURCES, f"{loaded.name(_SOURCES)}, entry {index + 1}{quote}: {problem}", index=index)


async def _problem(config: Config, open_workload: OpenWorkload) -> str:
    try:
        await open_workload(config)
    except SourceError as error:
        return str(error)
    return ""


async def _find_entry(problem: str, config: Config, open_workload: OpenWorkload) -> int | None:
    """Return the index of the source that causes the problem, or None if the sources are usable without NATS.

    Sources are added one at a time, because an entry can conflict with an earlier one.
    """
    config = with_value(config, _NATS, "")
    sources = config.cluster.sources
    logging.disable()  # the first attempt has already logged the warnings
    try:
        for index in range(len(sources)):
            if await _problem(with_value(config, _SOURCES, sources[: index + 1]), open_workload) == problem:
                return index
    finally:
        logging.disable(logging.NOTSET)
    return None
