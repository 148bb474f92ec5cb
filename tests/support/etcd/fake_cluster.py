"""A fake etcd cluster whose scripted responses are processed by the real reader and reducer."""

import json
from dataclasses import dataclass, field

import msgspec

from helios_desktop.core.diagnosis.incidents.title import parts_of
from helios_desktop.core.model.fault import nodes_of
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Diagnosis,
    Kind,
    Observation,
    Phase,
    ToolAccess,
    connection_observation,
)
from helios_desktop.etcd.live import metrics
from helios_desktop.etcd.live.responses import CERTIFICATE, LEADERLESS, MEMBER_LIST, METRICS, STATUS, LeaderlessStatus
from helios_protocol.timestamps import NS
from tests.support.reducer_driver import ReducerDriver

QUOTA = 2_000_000_000
_FSYNC = "etcd_disk_wal_fsync_duration_seconds_bucket"
_LINK_BYTES_PER_S = 36


@dataclass
class Member:
    """Configurable behaviour of a fake member. Counts are per scrape (every two seconds).

    Attributes:
        is_locked_out: Whether the status needs a login that fails for lack of a quorum.
        commits: Whether the commit index keeps up with the cluster.
        applies: Whether the applied index follows the commit index.
        unapplied: Number of entries by which the applied index lags.
        missing_revisions: Amount by which the revision is too low.
        status_wait_ms: Extra latency of a status request compared with a scrape.
        started_s: Process start time, in seconds relative to the start of the test.
        cut: Peers that the member is partitioned from.
        stale: Peers that the member can send to but receives nothing from.
        listed: Names in this member's member list, or "" for all members.
        measured: Additional metrics, keyed by `Measurement` field.
        raw_metrics: Overrides for scraped values, keyed by etcd metric name.
        list_entry: Overrides for this member's entry in member lists.
    """

    name: str
    number: int
    responds: bool = True
    has_status: bool = True
    is_locked_out: bool = False
    has_member_list: bool = True
    has_metrics: bool = True
    is_learner: bool = False
    leader: str = "a"
    term: int = 2
    commits: bool = True
    applies: bool = True
    unapplied: int = 0
    missing_revisions: int = 0
    errors: tuple[str, ...] = ()
    took_ms: float = 1.0
    status_wait_ms: float = 0.0
    syncs: int = 10
    sync_ms: float = 2.0
    round_trip_ms: float = 0.0
    sends: bool = True
    cut: str = ""
    stale: str = ""
    listed: str = ""
    pending: int = 0
    failed: int = 0
    size: int = 1_000_000
    used: int = 1_000_000
    is_defragmenting: bool = False
    version: str = "3.5.30"
    started_s: int = -3_600
    commit_index: int = 100
    applied_index: int = 100
    measured: dict[str, int] = field(default_factory=dict)
    raw_metrics: dict[str, float] = field(default_factory=dict)
    list_entry: dict[str, object] = field(default_factory=dict)

    def as_listed(self) -> dict[str, object]:
        """Return this member's entry in a member list response."""
        urls = [f"http://{self.name}:1"]
        defaults = {"ID": str(self.number), "name": self.name, "isLearner": self.is_learner, "clientURLs": urls}
        return defaults | self.list_entry


@dataclass
class _Load:
    """The cluster's log index and write rate."""

    index: int = 100
    per_second: int = 5
    more_members: list[dict[str, object]] = field(default_factory=list)


class FakeEtcdCluster(ReducerDriver):
    """A cluster with members `a`, `b`, … at addresses `a:1`, `b:1`, …. It starts healthy, with `a` as leader."""

    def __init__(self, size: int = 3, calm_s: int = 10, *, connecting: str = "") -> None:
        super().__init__()
        self.members = {name: Member(name, number) for number, name in enumerate("abcde"[:size], 1)}
        self.load = _Load()
        self._seconds = 0
        self._scraped_s: dict[str, int] = {}
        for name in self.members:
            self.connect(name, Phase.CONNECTING if name in connecting else Phase.LIVE)
        self.run(calm_s)

    def connect(
        self,
        name: str,
        phase: Phase = Phase.LIVE,
        cause: Cause = Cause.NONE,
        tool: ToolAccess | None = None,
        diagnosis: Diagnosis = Diagnosis.NONE,
    ) -> None:
        """Change a member's connection phase. `Phase.LIVE` starts a new connection epoch."""
        address = f"{name}:1"
        self.epochs[address] = self.epochs.get(address, 0) + (phase is Phase.LIVE)
        if name in self.members:
            self.members[name].responds = phase is Phase.LIVE or (phase, self.epochs[address]) == (Phase.CONNECTING, 0)
        change = ConnectionChange(phase, cause, source="etcd", tool=tool, diagnosis=diagnosis)
        self.see(connection_observation(address, self.epochs[address], self.now_ns, change))

    def fail(self, name: str, cause: Cause = Cause.REFUSED) -> None:
        """Simulate a connection failure for a member."""
        self.connect(name, Phase.BACKOFF, cause)

    def report(self, name: str) -> MemberReport:
        """Return a member's current report."""
        return self.observer(f"{name}:1").report

    def change(self, names: str, **fields: object) -> None:
        """Set attributes on several members, given as a string such as "ab"."""
        for name in names:
            vars(self.members[name]).update(fields)

    def respond(self, name: str, source: str, body: object) -> None:
        """Deliver a response from a member. Non-string bodies are JSON-encoded."""
        text = body if isinstance(body, str) else json.dumps(msgspec.to_builtins(body))
        address = f"{name}:1"
        self.see(Observation(address, self.epochs[address], self.now_ns, Kind.REST, text, source, 200))

    def present_certificate(self, name: str, days: int) -> None:
        """Report a server certificate that expires in just over `days` days."""
        self.respond(name, CERTIFICATE, self.now_ns // NS + days * 86_400 + 600)

    def run(self, seconds: int) -> None:
        """Advance the clock, polling the members and applying a tick every second."""
        for _second in range(seconds):
            self.now_ns += NS // 2
            self.load.index += self.load.per_second
            self.poll()
            self._seconds += 1
            self.now_ns += NS // 2
            self.tick()

    def poll(self) -> None:
        """Deliver one round of responses from all responsive members."""
        for member in self.members.values():
            if member.responds and self.epochs.get(f"{member.name}:1"):
                if member.is_locked_out:
                    self.respond(member.name, LEADERLESS, LeaderlessStatus(1, str(member.number), member.is_learner))
                elif member.has_status:
                    self._respond_status(member)
                if member.has_metrics and self._seconds % 2 == 0:
                    self.respond(member.name, METRICS, self._scrape(member))

    def fast_forward(self, seconds: int) -> None:
        """Fast-forward the clock, polling only during the last two seconds. Cheaper than `run`."""
        self.now_ns += (seconds - 2) * NS
        self.load.index += (seconds - 2) * self.load.per_second
        self.run(2)

    def _respond_status(self, member: Member) -> None:
        if member.commits:
            member.commit_index = self.load.index
        if member.applies:
            member.applied_index = member.commit_index - member.unapplied
        revision = member.applied_index - member.missing_revisions
        header = {"member_id": str(member.number), "cluster_id": "7", "revision": str(revision)}
        entries = [item.as_listed() for name, item in self.members.items() if name in (member.listed or name)]
        if member.has_member_list:
            self.respond(member.name, MEMBER_LIST, {"header": header, "members": [*entries, *self.load.more_members]})
        response = {
            "header": header,
            "leader": str(self.members[member.leader].number if member.leader else 0),
            "raftTerm": str(member.term),
            "raftIndex": str(member.commit_index),
            "raftAppliedIndex": str(member.applied_index),
            "isLearner": member.is_learner,
            "errors": member.errors,
            "version": member.version,
        }
        self.respond(member.name, STATUS, {"took_ms": member.took_ms + member.status_wait_ms, "response": response})

    def _scrape(self, member: Member) -> metrics.Scrape:
        others = [item for item in self.members.values() if item is not member]
        linked_peers = [
            other
            for other in others
            if other.responds and other.name not in member.cut and member.name not in other.cut
        ]
        limit_s = next(2**power / 1000 for power in range(20) if 2**power >= member.sync_ms)
        values: dict[str, float] = {
            metrics.SIZE: member.size,
            metrics.USED: member.used,
            metrics.QUOTA: QUOTA,
            metrics.PENDING: member.pending,
            metrics.FAILED: member.failed,
            metrics.DEFRAGMENTING: member.is_defragmenting + 0,
            metrics.SYNCS: member.syncs,
            metrics.SYNC_SECONDS: member.syncs * member.sync_ms / 1000,
            f'{_FSYNC}{{le="{limit_s}"}}': member.syncs,
            f'{_FSYNC}{{le="+Inf"}}': member.syncs,
            metrics.LINK_HEARTBEATS: 2
            * _LINK_BYTES_PER_S
            * sum(item.name not in member.stale for item in linked_peers),
        }
        for peer in linked_peers:
            if member.leader == peer.leader and member.leader in (member.name, peer.name):
                values[f'{metrics.RECEIVED}{{From="{peer.number}"}}'] = 2_000 * peer.sends
                values[f'{metrics.SENT}{{To="{peer.number}"}}'] = 2_000 * member.sends
        for peer in self.members.values():
            if member.round_trip_ms and peer is not member and self._seconds % 30 < 2:
                name = f'etcd_network_peer_round_trip_time_seconds_%s{{To="{peer.number}"}}'
                values |= {name % "count": 2, name % "sum": 2 * member.round_trip_ms / 1000}
        values = {name: value for name, value in values.items() if value}
        values |= {
            name: member.measured[item.field] for name, item in metrics.FIELDS.items() if item.field in member.measured
        }
        values |= member.raw_metrics
        uptime_s = self._seconds - member.started_s
        interval_ms = 2_000 if self._seconds else None
        has_restarted = uptime_s < 2 or member.started_s > self._scraped_s.get(member.name, member.started_s)
        self._scraped_s[member.name] = self._seconds
        return metrics.Scrape(member.took_ms, values, interval_ms, uptime_s, has_restarted=has_restarted)

    @property
    def found(self) -> list[tuple[str, str]]:
        """Current root-cause findings as `(cause, members)`, such as `("slow_disk", "ab")`."""
        effects = ("no_leader", "no_quorum_seen", "writes_stopped", "slow_writes", "leader_change")
        return [(item.cause, "".join(item.nodes)) for item in self.state.health.findings if item.cause not in effects]

    @property
    def incidents(self) -> list[Incident]:
        """The latest version of each incident."""
        return list({event.body.key: event.body for event in self.events if isinstance(event.body, Incident)}.values())

    @property
    def findings(self) -> list[tuple[str, str, bool]]:
        """All faults so far, as `(cause, members, is_resolved)`."""
        parts = (part for incident in self.incidents for part in parts_of(incident.faults))
        return [(part[0].cause, "".join(nodes_of(part)), all(fault.until_ns for fault in part)) for part in parts]


def idle_cluster(size: int) -> FakeEtcdCluster:
    """Return a cluster with no write load, whose members are connected but have not responded yet."""
    cluster = FakeEtcdCluster(size, calm_s=0)
    cluster.load.per_second = 0
    return cluster


def without_metrics() -> FakeEtcdCluster:
    """Return a healthy cluster whose members have served no metrics for a while."""
    cluster = idle_cluster(3)
    cluster.change("abc", has_metrics=False)
    cluster.run(12)
    return cluster
