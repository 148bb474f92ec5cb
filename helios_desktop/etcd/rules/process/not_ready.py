"""Detect a member that is stuck during startup: it accepts connections again, but has not responded for 15 s."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, lost_members
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, SILENCE, Rule, Step
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.observation import Cause
from helios_protocol.timestamps import NS

_START_NS: Final = 15 * NS
"""Assumed maximum duration of a normal startup."""


def _find(context: RuleContext) -> Iterator[Finding]:
    # No member can finish starting up without a leader.
    if context.leadership.exists:
        for member in lost_members(context):
            observer = context.evidence.observers.get(member.id)
            if (
                observer is None
                or observer.connection.changed is None
                or observer.connection.cause is not Cause.NO_RESPONSE
            ):
                continue
            stop = context.during_loss(member.id, "stopped")
            silent_ns = observer.connection.changed.received_ns
            # After a long downtime, treat a slow startup as part of that downtime.
            is_late = stop is not None and context.now_ns - silent_ns >= max(_START_NS, silent_ns - stop.since_ns)
            if is_late or context.recent(member.id, "not_ready"):
                text = f"{member.id} is no longer refusing connections, but is not responding."
                yield loss_finding(
                    member, text, is_probable=True, clue=Clue(kind="not_ready", message=observer.connection.changed)
                )


RULE = Rule(
    name="not_ready",
    condition=_find,
    reads="the contact between the leader and each member, and the monitor's own connections",
    rank=19,
    label="Not ready",
    active="{nodes} {is} {probably}stuck after a restart",
    resolved="{nodes} {was} {probably}stuck after a restart{duration}",
    why="a restarted member serves no clients until it has loaded its data and joined the others",
    advice=(
        Step(
            "Read the logs on {nodes} from {at} on.",
            "They show whether the member is still loading data or its peers are rejecting it.",
            ON_HOST + "{log}",
        ),
        Step("Check what was changed before the restart,", "such as its peer certificate or its peer addresses."),
    ),
    review=(Step("Check its log for what delayed the start.", command=ON_HOST + "{log}"),),
    explains=SILENCE | {"stopped", "frozen"},
)
