"""Reconstruct the ground truth about an etcd cluster from its members' logs."""

import json
import re
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from helios_protocol.timestamps import NS, parse_timestamp

_TERM: Final = re.compile(r"(\w+) became (?:follower|candidate|(leader)) at term (\d+)")
_FOLLOWS: Final = re.compile(r"raft\.node: \w+ (?:elected leader|changed leader from \w+ to) (\w+)")
_LOST_LEADER: Final = re.compile(r"raft\.node: \w+ lost leader")
_VOTERS: Final = re.compile(r"(\w+) switched to configuration voters=\(([\d ]*)\)")


@dataclass(frozen=True)
class LoggedTruth:
    """The actual cluster state from `at_s` until the next log entry.

    Attributes:
        at_s: Seconds since the epoch.
        term: The highest term of any member.
        leader: Name of this term's leader, as long as a running member follows it. A killed leader therefore counts
            until the others notice.
        serving: Names of the members that are running and serving clients.
        starting: Members that follow the leader, but do not serve clients yet. Their peers already report them.
        followers: Serving members that follow the leader, including the leader itself.
        voters: Names of the voting members in the leader's configuration.
        ids: IDs of all members that have started. Until a new member serves clients, its peers know it only by ID.
    """

    at_s: float
    term: int
    leader: str | None
    serving: frozenset[str]
    starting: frozenset[str]
    followers: frozenset[str]
    voters: frozenset[str]
    ids: frozenset[str]

    @property
    def has_quorum(self) -> bool:
        """Whether the leader is running and a majority of voters follow it."""
        return self.leader in self.serving and 2 * len(self.followers & self.voters) > len(self.voters)

    @property
    def participants(self) -> frozenset[str]:
        """The leader and its followers, or all serving members if there is no leader."""
        return self.serving if self.leader is None else self.followers

    def is_right(self, question: str, answer: Hashable) -> bool:
        """Return whether `answer` matches the ground truth.

        `question` is `leader`, `has_leader`, `term`, `tolerance` or `reachability NAME`.
        """
        question, _space, member = question.partition(" ")
        match question:
            case "leader":
                return answer == self.leader
            case "has_leader":
                return self.leader is not None if answer is True else not self.has_quorum
            case "term":
                return answer == self.term
            case "tolerance":
                return answer == max(0, len(self.voters & self.participants) - len(self.voters) // 2 - 1)
            case "reachability" if member in self.ids | self.starting and answer == "reachable":
                return True
            case "reachability":
                is_lost = "partitioned" if member in self.serving else "unreachable"
                return answer == ("reachable" if member in self.participants else is_lost)
        raise ValueError(f"unknown question: {question}")


@dataclass(frozen=True)
class Leadership:
    """A member's tenure as leader. Times are seconds since the epoch; `end_s` is None while it is ongoing."""

    member: str
    term: int
    start_s: float
    end_s: float | None


def parse_logs(logs: Mapping[str, Iterable[str]]) -> list[LoggedTruth]:
    """Parse log lines, keyed by member name, into a chronological list of cluster states."""
    entries = [
        ((parse_timestamp(entry["ts"]) or 0) / NS, name, entry)
        for name, lines in logs.items()
        for line in lines
        if line.startswith("{")  # skip stack traces, which are not JSON
        for entry in [json.loads(line)]
    ]
    parser = _Parser()
    return [parser.apply(*entry) for entry in sorted(entries, key=itemgetter(0))]


def leaderships(truths: Sequence[LoggedTruth]) -> list[Leadership]:
    """Return all leaderships, oldest first."""
    changes = [(key, next(group).at_s) for key, group in groupby(truths, lambda truth: (truth.leader, truth.term))]
    ends_s = [*(at_s for _key, at_s in changes[1:]), None]
    return [
        Leadership(leader, term, start_s, end_s)
        for ((leader, term), start_s), end_s in zip(changes, ends_s, strict=True)
        if leader is not None
    ]


def was_right(truths: Sequence[LoggedTruth], question: str, answer: Hashable, since_s: float, until_s: float) -> bool:
    """Return whether `answer` was correct at any point between `since_s` and `until_s` (seconds since the epoch)."""
    before = [truth for truth in truths if truth.at_s <= since_s][-1:]
    during = [truth for truth in truths if since_s < truth.at_s <= until_s]
    return any(truth.is_right(question, answer) for truth in before + during)


class _Parser:
    def __init__(self) -> None:
        self._term = 0
        self._leader: str | None = None
        self._serving: set[str] = set()
        self._frozen: set[str] = set()
        # Keyed by member name: its own ID, its leader's ID, and the voter IDs.
        self._ids: dict[str, str] = {}
        self._followed: dict[str, str] = {}
        self._voters: dict[str, set[str]] = {}

    def apply(self, at_s: float, name: str, entry: Mapping[str, Any]) -> LoggedTruth:
        self._apply_process(name, entry)
        self._apply_raft(name, entry["msg"])
        leader_id = self._ids.get(self._leader or "")
        following = frozenset(member for member, followed in self._followed.items() if followed == leader_id)
        serving = frozenset(self._serving)
        starting = following - serving - self._frozen
        followers = following & serving
        voter_ids = self._voters.get(self._leader or name, set())
        names = {member_id: member for member, member_id in self._ids.items()}
        voters = frozenset(names.get(member_id, member_id) for member_id in voter_ids)
        leader = self._leader if followers else None
        return LoggedTruth(at_s, self._term, leader, serving, starting, followers, voters, frozenset(names))

    def _apply_process(self, name: str, entry: Mapping[str, Any]) -> None:
        is_signal = "signal" in entry
        if entry["msg"] == "ready to serve client requests" or entry.get("signal") == "SIGCONT":
            self._serving.add(name)
            self._frozen.discard(name)
        elif is_signal or entry.get("level") in {"fatal", "panic"} or entry["msg"] == "server error":
            self._serving.discard(name)
            if entry.get("signal") == "SIGSTOP":
                self._frozen.add(name)
            else:
                self._frozen.discard(name)
                self._followed.pop(name, None)

    def _apply_raft(self, name: str, message: str) -> None:
        if match := _TERM.match(message):
            self._ids[name], is_leader, term = match[1], match[2], int(match[3])
            if term > self._term:
                self._term = term
                self._leader = None
            if is_leader and term == self._term:
                self._leader = name
        elif match := _FOLLOWS.match(message):
            self._followed[name] = match[1]
        elif _LOST_LEADER.match(message):
            self._followed.pop(name, None)
        elif match := _VOTERS.match(message):
            self._voters[name] = {f"{int(member_id):x}" for member_id in match[2].split()}
