"""What `helios-gateway` can serve besides the simulation. This is the only place that imports it."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.service.config.schema import Config
from helios_desktop.service.recorder.factory import open_recorder
from helios_gateway.gateway import Workload

PLUGINS: Final[list[Callable[[Config, Mapping[str, str], SourceOptions], Awaitable[Workload | None]]]] = [
    open_recorder,
]
"""Each gets the arguments of `serve`, and returns None if the configuration is not for it.

A plugin can raise `SourceError`.
"""
