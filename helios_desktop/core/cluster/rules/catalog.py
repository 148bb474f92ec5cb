"""All rules. A new file with a `RULE`, in any folder here or of a plugin's rules, is found by itself."""

from collections.abc import Sequence
from importlib import import_module
from pkgutil import walk_packages
from types import ModuleType
from typing import Final

from helios_desktop.core.cluster import rules
from helios_desktop.core.cluster.rules.adviser import ADVISERS
from helios_desktop.core.cluster.rules.rule import Graph, Rule

MODULES: Final[dict[str, ModuleType]] = {}
"""This maps the name of each rule to its file. Its docstring says when the rule fires."""
RULES: Final[dict[str, Rule]] = {}
"""These are the rules by name, in the order of their ranks, and then of their folders and files."""
GRAPHS: Final[dict[str, Graph]] = {}
"""These are the graphs that rules declare, by key, in the same order."""


def add_rules(package: ModuleType) -> None:
    """Import all modules below a package, and register each `RULE`. A rule replaces an earlier one of its name."""
    for module_info in walk_packages(package.__path__, f"{package.__name__}."):
        if module_info.name == __name__:
            continue
        module = import_module(module_info.name)
        if hasattr(module, "RULE"):
            MODULES[module.RULE.name] = module

    modules = sorted(MODULES.values(), key=lambda module: (module.RULE.rank, module.__name__.split(".")[-2:]))
    ranked_rules: list[Rule] = [module.RULE for module in modules]
    RULES.clear()
    RULES.update((rule.name, rule) for rule in ranked_rules)
    GRAPHS.clear()
    GRAPHS.update((graph.key, graph) for rule in ranked_rules for graph in rule.graphs if isinstance(graph, Graph))


add_rules(rules)


_COMMON_RULES: Final = tuple(RULES.values())


def rules_for(source: str) -> Sequence[Rule]:
    """Return the rules to evaluate for a source, such as `ClusterState.source`.

    A source in `ADVISERS` gets all registered rules. Any other source, such as Helios, gets no rules of plugins.
    """
    return tuple(RULES.values()) if source in ADVISERS else _COMMON_RULES
