"""What a real etcd cluster reported about members that needed attention, and what the monitor says about them."""

import json
from collections.abc import Sequence
from itertools import chain, groupby, repeat
from typing import Any

import pytest

from helios_desktop.core.cluster.alerts import find_conditions
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.health import LOST, Health, Reachability, assess
from helios_desktop.core.cluster.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, Incident, IncidentCause
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.data_comparison import compare_data
from helios_desktop.core.sources.etcd.metrics import format_metrics
from helios_desktop.core.sources.etcd.reader import CERTIFICATE, DATA_HASH, MEMBER_LIST, METRICS, STATUS
from helios_desktop.core.sources.failures import CallError, Failure
from tests.core.sources.etcd.captures import START_NS, played, state_at


def incidents_of(name: str) -> list[tuple[str, Incident]]:
    """Return the incidents in a capture, with the type of their events."""
    found = (event for _t, _state, events in played(name) for event in events)
    return [(event.type, event.body) for event in found if isinstance(event.body, Incident)]


def test_slow_disk_of_the_leader_is_degraded_while_it_lasts() -> None:
    # From 6 to 22 s, each write to the disk of the leader n1 took 400 ms longer.
    levels = [
        (key, next(found)[0])
        for key, found in groupby(
            ((t, assess(state).headline) for t, state, _events in played("slow_disk_of_leader") if t > 2),
            key=lambda one: one[1],
        )
    ]
    assert [headline for headline, _t in levels] == ["Healthy", "n1 has a slow disk"]
    assert 6 < levels[1][1] < 12
    health = assess(state_at("slow_disk_of_leader", 15))
    assert (health.level, health.leader, health.tolerance) == (Health.DEGRADED, "n1", 1)
    assert health.detail == "Writes work, but the disk of the leader slows them down."


def test_slow_disk_is_an_incident_with_what_was_measured() -> None:
    ((event_type, incident),) = incidents_of("slow_disk_of_leader")
    assert (event_type, incident.cause, incident.node) == ("incident", IncidentCause.SLOW_DISK, "n1")
    assert incident.text() == "n1's disk is slow (p99 WAL fsync 510\xa0ms)"
    assert 0 <= (incident.since_ns - START_NS) / 1e9 < 6


def test_incident_of_a_slow_disk_names_the_new_leader() -> None:
    # From 19 s on, each write to the disk of the leader n1 took 3 s longer.
    texts = [incident.text() for _type, incident in incidents_of("slow_disk_election")]
    assert "n1's disk is slow (p99 WAL fsync 4.1\xa0s); n2 took over after up to 1.0\xa0s" in texts


def test_leader_that_waits_for_its_disk_is_never_lost() -> None:
    # It reports its old term until it has written the new one.
    states = [state for _t, state, _events in played("slow_disk_election")]
    assert not any(member.reachability in LOST for state in states for member in assess(state).members.values())
    assert len(incidents_of("slow_disk_election")) == 1


def test_member_that_is_defragmented_is_not_lost() -> None:
    # From 17.1 to 22.6 s the follower n2 was defragmented, and from 26.6 to 30.8 s the leader n1.
    health = assess(state_at("defrag_pause", 21))
    assert (health.level, health.headline) == (Health.DEGRADED, "n2 is being defragmented")
    assert (health.members["n2"].reachability, health.tolerance) == (Reachability.REACHABLE, 1)
    assert assess(state_at("defrag_pause", 30.5)).detail == "It is the leader, so writes wait until that is finished."
    texts = [incident.text() for _type, incident in incidents_of("defrag_pause")]
    assert texts[:2] == ["n2 is being defragmented", "n2 was defragmented (315\xa0MB became 147\xa0MB)"]


def test_member_that_was_never_started_counts_for_the_quorum_unless_it_is_a_learner() -> None:
    health = assess(state_at("learner_and_members", 9))
    assert health.headline.endswith(" was never started")
    assert (health.level, health.tolerance) == (Health.DEGRADED, 1)
    # It was started after six seconds, as usual, so that it needs no incident.
    causes = [incident.cause for _type, incident in incidents_of("learner_and_members")]
    assert IncidentCause.NOT_STARTED not in causes


class PolledCluster:
    """Members called a, b and so on, whose responses a test sets."""

    def __init__(self, size: int = 2) -> None:
        self.state = ClusterState(now_ns=START_NS)
        self.series = SeriesStore()
        self.epoch = 1
        self.events: list[Event] = []
        names = "abc"[:size]
        self.members: list[dict[str, object]] = [
            {"ID": str(number), "name": name} for number, name in enumerate(names, 1)
        ]
        self.responding = [f"{name}:1" for name in names]
        for address in self.responding:
            change = ConnectionChange(Phase.LIVE, status_period_ns=NS, is_member=True)
            self.see(connection_observation(address, 1, START_NS, change))

    def see(self, observation: Observation) -> None:
        """Fold an observation, and add its samples to the series."""
        before = self.state
        self.state, events = fold(before, observation)
        self.series.add(before, self.state, observation)
        self.events += events

    def respond(self, address: str, source: str, text: str) -> None:
        """Receive a response."""
        self.see(Observation(address, self.epoch, self.state.now_ns, Kind.REST, text, source, 200))

    def run(self, seconds: int, **status: object) -> None:
        """Let all respond every second, with these additional fields. `a` is leader."""
        revision = status.pop("revision", "9")
        for _second in range(seconds):
            self.see(tick(self.state.now_ns + NS))
            for address in self.responding:
                number = "abc".index(address[0]) + 1
                header = {"member_id": str(number), "cluster_id": "7", "revision": revision}
                raft: dict[str, object] = {"leader": "1", "raftTerm": "2", "raftIndex": "5", "raftAppliedIndex": "5"}
                raft["isLearner"] = "isLearner" in self.members[number - 1]
                self.respond(address, MEMBER_LIST, json.dumps({"header": header, "members": self.members}))
                self.respond(address, STATUS, json.dumps({"header": header, **raft, **status}))

    def store(self, used: int, size: int, quota: int = 2_000_000_000) -> None:
        """Let `a` report the sizes of its database."""
        sizes = {
            "etcd_mvcc_db_total_size_in_bytes": size,
            "etcd_mvcc_db_total_size_in_use_in_bytes": used,
            "etcd_server_quota_backend_bytes": quota,
        }
        self.respond("a:1", METRICS, format_metrics(sizes))

    @property
    def incidents(self) -> list[Incident]:
        """All incidents so far."""
        return [event.body for event in self.events if isinstance(event.body, Incident)]

    @property
    def texts(self) -> list[str]:
        """What the incidents say."""
        return [incident.text() for incident in self.incidents]


def test_healthy_cluster_with_one_member_tolerates_no_failure() -> None:
    cluster = PolledCluster(size=1)
    cluster.run(3)
    health = assess(cluster.state)
    assert (health.headline, health.detail) == ("Healthy", "a is leader. Writes work, but any failure stops them.")


def test_full_database_is_critical_until_the_alarm_is_disarmed() -> None:
    cluster = PolledCluster()
    cluster.run(3)
    cluster.run(3, errors=["memberID:2 alarm:NOSPACE "])
    health = assess(cluster.state)
    assert (health.level, health.headline) == (Health.CRITICAL, "The database is full, writes are refused")
    cluster.run(2)
    assert assess(cluster.state).level is Health.HEALTHY
    assert cluster.texts == [
        "the database is full, and writes are refused",
        "the database was full, and writes were refused",
    ]


def test_alarm_about_damaged_data_names_the_member_if_etcd_does() -> None:
    cluster = PolledCluster()
    cluster.run(3)
    cluster.run(3, errors=["alarm:CORRUPT ", "etcdserver: no leader"])
    assert assess(cluster.state).headline == "Data differs between members"
    assert cluster.texts == ["data differs between members (alarm)"]


def test_nearly_full_database_has_a_forecast_and_does_not_flap() -> None:
    cluster = PolledCluster()
    for minute in range(8):
        cluster.store(used=1_500_000_000 + minute * 10_000_000, size=1_590_000_000)
        cluster.run(60)
    assert assess(cluster.state).level is Health.HEALTHY
    cluster.store(used=1_580_000_000, size=1_610_000_000)
    cluster.run(2)
    health = assess(cluster.state)
    assert health.headline == "The database is nearly full"
    assert health.reasons[0].text == (
        "The database of a uses 80\xa0% of its quota (1.61 of 2\xa0GB). At its present growth, it is full in 42\xa0min."
    )
    for size in (1_590_000_000, 1_610_000_000, 1_490_000_000):
        cluster.store(used=size, size=size)
        cluster.run(2)
    assert cluster.texts == [
        "the database is nearly full (1.61 of 2\xa0GB on a)",
        "the database was nearly full (1.61 of 2\xa0GB on a)",
    ]


def test_certificate_is_a_warning_a_month_and_urgent_a_week_before_it_expires() -> None:
    cluster = PolledCluster()
    cluster.run(2)
    severities = []
    for days in (40, 20, 5):
        cluster.respond("b:1", CERTIFICATE, str((cluster.state.now_ns + days * 86_400 * NS) // NS + 60))
        cluster.run(2)
        severities.append([condition.severity for condition in find_conditions(cluster.state).conditions])
    assert severities == [[], [Severity.WARNING], [Severity.CRITICAL]]
    assert assess(cluster.state).headline == "The certificate of b expires in 5\xa0d"


def test_learner_that_has_caught_up_can_be_promoted() -> None:
    cluster = PolledCluster()
    cluster.members[1]["isLearner"] = True
    cluster.run(70)
    assert cluster.texts == ["b has caught up, and can be promoted"]
    assert assess(cluster.state).level is Health.HEALTHY
    assert find_conditions(cluster.state).conditions == ()


def test_address_of_another_cluster_is_ignored_and_named() -> None:
    cluster = PolledCluster()
    cluster.run(2)
    cluster.see(connection_observation("c:1", 1, cluster.state.now_ns, ConnectionChange(Phase.LIVE, is_member=True)))
    cluster.respond("c:1", METRICS, FAST)
    header = {"member_id": "3", "cluster_id": "8"}
    cluster.respond("c:1", MEMBER_LIST, json.dumps({"header": header, "members": [{"ID": "3", "name": "a"}]}))
    cluster.respond("c:1", STATUS, json.dumps({"header": header, "leader": "3", "raftTerm": "9", "raftIndex": "5"}))
    cluster.run(3)
    health = assess(cluster.state)
    assert cluster.state.members == {"a", "b"}
    assert (health.leader, health.term) == ("a", 2)
    assert (health.level, health.headline) == (Health.DEGRADED, "c:1 belongs to another cluster")
    assert cluster.texts == ["c:1 belongs to another cluster"]


FROM_A = 'etcd_network_peer_received_bytes_total{From="1"}'
FROM_B = 'etcd_network_peer_received_bytes_total{From="2"}'
FSYNC = "etcd_disk_wal_fsync_duration_seconds_bucket"
SLOW = format_metrics({f'{FSYNC}{{le="0.128"}}': 5, f'{FSYNC}{{le="2.048"}}': 10, f'{FSYNC}{{le="+Inf"}}': 10})
FAST = format_metrics({f'{FSYNC}{{le="0.128"}}': 50, f'{FSYNC}{{le="+Inf"}}': 50})


@pytest.mark.parametrize(
    ("is_frozen", "during", "after"),
    [(True, "b is probably frozen", "b was probably frozen"), (False, "b is unreachable", "b was probably slow")],
)
def test_member_whose_messages_do_not_reach_the_leader_is_lost(*, is_frozen: bool, during: str, after: str) -> None:
    cluster = PolledCluster(size=3)
    cluster.run(2)
    if is_frozen:
        cluster.responding.remove("b:1")
    cluster.respond("a:1", METRICS, format_metrics({FROM_B: 500}))
    cluster.run(10)
    assert assess(cluster.state).members["b"].reachability not in LOST
    cluster.respond("a:1", METRICS, format_metrics({FROM_B: 0}))
    cluster.run(2)
    assert assess(cluster.state).members["b"].reachability is Reachability.UNREACHABLE
    assert cluster.texts == [during]
    cluster.responding = ["a:1", "b:1", "c:1"]
    cluster.run(2)
    cluster.respond("a:1", METRICS, format_metrics({FROM_B: 500}))
    cluster.run(2)
    assert cluster.texts == [during, after]
    assert assess(cluster.state).level is Health.HEALTHY


@pytest.mark.parametrize("is_known_before", [True, False])
def test_election_because_of_a_slow_disk_belongs_to_its_incident(*, is_known_before: bool) -> None:
    cluster = PolledCluster()
    cluster.run(3)
    cluster.respond("a:1", METRICS, SLOW if is_known_before else FAST)
    cluster.run(2)
    cluster.run(8, leader="2", raftTerm="3")
    cluster.respond("a:1", METRICS, SLOW)
    cluster.run(2, leader="2", raftTerm="3")
    (incident,) = (one for one in cluster.state.open_incidents.incidents)
    assert incident.text().startswith("a's disk is slow (p99 WAL fsync 2\xa0s); b took over after ")
    for _report in range(5):
        cluster.respond("a:1", METRICS, FAST)
        cluster.run(10, leader="2", raftTerm="3")
    assert {one.cause for one in cluster.incidents} == {IncidentCause.SLOW_DISK}
    assert cluster.state.open_incidents.incidents == ()


def test_transfer_is_an_incident_although_the_old_leader_has_another_problem() -> None:
    cluster = PolledCluster()
    cluster.run(3)
    cluster.respond("a:1", CERTIFICATE, str(cluster.state.now_ns // NS + 86_400))
    cluster.run(2)
    cluster.run(12, leader="2", raftTerm="3")
    assert len(cluster.texts) == 2
    assert cluster.texts[1] == "leadership was probably transferred from a to b"


def test_incident_names_the_new_leader_although_another_one_ended_just_before() -> None:
    cluster = PolledCluster(size=3)
    cluster.run(3)
    for phase, cause in ((Phase.BACKOFF, Cause.REFUSED), (Phase.LIVE, Cause.NONE)):
        change = ConnectionChange(phase, cause, status_period_ns=NS, is_member=True)
        cluster.see(connection_observation("c:1", 1, cluster.state.now_ns, change))
        cluster.run(2)
    assert cluster.texts == ["c is stopped", "c was stopped"]
    cluster.responding.remove("a:1")
    cluster.run(2, leader="2", raftTerm="3")
    cluster.respond("b:1", METRICS, format_metrics({FROM_A: 500}))
    cluster.run(10, leader="2", raftTerm="3")
    cluster.respond("b:1", METRICS, format_metrics({FROM_A: 0}))
    cluster.run(2, leader="2", raftTerm="3")
    assert cluster.texts[-1].startswith("a is probably frozen; b took over after ")


def test_leader_that_loses_its_majority_at_once_has_not_taken_over() -> None:
    cluster = PolledCluster(size=3)
    cluster.run(3)
    refused = ConnectionChange(Phase.BACKOFF, Cause.REFUSED, status_period_ns=NS, is_member=True)
    for address, later in (("c:1", {}), ("a:1", {"leader": "2", "raftTerm": "3"})):
        cluster.run(1, **later)  # a member that is stopped first transfers leadership
        cluster.responding.remove(address)
        cluster.see(connection_observation(address, 1, cluster.state.now_ns, refused))
        cluster.run(2, **later)
    cluster.run(5, leader="0", raftTerm="3")
    assert cluster.texts == ["c is stopped", "a is stopped"]


def test_single_slow_write_is_no_slow_disk() -> None:
    cluster = PolledCluster()
    cluster.run(2)
    cluster.respond("a:1", METRICS, format_metrics({f'{FSYNC}{{le="0.128"}}': 9, f'{FSYNC}{{le="+Inf"}}': 10}))
    cluster.run(2)
    assert assess(cluster.state).level is Health.HEALTHY


class HashingMember:
    """A session whose member responds with the next of these hashes and compact revisions, or fails for None."""

    def __init__(self, cluster: PolledCluster, name: str, hashes: Sequence[tuple[int, int] | None]) -> None:
        self._cluster, self._name = cluster, name
        self._hashes = chain(hashes, repeat(hashes[-1]))

    async def read_revision(self) -> int:
        """Return always the same revision."""
        return 10

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Observe the next hash."""
        found = next(self._hashes)
        if found is None:
            raise CallError(Failure(Cause.TIMEOUT, "timed out"))
        response = {"hash": found[0], "compact_revision": str(found[1])}
        text = json.dumps({"revision": revision, "comparison": comparison, "response": response})
        self._cluster.respond(f"{self._name}:1", DATA_HASH, text)


async def compare(cluster: PolledCluster, **hashes: Sequence[tuple[int, int] | None]) -> str:
    """Return what the user reads after a comparison of members with these hashes."""
    cluster.run(2)
    sessions: dict[str, Any] = {name: HashingMember(cluster, name, own) for name, own in hashes.items()}
    result = await compare_data(sessions, lambda: cluster.state)
    cluster.run(1)
    return " ".join(result.lines)


async def test_compaction_between_two_hashes_is_no_difference() -> None:
    cluster = PolledCluster(3)
    said = await compare(cluster, a=[(5, -1), (6, 4)], b=[(6, 4)], c=[(6, 4)])
    assert (said, cluster.texts) == ("The data of a, b and c is the same at revision 10.", [])
    said = await compare(cluster, a=[(5, -1)], b=[(6, 4)], c=[(6, 4)])
    assert said.startswith("The data of b and c is the same at revision 10. a was not compared: the history was compa")
    assert cluster.texts == []


async def test_one_hash_is_no_result_even_after_an_earlier_comparison_at_that_revision() -> None:
    cluster = PolledCluster(3)
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(5, 1)])
    assert await compare(cluster, a=[(5, 1)], b=[None]) == (
        "No result: fewer than two members could be compared. a was not compared: no other member has sent a hash. "
        "b was not compared: timed out. c was not compared: not connected."
    )


async def test_difference_that_is_not_confirmed_is_no_incident() -> None:
    cluster = PolledCluster(3)
    assert "is the same" in await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(7, 1), (5, 1)])
    said = await compare(cluster, a=[(5, 1)], b=[(7, 1), (5, 1)] * 2, c=[(5, 1), (7, 1)] * 2)
    assert said.endswith("no second comparison confirmed that. Change nothing, and compare again.")
    assert cluster.texts == []


async def test_confirmed_difference_lasts_until_that_member_has_the_same_data() -> None:
    cluster = PolledCluster(3)
    said = await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(7, 1)])
    assert said.index("Back up") < said.index("replace c")
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[None])
    assert assess(cluster.state).level is Health.CRITICAL
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(5, 1)])
    assert assess(cluster.state).level is Health.HEALTHY


async def test_different_data_without_a_majority_is_critical_but_nothing_is_to_be_deleted() -> None:
    cluster = PolledCluster()
    assert "delete nothing" in await compare(cluster, a=[(6, 1)], b=[(7, 1)])
    assert assess(cluster.state).headline == "Data differs between members"
    assert cluster.texts == ["data differs between members (a / b at revision 10)"]
    # A member that is replaced has other data afterwards.
    cluster.see(connection_observation("b:1", 1, cluster.state.now_ns, ConnectionChange(Phase.BACKOFF, is_member=True)))
    cluster.run(1)
    assert cluster.texts[1] == "data differed between members (a / b at revision 10)"


@pytest.mark.parametrize("value", ["1e300", "-5", "NaN", "+Inf", "x"])
def test_impossible_metrics_are_ignored(value: str) -> None:
    cluster = PolledCluster()
    cluster.run(2)
    sizes = f"etcd_mvcc_db_total_size_in_bytes {value}\netcd_server_quota_backend_bytes 1"
    cluster.respond("a:1", METRICS, f'{sizes}\n{FSYNC}{{le="+Inf"}} {value}')
    cluster.run(2)
    assert assess(cluster.state).level is Health.HEALTHY
    assert cluster.state.observers["a:1"].malformed == 1


def test_member_with_the_name_of_another_changes_neither_the_leader_nor_an_incident() -> None:
    cluster = PolledCluster(3)
    cluster.run(3)
    added: dict[str, object] = {"ID": "171", "name": "a", "clientURLs": ["http://d:1"]}
    cluster.members.append(added)
    cluster.run(3)
    assert cluster.state.leader == "a"
    assert cluster.state.members == {"a", "b", "c", "ab"}
    cluster.members.remove(added)
    cluster.run(3)
    assert cluster.state.members == {"a", "b", "c"}
    assert [event.type for event in cluster.events if event.type != "connection"] == [
        "leader_change",
        "peer_change",
        "peer_change",
    ]


def test_learner_alone_does_not_know_the_members() -> None:
    cluster = PolledCluster(1)
    status = {"header": {"member_id": "1"}, "leader": "2", "raftTerm": "2", "raftIndex": "5", "raftAppliedIndex": "5"}
    cluster.respond("a:1", STATUS, json.dumps({**status, "isLearner": True}))
    health = assess(cluster.state)
    assert (health.level, health.detail.partition(",")[0]) == (Health.UNKNOWN, "Only a learner reports")


def test_member_that_was_started_without_a_name_has_its_id() -> None:
    cluster = PolledCluster(1)
    cluster.members[0] |= {"name": "", "clientURLs": ["http://a:1"]}
    cluster.run(3)
    health = assess(cluster.state)
    assert (health.level, health.leader) == (Health.HEALTHY, "1")


@pytest.mark.parametrize(("revision", "headline"), [("9", "Healthy"), ("8", "Data was lost"), ("1", "Data was lost")])
@pytest.mark.parametrize("term", ["2", "1"])
def test_restored_snapshot_is_lost_data_only_if_the_revision_is_lower(revision: str, headline: str, term: str) -> None:
    cluster = PolledCluster()
    cluster.run(3)
    for address in cluster.responding:
        change = ConnectionChange(Phase.BACKOFF, Cause.REFUSED, status_period_ns=NS, is_member=True)
        cluster.see(connection_observation(address, 1, cluster.state.now_ns, change))
    cluster.see(tick(cluster.state.now_ns + NS))
    cluster.epoch = 2
    for address in cluster.responding:
        change = ConnectionChange(Phase.LIVE, status_period_ns=NS, is_member=True)
        cluster.see(connection_observation(address, cluster.epoch, cluster.state.now_ns, change))
    # A restored cluster begins with a new log.
    cluster.run(30, revision=revision, raftTerm=term, raftIndex="3", raftAppliedIndex="3")
    assert assess(cluster.state).headline == headline
