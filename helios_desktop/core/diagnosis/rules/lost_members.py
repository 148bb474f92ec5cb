"""Shared helpers for the rules about restarted members and lost (unreachable or partitioned) members."""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import MemberChange
from helios_desktop.core.diagnosis.health.symptoms import statuses_of, unchanged_statuses
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import has_recovered
from helios_desktop.core.model.fault import LOST_CLUE, Clue, FindingSpan
from helios_desktop.core.model.health import Finding, Health, MemberHealth, Reachability, Reason
from helios_desktop.core.model.incident import STABLE_NS
from helios_protocol.timestamps import NS

RECENT_RESTART_NS: Final = 3 * NS
"""Time for which a restart is reported as a finding. Chosen to cover a few polling intervals."""


def changes(context: RuleContext, kind: str, within_ns: int, node: str = "") -> list[MemberChange]:
    """Return the recent membership changes or restarts of one kind, oldest first.

    Args:
        context: The rule context.
        kind: "added", "removed", "restarted" or "dropped" (removed without a quorum's agreement).
        within_ns: The maximum time since the change was seen.
        node: The member, or "" for all members.
    """
    since_ns = context.now_ns - within_ns
    return [
        change
        for change in context.state.changes
        if change.kind == kind and change.at_ns > since_ns and node in ("", change.node)
    ]


def is_unstarted(context: RuleContext, node: str) -> bool:
    """Return whether a member has yet to start for the first time.

    This is true if the cluster lists it as unstarted, or if it has not responded since it was added. `node` is the
    member's ID.
    """
    if node not in context.members:
        return False

    additions_ns = [change.at_ns for change in context.state.changes if change.kind == "added" and change.node == node]
    is_unreachable = context.members[node].reachability is Reachability.UNREACHABLE
    is_absent = is_unreachable and node not in context.evidence.valid_observers
    if not (additions_ns and is_absent):
        return not context.state.members[node].is_started

    spans = (span for span in context.state.role_spans.get(node, ()) if span.since_ns >= additions_ns[-1])
    return all(span.reachability is not Reachability.REACHABLE for span in spans)


def lost_members(context: RuleContext, reachability: Reachability = Reachability.UNREACHABLE) -> Iterator[MemberHealth]:
    """Yield the members with this reachability, except members that have never started.

    Nothing is yielded while two nodes claim the same ID, because any report might then refer to the wrong member.
    """
    if context.evidence.duplicates:
        return  # any report may refer to the wrong member
    for node, member in context.members.items():
        if member.reachability is reachability and not is_unstarted(context, node):
            yield member


def unresponsive_members(context: RuleContext) -> Iterator[MemberHealth]:
    """Yield the unreachable members for a rule that says that they are not running, or not responding at all.

    A member that kept reporting after it was lost, for example while it was partitioned, is dated from its last status.
    """
    evidence = context.evidence
    for member in lost_members(context):
        observer = evidence.observers.get(member.id)
        status = None if observer is None else observer.report.status
        if status and member.since_ns and status.at_ns > member.since_ns + evidence.capabilities.contact_timeout_ns:
            yield replace(member, since_ns=status.at_ns)
        else:
            yield member


def partitioned_members(context: RuleContext) -> Iterator[MemberHealth]:
    """Yield the partitioned members. One that was down or frozen earlier in the same loss is dated from its return."""
    for member in lost_members(context, Reachability.PARTITIONED):
        own_spans = (span for span in context.state.recent_findings if span.node == member.id)
        returned_ns = max((span.until_ns for span in own_spans if span.cause in {"stopped", "frozen"}), default=0)
        if member.since_ns and returned_ns > member.since_ns:
            yield replace(member, since_ns=returned_ns)
        else:
            yield member


def loss_finding(member: MemberHealth, text: str, *, is_probable: bool = False, clue: Clue | None = None) -> Finding:
    """Create a finding for a lost member.

    Args:
        member: The member, whose `reason` becomes the evidence of the loss.
        text: The finding's message, such as "n1 is refusing connections."
        is_probable: Whether the cause is likely but unconfirmed.
        clue: Additional evidence of the cause. Its node and text are replaced by the member and `text`.
    """
    reason = member.reason or Reason(text, Health.DEGRADED)
    clues = [Clue(kind=LOST_CLUE, node=member.id, text=reason.text, message=reason.evidence)]
    if clue is not None:
        clues.insert(0, replace(clue, node=member.id, text=text))
    return Finding(
        nodes=(member.id,),
        text=text,
        evidence=reason.evidence,
        since_ns=member.since_ns,
        is_probable=is_probable,
        clues=tuple(clues),
    )


def retrospective_findings(context: RuleContext, cause: str) -> Iterator[Finding]:
    """Yield a one-off finding for each lost member that has come back, if its uptime shows that it never restarted.

    Such a member was frozen or partitioned rather than stopped. This only becomes clear after it returns, because a
    gateway reports the same error for stopped and unresponsive nodes.

    Args:
        context: The rule context.
        cause: "frozen" or "partitioned". Only losses that turned out to have this cause are yielded.
    """
    spans = context.state.recent_findings
    for absence in spans:
        if not absence.is_lost or context.now_ns - absence.last_ns >= STABLE_NS:
            continue
        node = absence.node
        observer = context.evidence.valid_observers.get(node)
        if observer is None or observer.report.started_ns is None or not has_recovered(context, node):
            continue

        start = observer.report.started_ns
        opened_ns = observer.connection.opened_ns or context.now_ns
        # Allow for uptimes that are rounded to whole seconds.
        has_run = start.at_ns >= max(opened_ns, absence.last_ns - NS) and start.value < absence.since_ns - NS
        own_spans = (span for span in spans if span.node == node)
        others = [span for span in own_spans if span is not absence and span.last_ns > absence.since_ns]
        if has_run and cause == _retrospective_cause(absence, observer, others):
            yield Finding(
                nodes=(node,),
                text=f"{node} is back, and its process was not restarted.",
                level=Health.HEALTHY,
                since_ns=absence.since_ns,
                until_ns=absence.last_ns,
                is_probable=True,
            )


def _retrospective_cause(absence: FindingSpan, observer: ObserverState, others: Sequence[FindingSpan]) -> str:
    """Return why a member was lost while its process kept running: "frozen", "partitioned", or "" if unknown.

    Args:
        absence: The finding that reported the member as lost, with the cause assumed at the time.
        observer: The member's server, which is reporting again.
        others: The member's other findings since the loss started. If they already explain it, the result is "".
    """
    if any(span.is_past for span in others):
        return ""
    if absence.cause == "stopped":
        # If the connection stayed open, the process paused. Otherwise its machine was cut off from us, too.
        return "frozen" if (observer.connection.opened_ns or 0) <= absence.since_ns else "partitioned"

    # The monitor drops silent connections itself, so a reconnect is not evidence here.
    was_silent = absence.cause == "unreachable" and (observer.freshness.steady_ns or 0) > absence.since_ns
    is_undecided = not (observer.capabilities.detects_freeze or any(span.is_lost for span in others))
    return "frozen" if was_silent and is_undecided else ""


def unchanged_index_clues(context: RuleContext, kind: str) -> tuple[Clue, ...]:
    """Return evidence of a stalled commit index, such as "n1 (leader) is still at commit index 42".

    Args:
        context: The rule context.
        kind: The clue's `kind`, normally the name of the calling rule.

    Returns:
        A single clue with the latest status of the first member whose commit index has stopped changing, or an empty
        tuple if there is no such member.
    """
    for node, observer in context.evidence.valid_observers.items():
        latest = observer.report.status
        unchanged = unchanged_statuses(statuses_of(context.evidence, node), "commit_index")
        if latest is not None and len(unchanged) > 1 and latest.value.commit_index is not None:
            role = context.state.role_text(latest.value.role)
            index = latest.value.commit_index
            text = f"{node} ({role}) is still at commit index {index}."
            waited_s = (latest.at_ns - (context.outage_since_ns or context.now_ns)) // NS
            return (Clue(kind=kind, text=text, message=latest.observation, value=waited_s),)
    return ()
