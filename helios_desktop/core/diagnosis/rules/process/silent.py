"""Detect a server that stops responding to the monitor while other servers still respond.

Applies only to clusters whose servers do not report whether they can reach their peers.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, unresponsive_members
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Step, Variant, has_recovered
from helios_desktop.core.model.fault import LOST_CLUE, Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.observation import FAILED, Cause

_REFUSED: Final = "Connection refused: the node or its gateway is down"
_WITHOUT_STATUS: Final = "The gateway is up, but has no status from the node"
_UNANSWERED: Final = "The node or its gateway is down, or cut off"


def _find(context: RuleContext) -> Iterator[Finding]:
    for member in unresponsive_members(context):
        if (silence := member.silence) is None:
            continue
        node = member.id
        kind = "silent"
        if silence.error:
            kind = "silent:without_status"
            detail = _WITHOUT_STATUS
            clue_text = f"{node}'s gateway returned an error instead of a status."
        elif silence.is_refused:
            detail = _REFUSED
            clue_text = f"Connection to {node} refused."
        else:
            detail = _UNANSWERED
            clue_text = f"Connection to {node} failed."
        found = loss_finding(member, f"{node} is not responding. {detail}.")
        failure = [Clue(kind=kind, node=node, text=clue_text, message=found.evidence)] if found.evidence else []
        yield replace(found, detail=detail, clues=(*failure, Clue(kind=LOST_CLUE, node=node)))


def _responds(context: RuleContext, node: str) -> bool:
    """Return whether a silent member shows signs of life again, so that its fault can end.

    Either the member has recovered, or its server responds in some way, even if only to reject the login.
    """
    if has_recovered(context, node):
        return True
    observer = context.evidence.observers.get(node)
    if observer is None or not observer.is_excused:
        return False

    connection = observer.connection
    if connection.failure is Cause.BAD_CREDENTIALS:
        # If the others stop reporting too, the password is wrong everywhere, and may never have been sent here.
        reported_ns = (other.report.reported_ns for other in context.evidence.valid_observers.values())
        return connection.phase in FAILED and max(reported_ns, default=0) > (connection.since_ns or 0)
    # With these failures, the server is never contacted.
    return connection.failure not in {Cause.UNAPPROVED, Cause.PLAIN_TEXT, Cause.SLEPT}


_IS_RUNNING: Final = Step("Check whether {nodes} {is} running.")
RULE = Rule(
    name="silent",
    condition=_find,
    reads="the monitor's own connections",
    rank=43,
    label="Not responding",
    active="{nodes} {is} not responding",
    resolved="{nodes} {was} not responding{duration}",
    why="no connected gateway reports on its peers, so a member failure and a gateway failure look the same",
    advice=(
        _IS_RUNNING,
        Step("If a member is running, check its gateway and the network to it.", command="ping -c 3 {host}"),
    ),
    review=(Step("Check whether {node} or only its gateway was down at {at}.", "", ON_HOST + "journalctl {period}"),),
    variants={
        "without_status": Variant(
            "the gateway{pl} returned errors instead of a status for {who}",
            (_IS_RUNNING, Step("If a member is running, check its gateway's log.")),
        )
    },
    can_see=_responds,
    may_still_vote=True,
)
