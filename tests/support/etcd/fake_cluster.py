"""An etcd cluster whose responses a test sets. They pass through the real reader and the fold."""

import json
from dataclasses import dataclass, field

import msgspec

from helios_desktop.core.cluster.incidents.title import parts_of
from helios_desktop.core.model.incident import Incident, nodes_of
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
from helios_desktop.etcd.live.responses import CERTIFICATE, MEMBER_LIST, METRICS, STATUS
from helios_protocol.timestamps import NS
from tests.support.reducer_driver import ReducerDriver

QUOTA = 2_000_000_000
_FSYNC = "etcd_disk_wal_fsync_duration_seconds_bucket"
_LINK_BYTES_PER_S = 36


@dataclass
class Member:
    """How a member behaves. Counts are per scrape, which is every two seconds.

    commits, applies: whether its indices follow those of the cluster; unapplied: how far behind it applies
    missing_revisions: how much lower its revision is than it should be
    status_wait_ms:   how much longer its status takes than its metrics
    started_s:        when its process started, in seconds from the beginning
    cut:              the peers to which it has no link
    stale:            the peers from which it receives nothing, although they receive from it
    listed:           the members in its list, if that is not all of them
    measured:         more of its metrics, by their fields in `Measurement`
    raw_metrics:      replaces values of its scrapes, by their names in etcd
    list_entry:       replaces fields of its entry in the member lists
    """

    name: str
    number: int
    responds: bool = True
    has_status: bool = True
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
        """Return its entry in a member list."""
        urls = [f"http://{self.name}:1"]
        usual = {"ID": str(self.number), "name": self.name, "isLearner": self.is_learner, "clientURLs": urls}
        return usual | self.list_entry


@dataclass
class _Load:
    """The entries of the cluster, and how many are added per second."""

    index: int = 100
    per_second: int = 5
    more_members: list[dict[str, object]] = field(default_factory=list)


class FakeEtcdCluster(ReducerDriver):
    """Members called a, b and so on, at the addresses `a:1`, …. At first `a` leads, and all is calm."""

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
        """Open the next connection to a member, or lose it."""
        address = f"{name}:1"
        self.epochs[address] = self.epochs.get(address, 0) + (phase is Phase.LIVE)
        if name in self.members:
            self.members[name].responds = phase is Phase.LIVE or (phase, self.epochs[address]) == (Phase.CONNECTING, 0)
        change = ConnectionChange(phase, cause, source="etcd", tool=tool, diagnosis=diagnosis)
        self.see(connection_observation(address, self.epochs[address], self.now_ns, change))

    def fail(self, name: str, cause: Cause = Cause.REFUSED) -> None:
        """Lose the connection to a member."""
        self.connect(name, Phase.BACKOFF, cause)

    def report(self, name: str) -> MemberReport:
        """Return what a member has reported."""
        return self.observer(f"{name}:1").report

    def change(self, names: str, **fields: object) -> None:
        """Set fields of these members."""
        for name in names:
            vars(self.members[name]).update(fields)

    def respond(self, name: str, source: str, body: object) -> None:
        """Receive a response: a text, or what is encoded as JSON."""
        text = body if isinstance(body, str) else json.dumps(msgspec.to_builtins(body))
        address = f"{name}:1"
        self.see(Observation(address, self.epochs[address], self.now_ns, Kind.REST, text, source, 200))

    def present_certificate(self, name: str, days: int) -> None:
        """Let a member present a certificate that is valid for a little more than that."""
        self.respond(name, CERTIFICATE, self.now_ns // NS + days * 86_400 + 600)

    def run(self, seconds: int) -> None:
        """Let the members respond, with a tick after each second."""
        for _second in range(seconds):
            self.now_ns += NS // 2
            self.load.index += self.load.per_second
            self.poll()
            self._seconds += 1
            self.now_ns += NS // 2
            self.tick()

    def poll(self) -> None:
        """Let the members respond once."""
        for member in self.members.values():
            if member.responds and self.epochs.get(f"{member.name}:1"):
                if member.has_status:
                    self._respond_status(member)
                if member.has_metrics and self._seconds % 2 == 0:
                    self.respond(member.name, METRICS, self._scrape(member))

    def hurry(self, seconds: int) -> None:
        """Let that time pass, with responses only in its last two seconds. That is faster than `run`."""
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
        listed = [item.as_listed() for name, item in self.members.items() if name in (member.listed or name)]
        if member.has_member_list:
            self.respond(member.name, MEMBER_LIST, {"header": header, "members": [*listed, *self.load.more_members]})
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
        linked = [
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
            metrics.LINK_HEARTBEATS: 2 * _LINK_BYTES_PER_S * sum(item.name not in member.stale for item in linked),
        }
        for peer in linked:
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
        """The present findings of causes with their members, such as `("slow_disk", "ab")`."""
        effects = ("no_leader", "no_quorum_seen", "writes_stopped", "slow_writes", "leader_change")
        return [(item.cause, "".join(item.nodes)) for item in self.state.health.findings if item.cause not in effects]

    @property
    def incidents(self) -> list[Incident]:
        """The last version of each incident so far."""
        return list({event.body.key: event.body for event in self.events if isinstance(event.body, Incident)}.values())

    @property
    def findings(self) -> list[tuple[str, str, bool]]:
        """The cause and the members of the faults so far, and whether they are over."""
        parts = (part for incident in self.incidents for part in parts_of(incident.faults))
        return [(part[0].cause, "".join(nodes_of(part)), all(fault.until_ns for fault in part)) for part in parts]


def idle_cluster(size: int) -> FakeEtcdCluster:
    """Return a cluster to which nobody writes. Its members are connected, but have not responded yet."""
    cluster = FakeEtcdCluster(size, calm_s=0)
    cluster.load.per_second = 0
    return cluster


def without_metrics() -> FakeEtcdCluster:
    """Return a healthy cluster whose members have served no metrics for a while."""
    cluster = idle_cluster(3)
    cluster.change("abc", has_metrics=False)
    cluster.run(12)
    return cluster
