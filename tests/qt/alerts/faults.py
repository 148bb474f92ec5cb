"""Make a fake cluster lose its leader and recover."""

from tests.support.fakes import FakeCluster

STOPPED = {"error": "Failed to retrieve cluster status", "node_stopped": True}


def wait(seconds: int, *fakes: FakeCluster) -> None:
    """Advance time for these clusters while all running nodes send their status."""
    for _ in range(seconds):
        for fake in fakes:
            fake.wait(1)


def lose_leader(fake: FakeCluster) -> None:
    fake.frame("node1", "error", STOPPED)


def recover(fake: FakeCluster) -> None:
    """Make node2 the leader and node1 a follower, then send reports until the incident is resolved."""
    fake.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 5})
    for second in range(1, 40):
        for node in ("node1", "node2", "node3"):
            fake.status(node, leader="node2", term=5, commit=104_221 + second)
        wait(1, fake)
