"""How the core learns about another kind of cluster than Helios. `helios_desktop/plugins.py` lists all of them."""

from dataclasses import dataclass, field
from types import ModuleType

from helios_desktop.core.cluster.rules.adviser import ADVISERS, Adviser
from helios_desktop.core.cluster.rules.catalog import add_rules
from helios_desktop.core.config.connection_types import CHOICES, ConnectionType
from helios_desktop.core.sources.net.failures import FailureTexts, add_failure_texts
from helios_desktop.core.sources.registry import add_source
from helios_desktop.core.sources.source import Source


@dataclass(frozen=True, kw_only=True)
class Plugin:
    """All that a kind of cluster adds to the core.

    Attributes:
        source: Where the cluster's observations come from, and how they are read.
        rules: The package with the rules that read what only this source reports; None if there are no such rules.
        adviser: Supplies the commands and links of advice, and explains the cluster's measurements.
        failures: What the user reads if a connection fails.
        choice: The source's entry in the Connect dialog; None for no entry.
    """

    source: Source
    rules: ModuleType | None = None
    adviser: Adviser = field(default_factory=Adviser)
    failures: FailureTexts = field(default_factory=FailureTexts)
    choice: ConnectionType | None = None


def register(plugin: Plugin) -> None:
    """Add a plugin to the global registries of the core. Registering a plugin again changes nothing."""
    add_source(plugin.source)
    ADVISERS[plugin.source.name] = plugin.adviser
    if plugin.rules is not None:
        add_rules(plugin.rules)
    add_failure_texts(plugin.failures)
    if plugin.choice is not None and plugin.choice not in CHOICES:
        CHOICES.append(plugin.choice)
