"""Generate docs/rules.md from the rule declarations."""

from typing import Final

from helios_desktop.core.cluster.rules.catalog import MODULES, RULES
from helios_desktop.core.cluster.rules.rule import Rule, Scope

HEAD: Final = """\
# Rules

Helios Desktop diagnoses faults with the rules below. The first rule that explains a fault is reported as its cause.
A rule can fire only if the servers report the data it needs.

The table lists the first recommended steps for each cause. For the full list, click *Why?* in the app or generate a
report. Suggested commands are read-only; steps that modify an etcd cluster link to the etcd documentation.

Some rules are marked with a category:

- An *effect* is reported as an incident only while no cause is known.
- A *condition* is always reported as a separate incident.
- *Planned work* does not trigger an alert.

| Cause | Inputs | Trigger | Recommended steps |
|---|---|---|---|\
"""
MIXIN_HEAD: Final = """
## Equivalent etcd mixin alerts

This table maps etcd's Prometheus alerts (`contrib/mixin` in etcd 3.6) to the rules that cover the same faults.

| Alert | Rules | Notes |
|---|---|---|"""
MIXIN_ALERTS: Final = {
    "etcdMembersDown": "",
    "etcdInsufficientMembers": "",
    "etcdNoLeader": "",
    "etcdHighNumberOfLeaderChanges": "Elections that are minutes apart are recorded, but do not trigger an alert.",
    "etcdHighNumberOfFailedGRPCRequests": (
        "Known to be noisy: it also counts watches cancelled by clients. `slow_writes` covers failed writes."
    ),
    "etcdGRPCRequestsSlow": (
        "Covers writes only. Latency for all requests requires `--metrics=extensive`, which is off by default."
    ),
    "etcdMemberCommunicationSlow": "",
    "etcdHighNumberOfFailedProposals": "",
    "etcdHighFsyncDurations": "",
    "etcdHighCommitDurations": "",
    "etcdDatabaseQuotaLowSpace": "",
    "etcdExcessiveDatabaseGrowth": "",
    "etcdDatabaseHighFragmentationRatio": (
        "Known to be noisy: new data reuses free space first. Near the quota, `low_space` recommends defragmenting."
    ),
}
"""Notes for each mixin alert. A note is required if no rule covers the alert."""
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
    "watched": "the monitored part of the cluster",
    "ends": "the two members",
    "peers": "the other members",
    "at": "that time",
    "pl": "",
}
_SCOPES: Final = {Scope.CAUSE: "", Scope.EFFECT: "effect", Scope.CONDITION: "condition"}


def rules_page() -> str:
    """Render the rule reference as Markdown."""
    return "\n".join([HEAD, *map(_row, RULES.values()), MIXIN_HEAD, *map(_mixin_row, MIXIN_ALERTS), ""])


def fires(rule: Rule) -> str:
    """Return a rule's trigger description: its module docstring, joined into one line."""
    return " ".join((MODULES[rule.name].__doc__ or "").split())


def counterparts(alert: str) -> list[str]:
    """Return the names of the rules that cover a mixin alert."""
    return [name for name in RULES if name in COUNTERPARTS.get(alert, ())]


def _row(rule: Rule) -> str:
    kind = "planned work" if rule.is_planned else _SCOPES[rule.scope]
    steps = " ".join(step.what.format_map(_WORDS).rstrip(".,") + "." for step in rule.advice[:3])
    return f"| `{rule.name}`{f' ({kind})' * bool(kind)} | {rule.reads} | {fires(rule)} | {steps} |"


def _mixin_row(alert: str) -> str:
    names = ", ".join(f"`{name}`" for name in counterparts(alert))
    return f"| `{alert}` | {names or 'none'} | {MIXIN_ALERTS[alert]} |"
