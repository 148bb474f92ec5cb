"""Find followers that briefly lose their leader, which suggests packet loss rather than a partition."""

from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.model.member_report import Role
from helios_protocol.timestamps import NS, EpochNs

DROPOUTS_NS: Final = 20 * NS
"""Window for counting how often a follower briefly loses its leader.

In our tests at 25% packet loss, an etcd member did so about every 5 s, so the window covers several dropouts.
"""
_MAX_ROLE_CHANGES: Final = 40  # enough for two role changes per second throughout `DROPOUTS_NS`


def dropouts_ns(context: RuleContext, node: str) -> list[EpochNs]:
    """Return the times at which a follower briefly became a candidate and then rejoined the leader, oldest first.

    `node` is the follower's ID. Only recent dropouts (within `DROPOUTS_NS`) under the current leader count. The result
    is empty if no leader is known.
    """
    if context.leadership.leader is None:
        return []
    since_ns = max(context.now_ns - DROPOUTS_NS, context.state.leaderships[-1].since_ns)
    spans = context.state.role_spans.get(node, ())[-_MAX_ROLE_CHANGES:]
    return [
        span.since_ns
        for before, span, after in zip(spans, spans[1:], spans[2:], strict=False)
        if span.since_ns > since_ns
        and (before.role, span.role, after.role) == (Role.FOLLOWER, Role.CANDIDATE, Role.FOLLOWER)
        and after.term in (None, context.leadership.term)
    ]
