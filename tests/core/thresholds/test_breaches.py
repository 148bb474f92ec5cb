"""Tests for when a threshold is breached, and for its alert."""

import random
import re
from collections.abc import Callable

import msgspec
import pytest
from msgspec.structs import replace

from helios_desktop.core.alerts.delivery.notification_log import create_entry
from helios_desktop.core.graphs.definitions import WAL_FSYNC, cluster_graphs
from helios_desktop.core.graphs.rates import counter_rates
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.threshold import Breach, CloseReason, Threshold
from helios_desktop.core.projection.history.metric_history import MAX_NAMES
from helios_desktop.core.projection.history.series import Series
from helios_desktop.core.thresholds.breaches import BreachTracker
from helios_desktop.core.thresholds.readings import GraphReader
from helios_desktop.core.thresholds.threshold_keys import nearest_key_with_data, unknown_graph_text
from helios_desktop.core.thresholds.watch import has_data
from helios_desktop.core.timeline.breach_rows import BreachRowBuilder
from helios_protocol.topics import Topic
from tests.support.alerts.monitored_cluster import DAY, NIGHT
from tests.support.alerts.threshold_cluster import ERRORS, LATENCY, QUEUE, ThresholdCluster, settings_with
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, THREE, latency, peer

ABOVE_100 = Threshold(above=100)
THRESHOLD_REMOVED = "The threshold was removed."
ONCE = ["active", "resolved"]


def breached() -> ThresholdCluster:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.report(3, queue=150)
    assert cluster.statuses == ["active"]
    return cluster


def test_breach_has_start_end_and_worst_value_and_alerts_once() -> None:
    cluster = ThresholdCluster({LATENCY: Threshold(above=20, for_s=2)})
    cluster.report(2, latency=3)
    start_ns = cluster.now_ns + NS // 2

    for value in (30, 30, 37, 25):
        cluster.report(1, latency=value)
    assert cluster.state.health.level is Health.HEALTHY
    cluster.report(33, latency=3)

    (breach,) = cluster.closed
    offsets_s = [(at_ns - start_ns) / NS for at_ns in (breach.since_ns, breach.worst_ns, breach.until_ns)]
    assert offsets_s == pytest.approx([0, 2, 4], abs=1e-6)
    assert (breach.worst, breach.is_end_seen, breach.reason) == (37, True, None)
    assert cluster.statuses == ONCE


@pytest.mark.parametrize(
    ("key", "threshold", "values", "worst", "node"),
    [
        ("commit_rate", Threshold(below=5), {"commits": 2}, 2, ""),
        ("lag", Threshold(above=20), {"lag": 50}, 50, "node3"),
        ("latency:append_entries:max", Threshold(above=100), {"latency": 30}, 120, ""),
        (QUEUE, Threshold(below=0), {"queue": -4}, -4, "node1"),
    ],
)
def test_each_graph_alerts(key: str, threshold: Threshold, values: dict, worst: float, node: str) -> None:
    cluster = ThresholdCluster({key: threshold})
    cluster.report(6, **values)

    breach = cluster.state.breaches[key]
    assert (breach.worst, breach.node) == (pytest.approx(worst, rel=0.2), node)
    assert cluster.statuses == ["active"]


@pytest.mark.parametrize(("value", "text"), [(200.2, "just above 200 ms"), (201, "201 ms")])
def test_rounding_does_not_hide_a_breach(value: float, text: str) -> None:
    cluster = ThresholdCluster({LATENCY: Threshold(above=200)})
    cluster.report(3, latency=value)

    assert " ".join(cluster.state.breaches[LATENCY].worst_text.split()) == text


def test_slowest_follower_counts() -> None:
    key = "latency:append_entries:p50"
    cluster = ThresholdCluster({key: Threshold(above=20, for_s=3)})

    for slow_ms, slower_ms in ((30, 2), (30, 2), (2, 40), (2, 40), (2, 2)):
        cluster.frame("node1", "latency", latency(peer("node2", p50=slow_ms), peer("node3", p50=slower_ms)))
        cluster.report(1)

    assert (cluster.state.breaches[key].worst, cluster.state.breaches[key].node) == (40, "node3")


@pytest.mark.slow
def test_one_fast_vote_resolves_a_slow_one() -> None:
    cluster = ThresholdCluster({"latency:request_vote:p50": Threshold(above=20)})

    for vote_ms in (1, 50, 2):
        votes = {"request_vote": peer("node2", p50=vote_ms)["append_entries"]}
        cluster.frame("node1", "latency", latency(peer("node2") | votes))
        cluster.report(25)

    assert cluster.statuses == ONCE


@pytest.mark.slow
def test_counter_alerts_on_its_rate_and_recovers_by_stopping() -> None:
    cluster = ThresholdCluster({ERRORS: Threshold(above=0)})
    cluster.report(7, errors=1_000)
    assert cluster.statuses == []

    cluster.report(1, errors=1_010)
    cluster.report(45)

    assert [breach.worst for breach in cluster.closed] == [pytest.approx(2)]
    assert cluster.statuses == ONCE


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "statuses"), [(THREE, ["active"]), ((), [])])
def test_counter_is_zero_only_while_its_server_reports(nodes: tuple[str, ...], statuses: list[str]) -> None:
    cluster = ThresholdCluster({ERRORS: Threshold(below=1, for_s=2)})
    for total in range(0, 80, 10):
        cluster.report(1, errors=total)

    cluster.report(20, nodes=nodes)

    assert cluster.statuses == statuses


@pytest.mark.slow
@pytest.mark.parametrize(("key", "name"), [(LATENCY, "latency"), (QUEUE, "queue")])
def test_one_high_sample_does_not_last(key: str, name: str) -> None:
    cluster = ThresholdCluster({key: Threshold(above=100, for_s=3)})

    cluster.report(1, **{name: 150})
    cluster.report(40)
    assert cluster.statuses == []

    cluster.report(5, **{name: 150})
    assert cluster.statuses == ["active"]


@pytest.mark.slow
def test_gauge_that_is_only_sent_on_change_alerts_and_recovers() -> None:
    cluster = ThresholdCluster({QUEUE: Threshold(above=100, for_s=10)})

    cluster.report(1, queue=150)
    cluster.report(95)
    cluster.report(1, queue=10)
    cluster.report(35)

    assert cluster.statuses == ONCE


@pytest.mark.slow
def test_silent_offender_keeps_the_breach_open() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.send("node3", queue=150)

    cluster.report(60, nodes=("node1", "node2"), queue=10)
    assert cluster.statuses == ["active"]

    cluster.send("node3", queue=10)
    cluster.report(35, queue=10)
    assert cluster.statuses == ONCE
    assert not cluster.closed[0].is_end_seen


@pytest.mark.slow
def test_noisy_value_alerts_at_most_twice() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    for _swing in range(5):
        cluster.report(2, queue=101)
        cluster.report(35, queue=99)
    assert (len(cluster.closed), cluster.statuses) == (5, [*ONCE, "active"])

    cluster.report(300, nodes=())
    assert cluster.statuses == [*ONCE, "active"]

    cluster.report(35, queue=99)
    assert cluster.statuses == 2 * ONCE


def test_alert_waits_for_quiet_hours_and_mutes() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.settings = replace(cluster.settings, quiet_hours="22:00-07:00")
    cluster.clock = NIGHT
    cluster.report(3, queue=150)
    cluster.clock = DAY
    cluster.is_muted = True
    cluster.report(2, queue=150)
    assert cluster.statuses == []

    cluster.is_muted = False
    cluster.report(2, queue=150)
    assert cluster.statuses == ["active"]


@pytest.mark.parametrize(
    ("thresholds", "reason"),
    [({}, "removed"), ({QUEUE: Threshold(below=5)}, "changed"), ({QUEUE: Threshold(above=200)}, "changed")],
)
def test_edit_resolves_with_that_reason(thresholds: dict[str, Threshold], reason: str) -> None:
    cluster = breached()

    cluster.settings = settings_with(thresholds)
    cluster.report(2, queue=150)

    assert [(breach.title, breach.reason) for breach in cluster.closed] == [("queue above 100", reason)]
    assert cluster.statuses == ONCE
    assert cluster.notified[-1].text.endswith(f"The threshold was {reason}.")
    assert cluster.resolution.endswith("no recovery was observed.")


@pytest.mark.slow
def test_removal_resolves_an_alert_that_awaits_calm_minutes() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    for _swing in range(2):
        cluster.report(2, queue=101)
        cluster.report(35, queue=99)
    assert (cluster.state.breaches, cluster.statuses) == ({}, [*ONCE, "active"])

    cluster.settings = settings_with({})
    cluster.report(1)

    assert cluster.statuses == 2 * ONCE
    assert cluster.notified[-1].text.endswith(THRESHOLD_REMOVED)


@pytest.mark.slow
@pytest.mark.parametrize("resumes", [True, False], ids=["own breach", "only the log"])
def test_mistyped_threshold_keeps_its_alert_after_a_launch(resumes):
    cluster = breached()
    log = cluster.notifier.shared_log
    is_complete = False

    cluster.settings = settings_with({})
    cluster.replace_alerting(lambda: is_complete)
    cluster.notifier.merge(log)
    cluster.replace_monitor(resumes=resumes)
    cluster.report(60, queue=150)
    assert [entry.resolved for entry in cluster.notifier.shared_log.values()] == [None]
    assert (QUEUE in cluster.state.breaches) is resumes

    is_complete = True
    cluster.report(40, queue=150)
    assert THRESHOLD_REMOVED in cluster.resolution


@pytest.mark.slow
@pytest.mark.parametrize("others", [{}, {QUEUE: Threshold(above=1000)}], ids=["alone", "second table"])
def test_breach_of_a_mistyped_threshold_can_recover(others):
    cluster = breached()
    log = cluster.notifier.shared_log

    cluster.settings = settings_with(others)
    cluster.replace_alerting(lambda: False)
    cluster.notifier.merge(log)
    cluster.replace_monitor(resumes=True)
    cluster.report(5, queue=150)
    cluster.report(45, queue=5)

    assert [(breach.is_end_seen, breach.reason) for breach in cluster.closed] == [(True, None)]
    assert THRESHOLD_REMOVED not in cluster.resolution


@pytest.mark.parametrize("statistic", ["p50", "p99", "mean", "median"])
def test_threshold_is_never_pointed_to_the_minimum(statistic):
    cluster = ThresholdCluster({})
    cluster.report(2, latency=3)

    def advice(key):
        return nearest_key_with_data(key, cluster.monitor.series.keys(), cluster.state) + unknown_graph_text(key)

    assert ":min" in advice("latency:apend_entries:min")
    assert ":min" not in advice(f"latency:append_entries:{statistic}")


def test_one_step_of_a_counter_does_not_last():
    cluster = ThresholdCluster({ERRORS: Threshold(above=0, for_s=3)})
    cluster.report(7, errors=1_000)

    cluster.report(1, errors=1_010)
    cluster.report(9)
    assert cluster.statuses == []

    for step in range(2, 14):
        cluster.report(1, errors=1_000 + 10 * step)
    assert cluster.statuses == ["active"]


def test_removal_between_runs_resolves_with_that_reason() -> None:
    cluster = breached()
    quit_ns = cluster.now_ns

    cluster.settings = settings_with({})
    cluster.replace_monitor(resumes=True)
    cluster.wait(2)

    assert [(breach.reason, breach.until_ns) for breach in cluster.closed] == [(CloseReason.REMOVED, quit_ns)]
    assert cluster.notified[-1].text.endswith(THRESHOLD_REMOVED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("thresholds", "values", "ending"),
    [
        ({}, {}, f"{THRESHOLD_REMOVED} The alert is closed"),
        ({QUEUE: ABOVE_100}, {}, "Its values stopped. The alert is closed"),
        ({QUEUE: ABOVE_100}, {"queue": 5}, "node1. This condition no longer applies"),
    ],
)
def test_other_recorders_alert_says_why_it_ends(thresholds: dict, values: dict, ending: str) -> None:
    entry = create_entry({}, breached().notified[0], "Test", "")
    cluster = ThresholdCluster(thresholds)
    cluster.notifier.merge({entry.active.id: entry})

    cluster.report(320 if thresholds and not values else 50, **values)

    assert ending in cluster.resolution


@pytest.mark.slow
def test_new_limit_keeps_the_alert_but_not_the_time_below_it() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.report(5, queue=110)
    cluster.report(2, queue=150)
    edited_ns = cluster.now_ns

    cluster.settings = settings_with({QUEUE: Threshold(above=120, for_s=10)})
    cluster.report(3, queue=140)
    assert cluster.statuses == ["active"]
    cluster.report(35, queue=110)

    old, new = cluster.closed
    assert (old.title, old.worst, old.reason) == ("queue above 100", 150, CloseReason.CHANGED)
    assert (new.title, new.worst, new.reason) == ("queue above 120", 140, None)
    assert old.until_ns <= edited_ns <= new.since_ns
    assert cluster.statuses == ONCE
    assert "The alert began with an earlier breach. Total duration" in cluster.resolution


def test_new_wait_continues_the_breach() -> None:
    cluster = breached()
    before = cluster.state.breaches[QUEUE]

    cluster.settings = settings_with({QUEUE: Threshold(above=100, for_s=60)})
    cluster.report(3, queue=150)

    assert cluster.state.breaches[QUEUE] == replace(before, threshold=Threshold(above=100, for_s=60))
    assert (cluster.closed, cluster.statuses) == ([], ["active"])


def test_new_limit_restarts_the_wait() -> None:
    cluster = ThresholdCluster({QUEUE: Threshold(above=100, for_s=5)})
    cluster.report(4, queue=110)

    cluster.settings = settings_with({QUEUE: Threshold(above=120, for_s=5)})
    cluster.report(5, queue=150)
    assert cluster.statuses == []

    cluster.report(2, queue=150)
    assert cluster.state.breaches[QUEUE].title == "queue above 120"


@pytest.mark.parametrize(("limit", "statuses"), [(120, ["active"]), (200, ONCE)])
def test_edit_between_runs_waits_for_a_value(limit: int, statuses: list[str]) -> None:
    cluster = breached()
    cluster.settings = settings_with({QUEUE: Threshold(above=limit)})
    cluster.replace_monitor(resumes=True)
    cluster.report(5)
    assert not cluster.closed

    cluster.report(3, queue=150)

    assert ([breach.reason for breach in cluster.closed], cluster.statuses) == ([CloseReason.CHANGED], statuses)


@pytest.mark.slow
def test_breach_without_values_ends_at_the_last_one_and_closes_after_five_minutes() -> None:
    cluster = ThresholdCluster({LATENCY: ABOVE_100})
    cluster.report(10, latency=150)
    last_ns = cluster.now_ns - NS // 2

    cluster.report(295)
    assert cluster.statuses == ["active"]
    cluster.report(25)

    (breach,) = cluster.closed
    assert (breach.is_end_seen, breach.reason) == (False, CloseReason.NO_VALUES)
    assert breach.until_ns == pytest.approx(last_ns, abs=1_000)
    assert re.search(
        r"Its values stopped\. The alert is closed after .*; no recovery was observed\.$", cluster.resolution
    )


@pytest.mark.slow
def test_outage_does_not_count_as_time_without_values() -> None:
    cluster = breached()
    for node in THREE:
        cluster.phase(node, Phase.BACKOFF)
    cluster.wait(400)

    cluster.live(*THREE)
    cluster.report(30)

    assert (cluster.closed, cluster.statuses) == ([], ["active"])


@pytest.mark.slow
@pytest.mark.parametrize("outage_s", [0, 100])
def test_member_whose_values_stop_did_not_recover(outage_s: int) -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.send("node3", queue=150)
    cluster.report(2, queue=10)
    for node in THREE if outage_s else ["node3"]:
        cluster.phase(node, Phase.BACKOFF)
    cluster.wait(outage_s)
    cluster.live(*THREE)

    cluster.report(290, queue=10)
    assert cluster.statuses == ["active"]
    cluster.report(50, queue=10)

    assert [breach.reason for breach in cluster.closed] == [CloseReason.NO_VALUES]
    assert "Its values stopped." in cluster.resolution


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "topic"), [(QUEUE, Topic.CUSTOM_METRICS), (LATENCY, Topic.LATENCY), ("commit_rate", Topic.STATUS)]
)
def test_switched_off_subscription_is_named(key: str, topic: Topic) -> None:
    cluster = ThresholdCluster({key: Threshold(above=5)})
    cluster.report(8, queue=150, latency=150)
    nodes = () if topic is Topic.STATUS else THREE

    cluster.subscribe(frozenset(Topic) - {topic})
    cluster.report(40, nodes=nodes)
    (row,) = BreachRowBuilder().rows(cluster.state, cluster.now_ns)
    assert (row.rest, cluster.statuses) == (CloseReason.UNSUBSCRIBED.sentence, ["active"])

    cluster.report(290, nodes=nodes)
    assert "their subscription was switched off. The alert is closed" in cluster.resolution


@pytest.mark.parametrize("is_relaunch", [False, True])
@pytest.mark.parametrize("silence", ["mute", "quiet hours"])
def test_end_of_silence_pages_only_if_the_breach_returns(silence: str, is_relaunch: bool) -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.settings = replace(cluster.settings, quiet_hours="22:00-07:00")
    cluster.clock = NIGHT if silence == "quiet hours" else DAY
    cluster.is_muted = silence == "mute"
    cluster.report(3, queue=150)
    if is_relaunch:
        cluster.replace_alerting()
        cluster.replace_monitor(resumes=True)
    else:
        cluster.report(2, queue=10)

    cluster.clock = DAY
    cluster.is_muted = False
    cluster.report(5, queue=10)
    assert (cluster.statuses, cluster.notifier.shared_log) == ([], {})

    cluster.report(2, queue=150)
    assert (cluster.statuses, len(cluster.notifier.shared_log)) == (["active"], 1)


def test_percentile_is_not_answered_with_the_average() -> None:
    keys = [f"latency:append_entries:{statistic}" for statistic in ("avg", "p50", "p90", "p99")]
    cluster = ThresholdCluster(dict.fromkeys(keys, ABOVE_100))

    cluster.report(3, latency=150)

    assert list(cluster.state.breaches) == [key for key in keys if has_data(cluster.monitor, key)] == [LATENCY]


@pytest.mark.slow
def test_threshold_without_data_is_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    advice = {
        "commit-rate": "no graph has this key. Did you mean “commit_rate”?",
        "metric:gauge:qeue": f"The nearest key with data is “{QUEUE}”.",
        "latency:apend_entries:avg": f"The nearest key with data is “{LATENCY}”.",
        "wal_fsync": "until its values arrive.",
    }
    cluster = ThresholdCluster(dict.fromkeys([*advice, QUEUE], ABOVE_100))
    warnings: list[str] = []
    cluster.alerting.thresholds.on_warning = warnings.append
    cluster.report(55, queue=5, latency=5)
    assert not warnings

    cluster.report(100, queue=5, latency=5)

    assert caplog.messages == [f"Test: {warning}" for warning in warnings]
    for warning, (key, ending) in zip(warnings, advice.items(), strict=True):
        assert warning.startswith(f"The threshold “{key}” has had no data for a minute")
        assert warning.endswith(ending)


def test_idle_counter_and_votes_are_not_reported_as_dead() -> None:
    cluster = ThresholdCluster(dict.fromkeys([ERRORS, "latency:request_vote:p99", QUEUE], ABOVE_100))
    warnings: list[str] = []
    cluster.alerting.thresholds.on_warning = warnings.append
    cluster.report(1, errors=0)

    cluster.report(70)

    assert [QUEUE in warning for warning in warnings] == [True]


def test_member_whose_values_return_late_after_an_outage_keeps_its_alert() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.report(3, queue=500)
    cluster.now_ns += 600 * NS
    cluster.replace_monitor(resumes=True)

    for _message in range(10):
        cluster.send("node2", queue=5)
        cluster.report(5)
    cluster.report(3, queue=500)

    assert cluster.statuses == ["active"]


def test_raised_limit_keeps_the_alert_while_the_worst_member_is_away() -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.report(3, queue=500)
    cluster.phase("node1", Phase.BACKOFF)
    cluster.settings = settings_with({QUEUE: Threshold(above=200)})

    for _message in range(2):
        cluster.send("node2", queue=150)
        cluster.report(5, nodes=("node2", "node3"))
    cluster.live("node1")
    cluster.report(3, queue=500)

    assert cluster.statuses == ["active"]
    assert [breach.reason for breach in cluster.closed] == [CloseReason.CHANGED]


@pytest.mark.slow
def test_values_that_come_and_go_are_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    cluster = ThresholdCluster({LATENCY: ABOVE_100})
    for _cycle in range(2):
        cluster.report(3, latency=5)
        cluster.report(90)

    (message,) = caplog.messages
    assert message.endswith("until its values arrive.")


def test_breach_stored_by_0_14_keeps_its_reason() -> None:
    stored = msgspec.to_builtins(breached().state.breaches[QUEUE]) | {"is_closed": True, "is_removed": True}
    del stored["reason"]

    assert msgspec.convert(stored, Breach).reason is CloseReason.REMOVED


def test_turning_notify_off_resolves_the_alert_but_not_the_breach() -> None:
    cluster = breached()

    cluster.settings = settings_with({QUEUE: Threshold(above=100, notify=False)})
    cluster.report(3, queue=150)

    assert (list(cluster.state.breaches), cluster.statuses) == ([QUEUE], ONCE)
    assert "turned off" in cluster.notified[-1].text


@pytest.mark.slow
@pytest.mark.parametrize("resumes", [True, False])
def test_alert_outlasts_its_monitor(*, resumes: bool) -> None:
    cluster = breached()

    cluster.replace_monitor(resumes=resumes)
    cluster.report(40)
    cluster.report(5, queue=10)
    cluster.report(5, queue=120)
    assert cluster.statuses == ["active"]
    assert cluster.state.breaches[QUEUE].worst == (150 if resumes else 120)

    cluster.report(35, queue=10)
    assert cluster.statuses == ONCE


@pytest.mark.slow
@pytest.mark.parametrize("by_s", [-3_600, 5, 3_600])
def test_clock_change_neither_fires_nor_resolves(by_s: int) -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100, LATENCY: Threshold(above=20, for_s=6)})
    cluster.report(3, queue=150, latency=3)
    cluster.report(2, queue=10, latency=30)
    before = cluster.state.breaches[QUEUE]

    cluster.monitor.clock.wall_ns = lambda: cluster.now_ns + by_s * NS
    cluster.monitor.feed.prepare_tick()
    cluster.now_ns += by_s * NS
    cluster.report(3, queue=10, latency=30)
    assert (list(cluster.state.breaches), cluster.statuses) == ([QUEUE], ["active"])

    cluster.report(33, queue=10, latency=3)
    assert [breach.until_ns for breach in cluster.closed] == [before.until_ns + by_s * NS]
    assert cluster.statuses == ONCE


@pytest.mark.slow
@pytest.mark.parametrize("by_s", [-3_600, 3_600])
def test_breach_that_opens_as_the_clock_changes_is_kept(by_s: int) -> None:
    cluster = ThresholdCluster({LATENCY: Threshold(above=20, for_s=2)})
    cluster.report(2, latency=3)
    start_ns = cluster.now_ns + NS // 2
    cluster.report(3, latency=30)
    assert not cluster.state.breaches

    cluster.monitor.clock.wall_ns = lambda: cluster.now_ns + by_s * NS
    cluster.monitor.feed.prepare_tick()
    cluster.now_ns += by_s * NS
    cluster.report(36, latency=3)

    assert [(breach.since_ns - start_ns) / NS for breach in cluster.closed] == [pytest.approx(by_s, abs=1e-3)]
    assert cluster.statuses == ONCE


@pytest.mark.slow
@pytest.mark.parametrize("offset_ms", [0, 250, 750])
def test_gauge_of_a_silent_server_ends_while_others_report(offset_ms: int) -> None:
    cluster = ThresholdCluster({})
    cluster.report(3)
    cluster.now_ns += offset_ms * NS // 1_000
    cluster.send("node3", queue=150)
    cluster.now_ns -= cluster.now_ns % NS - NS
    ((_key, series),) = cluster.monitor.series.of_kinds("gauge")
    assert series.is_lasting

    cluster.report(30, nodes=("node1", "node2"))

    assert not series.is_lasting


@pytest.mark.slow
def test_counter_is_read_as_its_graph_draws_it() -> None:
    cluster = ThresholdCluster({ERRORS: Threshold(above=15)})
    for total in range(0, 200, 10):
        cluster.report(1, errors=total)
    assert not cluster.state.breaches

    cluster.report(1, errors=1_000)
    cluster.report(1, errors=1_010)

    ((_key, totals),) = cluster.monitor.series.of_kinds("counter")
    assert cluster.state.breaches[ERRORS].worst == pytest.approx(max(counter_rates(totals, Series()).shown.values))


def test_metric_with_a_threshold_gets_a_history_first() -> None:
    cluster = ThresholdCluster({})
    cluster.report(1, **{f"other{number}": 1 for number in range(MAX_NAMES)}, queue=150)
    assert not has_data(cluster.monitor, QUEUE)

    cluster.settings = settings_with({QUEUE: ABOVE_100})
    cluster.report(2)

    assert has_data(cluster.monitor, QUEUE)
    assert cluster.statuses == ["active"]


@pytest.mark.slow
def test_every_graph_of_etcd_can_be_read() -> None:
    cluster = FakeEtcdCluster(calm_s=40)
    keys = cluster.series.keys()
    graphs = [graph for graph in cluster_graphs(keys, cluster.state) if graph.lines(keys, cluster.state)]
    assert {WAL_FSYNC, "commit_rate", "lag"} <= {graph.key for graph in graphs}

    for graph in graphs:
        reader = GraphReader(graph.threshold_key)
        readings = reader.read(cluster.series, cluster.state, cluster.now_ns)
        tracker = BreachTracker(graph.threshold_key, Threshold(above=-1))
        tracker.update(readings, reader.graph, cluster.state, cluster.now_ns)
        assert tracker.breach, graph.key


def _hang(cluster: ThresholdCluster, seconds: int) -> None:
    cluster.wait(seconds)


def _sleep(cluster: ThresholdCluster, seconds: int) -> None:
    cluster.now_ns += seconds * NS
    cluster.tick()
    cluster.live(*THREE)
    cluster.report(4)  # a gateway first repeats its old values


def _disconnect(cluster: ThresholdCluster, seconds: int) -> None:
    cluster.phase("node1", Phase.BACKOFF)
    cluster.report(seconds, nodes=("node2", "node3"))
    cluster.live("node1")
    cluster.report(4)


def _unsubscribe(cluster: ThresholdCluster, seconds: int) -> None:
    cluster.subscribe(frozenset(Topic) - {Topic.LATENCY, Topic.CUSTOM_METRICS})
    cluster.report(seconds)
    cluster.subscribe(frozenset(Topic))


_GAPS: tuple[Callable[[ThresholdCluster, int], None], ...] = (_hang, _sleep, _disconnect, _unsubscribe)


def _expected_breaches(parts: list[list[tuple[int, int]]], for_s: int) -> list[list]:
    """Return `[start, worst, end or None, is closed]` for each breach of 100, from `(second, value)` between gaps."""
    breaches: list[list] = []
    streak: list[tuple[int, int]] = []
    length_s = 0
    for part in parts:
        for index, (second, value) in enumerate(part):
            has_crossed = not streak or (streak[-1][1] > 100) != (value > 100)
            streak = [(second, value)] if has_crossed else [*streak, (second, value)]
            length_s = 0 if has_crossed else length_s + bool(index)  # a gap neither counts nor restarts the wait
            is_open = bool(breaches) and not breaches[-1][3]

            if value > 100 and is_open:
                breaches[-1][1:3] = max(breaches[-1][1], value), None
            elif value > 100 and length_s >= for_s:
                breaches.append([streak[0][0], max(other for _second, other in streak), None, False])
            elif value <= 100 and is_open:
                if has_crossed and index:
                    breaches[-1][2] = second
                breaches[-1][3] = length_s >= max(30, for_s)
    return breaches


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_breaches_match_a_simple_model(seed: int) -> None:
    rng = random.Random(seed)
    key, name = rng.choice([(QUEUE, "queue"), (LATENCY, "latency")])
    for_s = rng.choice([0, 1, 4, 35])
    cluster = ThresholdCluster({key: Threshold(above=100, for_s=for_s)})

    parts: list[list[tuple[int, int]]] = [[]]
    for stretch in range(14):
        if stretch and rng.random() < 0.4:
            rng.choice(_GAPS)(cluster, rng.choice([25, 45]))
            parts.append([])
        low, high = rng.choice([(90, 100), (101, 120)]) if stretch else (101, 120)
        for _second in range(rng.choice([1, 2, 5, 20, 31, 37]) if stretch else for_s + 1):
            parts[-1].append((cluster.now_ns // NS, rng.randint(low, high)))
            cluster.report(1, **{name: parts[-1][-1][1]})
    cluster.wait(1)

    breaches = [*cluster.closed, *cluster.state.breaches.values()]
    assert [
        [breach.since_ns // NS, breach.worst, breach.until_ns // NS if breach.is_end_seen else None, breach.is_closed]
        for breach in breaches
    ] == _expected_breaches(parts, for_s)
    assert cluster.statuses == (len(breaches) * ONCE)[: len(cluster.statuses)] != []


def test_latency_from_before_a_relaunch_is_not_read_again():
    key = "latency:append_entries:p50"
    cluster = ThresholdCluster({key: Threshold(above=20)})
    for slow_ms in (30, 40):
        cluster.frame("node1", "latency", latency(peer("node2", p50=slow_ms)))
        cluster.report(1)
    before = cluster.state.breaches[key]
    assert has_data(cluster.monitor, key)
    quit_ns = cluster.now_ns

    cluster.replace_monitor(resumes=True)
    cluster.report(3)

    assert not has_data(cluster.monitor, key)
    assert cluster.state.breaches[key] == replace(before, until_ns=quit_ns)


@pytest.mark.parametrize("is_relaunch", [True, False])
def test_time_without_data_does_not_count_as_beyond(is_relaunch):
    cluster = ThresholdCluster({LATENCY: Threshold(above=20)})
    cluster.report(3, latency=30)
    if is_relaunch:
        cluster.replace_monitor(resumes=True)
    else:
        cluster.report(60)

    cluster.report(3, latency=40)

    assert cluster.state.breaches[LATENCY].unobserved_ns == pytest.approx(61 * NS, abs=NS)
