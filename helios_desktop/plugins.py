"""Plugins for cluster types other than Helios. The core never imports them directly."""

from typing import Final

from helios_desktop.core.plugin import Plugin, register
from helios_desktop.etcd.plugin import ETCD

PLUGINS: Final[list[Plugin]] = [
    ETCD,
]


def register_plugins() -> None:
    """Register all plugins with the core. Every entry point calls this at startup."""
    for plugin in PLUGINS:
        register(plugin)
