"""Detect a member that is unreachable from its peers for no known reason."""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.health.reporting_node import find_reporter
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, lost_members
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Step, has_recovered
from helios_desktop.core.model.health import Finding, MemberHealth


def _find(context: RuleContext) -> Iterator[Finding]:
    for member in lost_members(context):
        if reporter := _doubtful_reporter(context, member):
            text = f"{member.id} is not responding to {reporter}, which may itself be partitioned."
            yield loss_finding(member, text, is_probable=True)
        else:
            yield loss_finding(member, f"{member.id} is not responding to its peers: it is down or partitioned.")


def _doubtful_reporter(context: RuleContext, member: MemberHealth) -> str:
    """Return the only witness of an unmonitored member's loss if that witness may be cut off itself, or else ""."""
    evidence = context.evidence
    was_lost_under_leader = (member.since_ns or 0) + evidence.cut_off_ns < context.state.writes.led_ns
    if context.leadership.exists or was_lost_under_leader or evidence.is_watched(member.id):
        return ""

    # Any response, even a refused connection, shows that the reporter's network works.
    reporter = find_reporter(member.id, evidence, context.leadership)
    contacts = evidence.contacts(reporter).values()
    return reporter if all(contact.is_lost and contact.hung_ns for contact in contacts) else ""


RULE = Rule(
    name="unreachable",
    condition=_find,
    reads="the contact between the leader and each member",
    rank=45,
    label="Unreachable",
    active="{nodes} {is} {probably}unreachable",
    resolved="{nodes} {was} {probably}unreachable{duration}",
    why="an unreachable member is either down or partitioned; the reports do not show which",
    advice=(
        Step("Check that {nodes} and the machine are running.", command="ping -c 3 {host}"),
        Step("If they are, check the network to {peers},", "in both directions."),
    ),
    review=(
        Step(
            "Check whether the machine was up at {at},",
            "and whether it lost its network.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    can_see=has_recovered,
)
