"""Generates docs/rules.md from the declarations of the rules."""

from collections.abc import Iterator, Mapping, Sequence
from importlib import import_module
from typing import Final

from helios_desktop.core.cluster import rules
from helios_desktop.core.cluster.health import Finding
from helios_desktop.core.cluster.rule import ON_HOST, Graph, Rule, Scope, Step
from helios_desktop.core.sources.etcd.reader import CAPABILITIES

HEAD: Final = """\
# Rules

Each incident has a cause, which is the name of the rule that explains it best. The rules are listed in that order: one
that comes earlier explains more. A rule finds nothing in a cluster whose servers do not report what it needs.

In the advice, words in capitals stand for your values. Commands with `etcdctl` are only shown for etcd, and need your
usual options for addresses and certificates. A command for the machine of a member gets `ssh HOST`
in front if its host is known. The program never runs any of them.
"""
_WORDS: Final = {
    "nodes": "MEMBER",
    "ends": "HOST and the other members",
    "node": "MEMBER",
    "peers": "the other members",
    "at": "the incident began",
}
_SCOPES: Final = {
    Scope.CAUSE: "",
    Scope.EFFECT: "It is an incident of its own only while no cause is known.",
    Scope.CONDITION: "It is an incident of its own, whatever else happens.",
}


def rules_page() -> str:
    """Return the page."""
    return "\n".join([HEAD, *map(_section, rules.RULES.values())])


def _section(rule: Rule) -> str:
    names = ("host", "member_id", "other_id", "endpoint")
    words = {**_WORDS, **{name: name.upper() for name in names}, **CAPABILITIES.programs, "period": "-S SINCE -U UNTIL"}
    words["pl"] = ""
    headline = rule.describe(Finding(nodes=("MEMBER",), text="", detail="…")).headline
    graphs = ", ".join(graph.title for graph in rule.graphs if isinstance(graph, Graph))
    notes = [_SCOPES[rule.scope], "It counts as planned work, without an alert." * rule.is_planned]
    lines = [f"## `{rule.name}`", "", f"> {headline}", "", import_module(f"{rules.__name__}.{rule.name}").__doc__ or ""]
    lines += [*filter(None, notes), *([f"Graphs: {graphs}."] if graphs else []), ""]
    lines += _steps(rule.advice, words)
    if rule.review:
        lines += ["", "When it is over:", "", *_steps(rule.review, words)]
    return "\n".join([*lines, ""])


def _steps(steps: Sequence[Step], words: Mapping[str, str]) -> Iterator[str]:
    for number, step in enumerate(steps, 1):
        yield f"{number}. {step.what} {step.why}".format_map(words).rstrip()
        if step.command:
            yield f"   `{step.command.removeprefix(ON_HOST).format_map(words)}`"
