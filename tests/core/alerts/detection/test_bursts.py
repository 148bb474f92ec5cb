"""Tests for the alerts about leader changes, latency spikes and server errors."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.alerts.alert_event import event_of_alert
from helios_desktop.core.alerts.delivery.notification_log import SentAlert, with_count
from helios_desktop.core.alerts.detection.bursts import BURST_NOUNS
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.observation import launch
from helios_desktop.core.text.formatting import plain_numbers
from tests.support.alerts.monitored_cluster import ClusterWithMonitor
from tests.support.reducer_driver import NS, STOPPED, THREE

CHOSEN = AlertSettings(kinds=frozenset(BURST_NOUNS), webhook="https://chat.invalid/")
QUIET_S = 30
RESOLVED_S = QUIET_S + 5


@pytest.fixture(autouse=True)
def _short_quiet_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.alerts.detection.bursts.QUIET_NS", QUIET_S * NS)


class Cluster(ClusterWithMonitor):
    """A cluster whose leader and latency can be set."""

    def __init__(self, settings: AlertSettings = CHOSEN) -> None:
        super().__init__(settings)
        self.leader = "node1"
        self.term = 1

    def report(self, seconds: int, latency_ms: float | None = None, but: tuple[str, ...] = ()) -> None:
        """Advance the clock, with statuses and any latency once per second."""
        for _second in range(seconds):
            self.beat(self.leader, self.term, but=but)
            if latency_ms is not None:
                rpc = {"count": 100, "avg_value_ms": latency_ms, "min_value_ms": 1, "max_value_ms": latency_ms}
                self.frame(self.leader, "latency", {"aggregated": {"append_entries": rpc}})
            self.wait(1)

    def send_errors(self, count: int) -> None:
        """Receive errors from node2, and let the alerts be checked."""
        for number in range(count):
            self.frame("node2", "error", {"error": f"Bad segment {number}"})
        self.report(2)

    def elect(self, leader: str) -> None:
        """Start a new term with this leader."""
        self.leader = leader
        self.term += 1
        self.report(2)

    @property
    def texts(self) -> list[str]:
        """The texts of the desktop notifications."""
        return [plain_numbers(alert.text) for alert in self.notified]

    @property
    def entry(self) -> SentAlert:
        """The only entry of the notification log."""
        (entry,) = self.notifier.shared_log.values()
        return entry


def successor_of(cluster: Cluster) -> Cluster:
    """Return a new run, or another recorder, that has nothing but the cluster's notification log."""
    successor = Cluster()
    successor.now_ns = cluster.now_ns + 600 * NS
    successor.notifier.merge(cluster.notifier.shared_log)
    return successor


def test_storm_is_one_alert_resolved_with_a_count() -> None:
    cluster = Cluster()

    cluster.send_errors(1)
    cluster.report(QUIET_S - 5)
    cluster.send_errors(9)
    cluster.report(QUIET_S - 5)
    assert cluster.alert_updates == [("server_error", False)]
    cluster.report(10)

    assert cluster.texts == [
        "Server error on node2: Bad segment 0.",
        "10 server errors, then none for 30 s. The last on node2: Bad segment 8.",
    ]
    assert cluster.entry.resolved is not None
    assert cluster.entry.resolved.text == cluster.notified[-1].text


@pytest.mark.slow
def test_event_right_after_a_resolution_starts_a_new_alert() -> None:
    cluster = Cluster()
    cluster.send_errors(2)
    for _second in range(RESOLVED_S):
        if len(cluster.notified) == 1:
            cluster.report(1)

    cluster.send_errors(1)

    assert cluster.texts[2:] == ["Server error on node2: Bad segment 0."]


@pytest.mark.slow
def test_leader_changes_alert_but_the_initial_leader_does_not() -> None:
    cluster = Cluster()
    cluster.report(3)
    assert not cluster.notified

    cluster.elect("node2")
    assert cluster.monitor.log[event_of_alert(cluster.monitor.log, cluster.notified[0]) or 0].type == "leader_change"
    cluster.elect("node3")
    cluster.report(RESOLVED_S)

    assert cluster.texts == [
        "Leader change: node1 → node2, term 2.",
        "2 leader changes, then none for 30 s. The last: node2 → node3, term 3.",
    ]


@pytest.mark.slow
def test_spike_counts_once_and_stays_open_while_it_lasts() -> None:
    cluster = Cluster()
    cluster.report(5, latency_ms=2)

    cluster.report(1, latency_ms=90)
    cluster.report(RESOLVED_S, latency_ms=200)
    assert cluster.alert_updates == [("latency_spike", False)]
    cluster.report(RESOLVED_S, latency_ms=2)

    assert cluster.texts[1].startswith("1 latency spike, then none for 30 s.")


@pytest.mark.slow
@pytest.mark.parametrize("absence", ["silence", "sleep", "silent source"])
def test_missing_data_is_not_quiet(absence: str) -> None:
    cluster = Cluster()
    cluster.send_errors(1)

    if absence == "sleep":
        cluster.now_ns += 3_600 * NS
    else:
        cluster.report(2 * QUIET_S, but=THREE if absence == "silence" else ("node2",))
    cluster.report(QUIET_S - 5)
    assert cluster.alert_updates == [("server_error", False)]

    cluster.report(10)
    assert cluster.alert_updates[1:] == [("server_error", True)]


@pytest.mark.slow
@pytest.mark.parametrize("by_s", [-3_600, 3_600])
def test_clock_change_keeps_the_burst(by_s: int) -> None:
    cluster = Cluster()
    cluster.send_errors(2)

    cluster.now_ns += by_s * NS
    cluster.monitor.clock.wall_ns = lambda: cluster.now_ns
    cluster.monitor.clock.shift_ns = -by_s * NS
    cluster.monitor.feed.prepare_tick()
    cluster.report(QUIET_S - 10)
    assert len(cluster.notified) == 1
    cluster.report(15)

    resolved = cluster.notified[1]
    assert resolved.text.startswith("2 server errors")
    assert QUIET_S * NS <= (resolved.until_ns or 0) - resolved.since_ns <= RESOLVED_S * NS


@pytest.mark.parametrize("settings", [AlertSettings(), replace(CHOSEN, clusters={"prod": frozenset({"incident"})})])
def test_choosing_a_kind_does_not_alert_about_the_past(settings: AlertSettings) -> None:
    cluster = Cluster(settings)
    cluster.send_errors(3)

    cluster.settings = CHOSEN
    cluster.report(2)
    assert not cluster.notified

    cluster.send_errors(1)
    assert cluster.texts == ["Server error on node2: Bad segment 0."]


def test_turning_a_kind_off_resolves_its_alert() -> None:
    cluster = Cluster()
    cluster.send_errors(2)

    cluster.settings = replace(CHOSEN, kinds=frozenset())
    cluster.report(5)

    assert cluster.entry.resolved is not None
    assert cluster.entry.resolved.text.endswith("Alerts about server errors were turned off.")


def test_stopped_node_and_dropped_messages_are_no_server_errors() -> None:
    cluster = Cluster()

    cluster.frame("node3", "error", STOPPED)
    cluster.frame("node2", "error", {"error": "Too slow", "lost": 3})
    cluster.send_errors(1)

    assert cluster.texts == ["Server error on node2: Bad segment 0."]


def test_leader_change_between_runs_does_not_alert() -> None:
    cluster = Cluster()
    cluster.report(2)

    cluster.now_ns += 3_600 * NS
    cluster.see(launch(cluster.now_ns))
    cluster.live(*THREE)
    cluster.elect("node2")
    assert cluster.state.health.leader == "node2"
    assert not cluster.notified

    cluster.elect("node3")
    assert cluster.texts == ["Leader change: node2 → node3, term 3."]


@pytest.mark.slow
def test_next_run_continues_the_alert_and_its_count() -> None:
    first = Cluster()
    first.send_errors(3)
    second = successor_of(first)

    second.report(QUIET_S - 5)
    second.send_errors(2)
    assert second.entry.resolved is None
    assert not second.notified
    second.report(RESOLVED_S)

    assert second.entry.active == first.entry.active
    assert second.entry.resolved is not None
    assert second.entry.resolved.text.startswith("At least 5 server errors, then none")


@pytest.mark.slow
def test_standby_takes_over_without_counting_twice() -> None:
    sender = Cluster()
    standby = Cluster()
    standby.is_sending = False
    for cluster in (sender, standby):
        cluster.report(1)
    sender.send_errors(3)
    standby.notifier.merge(sender.notifier.shared_log)
    standby.report(1)
    standby.send_errors(3)

    standby.is_sending = True
    standby.send_errors(1)
    standby.report(RESOLVED_S)

    assert standby.entry.resolved is not None
    assert standby.entry.resolved.text.startswith("4 server errors, then none")


@pytest.mark.slow
def test_late_standby_does_not_reopen_a_resolved_alert() -> None:
    sender = Cluster()
    sender.send_errors(1)
    standby = successor_of(sender)
    standby.is_sending = False
    standby.report(1)

    sender.report(RESOLVED_S)
    standby.notifier.merge(sender.notifier.shared_log)
    standby.report(5)

    assert [alert.until_ns is not None for alert in standby.alerting.all] == [True]
    assert standby.entry == sender.entry


def test_large_count_is_stored_in_steps() -> None:
    cluster = Cluster()
    cluster.send_errors(1)
    entry = with_count(cluster.entry, 1_000)

    assert [with_count(entry, count).count for count in (5, 1_010, 1_011)] == [1_000, 1_000, 1_011]


def test_next_run_keeps_one_burst_for_its_logged_alert() -> None:
    cluster = Cluster()
    cluster.send_errors(2)
    successor = successor_of(cluster)

    successor.report(2)
    successor.send_errors(1)

    assert successor.alerting._bursts.counts == {"server_error": 3}


@pytest.mark.slow
def test_mistyped_kinds_do_not_resolve_a_burst_after_a_launch() -> None:
    cluster = Cluster()
    cluster.send_errors(1)
    successor = successor_of(cluster)
    successor.settings = replace(CHOSEN, kinds=AlertSettings().kinds)
    successor.alerting._is_complete = lambda: False

    successor.report(40)
    assert successor.entry.resolved is None

    successor.alerting._is_complete = lambda: True
    successor.report(40)
    assert successor.entry.resolved is not None
