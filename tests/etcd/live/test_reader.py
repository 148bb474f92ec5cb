"""Tests for building a report from an etcd member's observations."""

import pytest

from helios_desktop.core.model.member_report import Alarm, Contact, Restart, Role
from helios_desktop.core.model.observation import Cause
from helios_desktop.etcd.live.metrics import RECEIVED, Scrape
from helios_desktop.etcd.live.responses import CERTIFICATE, DATA_HASH, MEMBER_LIST, METRICS, STATUS
from helios_protocol.messages import PeerChange
from helios_protocol.timestamps import NS
from tests.support.etcd.captures import START_NS
from tests.support.etcd.fake_cluster import FakeEtcdCluster, idle_cluster

HEADER = {"member_id": "1", "cluster_id": "7"}


def contacts_of(cluster: FakeEtcdCluster, name: str) -> dict[str, Contact]:
    contacts = cluster.report(name).contacts
    return {} if contacts is None else dict(contacts.value)


def at(seconds: float) -> int:
    """Convert seconds since the start to a timestamp. The members respond in the middle of each second."""
    return START_NS + round(seconds * NS)


def test_status_has_request_time_and_server_delay() -> None:
    cluster = idle_cluster(2)
    cluster.run(2)
    response = {"header": HEADER, "leader": "2", "raftTerm": "3", "errors": ["memberID:2 alarm:NOSPACE ", "no leader"]}
    cluster.respond("a", STATUS, {"took_ms": 300, "connect_ms": 100, "response": response})
    status = cluster.report("a").statuses[-1]
    assert status.after_ns == at(2) - 300_000_000
    assert status.at_ns == at(2)
    assert status.delay_ms == 100
    assert status.role == Role.FOLLOWER
    assert status.leader == "b"
    assert status.alarms == (Alarm("no_space", "b"),)


def test_member_list_identifies_member_on_status_timeout() -> None:
    cluster = idle_cluster(2)
    members = [member.as_listed() for member in cluster.members.values()]
    cluster.respond("a", MEMBER_LIST, {"header": HEADER, "members": members})
    cluster.respond("a", STATUS, {"took_ms": 3000})
    report = cluster.report("a")
    assert report.node == "a"
    assert report.status is None
    assert set(cluster.state.members) == {"a", "b"}
    assert report.timed_out is not None
    cluster.fail("a", Cause.TIMEOUT)
    assert cluster.report("a").timed_out is None


@pytest.mark.slow
def test_measurement_has_the_counts_of_its_interval() -> None:
    cluster = idle_cluster(3)
    cluster.change("a", syncs=4, sync_ms=250, used=500, size=0)
    cluster.run(126)
    report = cluster.report("a")
    last = report.measurements[-1]
    assert last.since_ns == at(122.5)
    assert last.at_ns == at(124.5)
    assert last.syncs == 4
    assert last.sync_ms == 250
    assert last.size_bytes is None
    assert last.links == 2
    assert last.links_since_ns == at(120.5)
    cluster.run(180)
    trend = [(item.at_ns, item.used_bytes) for item in cluster.report("a").trend]
    assert trend == [(at(second + 0.5), 500) for second in (0, 60, *range(120, 301, 6))]


def test_contacts_are_only_between_the_leader_and_the_others() -> None:
    cluster = idle_cluster(3)
    cluster.run(2)
    assert contacts_of(cluster, "a") == {}
    cluster.run(2)
    cluster.change("a", raw_metrics={f'{RECEIVED}{{From="2"}}': 0})
    cluster.run(4)
    assert contacts_of(cluster, "a") == {"b": Contact(at(0.5), at(2.5)), "c": Contact(at(4.5), at(6.5))}
    assert contacts_of(cluster, "b") == {"a": Contact(at(4.5), at(6.5))}


def test_silence_of_a_new_leader_begins_with_its_election() -> None:
    cluster = idle_cluster(3)
    cluster.change("c", raw_metrics={f'{RECEIVED}{{From="2"}}': 0})
    cluster.run(9)
    cluster.change("abc", leader="b", term=3)
    cluster.run(1)
    assert contacts_of(cluster, "c") == {}
    cluster.run(1)
    assert contacts_of(cluster, "c") == {"b": Contact(None, at(9.5))}


def test_restart_clears_report_but_disconnect_does_not() -> None:
    cluster = idle_cluster(2)
    cluster.run(3)
    cluster.respond("b", METRICS, Scrape(5, {}, 2000, uptime_s=100))
    cluster.respond("b", DATA_HASH, {"revision": 9, "response": {"hash": 1}})
    cluster.fail("b")
    cluster.connect("b")
    cluster.run(1)
    assert len(cluster.report("b").data_hashes) == 1
    cluster.respond("b", METRICS, Scrape(5, {}, uptime_s=1, has_restarted=True))
    report = cluster.report("b")
    assert report.data_hashes == ()
    assert report.statuses == ()
    assert len(report.measurements) == 1
    assert report.restart is not None
    assert report.restart.value == Restart(at(3), 100 * NS, NS)


def test_term_regression_drops_higher_term_statuses() -> None:
    cluster = idle_cluster(2)
    cluster.change("ab", term=5)
    cluster.run(3)
    cluster.change("ab", term=2)
    cluster.run(1)
    assert [status.term for status in cluster.report("a").statuses] == [2]


def test_learner_name_comes_from_peer_member_list() -> None:
    cluster = idle_cluster(2)
    cluster.change("b", is_learner=True, has_member_list=False, list_entry={"name": "", "clientURLs": []})
    cluster.run(2)
    assert cluster.report("b").status is None
    cluster.change("b", list_entry={})
    cluster.run(1)
    assert cluster.report("b").node == "b"
    assert cluster.report("b").statuses[-1].leader == "a"


def test_stale_member_list_does_not_undo_promotion() -> None:
    cluster = idle_cluster(2)
    new = [member.as_listed() for member in cluster.members.values()]
    old = [new[0], new[1] | {"isLearner": True}]
    for name, members in (("a", old), ("b", old), ("b", new), ("a", old), ("a", new)):
        header = HEADER | {"member_id": str(cluster.members[name].number)}
        cluster.respond(name, MEMBER_LIST, {"header": header, "members": members})
        cluster.respond(name, STATUS, {"took_ms": 1, "response": {"header": header, "leader": "1", "raftTerm": "2"}})
    assert [member.is_learner for member in cluster.state.members.values()] == [False, False]
    assert [event.body for event in cluster.events if event.type == "peer_change"] == [PeerChange("b", "promoted")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", ["", "null", "[]", "{}", '{"took_ms":-1,"response":{}}', '{"header":{"member_id":"1"}']
)
@pytest.mark.parametrize("source", [STATUS, MEMBER_LIST, METRICS, CERTIFICATE, DATA_HASH])
def test_invalid_responses_change_nothing(source: str, text: str) -> None:
    cluster = idle_cluster(2)
    cluster.run(4)
    before = cluster.report("a")
    cluster.respond("a", source, text)
    assert cluster.report("a") is before
    assert cluster.state.observers["a:1"].traffic.malformed == 1
