"""Workload plugins for `helios-gateway`. Only this module imports the recorder."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.service.config.schema import Config
from helios_desktop.service.recorder.factory import open_recorder
from helios_gateway.gateway import Workload

PLUGINS: Final[list[Callable[[Config, Mapping[str, str], SourceOptions], Awaitable[Workload | None]]]] = [
    open_recorder,
]
"""Workload factories, tried in order.

Each takes the configuration, secrets and connection options passed to `serve`. A factory returns None if its workload
is not configured. It raises `SourceError` if a configured source is unusable.
"""
