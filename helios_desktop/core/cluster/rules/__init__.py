"""The rules, one per file. A new file with a `RULE` is found by itself."""

from collections.abc import Iterable, Mapping
from importlib import import_module
from pkgutil import iter_modules
from typing import Final

from helios_desktop.core.cluster.rule import Graph, Rule
from helios_desktop.core.model.incident import Clue

_FOUND: Final[list[Rule]] = [import_module(f"{__name__}.{one.name}").RULE for one in iter_modules(__path__)]
RULES: Final[Mapping[str, Rule]] = {rule.name: rule for rule in sorted(_FOUND, key=lambda rule: rule.rank)}
"""By name, in the order of their ranks."""
GRAPHS: Final[Mapping[str, Graph]] = {
    graph.key: graph for rule in RULES.values() for graph in rule.graphs if isinstance(graph, Graph)
}
"""The graphs that rules declare, by key."""


def root_cause(cause: str, clues: Iterable[Clue]) -> Rule | None:
    """Return the rule of a clue that can have brought about this cause."""
    return next((RULES[one.cause] for one in clues if one.cause in RULES and cause in RULES[one.cause].leads_to), None)
