"""The rules, one per file. A new file with a `RULE` is found by itself."""

from collections.abc import Mapping
from importlib import import_module
from pkgutil import iter_modules
from typing import Final

from helios_desktop.core.cluster.rule import Graph, Rule

_FOUND: Final[list[Rule]] = [import_module(f"{__name__}.{one.name}").RULE for one in iter_modules(__path__)]
RULES: Final[Mapping[str, Rule]] = {rule.name: rule for rule in sorted(_FOUND, key=lambda rule: rule.rank)}
"""By name, in the order of their ranks."""
GRAPHS: Final[Mapping[str, Graph]] = {
    graph.key: graph for rule in RULES.values() for graph in rule.graphs if isinstance(graph, Graph)
}
"""The graphs that rules declare, by key."""
