"""Sans-I/O Raft implementation, following the Raft paper (figures 2 and 13).

Includes three extensions from the Raft thesis: single-server membership changes (chapter 4), leadership transfer
(3.10), and leader step-down on quorum loss (6.2).

The server has no clock or network access. Its host node passes in messages and the time, fires its timer (`tick`),
and sends outgoing messages through `NodeEnvironment`. All times are in simulated seconds.
"""

import random

from helios_gateway.simulation.engine.raft_interface import (
    AppendEntries,
    AppendReply,
    Configuration,
    InstallSnapshot,
    LogEntry,
    Message,
    NodeEnvironment,
    Put,
    RaftSettings,
    RaftSnapshot,
    RaftState,
    RequestVote,
    SnapshotReply,
    StateMachine,
    Storage,
    TimeoutNow,
    VoteReply,
)


class FollowerProgress:
    """A leader's replication progress for one follower or learner (a new server that cannot vote yet).

    Args:
        peer: The follower's name.
        next_index: The index of the next entry to send.
        now: The current time. All times in this class are in simulated seconds.

    Attributes:
        match_index: The highest index that the follower is known to have.
        last_contact_s: The time of the last reply to an AppendEntries or InstallSnapshot of this term.
        next_snapshot_s: The earliest time to send another snapshot, since the previous one may still be in flight.
        round_started_s: The start of the learner's current catch-up round.
        round_last_index: The log index that the learner must reach to finish that round (Raft thesis, 4.2.1), or -1 if
            the peer is already a voter.
    """

    def __init__(self, peer: str, next_index: int, now: float) -> None:
        self.peer = peer
        self.next_index = next_index
        self.match_index = 0
        self.last_contact_s = now
        self.next_snapshot_s = now
        self.round_started_s = now
        self.round_last_index = -1

    def start_round(self, last_index: int, now: float) -> None:
        """Start a round of replication that brings a learner up to date (Raft thesis, 4.2.1).

        Args:
            last_index: The last index of the leader's log. The round ends when the learner has this entry.
            now: The current time, in simulated seconds.
        """
        self.round_started_s = now
        self.round_last_index = last_index


class LeaderState:
    """The volatile state of a leader, for one term (Raft paper, figure 2).

    Args:
        progress: The replication progress of each follower and learner, by name.
        next_quorum_check_s: The simulated time of the next check that a majority still responds.

    Attributes:
        transfer_target: The server that is to become leader, or "". The leader accepts no requests during a transfer.
        transfer_deadline_s: The simulated time at which the transfer is aborted.
    """

    def __init__(self, progress: dict[str, FollowerProgress], next_quorum_check_s: float) -> None:
        self.progress = progress
        self.next_quorum_check_s = next_quorum_check_s
        self.transfer_target = ""
        self.transfer_deadline_s = 0.0

    def add_learner(self, peer: str, last_index: int, now: float) -> None:
        """Start replicating to a new server. Any previous learner is dropped.

        Args:
            peer: The new server's name.
            last_index: The last index of the leader's log, which ends the first catch-up round.
            now: The current time, in simulated seconds.
        """
        voters = {name for name, progress in self.progress.items() if progress.round_last_index < 0}
        self.remove_peers_except(voters)
        self.progress[peer] = FollowerProgress(peer, last_index + 1, now)
        self.progress[peer].start_round(last_index, now)

    def remove_peers_except(self, peers: set[str]) -> None:
        """Stop replicating to every peer that is not in `peers`."""
        for peer in [peer for peer in self.progress if peer not in peers]:
            del self.progress[peer]
        if self.transfer_target not in self.progress:
            self.transfer_target = ""

    def majority_match_index(self, configuration: Configuration, leader: str, last_index: int) -> int:
        """Return the highest index that is stored on a majority of the voters.

        Args:
            configuration: The voters.
            leader: The leader's own name.
            last_index: The last index of the leader's log.
        """
        progress = self.progress
        matches = sorted(
            [last_index if voter == leader else progress[voter].match_index for voter in configuration.voters]
        )
        return matches[len(matches) - configuration.quorum]

    def count_active(self, configuration: Configuration, leader: str, since_s: float) -> int:
        """Return the number of voters that have replied recently.

        Args:
            configuration: The voters.
            leader: The leader's own name. If it is a voter, it always counts.
            since_s: The earliest reply that counts, in simulated seconds.
        """
        return sum(voter == leader or self.progress[voter].last_contact_s >= since_s for voter in configuration.voters)


class Raft:
    """A running Raft server, which starts as a follower.

    Args:
        node: The server's name.
        storage: The persistent state, which the server changes in place.
        environment: Sends the server's messages, and is notified of its changes.
        settings: The timing and limits.
        rng: Randomises the election timeouts and the snapshot threshold.
        now: The current time, in simulated seconds.

    Attributes:
        leader: The leader of the current term, or "" if unknown.
        deadline: The time at which the heartbeat or election timer expires and `tick` is due, in simulated seconds.
        leader_state: None unless this server is the leader.
    """

    def __init__(
        self,
        node: str,
        storage: Storage,
        environment: NodeEnvironment,
        settings: RaftSettings,
        rng: random.Random,
        now: float,
    ) -> None:
        self.id = node
        self.storage = storage
        self.machine = StateMachine(storage.snapshot)
        self.configuration = storage.configurations[-1][1]
        self.role = RaftState.FOLLOWER
        self.leader = ""
        self.leader_state: LeaderState | None = None
        self.commit_index = storage.snapshot.index
        self.last_applied = storage.snapshot.index

        self._environment = environment
        self._settings = settings
        self._rng = rng

        self._votes: set[str] = set()
        self._last_leader_contact_s = float("-inf")
        self._last_request_id = 0
        self._pending_snapshot: RaftSnapshot | None = None
        # Without this offset, all servers would take their snapshots at the same time.
        self._snapshot_stagger = int(rng.uniform(0.0, 0.4) * settings.snapshot_threshold)

        self._election_timeout_s = 0.0
        self.deadline = 0.0
        self._reset_election_timeout(now)

    # Called by the node

    def tick(self, now: float) -> None:
        """Handle an expired heartbeat or election timer.

        A leader sends heartbeats, and any other voter starts an election. The caller must ensure that `now`, in
        simulated seconds, has reached the timer's deadline.
        """
        if self.leader_state is not None:
            self._send_heartbeats(self.leader_state, now)
        elif self._can_campaign():
            self._campaign(now, is_transfer=False)
        else:
            self._reset_election_timeout(now)

    def receive(self, message: Message, now: float) -> None:
        """Handle a request or reply from another server that arrives at `now`, in simulated seconds.

        Any responses are sent through the `NodeEnvironment`. The call may change the deadline of the heartbeat or
        election timer.
        """
        if isinstance(message, AppendEntries):
            self._on_append_entries(message, now)
        elif isinstance(message, AppendReply):
            self._on_append_reply(message, now)
        elif isinstance(message, RequestVote):
            self._on_request_vote(message, now)
        elif isinstance(message, VoteReply):
            self._on_vote_reply(message, now)
        elif isinstance(message, InstallSnapshot):
            self._on_install_snapshot(message, now)
        elif isinstance(message, SnapshotReply):
            self._on_snapshot_reply(message, now)
        elif message.term == self.storage.term and self.leader_state is None and self._can_campaign():
            # The only other message is `TimeoutNow`.
            self._campaign(now, is_transfer=True)

    def propose(self, put: Put) -> bool:
        """Append a client's request to the log. The next heartbeat replicates it.

        Returns:
            True if the entry was appended, although it is not committed yet. False if this server is not the leader or
            is transferring leadership.
        """
        if self.leader_state is None or self.leader_state.transfer_target:
            return False
        self.storage.append(LogEntry(self.storage.term, put))
        return True

    def change_membership(self, *, voter: str, is_add: bool, now: float, has_learner: bool = True) -> bool:
        """Add or remove a voter, one change at a time (Raft thesis, chapter 4). Has no effect on non-leaders.

        Args:
            voter: The server's name.
            is_add: True adds the server, False removes it.
            now: The current time, in simulated seconds.
            has_learner: Whether a new server receives the log before it becomes a voter.

        Returns:
            True once the change is committed. Until then, repeat the call.
        """
        leader_state = self.leader_state
        configuration_index, _configuration = self.storage.configurations[-1]
        if leader_state is None or configuration_index > self.commit_index:
            return False

        voters = self.configuration.voters
        if is_add and voter in voters:
            return True
        if not is_add and voter not in voters:
            leader_state.progress.pop(voter, None)
            return True

        # A leader may not know the latest configuration until an entry of its own term is committed. The thesis's
        # first version of single-server changes had this bug.
        if self.storage.log.term_at(self.commit_index) != self.storage.term:
            return False

        if is_add and not has_learner:
            leader_state.progress[voter] = FollowerProgress(voter, self.storage.log.last_index + 1, now)
            self._append_configuration(leader_state, Configuration(tuple(sorted({*voters, voter}))), now)
        elif is_add:
            if voter not in leader_state.progress:
                leader_state.add_learner(voter, self.storage.log.last_index, now)
        elif len(voters) > 1:
            other_voters = tuple(name for name in voters if name != voter)
            self._append_configuration(leader_state, Configuration(other_voters), now)
        return False

    def reset_progress(self, peer: str, now: float) -> None:
        """Reset the replication progress of a peer that has lost its disk.

        Has no effect on non-leaders. `now` is the current time, in simulated seconds.
        """
        if self.leader_state is not None and peer in self.leader_state.progress:
            self.leader_state.progress[peer] = FollowerProgress(peer, self.storage.log.last_index + 1, now)

    def transfer_leadership(self, target: str, now: float) -> None:
        """Start transferring leadership to the voter `target`.

        The transfer is aborted if it takes longer than an election timeout. Does nothing unless this server is the
        leader and `target` is one of its followers. `now` is the current time, in simulated seconds.
        """
        if self.leader_state is not None and target in self.leader_state.progress:
            self.leader_state.transfer_target = target
            self.leader_state.transfer_deadline_s = now + self._settings.election_max_s
            self._replicate(self.leader_state.progress[target], now)
            self._send_timeout_now(self.leader_state)

    def start_snapshot(self) -> bool:
        """Start writing a snapshot of the state machine.

        Returns:
            True if the write started. False if another write is in progress or the latest snapshot is already up to
            date.
        """
        if self._pending_snapshot is not None or self.last_applied == self.storage.snapshot.index:
            return False

        index = self.last_applied
        self._pending_snapshot = RaftSnapshot(
            index=index,
            term=self.storage.log.term_at(index),
            configuration=self.storage.configuration_at(index),
            values=dict(self.machine.values),
            size_bytes=self.machine.size_bytes,
        )
        self._environment.snapshot_started(self._pending_snapshot)
        return True

    def finish_snapshot(self) -> bool:
        """Save the pending snapshot and compact the log. Call this when the simulated write is done.

        Returns:
            False if nothing was saved: no snapshot was started, or the leader has sent a snapshot at least as new.
        """
        snapshot = self._pending_snapshot
        self._pending_snapshot = None
        if snapshot is None or snapshot.index <= self.storage.snapshot.index:
            return False
        self.storage.save_snapshot(snapshot, self._settings.trailing_entries)
        return True

    # Roles

    def _reset_election_timeout(self, now: float) -> None:
        """Restart the election timer with a new random timeout (section 5.2)."""
        settings = self._settings
        self._election_timeout_s = self._rng.uniform(settings.election_min_s, settings.election_max_s)
        self.deadline = now + self._election_timeout_s

    def _set_role(self, role: RaftState) -> None:
        old_role = self.role
        self.role = role
        if role is not RaftState.LEADER:
            self.leader_state = None
        if old_role is not role:
            self._environment.role_changed(old_role, role)

    def _become_follower(self, term: int, now: float) -> None:
        if term > self.storage.term:
            self.storage.term = term
            self.storage.voted_for = ""
        self.leader = ""
        was_follower = self.role is RaftState.FOLLOWER
        self._set_role(RaftState.FOLLOWER)
        if not was_follower:
            self._reset_election_timeout(now)

    def _become_leader(self, now: float) -> None:
        self.leader = self.id
        next_index = self.storage.log.last_index + 1
        peers = [voter for voter in self.configuration.voters if voter != self.id]
        progress = {peer: FollowerProgress(peer, next_index, now) for peer in peers}
        self.leader_state = LeaderState(progress, next_quorum_check_s=now + self._settings.election_max_s)

        self._set_role(RaftState.LEADER)
        self.storage.append(LogEntry(self.storage.term, None))
        self._send_heartbeats(self.leader_state, now)

    # Elections

    def _can_campaign(self) -> bool:
        """Return whether this server is a voter, and is therefore allowed to start an election.

        A server still counts as a voter until its removal is committed. If the removal entry has not been replicated,
        this server has the newest log and might be the only one that can win (Raft thesis, 4.2.2).
        """
        index, latest = self.storage.configurations[-1]
        if self.id in latest.voters:
            return True
        return index > self.commit_index and self.id in self.storage.configurations[-2][1].voters

    def _campaign(self, now: float, *, is_transfer: bool) -> None:
        """Become a candidate in a new term and request votes.

        `is_transfer` marks the election as part of a leadership transfer. Other servers then consider the vote request
        even while they have an active leader.
        """
        storage = self.storage
        log = storage.log
        storage.term += 1
        storage.voted_for = self.id
        self.leader = ""
        self._votes = {self.id}
        self._set_role(RaftState.CANDIDATE)
        self._reset_election_timeout(now)

        if self._has_won():
            self._become_leader(now)
            return
        for peer in self.configuration.voters:
            if peer != self.id:
                request_id = self._next_request_id()
                self._environment.send_request(
                    RequestVote(self.id, peer, storage.term, request_id, log.last_index, log.last_term, is_transfer)
                )

    def _has_won(self) -> bool:
        return len(self._votes.intersection(self.configuration.voters)) >= self.configuration.quorum

    def _on_request_vote(self, request: RequestVote, now: float) -> None:
        storage = self.storage
        if request.term > storage.term and (request.is_transfer or not self._has_active_leader(now)):
            self._become_follower(request.term, now)

        is_granted = request.term == storage.term and self._can_grant_vote(request)
        if is_granted:
            storage.voted_for = request.sender
            self.deadline = now + self._election_timeout_s
        self._environment.send(VoteReply(self.id, request.sender, storage.term, request.request_id, is_granted))

    def _has_active_leader(self, now: float) -> bool:
        """Return whether this server is the leader or has recently heard from a leader.

        Such a server ignores elections, so that a removed server cannot disrupt the cluster (Raft thesis, 4.2.3).
        Always False if the `check_quorum` setting is off.
        """
        if not self._settings.check_quorum:
            return False
        return self.leader_state is not None or now - self._last_leader_contact_s < self._settings.election_min_s

    def _can_grant_vote(self, request: RequestVote) -> bool:
        """Return whether this server may vote for the requesting candidate.

        The server must not have voted for another candidate in this term, and the candidate's log must be at least as
        up to date as the server's (Raft paper, section 5.4.1).
        """
        log = self.storage.log
        is_up_to_date = (request.last_term, request.last_index) >= (log.last_term, log.last_index)
        return self.storage.voted_for in ("", request.sender) and is_up_to_date

    def _on_vote_reply(self, reply: VoteReply, now: float) -> None:
        if reply.term > self.storage.term:
            self._become_follower(reply.term, now)
        elif self.role is RaftState.CANDIDATE and reply.term == self.storage.term and reply.is_granted:
            self._votes.add(reply.sender)
            if self._has_won():
                self._become_leader(now)

    # Replication: the leader

    def _send_heartbeats(self, leader_state: LeaderState, now: float) -> None:
        self.deadline = now + self._settings.heartbeat_s
        if self._settings.check_quorum and now >= leader_state.next_quorum_check_s:
            since = now - self._settings.election_max_s
            if leader_state.count_active(self.configuration, self.id, since) < self.configuration.quorum:
                self._become_follower(self.storage.term, now)
                return
            leader_state.next_quorum_check_s = now + self._settings.election_max_s

        for progress in leader_state.progress.values():
            self._replicate(progress, now)
        if leader_state.transfer_target:
            if now >= leader_state.transfer_deadline_s:
                leader_state.transfer_target = ""
            self._send_timeout_now(leader_state)
        if self.configuration.voters == (self.id,):
            self._advance_commit_index(leader_state, now)

    def _replicate(self, progress: FollowerProgress, now: float) -> None:
        """Send the entries that the follower lacks, or a heartbeat.

        The follower's next index advances without waiting for the reply; a rejection moves it back.
        """
        storage = self.storage
        log = storage.log
        prev_index = progress.next_index - 1
        entries: tuple[LogEntry, ...] = ()
        if prev_index == log.last_index:
            prev_term = log.last_term
        elif prev_index >= log.base_index:
            prev_term = log.term_at(prev_index)
            start = prev_index - log.base_index
            entries = tuple(log.entries[start : start + self._settings.max_append_entries])
            progress.next_index += len(entries)
        else:
            if now >= progress.next_snapshot_s:
                progress.next_snapshot_s = now + self._settings.election_max_s
                self._environment.send_request(
                    InstallSnapshot(
                        sender=self.id,
                        receiver=progress.peer,
                        term=storage.term,
                        request_id=self._next_request_id(),
                        snapshot=storage.snapshot,
                    )
                )
            # Send a heartbeat too, or the follower would start an election while it waits for the snapshot.
            prev_index = log.base_index
            prev_term = log.base_term

        request_id = self._next_request_id()
        self._environment.send_request(
            AppendEntries(
                self.id, progress.peer, storage.term, request_id, prev_index, prev_term, entries, self.commit_index
            )
        )

    def _next_request_id(self) -> int:
        self._last_request_id += 1
        return self._last_request_id

    def _on_append_reply(self, reply: AppendReply, now: float) -> None:
        storage = self.storage
        leader_state = self.leader_state
        if reply.term > storage.term:
            self._become_follower(reply.term, now)
            return
        if reply.term < storage.term or leader_state is None:
            return
        progress = leader_state.progress.get(reply.sender)
        if progress is None:
            return

        progress.last_contact_s = now
        if reply.is_success:
            if reply.index > progress.match_index:
                self._on_match(leader_state, progress, reply.index, now)
            is_far_behind = storage.log.last_index - progress.next_index >= self._settings.max_append_entries
            if is_far_behind and self.leader_state is leader_state:
                self._replicate(progress, now)
        elif reply.index >= progress.match_index:
            progress.next_index = min(progress.next_index, reply.index + 1)
            if reply.index >= storage.log.base_index or now >= progress.next_snapshot_s:
                self._replicate(progress, now)

    def _on_snapshot_reply(self, reply: SnapshotReply, now: float) -> None:
        leader_state = self.leader_state
        if reply.term > self.storage.term:
            self._become_follower(reply.term, now)
            return
        if reply.term < self.storage.term or leader_state is None:
            return
        progress = leader_state.progress.get(reply.sender)
        if progress is None:
            return

        progress.last_contact_s = now
        progress.next_snapshot_s = now
        if reply.index > progress.match_index:
            self._on_match(leader_state, progress, reply.index, now)

    def _on_match(self, leader_state: LeaderState, progress: FollowerProgress, index: int, now: float) -> None:
        """Record that a follower's log matches the leader's log up to `index`.

        This can advance the commit index, finish a learner's catch-up round, or unblock a pending leadership transfer.
        """
        progress.match_index = index
        if progress.next_index <= index:
            progress.next_index = index + 1
        if index > self.commit_index:
            self._advance_commit_index(leader_state, now)

        if self.leader_state is not leader_state:
            return  # this server has just committed its own removal
        if 0 <= progress.round_last_index <= index:
            self._finish_round(leader_state, progress, now)
        if leader_state.transfer_target:
            self._send_timeout_now(leader_state)

    def _advance_commit_index(self, leader_state: LeaderState, now: float) -> None:
        index = leader_state.majority_match_index(self.configuration, self.id, self.storage.log.last_index)
        if index > self.commit_index and self._can_commit(index):
            self._commit(index)
            if self.id not in self.configuration.voters and self.storage.configurations[-1][0] <= index:
                # A leader that removes itself stays leader until its removal is committed (Raft thesis, 4.2.2).
                self._become_follower(self.storage.term, now)

    def _can_commit(self, index: int) -> bool:
        """Return whether the entry at `index` is from the current term.

        Only such entries may be committed by counting replicas (section 5.4.2, figure 8).
        """
        return self.storage.log.term_at(index) == self.storage.term

    def _commit(self, index: int) -> None:
        """Commit and apply the entries up to `index`."""
        log = self.storage.log
        entries = log.entries[self.last_applied - log.base_index : index - log.base_index]
        self.machine.apply(entries)
        self.commit_index = index
        self.last_applied = index

        if self.leader_state is not None:
            self._environment.committed(entries)
        if index - self.storage.snapshot.index >= self._settings.snapshot_threshold + self._snapshot_stagger:
            self.start_snapshot()

    # Membership changes and leadership transfer: the leader

    def _finish_round(self, leader_state: LeaderState, progress: FollowerProgress, now: float) -> None:
        """Promote a learner to voter if it has caught up, or start another catch-up round (Raft thesis, 4.2.1).

        The learner has caught up if the round took less than an election timeout, or if the leader's log did not grow
        during the round.
        """
        last_index = self.storage.log.last_index
        if now - progress.round_started_s >= self._settings.election_min_s and progress.match_index < last_index:
            progress.start_round(last_index, now)
        else:
            # No other change can be pending here, because it would have dropped the learner.
            progress.round_last_index = -1
            voters = tuple(sorted({*self.configuration.voters, progress.peer}))
            self._append_configuration(leader_state, Configuration(voters), now)

    def _append_configuration(self, leader_state: LeaderState, configuration: Configuration, now: float) -> None:
        self.storage.append(LogEntry(self.storage.term, configuration))
        self._update_configuration()
        leader_state.remove_peers_except({*configuration.voters} - {self.id})
        for progress in leader_state.progress.values():
            self._replicate(progress, now)

    def _update_configuration(self) -> None:
        """Switch to the latest configuration in the log."""
        old = self.configuration
        new = self.storage.configurations[-1][1]
        if old != new:
            self.configuration = new
            self._environment.configuration_changed(old, new)

    def _send_timeout_now(self, leader_state: LeaderState) -> None:
        """Tell the leadership transfer target to start an election, if its log has caught up."""
        progress = leader_state.progress.get(leader_state.transfer_target)
        if progress is not None and progress.match_index == self.storage.log.last_index:
            self._environment.send(TimeoutNow(self.id, progress.peer, self.storage.term))

    # Replication: the follower

    def _on_leader_contact(self, term: int, leader: str, now: float) -> None:
        """Accept `leader` as the leader of `term` and restart the election timer."""
        self._become_follower(term, now)
        self.leader = leader
        self._last_leader_contact_s = now
        self.deadline = now + self._election_timeout_s

    def _on_append_entries(self, request: AppendEntries, now: float) -> None:
        storage = self.storage
        log = storage.log
        if request.term < storage.term:
            self._reply_to_append(request, is_success=False, index=log.last_index)
            return
        self._on_leader_contact(request.term, request.sender, now)

        prev_index = request.prev_index
        if prev_index > log.last_index:
            self._reply_to_append(request, is_success=False, index=log.last_index)
            return
        if prev_index >= log.base_index and log.term_at(prev_index) != request.prev_term:
            self._reply_to_append(request, is_success=False, index=self._index_before_term_of(prev_index))
            return

        match_index = prev_index + len(request.entries)
        if request.entries:
            self._append_entries(request.entries, prev_index)
        commit_index = min(request.commit_index, match_index)
        if commit_index > self.commit_index:
            self._commit(commit_index)
        self._reply_to_append(request, is_success=True, index=match_index)

    def _append_entries(self, entries: tuple[LogEntry, ...], prev_index: int) -> None:
        """Append the entries that are not in the log yet (AppendEntries, rules 3 and 4).

        Only a conflict truncates the log: an old request that arrives late must not delete newer entries.
        """
        storage = self.storage
        log = storage.log
        stored_count = 0
        for index, entry in enumerate(entries, prev_index + 1):
            if index > log.last_index:
                break
            if index > log.base_index and log.term_at(index) != entry.term:
                storage.truncate(index)
                break
            stored_count += 1

        if stored_count < len(entries):
            for entry in entries[stored_count:]:
                storage.append(entry)
            self._update_configuration()

    def _index_before_term_of(self, index: int) -> int:
        """Return the index at which the leader should next try to match logs after a conflict at `index`.

        Walks back past all uncommitted entries that have the conflicting entry's term. The leader can then skip the
        whole term instead of retrying one entry at a time (Raft paper, section 5.3).
        """
        log = self.storage.log
        term = log.term_at(index)
        while index > self.commit_index and log.term_at(index) == term:
            index -= 1
        return index

    def _reply_to_append(self, request: AppendEntries, *, is_success: bool, index: int) -> None:
        self._environment.send(
            AppendReply(self.id, request.sender, self.storage.term, request.request_id, is_success, index)
        )

    def _on_install_snapshot(self, request: InstallSnapshot, now: float) -> None:
        storage = self.storage
        snapshot = request.snapshot
        if request.term >= storage.term:
            self._on_leader_contact(request.term, request.sender, now)
            if snapshot.index > self.commit_index:
                storage.install_snapshot(snapshot)
                self.machine = StateMachine(snapshot)
                self.commit_index = snapshot.index
                self.last_applied = snapshot.index
                self._environment.snapshot_installed(snapshot)
                self._update_configuration()

        self._environment.send(
            SnapshotReply(self.id, request.sender, storage.term, request.request_id, self.commit_index)
        )
