"""Tests for the timing and wording of alerts about servers that send only the documented messages."""

import pytest

from helios_desktop.core.alerts.detection.cluster import find_conditions
from helios_desktop.core.diagnosis.incidents.grouping import LONG_RUNNING_NS
from helios_desktop.core.diagnosis.incidents.rows import incident_row
from helios_desktop.core.diagnosis.rules.rule import HEALTH
from helios_desktop.core.model.observation import Cause
from helios_protocol.timestamps import NS
from tests.core.diagnosis.health.spec_cluster import FIVE, FakeSpecCluster, address_of
from tests.replays.judging.statements import Notification
from tests.replays.lab.replay import replay_with_history
from tests.support.reducer_driver import THREE

pytestmark = pytest.mark.slow

GATEWAYS_UP = "No status from any node: cluster status is unknown. The gateways are up, but return errors."
STALL = "Either the cluster cannot commit, or its clients have stopped writing."


def sent(cluster: FakeSpecCluster) -> list[Notification]:
    _rows, history = replay_with_history(cluster.observations, cluster.observations[0].received_ns)
    return history.sent()


def texts(cluster: FakeSpecCluster) -> list[tuple[str, str]]:
    return [(alert.level, alert.text) for alert in sent(cluster)]


def after_errors(*nodes: str) -> FakeSpecCluster:
    cluster = FakeSpecCluster()
    cluster.writes = 0
    cluster.failing = set(nodes)
    cluster.run(18)
    return cluster


def test_errors_from_all_gateways_alert_as_early_as_from_two() -> None:
    (alert,) = sent(after_errors(*THREE))

    assert (alert.level, alert.text) == ("critical", GATEWAYS_UP)
    assert alert.at <= sent(after_errors("node1", "node2"))[0].at


def test_headline_says_that_the_gateways_are_up() -> None:
    assert after_errors(*THREE).state.health.detail.startswith("The gateways are up, but return errors.")


def test_errors_from_the_start_alert() -> None:
    assert texts(FakeSpecCluster(failing=THREE)) == [("critical", GATEWAYS_UP)]


def test_errors_after_a_relaunch_alert() -> None:
    cluster = FakeSpecCluster()
    cluster.failing = set(THREE)
    cluster.relaunch(*map(address_of, THREE))
    cluster.run(18)

    assert texts(cluster) == [("critical", GATEWAYS_UP)]


def test_errors_beside_a_dead_gateway_alert() -> None:
    cluster = FakeSpecCluster()
    cluster.failing = {"node1", "node2"}
    cluster.fail(["node3"])
    cluster.run(13)

    (alert,) = sent(cluster)
    assert alert.text.endswith("The gateways of node1 and node2 are up, but return errors.")


def test_earlier_errors_do_not_prove_that_the_network_works() -> None:
    cluster = FakeSpecCluster(failing=["node3"])
    alerts_before = sent(cluster)

    cluster.silent = {"node3"}
    cluster.fail(["node1", "node2"], Cause.TIMEOUT)
    cluster.run(12)
    assert sent(cluster) == alerts_before

    cluster.run(15)
    assert sent(cluster)[-1].text == "No data from any gateway: cluster status is unknown."


def test_probable_outage_is_sent_once() -> None:
    assert texts(after_errors("node1", "node2")) == [
        ("critical", "Writes are probably stopped: node1 and node2 are not responding.")
    ]


def test_suspected_outage_is_first_mentioned_as_critical() -> None:
    """Without any write, the lost nodes are reported at once, and the outage only after its delay."""
    cluster = FakeSpecCluster(writes=0)
    cluster.fail(["node2", "node3"])
    cluster.run(25)

    caveat = "It may be only the gateways that have failed."
    assert texts(cluster) == [
        ("warning", f"node2 and node3 are not responding. Write status unknown. {caveat}"),
        ("critical", f"Writes are probably stopped: node2 and node3 are not responding. {caveat}"),
    ]


def test_announced_outage_is_not_repeated() -> None:
    cluster = after_errors("node2", "node3")
    cluster.failing.clear()
    cluster.write(50, 50, 50)
    cluster.fail(["node3"])
    cluster.write(50, 50, 50)

    assert sent(cluster)[-1].text == "node3 is not responding. One more failure may stop writes."


def test_stall_has_its_caveat() -> None:
    cluster = FakeSpecCluster()
    cluster.write(0, 0, 0, 0)

    assert texts(cluster) == [("warning", f"Commits have stopped. {STALL}")]


def test_stall_beside_a_lost_node_has_its_caveat() -> None:
    cluster = FakeSpecCluster(FIVE)
    cluster.fail(["node4", "node5"])
    cluster.write(50, 50, 50, 0, 0, 0, 0)

    assert "One more failure" in sent(cluster)[0].text
    assert sent(cluster)[-1].text.endswith(STALL)


def test_node_that_is_lost_during_an_old_stall_names_the_stall() -> None:
    cluster = FakeSpecCluster()
    cluster.writes = 0
    cluster.run(LONG_RUNNING_NS // NS + 30)

    cluster.fail(["node3"])
    cluster.run(15)

    assert sent(cluster)[-1].text == f"node3 is not responding. Commits have stopped. {STALL}"


def test_stall_that_outlasts_an_election_has_no_upper_limit() -> None:
    cluster = FakeSpecCluster()
    cluster.writes = 0
    cluster.elect("node2", 2)
    cluster.run(25)

    assert cluster.state.open_incidents[0].outages
    assert texts(cluster) == [("warning", f"Commits have stopped. {STALL}")]


def test_ended_stall_is_not_limited_by_an_earlier_election() -> None:
    cluster = FakeSpecCluster()
    cluster.writes = 0
    cluster.elect("node2", 2)
    cluster.run(60)
    assert cluster.state.open_incidents[0].outages

    cluster.writes = 50
    cluster.run(10)

    assert incident_row(cluster.state.open_incidents[0], cluster.now_ns).sentence == "Commits paused."


def test_outage_after_a_stall_alerts() -> None:
    cluster = FakeSpecCluster()
    cluster.write(0, 0, 0, 0)
    cluster.fail(["node2", "node3"])
    cluster.run(25)

    assert sent(cluster)[0].text.endswith(STALL)
    assert sent(cluster)[-1].level == "critical"


def test_stall_after_an_outage_alerts() -> None:
    cluster = after_errors("node2", "node3")
    cluster.failing.clear()
    cluster.write(50, 50, 0, 0, 0, 0)

    assert [text for _level, text in texts(cluster)] == [
        "Writes are probably stopped: node2 and node3 are not responding.",
        f"Commits have stopped. {STALL}",
    ]


def test_resolution_after_a_relaunch_names_each_dead_node_and_the_unobserved_time_once() -> None:
    cluster = FakeSpecCluster()
    for node in THREE:
        cluster.report_uptime(node, 90_000)
    cluster.fail(THREE[1:])
    cluster.write(*[0] * 14)

    cluster.relaunch(address_of("node1"), away_s=960)
    cluster.reconnect(THREE[1:])
    for node in THREE[1:]:
        cluster.report_uptime(node, 480)
    cluster.write(*[50] * 14)

    ended = find_conditions(cluster.state, cluster.events).ended["incident", HEALTH]
    assert "node2 and node3 were down" in ended.text
    assert (ended.text.count("node3"), ended.text.count("not observed")) == (1, 1)


def test_resolution_gives_only_the_total_of_the_unobserved_time() -> None:
    cluster = FakeSpecCluster()
    cluster.fail(THREE[1:])
    cluster.write(*[0] * 6)
    for away_s in (60, 960):
        cluster.relaunch(address_of("node1"), away_s=away_s)
        cluster.fail(THREE[1:])
        cluster.run(30)

    cluster.reconnect(THREE[1:])
    cluster.write(*[50] * 14)

    ended = find_conditions(cluster.state, cluster.events).ended["incident", HEALTH]
    assert ended.text.count("not observed") == 1
    assert ended.text.endswith("17\N{NO-BREAK SPACE}min not observed.")
