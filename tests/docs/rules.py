"""Generates docs/rules.md from the declarations of the rules."""

from typing import Final

from helios_desktop.core.cluster.rules.catalog import MODULES, RULES
from helios_desktop.core.cluster.rules.rule import Rule, Scope

HEAD: Final = """\
# Rules

Each fault has a cause: the first of these rules that explains it. The table has the first steps of its advice;
*Why?* and the report have all of them. Their commands only read; a step that changes an etcd cluster links to etcd's
instructions. A rule finds nothing if the servers do not report what it reads.

An *effect* is an incident only while no cause is known. A *condition* is an incident of its own, whatever else happens.
*Planned work* has no alert.

| cause | what it reads | when it fires | what to do |
|---|---|---|---|\
"""
MIXIN_HEAD: Final = """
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
"""Each with a remark, which it needs if it has no counterpart."""
COUNTERPARTS: Final = {
    "etcdDatabaseQuotaLowSpace": ("low_space", "no_space"),
    "etcdExcessiveDatabaseGrowth": ("filling_up", "key_flood", "no_compaction"),
    "etcdGRPCRequestsSlow": ("slow_writes",),
    "etcdHighCommitDurations": ("slow_disk",),
    "etcdHighFsyncDurations": ("slow_disk",),
    "etcdHighNumberOfFailedProposals": ("slow_writes", "writes_stopped"),
    "etcdHighNumberOfLeaderChanges": ("flapping", "leader_change"),
    "etcdInsufficientMembers": ("no_leader", "no_quorum_seen"),
    "etcdMemberCommunicationSlow": ("slow_replication",),
    "etcdMembersDown": ("stopped", "unreachable"),
    "etcdNoLeader": ("no_leader", "partitioned"),
}
"""The rules that cover each alert."""
_WORDS: Final = {
    "host": "its host",
    "nodes": "the member",
    "node": "the member",
    "is": "is",
    "watched": "the watched part of the cluster",
    "ends": "the two members",
    "peers": "the other members",
    "at": "that time",
    "pl": "",
}
_SCOPES: Final = {Scope.CAUSE: "", Scope.EFFECT: "effect", Scope.CONDITION: "condition"}


def rules_page() -> str:
    """Return the page."""
    return "\n".join([HEAD, *map(_row, RULES.values()), MIXIN_HEAD, *map(_mixin_row, MIXIN_ALERTS), ""])


def fires(rule: Rule) -> str:
    """Return when a rule fires: the docstring of its file, on one line."""
    return " ".join((MODULES[rule.name].__doc__ or "").split())


def counterparts(alert: str) -> list[str]:
    """Return the names of the rules that cover an alert of the mixin."""
    return [name for name in RULES if name in COUNTERPARTS.get(alert, ())]


def _row(rule: Rule) -> str:
    kind = "planned work" if rule.is_planned else _SCOPES[rule.scope]
    steps = " ".join(step.what.format_map(_WORDS).rstrip(".,") + "." for step in rule.advice[:3])
    return f"| `{rule.name}`{f' ({kind})' * bool(kind)} | {rule.reads} | {fires(rule)} | {steps} |"


def _mixin_row(alert: str) -> str:
    names = ", ".join(f"`{name}`" for name in counterparts(alert))
    return f"| `{alert}` | {names or 'none'} | {MIXIN_ALERTS[alert]} |"
