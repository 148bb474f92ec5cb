"""Detect a member that is running but cut off from its peers.

After recent symptoms of packet loss, the partition is reported as probable rather than confirmed.
"""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, partitioned_members, retrospective_findings
from helios_desktop.core.diagnosis.rules.network.dropouts import dropouts_ns
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, SILENCE, Rule, Step, is_participating
from helios_desktop.core.model.health import Finding, Reachability
from helios_desktop.core.model.incident import STABLE_NS
from helios_desktop.core.model.member_report import Role


def _find(context: RuleContext) -> Iterator[Finding]:
    for member in partitioned_members(context):
        text = f"{member.id} is running, but not taking part." if member.reason is None else member.reason.text
        is_lossy = dropouts_ns(context, member.id) or context.recent(member.id, "packet_loss", STABLE_NS)
        # If a stalled commit index is the only symptom, the cause may be a hung disk instead.
        leader = context.leadership.leader
        evidence = context.evidence
        is_following = not evidence.has_peer_reports and leader is not None and evidence.leader_of(member.id) == leader
        yield loss_finding(member, text, is_probable=bool(is_lossy) or is_following)
    yield from retrospective_findings(context, "partitioned")


def _has_rejoined(context: RuleContext, node: str) -> bool:
    """Return whether a member takes part again, according to the kind of report that showed its partition."""
    if context.members[node].reachability is Reachability.REACHABLE:
        return True

    # A member that can receive but not send is a follower throughout. Only a leader's report shows that, or its end.
    spans = reversed(context.state.role_spans.get(node, ()))
    role = next((span.role for span in spans if span.reachability is Reachability.PARTITIONED), None)
    needs_leader = context.evidence.has_peer_reports and role is not Role.CANDIDATE
    return not needs_leader and is_participating(context, node)


RULE = Rule(
    name="partitioned",
    condition=_find,
    reads="the contact between the leader and each member, and the member's own role",
    rank=30,
    label="Partitioned",
    active="{nodes} {is} {probably}partitioned",
    resolved="{nodes} {was} {probably}partitioned{duration}",
    why="a partitioned member keeps running, but is cut off from at least one other member",
    advice=(
        Step(
            "Check firewall rules, routes and switches from {host} to {peers},",
            "in both directions.",
            ON_HOST + "nft list ruleset; ip route",
        ),
        Step("Do not restart {nodes}.", "A running member catches up on its own."),
    ),
    review=(
        Step(
            "Check what changed in the network at {at},",
            "such as a firewall rule, a route or a switch.",
            ON_HOST + "journalctl {period}",
        ),
    ),
    graphs=("lag",),
    is_about_network=True,
    explains=SILENCE,
    refutes={"stopped"},
    can_see=_has_rejoined,
)
