"""Detect a frozen process.

Fires if a member accepts connections but does not respond. Silence alone is not enough, since the host might be powered
off. Can also fire when a lost member returns without having restarted. In retrospect, a host that was cut off from the
network can look the same.
"""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, retrospective_findings, unresponsive_members
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, SILENCE, Rule, Step, has_recovered
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.observation import Cause


def _find(context: RuleContext) -> Iterator[Finding]:
    for member in unresponsive_members(context):
        observer = context.evidence.observers.get(member.id)
        if observer and observer.connection.cause is Cause.NO_RESPONSE and not _is_starting(context, member.id):
            text = f"{member.id} is timing out rather than refusing connections."
            yield loss_finding(
                member, text, is_probable=True, clue=Clue(kind="frozen", message=observer.connection.changed)
            )
    yield from retrospective_findings(context, "frozen")


def _is_starting(context: RuleContext, node: str) -> bool:
    """Return whether an unresponsive member might be starting up rather than frozen.

    This is assumed if it has been reported as stopped or in a crash loop since it became unreachable.
    """
    return any(context.during_loss(node, cause) for cause in ("stopped", "crash_loop"))


RULE = Rule(
    name="frozen",
    condition=_find,
    reads="the contact between the leader and each member, and the monitor's own connections",
    rank=24,
    label="Frozen",
    active="{nodes} {is} {probably}frozen",
    resolved="{nodes} {was} {probably}frozen{duration}",
    why="a frozen process does not respond, although it has not exited",
    advice=(
        Step(
            "Check whether {host} responds,", "and whether it is swapping or its disk is hung.", ON_HOST + "vmstat 1 5"
        ),
        Step(
            "Check for a paused process on {nodes}.",
            "Its state is T if it is paused, and D if it is waiting for a disk.",
            ON_HOST + "ps -eo stat,pid,comm | grep '^[TD]'",
        ),
        Step("If only the process hangs, restart it.", "Its data is on disk."),
    ),
    review=(
        Step(
            "Check what paused the process on {host},",
            "such as swapping, or a VM snapshot or migration.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    explains=SILENCE,
    refutes={"stopped", "unreachable"},
    can_see=has_recovered,
)
