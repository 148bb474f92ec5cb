"""Tests for the headline and its detail text when gateways stop reporting."""

import pytest

from helios_desktop.core.model.observation import Cause, ConnectionChange, Diagnosis, Phase, connection_observation
from helios_protocol.timestamps import NS
from tests.support.reducer_driver import THREE, ReducerDriver, three_node_driver


def test_one_slow_link_explains_why_no_status_is_current() -> None:
    driver = three_node_driver()
    driver.phase("node1", Phase.LIVE, Cause.SLOW_LINK)
    driver.wait(10)
    assert driver.state.health.detail.startswith("Slow link: messages are delayed.")


def test_silent_majority_counted_once_with_other_problems() -> None:
    driver = three_node_driver()
    driver.live("stray")
    for node in THREE[1:]:
        driver.phase(node, Phase.BACKOFF, Cause.REFUSED, 1)
    for _period in range(4):
        driver.wait(5)
        driver.beat(but=THREE[1:])
        driver.status("stray", "Leader", leader="stray", members=("stray",))
    assert driver.state.health.text.startswith(
        "2 of 3 nodes are not responding. Another cluster responds at stray. Writes are probably stopped"
    )


def test_silence_after_earlier_login_error_is_unresponsive() -> None:
    driver = ReducerDriver()
    driver.phase("node3", Phase.REJECTED, Cause.BAD_CREDENTIALS)
    driver.live(*THREE)
    for period in range(6):
        driver.beat(commit=100 + period, but=THREE[2:] if period > 1 else ())
        driver.wait(5)
    assert driver.state.health.headline == "node3 is not responding"
    assert driver.state.health.tolerance is None


@pytest.mark.slow
@pytest.mark.parametrize(("failed_s", "gone_s"), [(2, 2), (12, 5)])
def test_loss_dated_by_disconnect_or_overdue_status(failed_s: int, gone_s: int) -> None:
    driver = three_node_driver()
    reported_ns = driver.now_ns
    for second in range(1, 21):
        driver.wait(1)
        if second in (failed_s, failed_s + 2):
            driver.phase("node3", Phase.CONNECTING)
            driver.phase("node3", Phase.BACKOFF, Cause.REFUSED, 1)
        if second % 5 == 0:
            driver.beat(but=("node3",))
    silence = driver.state.health.members["node3"].silence
    assert silence is not None
    assert silence.gone_ns - reported_ns == gone_s * NS


def test_forwarded_port_that_has_ended_blames_no_member() -> None:
    driver = three_node_driver()
    change = ConnectionChange(Phase.BACKOFF, Cause.REFUSED, attempt=1, diagnosis=Diagnosis.FORWARDED_PORT)
    driver.see(connection_observation("node3", 1, driver.now_ns, change))
    for _period in range(4):
        driver.wait(5)
        driver.beat(but=("node3",))
    assert driver.state.health.detail.endswith("The tunnel or forwarded port to node3 may have ended.")
    assert not driver.state.open_incidents


def with_silent_nodes(size: int, monitored: int, silent: int, *, is_busy: bool = True) -> ReducerDriver:
    """Return a cluster connected to its first `monitored` nodes, the last `silent` of which are unresponsive."""
    members = tuple(f"node{number}" for number in range(1, size + 1))
    driver = ReducerDriver(*members[:monitored])
    for period in range(7):
        driver.wait(5)
        responding = monitored if period < 2 else monitored - silent
        driver.beat(commit=100 + period if is_busy else 100, members=members, but=members[responding:])
    driver.tick()
    return driver


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "monitored", "silent"), [(2, 2, 1), (3, 3, 1), (3, 2, 1), (4, 4, 1), (5, 5, 2), (5, 3, 2), (7, 7, 3)]
)
def test_plain_cluster_without_spare_node_warns(size: int, monitored: int, silent: int) -> None:
    health = with_silent_nodes(size, monitored, silent).state.health
    assert health.detail == "node1 is leader. Writes work. One more failure may stop writes."
    assert health.tolerance is None


@pytest.mark.slow
@pytest.mark.parametrize(("size", "monitored", "silent"), [(5, 5, 1), (5, 2, 1), (7, 7, 2)])
def test_plain_cluster_that_may_have_a_spare_node_does_not_warn(size: int, monitored: int, silent: int) -> None:
    assert with_silent_nodes(size, monitored, silent).state.health.detail == "node1 is leader. Writes work."


@pytest.mark.slow
def test_idle_plain_cluster_warns_only_with_quorum() -> None:
    assert with_silent_nodes(3, 3, 1, is_busy=False).state.health.detail.endswith("One more failure may stop writes.")
    assert "tolerance" not in with_silent_nodes(3, 3, 2, is_busy=False).state.health.detail
    assert "tolerance" not in with_silent_nodes(3, 2, 1, is_busy=False).state.health.detail
