"""Members are restarted one at a time, each within 1 min and at most 2 min apart, as in an upgrade."""

from collections import Counter
from collections.abc import Iterator
from itertools import takewhile

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding, Health, Reachability
from helios_desktop.core.cluster.losses import JUST_NOW_NS, changes, is_closed
from helios_desktop.core.cluster.rule import Rule, Step
from helios_desktop.core.cluster.state import MemberChange
from helios_desktop.core.model.series_limits import CRASH_LOOP_NS, CRASH_LOOP_RESTARTS, PLANNED_NS, RESTART_PAUSE_NS
from helios_desktop.core.model.timestamps import NS


def _find(facts: Facts) -> Iterator[Finding]:
    restarts = [one for one in changes(facts, "restarted", CRASH_LOOP_NS) if one.node in facts.members]
    lost = [member for member in facts.members.values() if member.is_lost]
    counts = Counter(one.node for one in restarts)
    if not restarts or len(lost) > 1 or max(counts.values()) >= CRASH_LOOP_RESTARTS:
        return
    is_just_restarted = facts.now_ns - restarts[-1].at_ns < JUST_NOW_NS
    if lost and not (is_just_restarted and lost[0].id == restarts[-1].node):
        down_ns = lost[0].since_ns or facts.now_ns
        if lost[0].reachability is Reachability.PARTITIONED or facts.now_ns - down_ns > PLANNED_NS:
            return
        if _is_only_silent(facts, lost[0].id):
            return
        restarts.append(MemberChange("restarted", lost[0].id, down_ns, facts.now_ns))
    elif not is_just_restarted:
        return
    series = restarts[-1:]
    for earlier in reversed(restarts[:-1]):
        if series[-1].after_ns - earlier.at_ns > RESTART_PAUSE_NS:
            break
        if earlier.node != series[-1].node and _started_ns(facts, earlier) > series[-1].after_ns + NS:
            return  # both were down at the same time
        series.append(earlier)
    # A member that was down for longer had failed.
    series = list(takewhile(lambda one: _started_ns(facts, one) - one.after_ns <= PLANNED_NS, series))
    nodes = tuple(sorted({one.node for one in series}))
    if len(nodes) > 1:
        text = "The members went down one at a time, which looks like maintenance."
        level = Health.DEGRADED if lost else Health.HEALTHY
        yield Finding(nodes=nodes, text=text, level=level, since_ns=series[-1].after_ns)


def _is_only_silent(facts: Facts, node: str) -> bool:
    """Return whether the member never closed its connections, as a process does that is stopped for a restart."""
    observer = facts.evidence.observers.get(node)
    if observer is None or not observer.capabilities.is_own_process:
        return False
    # While it starts, it can accept connections without responding.
    was_closed = facts.incident(node, "rolling_restart") or facts.incident(node, "stopped")
    return was_closed is None and not is_closed(observer)


def _started_ns(facts: Facts, restart: MemberChange) -> int:
    """Return when the new process started. That can be much earlier than it was seen."""
    observer = facts.evidence.observers.get(restart.node)
    started = None if observer is None else observer.report.started_ns
    return restart.at_ns if started is None else min(restart.at_ns, started.value)


RULE = Rule(
    name="rolling_restart",
    condition=_find,
    reads="the uptime of each member",
    rank=11,
    label="Rolling restart",
    active="probably a rolling restart of {nodes}",  # only the operator knows whether it is planned
    resolved="{nodes} {was} restarted one at a time",
    why="only one member at a time is down, as in an upgrade",
    begins="A member went down",
    ends="The last one was back",
    advice=(
        Step(
            "If this is not planned, check the member that is down now.",
            "For the first minute, a crash or a power loss looks the same.",
        ),
        Step(
            "Restart the next member only when all are back.",
            "Each member that is down costs a vote.",
            "{etcdctl} endpoint status --cluster -w table",
        ),
    ),
    review=(
        Step(
            "Check that all members run the intended version.", command="{etcdctl} endpoint status --cluster -w table"
        ),
    ),
    is_planned=True,
)
