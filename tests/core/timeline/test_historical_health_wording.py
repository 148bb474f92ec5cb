"""Tests for historical health messages, in which timeline rows override the recorded health."""

from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan
from helios_desktop.core.journal.gaps import NOT_MONITORED
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import FindingSpan
from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.outage import Certainty
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.historical_health import HistoricalHealth, historical_health
from helios_desktop.core.timeline.row import Row
from tests.core.timeline.periods import fault, outage, period, spike
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver, three_node_driver
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.timelines import build_live_timeline

NOW = START_S + 60
AROUND = NOW - 5, NOW + 5
HEALTHY, UNKNOWN, SLOW = "The cluster was healthy", "Health unknown", "Replication was slow on node2"
LED = "node1 was leader."
CALM = f"{LED} Writes worked. Failure tolerance: 1."
UNSEEN = "Write status unknown."


def cluster(writes: int = 1, silent: tuple[str, ...] = ()) -> ReducerDriver:
    driver = three_node_driver()
    for beat in range(12):
        driver.wait(5)
        driver.beat(commit=100 + writes * beat, but=silent if beat > 2 else ())
    driver.tick()
    return driver


def health_from_rows(
    *rows: Row, driver: ReducerDriver | None = None, latest: ClusterState | None = None
) -> HistoricalHealth:
    return historical_health((driver or cluster()).state, NOW * NS, rows, latest or ClusterState())


@pytest.mark.parametrize(
    ("row", "level", "headline", "detail"),
    [
        (fault("stopped", "node2", NOW + 1, None), Health.HEALTHY, HEALTHY, CALM),
        (fault("stopped", "node2", NOW - 9, NOW - 1), Health.HEALTHY, HEALTHY, CALM),
        (fault("stopped", "node2", NOW, NOW + 9), Health.DEGRADED, "node2 was down", f"{LED} Writes worked."),
        (fault("stopped", "node1", *AROUND), Health.DEGRADED, "node1 was down", "Writes worked."),
        (fault("new_cause", "", *AROUND), Health.DEGRADED, "The cluster: new cause", CALM),
        (fault("slow_replication", "node2", NOW - 30, NOW, detail="200 ms"), Health.DEGRADED, SLOW, CALM),
        (
            fault("slow_replication", "node2", NOW - 30, NOW - 15),
            Health.UNKNOWN,
            "The cluster had just recovered",
            f"{SLOW} until a few seconds earlier. {CALM}",
        ),
        (fault("slow_replication", "node2", NOW - 30, NOW - 16), Health.HEALTHY, HEALTHY, CALM),
        (spike(*AROUND), Health.UNKNOWN, "Latency was high", f"latency_rise. {CALM}"),
        (period("no_data", *AROUND), Health.UNKNOWN, "Nothing was reported", f"no_data. {UNSEEN}"),
        (period("connection_lost", *AROUND), Health.HEALTHY, HEALTHY, f"connection_lost. {CALM}"),
        (outage(NOW + 2, NOW + 9), Health.UNKNOWN, "node1 was leader, term 1", "Writes may have paused."),
        (outage(NOW + 3, NOW + 9), Health.HEALTHY, HEALTHY, CALM),
        (outage(NOW - 9, NOW - 1, is_leaderless=True), Health.UNKNOWN, UNKNOWN, "Writes may have paused."),
        (outage(NOW - 9, NOW - 2), Health.HEALTHY, HEALTHY, CALM),
        (outage(NOW, NOW, is_leaderless=True), Health.UNKNOWN, UNKNOWN, "Writes may have paused."),
    ],
)
def test_headline_and_sentences(row: Row, level: Health, headline: str, detail: str) -> None:
    health = health_from_rows(row).health
    assert health.level == level
    assert health.headline == headline
    assert plain_numbers(health.detail) == detail


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "leader", "headline", "writes"),
    [
        ({"is_leaderless": True}, "There was no leader.", "Writes were stopped", Writes.STOPPED),
        ({"is_leaderless": True, "had_leader": True}, LED, "Writes were stopped", Writes.STOPPED),
        ({"is_refused": True}, LED, "Writes were refused", Writes.STOPPED),
        ({"certainty": Certainty.PROBABLE}, LED, "Writes were probably stopped", Writes.UNKNOWN),
        ({"certainty": Certainty.LOCAL}, LED, "The monitored nodes could not write", Writes.UNKNOWN),
    ],
)
def test_outage_text_reflects_certainty(fields: dict[str, Any], leader: str, headline: str, writes: Writes) -> None:
    health = health_from_rows(outage(NOW - 9, NOW - 1), outage(*AROUND, **fields)).health
    assert health.level == Health.CRITICAL
    assert health.writes == writes
    assert health.headline == headline
    assert health.detail == leader


def test_lost_member_precedes_other_problems() -> None:
    stop = fault("stopped", "node3", NOW - 9, None)
    slow = fault("slow_replication", "node2", *AROUND)
    health, duration, row = health_from_rows(outage(*AROUND), slow, stop)
    assert health.headline == "node3 was down"
    assert duration == "for 1 s so far"
    assert row == stop
    assert health.level == Health.CRITICAL
    assert health.detail == f"{SLOW}. {LED} Writes were stopped."
    members = [(member.label, member.is_lost, member.is_stopped) for member in health.members.values()]
    assert members == [("", False, False), ("Slow", False, False), ("Down", True, True)]
    assert health_from_rows(slow).duration == "for 10 s"


def test_cards_of_a_partition_and_of_a_probable_stop() -> None:
    span = FindingSpan(
        cause="partitioned", node="node2", is_lost=True, since_ns=0, until_ns=NOW * NS, found_ns=0, last_ns=0
    )
    stop = fault("stopped", "node3", *AROUND, is_probable=True, severity=Severity.NOTICE)
    _leader, cut, stopped_member = health_from_rows(
        fault("partitioned", "node2", *AROUND, spans=(span,)), stop
    ).health.members.values()
    assert cut.reachability == Reachability.PARTITIONED
    assert cut.since_ns == AROUND[0] * NS
    assert stopped_member.label == "Probably down"
    assert stopped_member.is_lost is True
    assert stopped_member.is_stopped is False


def test_loss_without_row_is_neither_fault_nor_healthy() -> None:
    health = health_from_rows(driver=cluster(silent=("node3",))).health
    assert health.headline == "node1 was leader, term 1"
    assert health.is_partial is True
    assert health.members["node3"].is_lost is False


def test_idle_cluster_healthy_until_last_disconnect() -> None:
    driver = cluster(writes=0)
    health = health_from_rows(driver=driver).health
    assert health.headline == HEALTHY
    assert health.writes_text == "No writes seen."
    for node in THREE:
        assert (
            health_from_rows(period("connection_lost", *AROUND), driver=driver).health.headline
            != "Nothing was reported"
        )
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert health_from_rows(period("connection_lost", *AROUND), driver=driver).health.headline == "Nothing was reported"


@pytest.mark.parametrize(("until_ns", "leader"), [(NOW * NS, None), (NOW * NS + 1, "node1")])
def test_leader_ends_with_its_lane(until_ns: int, leader: str | None) -> None:
    span = LeadershipSpan(leader="node1", term=1, since_ns=0, until_ns=until_ns)
    assert health_from_rows(latest=ClusterState(now_ns=2 * until_ns, leaderships=(span,))).health.leader == leader


def lost_span(cause: str, node: str, since_s: int, until_s: int) -> FindingSpan:
    return FindingSpan(
        cause=cause, node=node, is_lost=True, since_ns=since_s * NS, until_ns=until_s * NS, found_ns=0, last_ns=0
    )


def loss(cause: str, node: str) -> Row:
    return fault(cause, node, *AROUND, spans=(lost_span(cause, node, *AROUND),))


@pytest.mark.parametrize(
    ("span", "is_lost"),
    [
        (lost_span("partitioned", "a", 20, 30), True),
        (lost_span("partitioned", "a", 5, 10), False),
        (lost_span("partitioned", "a", 40, 50), False),
        (lost_span("partitioned", "b", 20, 30), False),
        (lost_span("stopped", "a", 25, 30), False),
    ],
)
def test_loss_requires_matching_member_cause_and_time(span: FindingSpan, is_lost: bool) -> None:
    assert fault("partitioned", "a", 20, 30, spans=(span,)).is_loss is is_lost


def test_card_of_a_slow_member_that_was_stopped_says_stopped() -> None:
    member = health_from_rows(fault("slow_replication", "node2", *AROUND), loss("stopped", "node2")).health.members[
        "node2"
    ]
    assert member.label == "Down"
    assert member.is_lost is True


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cause", "text"), [("silent", "Not responding"), ("partitioned", "Partitioned"), ("frozen", "Unreachable")]
)
def test_later_diagnosis_replaces_recorded_silence(cause: str, text: str) -> None:
    health = health_from_rows(loss(cause, "node3"), driver=cluster(silent=("node3",))).health
    assert health.members["node3"].lost_text == text


@pytest.mark.parametrize(
    ("since_s", "text"), [(NOW + 1, "Writes may have paused."), (NOW - 1, "Writes were probably stopped.")]
)
def test_ongoing_outage_uses_past_tense(since_s: int, text: str) -> None:
    row = outage(since_s, NOW + 9, certainty=Certainty.PROBABLE)
    assert row.outage is not None
    ongoing_row = replace(row, outage=replace(row.outage, ended_ns=None), is_lasting=True)
    assert health_from_rows(ongoing_row).health.writes_text == text


def test_long_running_condition_does_not_extend_loss() -> None:
    driver = cluster(silent=("node3",))
    member = health_from_rows(loss("duplicate_id", "node3"), driver=driver).health.members["node3"]
    assert member.is_lost is False
    assert bool(member.label) is True
    assert health_from_rows(fault("partitioned", "node3", *AROUND), driver=driver).health.members["node3"].is_lost


def test_members_unknown_long_after_last_status() -> None:
    health = historical_health(cluster().state, (NOW + 3_600) * NS, [], ClusterState()).health
    assert health.headline == UNKNOWN
    assert health.detail == UNSEEN
    assert [health.members[node].reachability for node in THREE] == [Reachability.UNKNOWN] * 3


@pytest.mark.parametrize(
    ("writes", "headline", "detail"),
    [
        (Writes.WORKING, "node1 was leader, term 1", CALM.removeprefix(f"{LED} ")),
        (Writes.UNKNOWN, "node1 was leader, term 1", UNSEEN),
    ],
)
def test_unknown_health_does_not_become_healthy_afterwards(writes: Writes, headline: str, detail: str) -> None:
    state = cluster().state
    observers = {"node1": ObserverState("node1")}
    state = replace(state, health=replace(state.health, level=Health.UNKNOWN, writes=writes), observers=observers)
    health = historical_health(state, NOW * NS, [], ClusterState()).health
    assert health.level == Health.UNKNOWN
    assert health.headline == headline
    assert plain_numbers(health.detail) == detail


def test_winner_leads_at_the_time_of_its_own_message_in_an_earlier_run() -> None:
    driver = SpecDriver(state="Follower", leader="node2")
    driver.run(20)
    driver.frame(GATEWAY, "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 6})
    state = driver.state
    driver.now_ns += 1_000
    driver.data |= {"state": "Leader", "leader": "node1", "term": 6}
    driver.run(20)

    periods = build_live_timeline(driver.observations).periods()
    assert historical_health(state, state.now_ns, periods, ClusterState()).health.leader == "node1"


@pytest.mark.parametrize("cause", ["silent", "stopped"])
def test_only_a_silent_member_has_a_silence(cause: str) -> None:
    row = replace(fault(cause, "node2", *AROUND), is_loss=True)

    health = health_from_rows(row, driver=three_node_driver()).health

    assert (health.members["node2"].silence is not None) is (cause == "silent")


def test_follower_alone_did_not_show_that_writes_worked() -> None:
    driver = SpecDriver(state="Follower", leader="node2")
    driver.run(20)

    health = historical_health(driver.state, driver.now_ns, [], ClusterState()).health

    assert health.writes_text == "Commits were arriving."


def test_time_between_runs_is_not_monitored() -> None:
    past = health_from_rows(period("no_data", *AROUND, gap_reason=NOT_MONITORED))

    assert (past.health.headline, past.duration, past.health.detail) == ("Not monitored", "for 10 s", "")
    assert past.health.level is Health.UNKNOWN


def test_sleep_is_not_monitored() -> None:
    past = health_from_rows(period("monitor_suspended", *AROUND, rest="It slept.", event=7))

    assert (past.health.headline, past.duration, past.health.detail) == ("Not monitored", "for 10 s", "It slept.")


def test_opened_outage_leads() -> None:
    state = cluster().state
    loss = fault("stopped", "node2", NOW - 20, NOW + 19)
    stop = outage(*AROUND)

    of_outage = historical_health(state, NOW * NS, [loss, stop], ClusterState(), stop)
    of_loss = historical_health(state, NOW * NS, [loss, stop], ClusterState(), loss)

    assert (of_outage.health.headline, of_outage.duration, of_outage.row) == ("Writes were stopped", "for 10 s", stop)
    assert of_outage.health.detail == f"node2 was down. {LED}"
    assert (of_loss.health.headline, of_loss.duration) == ("node2 was down", "for 39 s")
