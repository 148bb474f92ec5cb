"""How the core learns about another kind of cluster than Helios. `helios_desktop/plugins.py` lists all of them."""

from collections.abc import Sequence
from dataclasses import dataclass
from types import ModuleType

from helios_desktop.core.cluster.rules.adviser import ADVISERS, Adviser
from helios_desktop.core.cluster.rules.catalog import add_rules
from helios_desktop.core.sources.registry import add_source
from helios_desktop.core.sources.source import Source


@dataclass(frozen=True, kw_only=True)
class Plugin:
    """All that a kind of cluster adds to the core.

    sources: where its observations come from, and how they are read
    rules:   the package with the rules that read what only these sources report
    adviser: its tool, its instructions, and what its measurements mean
    """

    sources: Sequence[Source]
    rules: ModuleType
    adviser: Adviser


def register(plugin: Plugin) -> None:
    """Add a plugin to the core. Doing that again changes nothing."""
    for source in plugin.sources:
        add_source(source)
        ADVISERS[source.name] = plugin.adviser
    add_rules(plugin.rules)
