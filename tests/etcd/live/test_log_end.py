"""From the end of a member's log to the headline and the advice."""

import pytest
from helios_desktop.etcd.logs.parse.parser import parse_log
from tests.support.etcd.log_lines import ZERO_NS, fatal, logged, ready, start, text_of

from helios_desktop.core.cluster.incidents.advice import cluster_steps, node_steps
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.monitor.first_connection import FirstConnection
from helios_desktop.etcd.live.log_end import LOG_END, LogEnd, log_end_of
from helios_desktop.etcd.rules import procedures
from helios_protocol.timestamps import NS
from tests.support.etcd.fake_cluster import FakeEtcdCluster, idle_cluster

DAMAGED = (start(0, name="c"), fatal(1, "walpb: crc mismatch"))


def end_of(*lines: tuple[float, str], name: str = "c", now_s: int = 60) -> LogEnd:
    return log_end_of(parse_log("journal", [text_of(lines).encode()]), ZERO_NS + now_s * NS, name)


@pytest.fixture
def cluster() -> FakeEtcdCluster:
    cluster = idle_cluster(3)
    cluster.run(6)
    cluster.fail("c")
    cluster.run(4)
    cluster.respond("c", LOG_END, end_of(*DAMAGED))
    cluster.run(2)
    return cluster


def test_reason_replaces_the_guess_and_the_advice_has_a_backup_before_the_removal(cluster: FakeEtcdCluster) -> None:
    assert cluster.state.health.headline == "c cannot run because of a damaged WAL"
    assert [incident.cause for incident in cluster.state.open_incidents] == ["damaged_wal"]
    links = [step.link for step in cluster_steps(cluster.state, str) if step.link]
    assert links == [procedures.BACK_UP, procedures.REPLACE_MEMBER]


def test_without_a_quorum_no_member_is_replaced(cluster: FakeEtcdCluster) -> None:
    cluster.fail("b")
    cluster.run(6)
    assert [step.link for step in node_steps("c", cluster.state, str) if step.link] == [procedures.RESTORE]


def test_command_that_waits_for_its_first_status_gets_the_reason() -> None:
    cluster = idle_cluster(0)
    connection = FirstConnection(needs_status=True)
    cluster.fail("c")
    connection.update(cluster.state, ())
    cluster.respond("c", LOG_END, end_of(*DAMAGED))
    connection.update(cluster.state, ())
    assert connection.outage is not None
    assert "c cannot read its WAL" in connection.outage.summary


def test_incident_follows_the_reason(cluster: FakeEtcdCluster) -> None:
    cluster.respond("c", LOG_END, end_of(start(0, name="c"), fatal(1, "member 3 has already been bootstrapped")))
    cluster.run(2)
    assert [incident.cause for incident in cluster.state.open_incidents] == ["emptied_folder"]


def test_reason_ends_with_a_status(cluster: FakeEtcdCluster) -> None:
    cluster.connect("c")
    cluster.run(1)
    assert not cluster.report("c").conditions


def test_reason_ends_with_the_login(cluster: FakeEtcdCluster) -> None:
    cluster.fail("c", Cause.SSH_UNREACHABLE)
    assert not cluster.report("c").conditions


def test_reason_is_shown_although_no_member_has_ever_responded() -> None:
    cluster = idle_cluster(0)
    cluster.fail("c")
    cluster.respond("c", LOG_END, end_of(*DAMAGED, name=""))
    cluster.run(2)
    assert cluster.state.health.detail == "c:1: c cannot read its WAL. Its log says: “walpb: crc mismatch”."
    assert cluster_steps(cluster.state, str)[-1].what.startswith("Replace c,")


def test_member_that_has_waited_for_long_is_named_without_its_first_line() -> None:
    attributes = {"local-member-attributes": "{Name:c ClientURLs:[https://10.0.0.3:2379]}"}
    waiting = logged(7, "failed to publish local member to cluster through raft", attributes)
    rejected = logged(5, "prober detected unhealthy status", {"remote-peer-id": "1", "error": "cluster ID mismatch"})
    cluster = idle_cluster(0)
    cluster.fail("c", Cause.NO_RESPONSE)
    cluster.respond("c", LOG_END, end_of(rejected, waiting, name=""))
    assert [(item.cause, item.nodes) for item in cluster.report("c").conditions] == [("wrong_cluster_id", ("c",))]


def test_fatal_line_from_before_the_last_run_does_not_count() -> None:
    assert end_of(*DAMAGED, start(10, name="c"), ready(11)) == LogEnd()


def test_process_that_has_just_begun_does_not_hide_the_failure_before_it() -> None:
    assert end_of(*DAMAGED, start(10, name="c")) == end_of(*DAMAGED)


def test_log_of_another_member_does_not_count() -> None:
    assert end_of(*DAMAGED, name="a") == LogEnd()


@pytest.mark.parametrize("text", ["", "[]", '{"lines":[{}]}'])
def test_odd_observation_changes_nothing(cluster: FakeEtcdCluster, text: str) -> None:
    cluster.respond("c", LOG_END, text)
    assert cluster.report("c").conditions
