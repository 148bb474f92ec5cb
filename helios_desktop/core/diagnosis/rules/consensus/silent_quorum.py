"""Detect probable quorum loss: fewer than a quorum of members respond, and nothing has been committed since.

The finding is critical but unconfirmed, since it may be just the gateways that are down. Any commit clears it.
If no steady commits were seen before, alerts mention it only after 15 s. That delay is skipped if the responding
members report being blocked.
"""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.health.commits import was_busy_at
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import unchanged_index_clues
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Scope, Step
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.outage import Certainty
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS

_IDLE_NS: Final = 12 * NS
"""Delay before the finding becomes critical in an idle cluster.

Raising an alert takes another three one-second clock ticks, which gives the 15 s stated in the rule's description.
"""


def _find(context: RuleContext) -> Iterator[Finding]:
    if not context.writes.is_probably_stopped:
        return

    evidence = context.evidence
    since_ns = context.outage_since_ns or context.now_ns
    silent_voters = sorted_names(node for node in evidence.voters if context.members[node].silence)
    lost_count = sum(context.members[node].is_lost or node in context.writes.blocked for node in evidence.voters)
    count = len(silent_voters)
    phrase = "are not responding" if count > 1 else "is not responding"
    if count < lost_count and not evidence.lacks_quorum_without(count):
        count = lost_count
        phrase = "take no part"

    is_observed = was_busy_at(evidence, since_ns) or evidence.valid_observers.keys() <= context.writes.blocked.keys()
    is_due = is_observed or context.now_ns - since_ns >= _IDLE_NS

    outage = context.state.outages[-1] if context.state.outages else None
    if outage is None or outage.certainty is not Certainty.SUSPECTED:
        text = f"Writes are probably stopped: a quorum needs {evidence.quorum} {context.state.noun}s."
    elif any(member.silence.error for member in context.members.values() if member.silence):
        text = "Writes are probably stopped, unless only the gateways have failed."
    else:
        text = "Writes are probably stopped, unless only the gateways are down."

    yield Finding(
        nodes=tuple(silent_voters),
        text=text,
        level=Health.CRITICAL,
        severity=Severity.CRITICAL if is_due else Severity.WARNING,
        since_ns=since_ns,
        detail=f"{count} of {len(evidence.voters)} {context.state.noun}s {phrase}",
        clues=unchanged_index_clues(context, "silent_quorum"),
    )


RULE = Rule(
    name="silent_quorum",
    condition=_find,
    reads="the monitor's own connections, and the commit index of the members that respond",
    scope=Scope.EFFECT,
    rank=89,
    label="No quorum",
    active="{detail}",
    resolved="too few nodes responded for a quorum",
    why="a cluster cannot commit writes without a quorum",
    has_end=False,
    advice=(
        Step("Check whether the unresponsive members are running.", "It may be just their gateways that are down."),
        Step("If they are down, bring them back.", "Electing a leader requires a quorum."),
        Step("Do not force a new cluster while the others may be running.", "That would cause a split brain."),
    ),
    review=(Step("Check the members' logs to see whether they were running.", command=ON_HOST + "{log}"),),
    graphs=("commit_rate",),
    shows_outage=True,
)
