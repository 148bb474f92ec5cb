"""The kinds of clusters beside Helios. This is the only place that imports them."""

from typing import Final

from helios_desktop.core.plugin import Plugin, register
from helios_desktop.etcd.plugin import ETCD

PLUGINS: Final[list[Plugin]] = [
    ETCD,
]


def register_plugins() -> None:
    """Add them to the core. Each entry point calls this first."""
    for plugin in PLUGINS:
        register(plugin)
