"""Ground truth for a simulated cluster, for comparison with the monitor's statements."""

import math
from collections import deque
from collections.abc import Hashable, Mapping
from itertools import pairwise, zip_longest
from typing import Final

from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import RaftSettings

UNKNOWN: Final = "unknown"
ANY: Final = "any"
"""Wildcard that accepts any answer, for example for a node that is still being added."""

FLAPPING_S: Final = 60.0
FLAPPING_ELECTIONS: Final = 3
"""Number of elections within `FLAPPING_S` at which the cluster may be reported as degraded."""
WROTE_S: Final = 15.0
"""Time after the last write during which writes may be reported as working. Avoids flicker with infrequent writes."""
IDLE_S: Final = 3.0

Answers = Mapping[str, frozenset[Hashable]]
"""Accepted answers, keyed by question.

The questions are health, writes, leader, has_leader, term, tolerance and, for each node, `role node1`,
`reachability node1` and `led node1` (whether the node has a leader that can commit).

`UNKNOWN` means that the question has no answer, such as the role of a stopped node.
"""


class Truth:
    """The answers that are correct now or were correct within the detection bound.

    Call `sample` frequently, and after every role change.

    leader:           the node followed by a majority whose members can reach each other
    extra_bound_s:    delay caused by the current fault, added to the bound
    is_disturbed:     whether the network or a disk is slower than normal. There is no defined threshold for
                      "degraded", so "healthy" is also accepted
    is_crash_looping: whether a node restarts repeatedly, which counts as degraded even while it is up
    lost_disks:       nodes that started with an empty disk
    same_id:          two nodes whose gateways report the same ID
    led:              periods with a leader, as `[start_s, end_s]` pairs, oldest first
    leaders:          the leader of each term in those periods, oldest first
    terms:            leaders by term, including leaders without a majority. Terms repeat if all disks are lost
    writable:         like `led`, for periods in which a write would have been applied
    """

    def __init__(self, cluster: RaftCluster, settings: RaftSettings, bound_s: float, *, has_go_log: bool) -> None:
        self.leader: str | None = None
        self.is_disturbed = False
        self.is_crash_looping = False
        self.lost_disks: set[str] = set()
        self.same_id: frozenset[str] = frozenset()
        self.led: list[list[float]] = []
        self.leaders: list[str] = []
        self.terms: dict[int, set[str]] = {}
        self.writable: list[list[float]] = []
        self._is_writable = False
        self._commit_index = 0
        self._wrote_s = 0.0
        self._elections_s: list[float] = []
        self._cluster = cluster
        self._has_go_log = has_go_log
        self._election_s = 3 * settings.election_max_s
        self.extra_bound_s = 0.0
        self._bound_s = bound_s
        self._voters: frozenset[str] = frozenset()
        self._term = 0
        self._leaderless_since_s = cluster.event_queue.now
        self._changes: deque[tuple[float, Answers]] = deque()

    @property
    def now(self) -> Answers:
        """The correct answers as of the last `sample`."""
        return self._changes[-1][1]

    def is_right(self, question: str, answer: Hashable, since_s: float = -math.inf) -> bool:
        """Return whether the answer was right at any time within the bound, and after `since_s`."""
        ends_s = [at_s for at_s, _answers in self._changes][1:]
        for (_at_s, answers), end_s in zip_longest(self._changes, ends_s):
            if end_s is not None and end_s < since_s:
                continue
            right = answers.get(question)
            if answer == UNKNOWN if right is None else (answer in right or ANY in right):
                return True
        return False

    def sample(self) -> None:
        """Record the current ground truth."""
        now = self._cluster.event_queue.now
        answers = self._answers(now)
        if not self._changes or answers != self._changes[-1][1]:
            self._changes.append((now, answers))
        # The first one was still true when the bound began.
        while len(self._changes) > 1 and self._changes[1][0] <= now - self._bound_s - self.extra_bound_s:
            self._changes.popleft()

    def _answers(self, now: float) -> Answers:
        servers = self._cluster.servers
        running = {name: server.raft for name, server in servers.items() if server.raft and server.is_responding}
        leaders = [raft for raft in running.values() if raft.leader_state is not None]
        effective = [raft for raft in leaders if self._is_quorum(raft, self._group(raft.id, running))]
        leader = max(effective, key=lambda raft: raft.storage.term, default=None)
        half_open = None if leader else next((raft for raft in leaders if self._is_followed(raft, running)), None)
        answers: dict[str, frozenset[Hashable]] = {}
        if leader is not None:
            self._voters = frozenset(leader.configuration.voters)
            group = self._group(leader.id, running)
            self._add_leadership(now, leader)
            self._term = leader.storage.term
            answers["leader"] = self._same(leader.id)
            answers["has_leader"] = frozenset({True})
            answers["term"] = frozenset({self._term})
        else:
            groups = [self._group(name, running) & self._voters for name in running]
            group = max(groups, key=len, default=frozenset())
            if len(group) <= len(self._voters) // 2:
                group = frozenset()
            terms = {running[name].storage.term for name in group or running}
            answers["leader"] = frozenset({UNKNOWN if half_open is None else half_open.id})
            answers["has_leader"] = frozenset({half_open is not None})
            answers["term"] = frozenset({self._term, *terms})
        self.leader = None if leader is None else leader.id
        # As long as a majority follows a half-open leader, it is not replaced, and writes have already stopped.
        spare = 0 if half_open is not None else len(group & self._voters) - len(self._voters) // 2 - 1
        answers["tolerance"] = frozenset({max(0, spare)})
        answers["health"] = self._health(now, group, leader)
        answers["writes"] = self._writes(now, leader)
        for raft in leaders:
            self.terms.setdefault(raft.storage.term, set()).update(self._same(raft.id))
        for name in [*servers, *(self._voters - servers.keys())]:
            answers[f"role {name}"] = self._role(name, running)
            answers[f"reachability {name}"] = self._reachability(name, running, group)
            answers[f"led {name}"] = frozenset({leader is not None and name in group})
        return answers

    def _writes(self, now: float, leader: Raft | None) -> frozenset[Hashable]:
        was_writable, self._is_writable = self._is_writable, leader is not None and not self._is_stalled(leader)
        if leader is None or not self._is_writable:
            return frozenset({"stopped"})
        if not was_writable:
            self.writable.append([now, now])
        self.writable[-1][1] = now
        if leader.commit_index != self._commit_index:
            self._commit_index = leader.commit_index
            self._wrote_s = now
        quiet_s = now - self._wrote_s
        right = {"working": quiet_s < WROTE_S, "idle": quiet_s > IDLE_S, "slow": self.is_disturbed}
        return frozenset(answer for answer, is_right in right.items() if is_right)

    def _add_leadership(self, now: float, leader: Raft) -> None:
        if self.led and leader.storage.term != self._term:  # the first leader replaces no other
            self._elections_s.append(now)
        if not self.leaders or leader.storage.term != self._term:
            self.leaders.append(leader.id)
        if self.leader is None:
            self.led.append([now, now])
        self.led[-1][1] = now
        self._leaderless_since_s = now

    def _same(self, name: str) -> frozenset[str]:
        """Return the node and any other node that reports the same ID."""
        return self.same_id if name in self.same_id else frozenset({name})

    def _is_stalled(self, leader: Raft) -> bool:
        """Return whether nothing is applied, because the log of a Go gateway has restarted (wire.md §9)."""
        snapshots = self._cluster.servers[leader.id].snapshots
        return self._has_go_log and bool(snapshots) and leader.storage.log.last_index <= 2 * snapshots[0].index

    def _health(self, now: float, group: frozenset[str], leader: Raft | None) -> frozenset[Hashable]:
        if self._voters and self.lost_disks >= self._voters:
            return frozenset({"critical"})
        if leader is None:
            # The monitor may notice the stopped node before the short election that follows from it.
            is_election = now - self._leaderless_since_s < self._election_s
            return frozenset({"critical", "degraded"} if is_election else {"critical"})
        if self._is_stalled(leader):
            return frozenset({"critical"})
        if not group >= self._voters:
            return frozenset({"degraded"})
        is_flapping = sum(at_s > now - FLAPPING_S for at_s in self._elections_s) >= FLAPPING_ELECTIONS
        is_abnormal = self.is_disturbed or self.same_id or self.lost_disks or is_flapping
        is_abnormal = is_abnormal or self.is_crash_looping
        return frozenset({"healthy", "degraded"} if is_abnormal else {"healthy"})

    def _role(self, name: str, running: Mapping[str, Raft]) -> frozenset[Hashable]:
        if name not in running:
            return frozenset({UNKNOWN})
        roles = {running[node].role.lower() for node in self._same(name) if node in running}
        return frozenset(roles if name in self._voters else {*roles, "learner", UNKNOWN})

    def _reachability(self, name: str, running: Mapping[str, Raft], group: frozenset[str]) -> frozenset[Hashable]:
        if name not in self._voters:
            return frozenset({ANY})
        if name not in running:
            return frozenset({"unreachable"})
        if name in group:
            return frozenset({"reachable"})
        if group:
            return frozenset({"partitioned", "unreachable"})
        # Without a majority no node takes part, although the node itself works.
        is_cut = not self._group(name, running) >= running.keys() & self._voters
        return frozenset({"reachable", "partitioned", "unreachable"} if is_cut else {"reachable", "partitioned"})

    def _group(self, node: str, running: Mapping[str, Raft]) -> frozenset[str]:
        """Return the running nodes that can exchange messages with this one, and the node itself."""
        is_open = self._cluster.network.is_open
        return frozenset(other for other in running if other == node or (is_open(node, other) and is_open(other, node)))

    def _is_quorum(self, raft: Raft, group: frozenset[str]) -> bool:
        return len(group.intersection(raft.configuration.voters)) >= raft.configuration.quorum

    def _is_followed(self, raft: Raft, running: Mapping[str, Raft]) -> bool:
        """Return whether a majority still follows a leader that does not receive the replies."""
        is_open = self._cluster.network.is_open
        followers = [other for other in running.values() if other.leader == raft.id and is_open(raft.id, other.id)]
        return len(followers) >= raft.configuration.quorum


def led_s(led: list[list[float]], since_s: float, until_s: float) -> float:
    """Return the number of seconds in a period during which there was a leader."""
    return sum(max(0.0, min(end, until_s) - max(start, since_s)) for start, end in led)


def leaderless(led: list[list[float]]) -> list[tuple[float, float]]:
    """Return the periods between two leaderships."""
    return [(before[1], after[0]) for before, after in pairwise(led)]
