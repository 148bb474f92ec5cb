"""Detect a member whose process has exited or restarted."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.health.member_facts import refusing_majority
from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.cluster.rules.lost_members import (
    JUST_NOW_NS,
    SETTLED_NS,
    changes,
    is_closed,
    loss,
    lost_members,
)
from helios_desktop.core.cluster.rules.rule import ON_HOST, SILENCE, Rule, Step, Variant, is_back
from helios_desktop.core.cluster.state import ObserverState
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.incident import REPORTED_STOP_CLUE, Clue
from helios_desktop.core.model.observation import RECEIVING, Cause, Phase

_SILENT: Final = frozenset({Cause.NO_RESPONSE, Cause.SILENT, Cause.TIMEOUT})


def _find(facts: RuleContext) -> Iterator[Finding]:
    observers = facts.evidence.observers
    if refusing := refusing_majority(facts.evidence):
        voters = len(facts.evidence.voters)
        text = f"{'All' if len(refusing) == voters else f'{len(refusing)} of {voters}'} members refuse connections."
        yield Finding(
            nodes=tuple(refusing),
            text=f"{text} A firewall that rejects them would look the same.",
            level=Health.CRITICAL,
            since_ns=max(observers[node].report.reported_ns for node in refusing) or None,
            is_probable=True,
            clues=(Clue(kind="stopped", text=text),),  # omit the caveat, since a restart may confirm the cause
        )
        return
    for member in lost_members(facts):
        node = member.id
        observer = observers.get(member.id)
        if observer is None or (member.silence and not observer.capabilities.is_own_process):
            continue  # it may be just the gateway that is down
        if observer.report.stopped is not None:
            clue = Clue(kind=REPORTED_STOP_CLUE, message=observer.report.stopped)
            yield loss(member, f"The gateway of {node} reports that it is down.", clue=clue)
        elif is_closed(observer) or _is_retrying(facts, node, observer):
            clue = Clue(kind="stopped", message=observer.connection.changed)
            yield loss(member, f"{node} refuses connections.", is_probable=True, clue=clue)
        elif _has_no_status(observer):
            text = f"The gateway of {node} responds, but has no status of it."
            yield loss(member, text, is_probable=True, clue=Clue(kind="stopped"))
    for change in changes(facts, "restarted", JUST_NOW_NS):
        # A member that was removed and added again is a new process, too.
        if change.node in facts.members and not facts.evidence.has_joined(change.node, facts.now_ns - change.after_ns):
            text = f"{change.node} was restarted."
            restart = observers[change.node].report.restart if change.node in observers else None
            shown = f"{change.node} has restarted. Its uptime was reset."
            clue = Clue(
                kind="stopped:note", node=change.node, text=shown, message=restart.observation if restart else None
            )
            started = observers[change.node].report.started_ns if change.node in observers else None
            until_ns = started.value if started and started.value > change.after_ns else change.at_ns
            yield Finding(
                nodes=(change.node,),
                text=text,
                level=Health.HEALTHY,
                since_ns=change.after_ns,
                until_ns=until_ns,
                clues=(clue,),
            )


def _is_retrying(facts: RuleContext, node: str, observer: ObserverState) -> bool:
    """Return whether a reconnection attempt is in progress, in which case the previous result still applies."""
    connection = observer.connection
    is_connecting = connection.phase not in {*RECEIVING, Phase.BACKOFF} and connection.cause not in _SILENT
    return is_connecting and facts.recent(node, "stopped") is not None


def _has_no_status(observer: ObserverState) -> bool:
    is_separate = observer.connection.phase in RECEIVING and not observer.capabilities.is_own_process
    return is_separate and (observer.traffic.last_ns or 0) - observer.report.reported_ns > SETTLED_NS


_START: Final = Step("Start {nodes}.")
_READ_LOG: Final = Step("Look in the log of {host} for why it went down, around {at}.")
_FIND_EXIT: Final = Step(
    "Find out whether the process or the machine of {host} ended, around {at}.",
    "The journal of its service has the signal or the exit code, unless the machine went down.",
    ON_HOST + "{log}",
)
_FIND_KILL: Final = Step(
    "Check the system log of {host} for an out-of-memory kill.",
    command=ON_HOST + "journalctl -t kernel {period} -g 'Out of memory'",  # -k would show only the current boot
)
_VARIANTS: Final = {
    "reported": Variant("{who} {was} not running, as {its} gateway{pl} reported", (_START, _READ_LOG), (_READ_LOG,)),
}

RULE = Rule(
    name="stopped",
    condition=_find,
    reads="the contact between the leader and each member, its uptime, and the monitor's own connections",
    rank=20,
    label="Down",
    active="{nodes} {is} {probably}down",
    resolved="{nodes} {was} {probably}down{duration} ({detail})",
    is_detail_of_one=True,
    why="the process{es} of {who} {probably}ended, or {its} machine{pl} went down",
    advice=(_START, _FIND_EXIT, _FIND_KILL),
    variants=_VARIANTS,
    doubt="If the process is running, a firewall is rejecting its connections.",
    review=(
        _FIND_EXIT,
        Step("Check whether the machine was restarted,", "for example after a power loss.", ON_HOST + "uptime -s"),
        _FIND_KILL,
    ),
    explains=SILENCE,
    can_see=is_back,
)
