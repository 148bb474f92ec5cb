"""Figure 8: why a leader commits only entries of its own term by counting, reproduced step by step."""

import random

import pytest

from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.network import EventQueue, NetworkProfile
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import Put, RaftSettings, RaftState, TimeoutNow
from tests.gateway.simulation.engine.invariants import Safety, ViolationError

DELIVERY_S = 0.05


class CommitsOldTerms(Raft):
    """Commits entries of earlier terms by counting replicas, which is the bug that figure 8 shows."""

    def _can_commit(self, index: int) -> bool:
        return True


class Figure8:
    """Five servers with election timeouts so long that only the steps of the figure happen."""

    def __init__(self, raft_class: type[Raft]) -> None:
        self.event_queue = EventQueue()
        self.safety = Safety()
        timing = RaftSettings(heartbeat_s=30.0, election_min_s=100.0, election_max_s=200.0, max_append_entries=1)
        climate = NetworkProfile(delay_s=0.001, jitter_s=0.0)
        self.cluster = RaftCluster(
            self.event_queue, random.Random(8), nodes=5, settings=timing, network_profile=climate, raft_class=raft_class
        )
        self.everyone = frozenset(self.cluster.servers)

    def deliver_messages(self) -> None:
        """Deliver all pending messages."""
        self.event_queue.run_until(self.event_queue.now + DELIVERY_S, lambda: self.safety(self.cluster))

    def raft(self, node: str) -> Raft:
        """Return the server of a running node."""
        raft = self.cluster.servers[node].raft
        assert raft is not None
        return raft

    def campaign(self, node: str) -> None:
        """Start an election without delivering the vote requests yet."""
        raft = self.raft(node)
        raft.receive(TimeoutNow(node, node, raft.storage.term), self.event_queue.now)

    def elect(self, node: str) -> None:
        """Start elections until the node is leader."""
        while self.raft(node).leader_state is None:
            self.campaign(node)
            self.deliver_messages()

    def run(self) -> None:
        """Run the steps up to (d): S5 becomes leader, and replaces an entry that S1, S2, S3 and S4 have."""
        s1 = "node1"
        s2 = "node2"
        s5 = "node5"
        self.campaign(s1)
        self.deliver_messages()
        self.raft(s1).tick(self.event_queue.now)
        self.deliver_messages()
        assert {self.raft(node).commit_index for node in self.everyone} == {1}
        # (a) S1 replicates entry 2 only to S2.
        self.cluster.network.partition(frozenset({s1, s2}), self.everyone - {s1, s2}, one_way=False)
        assert self.raft(s1).propose(Put(1, 1, 100))
        self.raft(s1).tick(self.event_queue.now)
        self.deliver_messages()
        assert self.raft(s2).storage.log.last_index == 2
        # (b) S1 crashes; S3 and S4 elect S5, which appends another entry 2 and does not replicate it.
        self.cluster.stop(s1, "crash")
        self.cluster.stop(s2, "crash")
        self.cluster.network.heal(None)
        self.campaign(s5)
        self.cluster.network.partition(frozenset({s5}), self.everyone - {s5}, one_way=True)
        self.deliver_messages()
        assert self.raft(s5).role is RaftState.LEADER
        assert self.raft("node3").storage.log.last_index == 1
        # (c) S5 crashes; S1 is elected and replicates its entry 2 to a majority, but no entry of its new term.
        self.cluster.stop(s5, "crash")
        self.cluster.network.heal(None)
        self.cluster.start(s1)
        self.elect(s1)
        assert [self.raft(node).storage.log.last_index for node in ("node3", "node4")] == [2, 2]
        assert self.raft(s1).storage.log.last_term > self.raft("node3").storage.log.last_term
        # (d) S1 crashes; S5 is elected, because its entry 2 has a newer term than that of S3 and S4.
        self.committed = self.raft(s1).commit_index
        self.cluster.stop(s1, "crash")
        self.cluster.start(s5)
        self.elect(s5)
        self.raft(s5).tick(self.event_queue.now)
        self.deliver_messages()


def test_old_term_entries_are_not_committed_by_count() -> None:
    figure = Figure8(Raft)
    figure.run()
    assert figure.committed == 0, "the crash reset its commit index, and no entry of its new term is committed"
    entries = [figure.raft(node).storage.log.entries[1] for node in ("node3", "node4", "node5")]
    assert entries[0] == entries[1] == entries[2]
    assert entries[0].command is None


def test_leader_completeness_check_detects_the_bug_of_figure_8() -> None:
    figure = Figure8(CommitsOldTerms)
    with pytest.raises(
        ViolationError, match=r"Leader Completeness: node5 is leader of term .* without committed entry 2"
    ):
        figure.run()
    assert figure.committed == 2
