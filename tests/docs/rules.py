"""Generates docs/rules.md from the declarations of the rules."""

from collections.abc import Iterator, Sequence
from importlib import import_module
from itertools import takewhile
from typing import Final

from helios_desktop.core.cluster import rules
from helios_desktop.core.cluster.health import Finding
from helios_desktop.core.cluster.rule import ON_HOST, SETTINGS, Graph, Rule, Scope, Step
from helios_desktop.core.sources.etcd.reader import CAPABILITIES

HEAD: Final = """\
# Rules

Each incident has a cause, which is the name of the rule that explains it best. The rules are listed in that order: one
that comes earlier explains more. A rule finds nothing in a cluster whose servers do not report what it reads.
An *effect* is an incident only while no cause is known. A *condition* is an incident of its own, whatever else happens.
*Planned work* has no alert.

In the advice, words in capitals stand for your values. In the program, `etcdctl` has the address and the certificates
of your connection, and a command for a member's machine has `ssh HOST` in front. The program never runs any of them.
"""
MIXIN_HEAD: Final = """\
## The alerts of etcd's mixin

etcd's own alerts for Prometheus (`contrib/mixin` in etcd 3.6), and the rules that cover the same faults.

| alert | rules | remark |
|---|---|---|"""
MIXIN_ALERTS: Final = {
    "etcdMembersDown": "",
    "etcdInsufficientMembers": "",
    "etcdNoLeader": "",
    "etcdHighNumberOfLeaderChanges": "Elections that are minutes apart are each noted, but send no alert.",
    "etcdHighNumberOfFailedGRPCRequests": (
        "Known as noise: it also counts watches that clients end. Failed writes are in `slow_writes`."
    ),
    "etcdGRPCRequestsSlow": (
        "Only for writes. The time of all requests needs `--metrics=extensive`, which is off by default."
    ),
    "etcdMemberCommunicationSlow": "",
    "etcdHighNumberOfFailedProposals": "",
    "etcdHighFsyncDurations": "",
    "etcdHighCommitDurations": "",
    "etcdDatabaseQuotaLowSpace": "",
    "etcdExcessiveDatabaseGrowth": "",
    "etcdDatabaseHighFragmentationRatio": (
        "Known as noise: new data fills the free space first. Near the quota, `low_space` advises a defragmentation."
    ),
}
"""Each with a remark, which it needs if no rule names it in `mixin_alerts`."""
_WORDS: Final = {
    **{name: name.upper() for name in ("host", "member_id", "other_id", "endpoint", "port", *SETTINGS)},
    **CAPABILITIES.programs,
    "nodes": "MEMBER",
    "ends": "HOST and the other members",
    "node": "MEMBER",
    "peers": "the other members",
    "at": "the time of the incident",
    "period": "-S SINCE -U UNTIL",
    "pl": "",
}
_SCOPES: Final = {Scope.CAUSE: "", Scope.EFFECT: "effect", Scope.CONDITION: "condition"}


def rules_page() -> str:
    """Return the page."""
    return "\n".join([HEAD, *map(_section, rules.RULES.values()), MIXIN_HEAD, *map(_mixin_row, MIXIN_ALERTS), ""])


def fires(rule: Rule) -> str:
    """Return when a rule fires: the docstring of its file, on one line."""
    return " ".join((import_module(f"{rules.__name__}.{rule.name}").__doc__ or "").split())


def counterparts(alert: str) -> list[str]:
    """Return the names of the rules that cover an alert of the mixin."""
    return [rule.name for rule in rules.RULES.values() if alert in rule.mixin_alerts]


def _section(rule: Rule) -> str:
    headline = rule.describe(Finding(nodes=("MEMBER",), text="", detail="…")).headline
    kind = "planned work" if rule.is_planned else _SCOPES[rule.scope]
    graphs = ", ".join(graph.title for graph in rule.graphs if isinstance(graph, Graph))
    lines = [
        f"## `{rule.name}`",
        "",
        f"*{headline}*" + f" ({kind})" * bool(kind),
        "",
        f"- **Reads** {rule.reads}." + f" Graphs: {graphs}." * bool(graphs),
        f"- **Fires:** {fires(rule)}",
        f"- **Do:** {' '.join(_steps(rule, 'advice'))}",
    ]
    if rule.advice_without_quorum:
        lines.append(f"- **Without a quorum:** {' '.join(_steps(rule, 'advice_without_quorum'))}")
    return "\n".join([*lines, ""])


def _steps(rule: Rule, field: str) -> Iterator[str]:
    """Yield the steps. If an earlier rule ends with the same three or more, they are only referred to."""
    steps: Sequence[Step] = getattr(rule, field)
    earlier = list(takewhile(lambda other: other is not rule, rules.RULES.values()))
    for number, step in enumerate(steps, 1):
        rest = tuple(steps[number - 1 :])
        for other in earlier if len(rest) > 2 else ():
            if tuple((those := getattr(other, field))[-len(rest) :]) == rest:
                yield f"({number}) As for `{other.name}`, from its step {len(those) - len(rest) + 1} on."
                return
        text, command = f"({number}) {step.what} {step.why}".rstrip(), step.command.removeprefix(ON_HOST)
        yield (f"{text} `{command}`" if command else text).format_map(_WORDS)


def _mixin_row(alert: str) -> str:
    names = ", ".join(f"`{name}`" for name in counterparts(alert))
    return f"| `{alert}` | {names or 'none'} | {MIXIN_ALERTS[alert]} |"
