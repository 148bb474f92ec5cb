"""All rules. A new file with a `RULE`, in any folder here, is found by itself."""

from collections.abc import Mapping
from importlib import import_module
from pkgutil import walk_packages
from types import ModuleType
from typing import Final

from helios_desktop.core.cluster import rules
from helios_desktop.core.cluster.rules.rule import Graph, Rule

_FILES: Final = [found.name for found in walk_packages(rules.__path__, f"{rules.__name__}.") if found.name != __name__]
MODULES: Final[Mapping[str, ModuleType]] = {
    module.RULE.name: module for module in map(import_module, _FILES) if hasattr(module, "RULE")
}
"""The file of each rule, by the name of the rule. Its docstring says when the rule fires."""
_FOUND: Final[list[Rule]] = [module.RULE for module in MODULES.values()]
RULES: Final[Mapping[str, Rule]] = {rule.name: rule for rule in sorted(_FOUND, key=lambda rule: rule.rank)}
"""The rules by name, in the order of their ranks."""
GRAPHS: Final[Mapping[str, Graph]] = {
    graph.key: graph for rule in RULES.values() for graph in rule.graphs if isinstance(graph, Graph)
}
"""The graphs that rules declare, by key."""
