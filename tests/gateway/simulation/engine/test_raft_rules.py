"""The rules of the Raft paper (figures 2 and 13) and of the Raft thesis, tested on one server message by message."""

import random
from typing import Any

from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import (
    AppendEntries,
    AppendReply,
    Configuration,
    InstallSnapshot,
    LogEntry,
    Message,
    Put,
    RaftSettings,
    RaftSnapshot,
    RaftState,
    RequestVote,
    SnapshotReply,
    Storage,
    TimeoutNow,
    VoteReply,
)

THREE = Configuration(("a", "b", "c"))
SETTINGS = RaftSettings(
    heartbeat_s=0.1, election_min_s=1.0, election_max_s=1.5, snapshot_threshold=1_000, max_append_entries=4
)
LATER_S = 100.0


class FakeEnvironment:
    """Records the messages that the server sends, and its other calls."""

    def __init__(self) -> None:
        self.sent: list[Message] = []
        self.calls: list[tuple[Any, ...]] = []

    def send_request(self, request: Message) -> None:
        """Record a request."""
        self.sent.append(request)

    send = send_request

    def __getattr__(self, name: str) -> Any:
        return lambda *arguments: self.calls.append((name, *arguments))


class SingleServer:
    """Server "a" in a three-server cluster, with one log entry for each given term."""

    def __init__(self, *terms: int, term: int = 0, configuration: Configuration = THREE) -> None:
        storage = Storage(configuration)
        for index, entry_term in enumerate(terms, 1):
            storage.append(LogEntry(entry_term, Put(index, index, 1)))
        storage.term = term or storage.log.last_term
        self.environment = FakeEnvironment()
        self.raft = Raft("a", storage, self.environment, SETTINGS, random.Random(1), 0.0)

    def receive(self, message: Message, now: float = 0.0) -> list[Message]:
        """Deliver a message, and return what the server sends."""
        self.environment.sent.clear()
        self.raft.receive(message, now)
        return list(self.environment.sent)

    def tick(self, now: float) -> list[Message]:
        """Call `tick`, and return what the server sends."""
        self.environment.sent.clear()
        self.raft.tick(now)
        return list(self.environment.sent)

    @property
    def terms(self) -> list[int]:
        """The terms of the entries in the log."""
        return [entry.term for entry in self.raft.storage.log.entries]

    def become_leader(self) -> None:
        """Win an election with the vote of "b"."""
        self.tick(0.0)
        self.receive(VoteReply("b", "a", self.raft.storage.term, 1, True))
        assert self.raft.role is RaftState.LEADER


def leader(*terms: int) -> SingleServer:
    """Return a server that has just won an election."""
    server = SingleServer(*terms)
    server.become_leader()
    return server


def append(prev: tuple[int, int], *terms: int, term: int = 9, commit: int = 0) -> AppendEntries:
    """Return an AppendEntries request from "b" whose entries follow `prev`, an (index, term) pair."""
    entries = tuple(LogEntry(entry_term, None) for entry_term in terms)
    return AppendEntries("b", "a", term, 5, *prev, entries, commit)


def vote(term: int, last: tuple[int, int], *, sender: str = "b", is_transfer: bool = False) -> RequestVote:
    """Return a RequestVote from a candidate whose last log entry is `last`, an (index, term) pair."""
    return RequestVote(sender, "a", term, 5, *last, is_transfer)


def test_append_entries_of_an_older_term_is_rejected() -> None:
    server = SingleServer(1, 2, term=3)
    assert server.receive(append((2, 2), 2, term=2)) == [AppendReply("a", "b", 3, 5, False, 2)]
    assert server.terms == [1, 2]
    assert server.raft.leader == ""


def test_append_after_gap_returns_last_index() -> None:
    server = SingleServer(1, 2)
    assert server.receive(append((4, 2), 2)) == [AppendReply("a", "b", 9, 5, False, 2)]
    assert server.raft.leader == "b"
    assert server.raft.storage.term == 9


def test_append_conflict_returns_index_before_term() -> None:
    server = SingleServer(1, 1, 2, 2, 2)
    assert server.receive(append((5, 4), 4)) == [AppendReply("a", "b", 9, 5, False, 2)]
    server.receive(append((4, 2), term=9, commit=4))
    assert server.receive(append((5, 4), 4)) == [
        AppendReply("a", "b", 9, 5, False, 4)
    ]  # committed entries always match


def test_log_is_truncated_only_by_a_conflict() -> None:
    server = SingleServer(1, 1, 2, 2)
    assert server.receive(append((1, 1), 1, 2)) == [AppendReply("a", "b", 9, 5, True, 3)]
    assert server.terms == [1, 1, 2, 2]
    assert server.receive(append((1, 1), 1, 3)) == [AppendReply("a", "b", 9, 5, True, 3)]
    assert server.terms == [1, 1, 3]
    assert server.receive(append((3, 3), 3, 9)) == [AppendReply("a", "b", 9, 5, True, 5)]
    assert server.terms == [1, 1, 3, 3, 9]


def test_follower_commits_only_entries_that_match_the_leader() -> None:
    server = SingleServer(1, 1, 1, 1)
    commit_indices = []
    for prev_index, commit in ((2, 4), (2, 1), (4, 3), (4, 9)):
        server.receive(append((prev_index, 1), commit=commit))
        commit_indices.append((server.raft.commit_index, len(server.raft.machine.values)))
    assert commit_indices == [(2, 2), (2, 2), (3, 3), (4, 4)]


def test_one_vote_per_term_for_up_to_date_log() -> None:
    server = SingleServer(1, 2, 2)
    votes = []
    for term, last, sender in (
        (3, (9, 1), "b"),
        (4, (2, 2), "b"),
        (5, (3, 2), "b"),
        (5, (9, 9), "c"),
        (5, (3, 2), "b"),
        (6, (1, 3), "c"),
        (5, (9, 9), "b"),
    ):
        (reply,) = server.receive(vote(term, last, sender=sender), LATER_S)
        assert isinstance(reply, VoteReply)
        votes.append((reply.term, reply.is_granted))
    assert votes == [(3, False), (4, False), (5, True), (5, False), (5, True), (6, True), (6, False)]


def test_vote_is_kept_for_the_whole_term() -> None:
    def lost_election(server: SingleServer) -> None:
        server.tick(2.0)
        server.receive(append((1, 1), term=2), 2.0)

    def deposed(server: SingleServer) -> None:
        server.become_leader()
        server.tick(LATER_S)

    def sent_a_snapshot(server: SingleServer) -> None:
        server.receive(vote(2, (9, 9)))
        server.receive(InstallSnapshot("b", "a", 2, 5, RaftSnapshot(5, 1, THREE, {}, 0)))

    for event in (lost_election, deposed, sent_a_snapshot):
        server = SingleServer(1)
        event(server)
        assert server.raft.role == RaftState.FOLLOWER
        assert server.raft.storage.term == 2
        assert server.receive(vote(2, (9, 9), sender="c"), 2 * LATER_S) == [VoteReply("a", "c", 2, 5, False)]


def test_known_leader_blocks_votes_except_transfer() -> None:
    server = SingleServer(1)
    server.receive(append((1, 1), term=2), LATER_S)
    assert server.receive(vote(3, (9, 9)), LATER_S + 0.99) == [VoteReply("a", "b", 2, 5, False)]
    assert server.raft.leader == "b"
    assert server.receive(vote(3, (9, 9), is_transfer=True), LATER_S + 0.99) == [VoteReply("a", "b", 3, 5, True)]
    server.receive(append((1, 1), term=3), LATER_S)
    assert server.receive(vote(4, (9, 9)), LATER_S + 1.0) == [VoteReply("a", "b", 4, 5, True)]


def test_candidate_wins_with_majority() -> None:
    server = SingleServer(1, 2)
    requests = server.tick(2.0)
    assert requests == [RequestVote("a", peer, 3, number, 2, 2, False) for number, peer in enumerate("bc", 1)]
    assert 3.0 <= server.raft.deadline <= 3.5
    for reply in (VoteReply("b", "a", 3, 1, False), VoteReply("b", "a", 2, 1, True), VoteReply("x", "a", 3, 1, True)):
        assert server.receive(reply) == []
    assert server.raft.role is RaftState.CANDIDATE
    heartbeats = server.receive(VoteReply("c", "a", 3, 2, True), 2.5)
    assert (server.raft.role, server.raft.leader) == (RaftState.LEADER, "a")
    assert server.terms == [1, 2, 3]
    assert server.raft.deadline == 2.6
    assert heartbeats == [
        AppendEntries("a", peer, 3, number, 2, 2, (LogEntry(3, None),), 0) for number, peer in enumerate("bc", 3)
    ]


def test_candidate_votes_for_self_and_yields_to_leader() -> None:
    server = SingleServer(1)
    server.tick(2.0)
    assert server.receive(vote(2, (9, 9)), LATER_S) == [VoteReply("a", "b", 2, 5, False)]
    assert server.raft.role is RaftState.CANDIDATE
    server.receive(append((1, 1), term=2), LATER_S)
    assert (server.raft.role, server.raft.leader) == (RaftState.FOLLOWER, "b")
    assert server.raft.storage.term == 2


def test_configuration_is_used_as_soon_as_it_is_in_the_log() -> None:
    two = Configuration(("a", "b"))
    four = Configuration(("a", "b", "c", "d"))
    server = SingleServer(1)
    configurations = []
    for prev, entry in (((1, 1), LogEntry(2, two)), ((1, 1), LogEntry(3, four)), ((1, 1), LogEntry(4, None))):
        server.receive(AppendEntries("b", "a", 9, 5, *prev, (entry,), 0))
        configurations.append(server.raft.configuration)
    assert configurations == [two, four, THREE]
    assert server.environment.calls == [
        ("configuration_changed", THREE, two),
        ("configuration_changed", two, four),
        ("configuration_changed", four, THREE),
    ]


def test_leader_steps_down_on_a_newer_term_in_any_reply() -> None:
    for answer in (
        VoteReply("b", "a", 7, 1, False),
        AppendReply("b", "a", 7, 1, False, 0),
        SnapshotReply("b", "a", 7, 1, 0),
    ):
        server = leader(1)
        server.receive(answer)
        assert server.raft.role == RaftState.FOLLOWER
        assert server.raft.storage.term == 7
        assert server.raft.leader == ""
        assert server.raft.storage.voted_for == ""


def test_majority_commit_and_next_index_backtracking() -> None:
    server = leader(1, 1, 1)
    (retry,) = server.receive(AppendReply("b", "a", 2, 9, False, 1))
    assert isinstance(retry, AppendEntries)
    assert retry.prev_index == 1
    assert [entry.term for entry in retry.entries] == [1, 1, 2]
    assert server.receive(AppendReply("b", "a", 2, 9, True, 3)) == []
    assert server.raft.commit_index == 0  # entries of an older term are not counted (section 5.4.2)
    server.receive(AppendReply("b", "a", 2, 9, True, 4))
    assert server.raft.commit_index == 4
    assert server.raft.last_applied == 4
    assert server.environment.calls[-1] == ("committed", server.raft.storage.log.entries)


def test_snapshot_reply_raises_the_match_index() -> None:
    server = leader(1, 1)
    raft = server.raft
    server.receive(SnapshotReply("b", "a", 1, 9, 3))
    server.receive(SnapshotReply("x", "a", 2, 9, 3))
    assert raft.commit_index == 0
    assert raft.leader_state is not None
    raft.leader_state.progress["b"].next_snapshot_s = LATER_S
    server.receive(SnapshotReply("b", "a", 2, 9, 3), 1.0)
    assert raft.commit_index == 3
    assert raft.leader_state.progress["b"].next_index == 4
    assert raft.leader_state.progress["b"].next_snapshot_s == raft.leader_state.progress["b"].last_contact_s == 1.0


def test_follower_that_needs_compacted_entries_gets_a_snapshot() -> None:
    server = SingleServer(1)
    snapshot = RaftSnapshot(5, 3, THREE, {}, 0)
    server.receive(InstallSnapshot("c", "a", 3, 5, snapshot))
    server.become_leader()
    batches = [server.receive(AppendReply("b", "a", 4, 9, False, 4), now) for now in (0.0, 1.4, 1.5)]
    assert [[message.snapshot for message in batch if isinstance(message, InstallSnapshot)] for batch in batches] == [
        [snapshot],
        [],  # the first may still be on its way
        [snapshot],
    ]
    request_ids = [message.request_id for batch in batches for message in batch if not isinstance(message, TimeoutNow)]
    assert request_ids == sorted(set(request_ids))  # a reply is matched to its request by this id
    server.receive(SnapshotReply("b", "a", 4, 9, 5), 1.5)
    to_b, _ = server.tick(1.5)
    assert isinstance(to_b, AppendEntries)
    assert to_b.prev_index == 5
    assert to_b.entries == (LogEntry(4, None),)


def test_lagging_follower_catches_up_between_heartbeats() -> None:
    server = leader(*[1] * 12)
    messages = server.receive(AppendReply("b", "a", 2, 9, False, 0))
    for index in (4, 8, 12):
        messages += server.receive(AppendReply("b", "a", 2, 9, True, index))
    assert [
        (request.prev_index, len(request.entries)) for request in messages if isinstance(request, AppendEntries)
    ] == [
        (0, 4),
        (4, 4),
        (8, 4),
    ]


def test_leader_steps_down_without_quorum() -> None:
    for last_reply_s, role in ((1.4, RaftState.FOLLOWER), (1.6, RaftState.LEADER)):
        server = leader(1)
        server.tick(1.5)
        server.receive(AppendReply("b", "a", 2, 9, True, 2), last_reply_s)
        server.tick(3.1)
        assert server.raft.role == role
        assert server.raft.storage.term == 2


def test_requests_need_leader_without_pending_transfer() -> None:
    server = SingleServer(1)
    put = Put(9, 9, 1)
    assert not server.raft.propose(put)
    server.become_leader()
    assert server.raft.propose(put)
    assert server.raft.storage.log.entries[-1] == LogEntry(2, put)
    server.raft.transfer_leadership("x", 0.0)
    assert server.raft.propose(put)
    server.raft.transfer_leadership("b", 0.0)
    assert not server.raft.propose(put)


def test_leadership_transfer_waits_for_the_log_and_times_out() -> None:
    server = leader(1)
    server.environment.sent.clear()
    server.raft.transfer_leadership("b", 0.0)
    timeout_now = TimeoutNow("a", "b", 2)
    assert timeout_now not in server.environment.sent
    assert timeout_now not in server.receive(AppendReply("b", "a", 2, 9, True, 1))
    assert timeout_now in server.receive(AppendReply("b", "a", 2, 9, True, 2))
    assert timeout_now in server.tick(0.1)
    server.tick(1.5)
    assert timeout_now not in server.tick(1.6)
    assert server.raft.propose(Put(9, 9, 1))


def test_removing_the_target_cancels_a_leadership_transfer() -> None:
    for target, is_cancelled in (("c", True), ("b", False)):
        server = leader(1)
        server.receive(AppendReply("b", "a", 2, 9, True, 2))
        server.raft.transfer_leadership(target, 0.0)
        server.raft.change_membership(voter="c", is_add=False, now=0.0)
        assert server.raft.propose(Put(9, 9, 1)) is is_cancelled


def test_timeout_now_starts_an_election_unless_its_term_is_old() -> None:
    server = SingleServer(1, term=3)
    assert server.receive(TimeoutNow("b", "a", 2)) == []
    requests = server.receive(TimeoutNow("b", "a", 3))
    assert requests == [RequestVote("a", peer, 4, number, 1, 1, True) for number, peer in enumerate("bc", 1)]


def test_install_snapshot_replaces_log_unless_older() -> None:
    server = SingleServer(1, 1, 1)
    values = {1: Put(7, 1, 40)}
    snapshot = RaftSnapshot(5, 4, Configuration(("a", "b")), values, 40)
    assert server.receive(InstallSnapshot("b", "a", 9, 5, snapshot)) == [SnapshotReply("a", "b", 9, 5, 5)]
    raft = server.raft
    assert raft.commit_index == 5
    assert raft.last_applied == 5
    assert raft.machine.values == values
    assert raft.configuration.voters == ("a", "b")
    assert ("snapshot_installed", snapshot) in server.environment.calls
    call_count = len(server.environment.calls)
    for index in (4, 5):
        old_snapshot = RaftSnapshot(index, 4, THREE, {}, 0)
        assert server.receive(InstallSnapshot("b", "a", 9, 6, old_snapshot)) == [SnapshotReply("a", "b", 9, 6, 5)]
    assert server.receive(InstallSnapshot("b", "a", 8, 7, RaftSnapshot(9, 8, THREE, {}, 0))) == [
        SnapshotReply("a", "b", 9, 7, 5)
    ]
    assert raft.storage.snapshot == snapshot
    assert len(server.environment.calls) == call_count


def test_snapshots_capture_start_state_one_at_a_time() -> None:
    server = SingleServer(1, 1, 1)
    assert not server.raft.start_snapshot()
    assert not server.raft.finish_snapshot()
    server.receive(append((3, 1), commit=2))
    assert server.raft.start_snapshot()
    assert not server.raft.start_snapshot()
    server.receive(append((3, 1), commit=3))
    assert server.raft.finish_snapshot()
    assert server.raft.storage.log.base_index == 0  # the trailing entries stay in the log
    snapshot = server.raft.storage.snapshot
    assert snapshot.index == 2
    assert snapshot.term == 1
    assert sorted(snapshot.values) == [1, 2]
    assert snapshot.size_bytes == 2
    assert server.raft.start_snapshot()


def test_learner_gets_the_log_before_it_becomes_a_voter() -> None:
    server = SingleServer(1)
    raft = server.raft
    assert not raft.change_membership(voter="d", is_add=True, now=0.0)
    server.become_leader()
    assert raft.change_membership(voter="b", is_add=True, now=0.0)
    assert not raft.change_membership(voter="d", is_add=True, now=0.0)
    assert raft.leader_state is not None
    assert "d" not in raft.leader_state.progress  # nothing of its own term is committed yet
    server.receive(AppendReply("b", "a", 2, 9, True, 2))
    assert not raft.change_membership(voter="d", is_add=True, now=0.0)
    assert "d" in raft.leader_state.progress
    raft.propose(Put(9, 9, 1))
    server.receive(AppendReply("d", "a", 2, 9, True, 2), 1.0)
    assert raft.configuration == THREE  # the round was too long and the log has grown, so there is another round
    raft.propose(Put(10, 10, 1))
    server.receive(AppendReply("d", "a", 2, 9, True, 3), 1.5)
    four = Configuration(("a", "b", "c", "d"))
    assert raft.configuration == four
    assert ("configuration_changed", THREE, four) in server.environment.calls
    assert not raft.change_membership(voter="c", is_add=False, now=1.5)
    assert raft.configuration == four
    for peer in ("b", "d"):
        server.receive(AppendReply(peer, "a", 2, 9, True, 5), 1.5)
    assert raft.change_membership(voter="d", is_add=True, now=1.5)
    assert not raft.change_membership(voter="c", is_add=False, now=1.5)
    assert raft.configuration.voters == ("a", "b", "d")


def test_slow_learner_becomes_a_voter_if_the_log_has_not_grown() -> None:
    server = leader(1)
    server.receive(AppendReply("b", "a", 2, 9, True, 2))
    server.raft.change_membership(voter="d", is_add=True, now=0.0)
    server.receive(AppendReply("d", "a", 2, 9, True, 2), LATER_S)
    assert server.raft.configuration.voters == ("a", "b", "c", "d")


def test_leader_that_removes_itself_steps_down_after_the_commit() -> None:
    server = leader(1)
    server.receive(AppendReply("b", "a", 2, 9, True, 2))
    server.raft.change_membership(voter="a", is_add=False, now=0.0)
    assert server.raft.configuration.voters == ("b", "c")
    assert server.raft.role == RaftState.LEADER
    server.receive(AppendReply("b", "a", 2, 9, True, 3))
    assert server.raft.role is RaftState.LEADER
    server.receive(AppendReply("c", "a", 2, 9, True, 3))
    assert (server.raft.role, server.raft.commit_index) == (RaftState.FOLLOWER, 3)
    assert server.tick(LATER_S) == []


def test_leader_that_removes_itself_ignores_earlier_commits() -> None:
    server = leader(1)
    server.receive(AppendReply("b", "a", 2, 9, True, 2))
    server.raft.change_membership(voter="c", is_add=False, now=0.0)
    server.receive(AppendReply("b", "a", 2, 9, True, 3))
    server.raft.propose(Put(9, 9, 1))
    server.raft.change_membership(voter="a", is_add=False, now=0.0)
    roles = []
    for index in (4, 5):
        server.receive(AppendReply("b", "a", 2, 9, True, index))
        roles.append((server.raft.commit_index, server.raft.role))
    assert roles == [(4, RaftState.LEADER), (5, RaftState.FOLLOWER)]


def test_server_can_campaign_until_removal_commits() -> None:
    for commit, peers in ((1, ["b", "c"]), (2, [])):
        server = SingleServer(1)
        removal = LogEntry(9, Configuration(("b", "c")))
        server.receive(AppendEntries("b", "a", 9, 5, 1, 1, (removal,), commit))
        assert [request.receiver for request in server.tick(LATER_S)] == peers


def test_last_voter_cannot_be_removed() -> None:
    server = SingleServer(1, configuration=Configuration(("a",)))
    server.tick(0.0)
    assert server.raft.role == RaftState.LEADER
    assert server.raft.commit_index == 2
    assert not server.raft.change_membership(voter="a", is_add=False, now=0.0)
    assert server.raft.configuration.voters == ("a",)
