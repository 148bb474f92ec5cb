"""The connection summary describes the worst connection, and a silent connection is not live."""

import pytest

from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.diagnosis.warning import warning_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.projection.checkpoint_recovery import restore_foreign
from helios_desktop.core.sources.net.failures import explain
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.wording.connection_text import (
    connection_summary,
    display_level,
    requires_login,
)
from helios_protocol.topics import Topic
from tests.core.cluster.checkpoints import pack_checkpoint
from tests.support.fakes import NS, FakeCluster


def test_connecting_before_first_attempt(fake: FakeCluster) -> None:
    assert connection_summary(fake.monitor.state, fake.now_ns).text == "Connecting"


def test_live_connections_are_not_counted_if_all_are_live(live: FakeCluster) -> None:
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.level == Health.HEALTHY
    assert stands.text == "Live"
    assert stands.live_text == ""


def test_summary_shows_worst_and_counts_live(live: FakeCluster) -> None:
    live.phase("node2", Phase.BACKOFF, Cause.REFUSED, attempt=3, retry_at_ns=live.now_ns + 8 * NS)
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.level == Health.DEGRADED
    assert stands.text == "Reconnecting in 8\xa0s (attempt 4)"
    assert stands.live_text == "2 of 3 live"
    live.phase("node3", Phase.REJECTED, Cause.NOT_ADMIN)
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.level == Health.CRITICAL
    assert stands.text == "Access denied (role required)"
    assert stands.live_text == "1 of 3 live"


def test_closed_connection_to_a_removed_member_is_ignored(live: FakeCluster) -> None:
    live.frame("node1", "peer_change", {"event_type": "removed", "peer_id": "node3", "peer_address": "localhost:8003"})
    live.phase("node3", Phase.CLOSED, Cause.ASKED)
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.text == "Live"
    assert stands.live_text == ""
    assert "node3" not in [observer.name for observer in live.monitor.state.active_observers]


def test_a_member_whose_connection_was_ended_is_offline(live: FakeCluster) -> None:
    live.phase("node3", Phase.CLOSED, Cause.ASKED)
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.text == "Disconnected"
    assert stands.live_text == "2 of 3 live"


def test_reconnect_countdown_follows_the_clock(live: FakeCluster) -> None:
    live.phase("node2", Phase.BACKOFF, Cause.REFUSED, attempt=1, retry_at_ns=live.now_ns + 4 * NS)
    live.now_s += 2.5
    assert connection_summary(live.monitor.state, live.now_ns).text == "Reconnecting in 2\xa0s (attempt 2)"
    live.now_s += 9
    assert connection_summary(live.monitor.state, live.now_ns).text == "Reconnecting in 0\xa0s (attempt 2)"


@pytest.mark.parametrize(
    ("cause", "text", "asks"),
    [
        (Cause.BAD_CREDENTIALS, "Log in again", True),
        (Cause.LOGIN_EXPIRED, "Log in again", True),
        (Cause.REVOKED, "Log in again", True),
        (Cause.NOT_ADMIN, "Access denied (role required)", True),
        (Cause.TLS, "Not connected (TLS)", False),
        (Cause.NOT_HELIOS, "Not connected", False),
    ],
)
def test_rejected_connection_asks_for_user_action(live: FakeCluster, cause: Cause, text: str, asks: bool) -> None:
    live.phase("node1", Phase.REJECTED, cause)
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.worst is not None
    assert stands.text == text
    assert requires_login(stands.worst) == asks


def test_a_silent_connection_turns_stale_without_any_input(live: FakeCluster) -> None:
    live.now_s += STALE_AFTER_NS / NS
    assert connection_summary(live.monitor.state, live.now_ns).text == "Live"
    live.now_s += 1
    stands = connection_summary(live.monitor.state, live.now_ns)
    assert stands.level == Health.DEGRADED
    assert stands.text == "Stale"


def test_gateway_of_stopped_node_is_live(live: FakeCluster) -> None:
    for _second in range(4):
        live.now_s += 5
        live.frame("node2", "error", {"error": "Failed to retrieve cluster status", "node_stopped": True})
        live.status("node1")
        live.status("node3")
    assert connection_summary(live.monitor.state, live.now_ns).text == "Live"


def test_any_message_prevents_staleness_if_status_is_turned_off(live: FakeCluster) -> None:
    for node in ("node1", "node2", "node3"):
        live.sent_subscribe(node, frozenset(Topic) - {Topic.STATUS})
    live.now_s += 30
    for node in ("node1", "node2", "node3"):
        live.frame(node, "pong", {})
    assert connection_summary(live.monitor.state, live.now_ns).text == "Live"
    live.now_s += 30
    assert connection_summary(live.monitor.state, live.now_ns).text == "Stale"


def test_retry_ranks_like_backoff(live: FakeCluster) -> None:
    live.phase("node2", Phase.BACKOFF, Cause.REFUSED, attempt=1, retry_at_ns=live.now_ns + NS)
    live.phase("node3", Phase.BACKOFF, Cause.REFUSED, attempt=2, retry_at_ns=live.now_ns + NS)
    live.phase("node2", Phase.CONNECTING, attempt=1)
    worst = connection_summary(live.monitor.state, live.now_ns).worst
    assert worst is not None
    assert worst.name == "node2"


def test_cause_is_named_once() -> None:
    sentence = explain(Cause.REFUSED, "a:1: Connection refused").summary
    assert sentence == "Connection refused: nothing is listening on that port (a:1)."


def test_checkpoint_without_phase_is_not_connecting() -> None:
    fields = {"observer": "a", "epoch": 1, "received_ns": 1, "kind": "rest"}
    state = restore_foreign(pack_checkpoint({"now_ns": 1, "observers": {"a": {"source": "etcd", "seen": fields}}}))
    assert connection_summary(state, 1).text == "Connection unknown"


def test_early_error_warns_even_if_status_is_off(fake: FakeCluster) -> None:
    fake.phase("node1", Phase.LIVE)
    fake.sent_subscribe("node1", frozenset({Topic.LATENCY}))
    fake.frame("node1", "error", {"error": "disk full"})
    assert (
        warning_text(fake.monitor.state, fake.now_ns, TimeStyle.UTC)
        == "node1 reported an error at 22:13:20: disk full."
    )


def test_amber_only_if_all_gateways_fail_or_are_silent(fake: FakeCluster) -> None:
    fake.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    fake.phase("node2", Phase.LIVE)
    assert display_level(fake.monitor.state, fake.monitor.state.health) is Health.UNKNOWN
    fake.status("node2")
    fake.wait(60)
    assert display_level(fake.monitor.state, fake.monitor.state.health) is Health.DEGRADED
