"""The top bar, the banner and empty graphs explain why data is missing."""

import json
from functools import partial

import pytest

from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.graphs.definitions import COMMIT_RATE, LATENCY, standard_graphs
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.qt.wording.connection_text import connection_summary
from helios_desktop.qt.wording.placeholders import graph_placeholder
from helios_protocol.endpoints import RestCall
from helios_protocol.timestamps import NS
from tests.support.captured_cluster import GATEWAYS, RAFT_OFF, FakeGoCluster, pong, replay
from tests.support.fakes import FakeCluster
from tests.support.reducer_driver import START_S

ONE = GATEWAYS["node-1"]
GRAPHS = {graph.key: graph for graph in standard_graphs()}
latency_placeholder, commit_placeholder = (partial(graph_placeholder, GRAPHS[key]) for key in (LATENCY, COMMIT_RATE))


@pytest.fixture
def silent() -> FakeCluster:
    """Return one gateway that answers pings and sends no status."""
    cluster = FakeGoCluster("node-1")
    cluster.open()
    answer_pings(cluster.fake, 13)
    return cluster.fake


@pytest.fixture
def polled_cluster() -> FakeGoCluster:
    """Return a cluster whose leader's gateway is unreachable by WebSocket and has been polled over REST for a while."""
    cluster = FakeGoCluster("node-3")
    cluster.polled = frozenset({"node-3"})
    fake = cluster.fake
    fake.phase(GATEWAYS["node-3"], Phase.CONNECTING)
    fake.phase(GATEWAYS["node-3"], Phase.POLLING, Cause.SOCKET_BLOCKED, detail="HTTP 426: Upgrade Required")
    cluster.run(12)
    return cluster


def answer_pings(fake: FakeCluster, seconds: int) -> None:
    for _second in range(seconds):
        fake.wait(1)
        pong(fake, ONE)


def words(fake: FakeCluster) -> tuple[Health, str]:
    stands = connection_summary(fake.monitor.state, fake.now_ns)
    return stands.level, stands.text


# In the top bar


def test_disabled_raft_is_shown_as_soon_as_rest_reports_it(silent: FakeCluster) -> None:
    silent.rest(ONE, RestCall.STATUS, RAFT_OFF, status=503)
    assert words(silent) == (Health.DEGRADED, "Connected, Raft not enabled")


def test_pongs_without_a_status_are_no_status(silent: FakeCluster) -> None:
    assert words(silent) == (Health.DEGRADED, "Connected, no status")


def test_status_over_rest_is_live_and_labelled(silent: FakeCluster) -> None:
    cluster = FakeGoCluster("node-1")
    silent.rest(ONE, RestCall.STATUS, _text_of(cluster))
    assert words(silent) == (Health.DEGRADED, "Live, status over REST")


def test_connection_without_pongs_is_stale(silent: FakeCluster) -> None:
    silent.now_s += STALE_AFTER_NS / NS + 1
    assert words(silent) == (Health.DEGRADED, "Stale")


def test_polling_shows_the_age_of_its_last_answer(polled_cluster: FakeGoCluster) -> None:
    fake = polled_cluster.fake
    assert words(fake) == (Health.DEGRADED, "Polling over REST, 2\xa0s ago")
    fake.now_s += 20
    assert words(fake) == (Health.DEGRADED, "Polling over REST, stale: 22\xa0s ago")


def test_each_connection_phase_is_explained() -> None:
    cluster = FakeGoCluster("node-1")
    fake = cluster.fake
    texts = []
    for phase in (Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE):
        fake.phase(ONE, phase)
        texts.append((words(fake)[1], commit_placeholder(fake.monitor.state, fake.now_ns)))
    cluster.status("node-1")
    assert texts == [
        ("Authenticating", "No data yet: connecting."),
        ("Connecting", "No data yet: connecting."),
        ("Connected, waiting for first message", f"Connected to {ONE}, waiting for its first message."),
        (
            "Connected, waiting for first status",
            f"Connected to {ONE}. Waiting for the first status (one every 5\xa0s).",
        ),
    ]
    assert words(fake) == (Health.HEALTHY, "Live")


def test_only_live_connections_count_as_live() -> None:
    cluster = FakeGoCluster()
    cluster.open("node-1", "node-3")
    cluster.polled = frozenset({"node-2"})
    cluster.fake.phase(GATEWAYS["node-2"], Phase.POLLING, Cause.SOCKET_BLOCKED)
    cluster.run(6)
    stands = connection_summary(cluster.fake.monitor.state, cluster.fake.now_ns)
    assert stands.live_text == "2 of 3 live"
    assert stands.text.startswith("Polling over REST")


# In the panels


def test_empty_graphs_explain_that_raft_is_disabled(silent: FakeCluster) -> None:
    silent.rest(ONE, RestCall.STATUS, RAFT_OFF, status=503)
    state = silent.monitor.state
    now_ns = silent.now_ns
    why = f"Connected, but Raft is not enabled on {ONE}. Connect to another gateway."
    assert latency_placeholder(state, now_ns) == why
    assert commit_placeholder(state, now_ns) == why


def test_a_gateway_without_a_status_points_at_its_log(silent: FakeCluster) -> None:
    text = latency_placeholder(silent.monitor.state, silent.now_ns)
    assert text == f"Connected, but no status received from {ONE}. Check its log."


def test_single_follower_latency_placeholder() -> None:
    fake = FakeCluster(f"http://{ONE}", start_s=START_S)
    replay(fake, "steady_follower_60s_header.jsonl", ONE, 10.0)
    text = latency_placeholder(fake.monitor.state, fake.now_ns)
    assert "This is the gateway of node-1, a follower" in text
    assert text.endswith("Add the other nodes' gateways to this connection.")
    assert words(fake) == (Health.HEALTHY, "Live")


def test_lone_leader_latency_placeholder() -> None:
    cluster = FakeGoCluster("node-3")
    cluster.open()
    cluster.status("node-3")
    state = cluster.fake.monitor.state
    assert latency_placeholder(state, state.now_ns) == "No latency data yet: waiting for node-3's gateway."


def test_latency_placeholder_after_unreadable_messages() -> None:
    fake = FakeCluster()
    fake.go_live()

    fake.frame("node2", "latency", {"aggregate": {}})
    assert "waiting for node1" in latency_placeholder(fake.monitor.state, fake.now_ns)

    fake.frame("node1", "latency", {"aggregate": {}})
    fake.frame("node1", "uptime", {})
    assert "node1's gateway sends unreadable latency messages" in latency_placeholder(fake.monitor.state, fake.now_ns)

    fake.frame("node1", "latency", {"aggregated": {}})
    assert "waiting for node1" in latency_placeholder(fake.monitor.state, fake.now_ns)


def test_connecting_until_first_attempt_fails() -> None:
    fake = FakeGoCluster("node-1").fake
    fake.phase(ONE, Phase.CONNECTING)
    assert latency_placeholder(fake.monitor.state, fake.now_ns) == "No data yet: connecting."
    fake.phase(ONE, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    assert "not connected" in latency_placeholder(fake.monitor.state, fake.now_ns)


def _text_of(cluster: FakeGoCluster) -> str:
    return json.dumps(cluster.data("node-1"))
