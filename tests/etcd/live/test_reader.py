"""The report that follows from the observations of an etcd member."""

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.report import Alarm, Contact, Restart, Role
from helios_desktop.etcd.live.metrics import RECEIVED, SYNC_SECONDS, SYNCS, USED, Scrape
from helios_desktop.etcd.live.responses import CERTIFICATE, DATA_HASH, MEMBER_LIST, METRICS, STATUS
from helios_protocol.messages import PeerChange
from helios_protocol.timestamps import NS
from tests.support.etcd.captures import START_NS
from tests.support.etcd.polled import PolledCluster

HEADER = {"member_id": "1", "cluster_id": "7"}


def contacts_of(cluster: PolledCluster, address: str) -> dict[str, Contact]:
    contacts = cluster.report(address).contacts
    return {} if contacts is None else dict(contacts.value)


def at(seconds: int) -> int:
    return START_NS + seconds * NS


def test_status_has_its_request_time_and_the_delay_beyond_the_network() -> None:
    cluster = PolledCluster()
    cluster.run(2)
    response = {"header": HEADER, "leader": "2", "raftTerm": "3", "errors": ["memberID:2 alarm:NOSPACE ", "no leader"]}
    cluster.respond("a:1", STATUS, {"took_ms": 300, "connect_ms": 100, "response": response})
    status = cluster.report("a:1").statuses[-1]
    assert status.after_ns == at(2) - 300_000_000
    assert status.at_ns == at(2)
    assert status.delay_ms == 100
    assert status.role == Role.FOLLOWER
    assert status.leader == "b"
    assert status.alarms == (Alarm("no_space", "b"),)


def test_member_whose_status_times_out_is_known_from_its_member_list() -> None:
    cluster = PolledCluster()
    cluster.respond("a:1", MEMBER_LIST, {"header": HEADER, "members": cluster.members})
    cluster.respond("a:1", STATUS, {"took_ms": 3000})
    report = cluster.report("a:1")
    assert report.node == "a"
    assert report.status is None
    assert set(cluster.state.members) == {"a", "b"}
    assert report.timed_out is not None
    cluster.fail("a:1", Cause.TIMEOUT)
    assert cluster.report("a:1").timed_out is None


@pytest.mark.slow
def test_measurement_has_the_counts_of_its_interval() -> None:
    cluster = PolledCluster(3)
    cluster.metrics["a:1"] = {SYNCS: 4, SYNC_SECONDS: 1, USED: 500}
    cluster.run(126)
    report = cluster.report("a:1")
    last = report.measurements[-1]
    assert last.since_ns == at(123)
    assert last.at_ns == at(125)
    assert last.syncs == 4
    assert last.sync_ms == 250
    assert last.size_bytes is None
    assert last.links == 2
    assert last.links_since_ns == at(121)
    cluster.run(180)
    trend = [(item.at_ns, item.used_bytes) for item in cluster.report("a:1").trend]
    assert trend == [(at(second), 500) for second in (1, 61, *range(121, 302, 6))]


def test_contacts_are_only_between_the_leader_and_the_others() -> None:
    cluster = PolledCluster(3)
    cluster.run(2)
    assert contacts_of(cluster, "a:1") == {}
    cluster.run(2)
    cluster.metrics["a:1"] = {f'{RECEIVED}{{From="2"}}': 0}
    cluster.run(4)
    assert contacts_of(cluster, "a:1") == {"b": Contact(at(1), at(3)), "c": Contact(at(5), at(7))}
    assert contacts_of(cluster, "b:1") == {"a": Contact(at(5), at(7))}


def test_silence_of_a_new_leader_begins_with_its_election() -> None:
    cluster = PolledCluster(3)
    cluster.metrics["c:1"] = {f'{RECEIVED}{{From="2"}}': 0}
    cluster.run(10)
    cluster.run(1, leader="2", raftTerm="3")
    assert contacts_of(cluster, "c:1") == {}
    cluster.run(1, leader="2", raftTerm="3")
    assert contacts_of(cluster, "c:1") == {"b": Contact(None, at(10))}


def test_restart_drops_what_the_old_process_reported_but_a_lost_connection_does_not() -> None:
    cluster = PolledCluster()
    cluster.run(3)
    cluster.respond("b:1", METRICS, Scrape(5, {}, 2000, uptime_s=100))
    cluster.respond("b:1", DATA_HASH, {"revision": 9, "response": {"hash": 1}})
    cluster.fail("b:1")
    cluster.connect("b:1")
    cluster.run(1)
    assert len(cluster.report("b:1").data_hashes) == 1
    cluster.respond("b:1", METRICS, Scrape(5, {}, uptime_s=1, has_restarted=True))
    report = cluster.report("b:1")
    assert report.data_hashes == ()
    assert report.statuses == ()
    assert len(report.measurements) == 1
    assert report.restart is not None
    assert report.restart.value == Restart(at(3), 100 * NS, NS)


def test_statuses_of_a_higher_term_are_dropped_when_the_term_falls() -> None:
    cluster = PolledCluster()
    cluster.run(3, raftTerm="5")
    cluster.run(1)
    assert [status.term for status in cluster.report("a:1").statuses] == [2]


def test_learner_waits_for_its_name_in_the_list_of_another_member() -> None:
    cluster = PolledCluster()
    cluster.members[1] = {"ID": "2", "isLearner": True}
    cluster.run(2)
    assert cluster.report("b:1").status is None
    cluster.members[1]["name"] = "b"
    cluster.run(1)
    assert cluster.report("b:1").node == "b"
    assert cluster.report("b:1").statuses[-1].leader == "a"


def test_promoted_learner_votes_although_an_older_member_list_was_read_later() -> None:
    cluster = PolledCluster()
    old = [cluster.members[0], cluster.members[1] | {"isLearner": True}]
    for number, members in ((1, old), (2, old), (2, cluster.members), (1, old), (1, cluster.members)):
        header = HEADER | {"member_id": str(number)}
        address = cluster.responding[number - 1]
        cluster.respond(address, MEMBER_LIST, {"header": header, "members": members})
        cluster.respond(address, STATUS, {"took_ms": 1, "response": {"header": header, "leader": "1", "raftTerm": "2"}})
    assert [member.is_learner for member in cluster.state.members.values()] == [False, False]
    assert [event.body for event in cluster.events if event.type == "peer_change"] == [PeerChange("b", "promoted")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", ["", "null", "[]", "{}", '{"took_ms":-1,"response":{}}', '{"header":{"member_id":"1"}']
)
@pytest.mark.parametrize("source", [STATUS, MEMBER_LIST, METRICS, CERTIFICATE, DATA_HASH])
def test_invalid_responses_change_nothing(source: str, text: str) -> None:
    cluster = PolledCluster()
    cluster.run(4)
    before = cluster.report("a:1")
    cluster.respond("a:1", source, text)
    assert cluster.report("a:1") is before
    assert cluster.state.observers["a:1"].traffic.malformed == 1
