"""The panels around the graphs: what they say of a cluster, how old it is, and what a click asks for."""

from helios_desktop.cli.watch import EventCounters
from helios_desktop.core.cluster.diff import Fact, FactKey, FactKind, known
from helios_desktop.core.cluster.state import STALE_AFTER_S, Role
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.qt.wording.leaders import leader_words
from tests.qt.scene import Story

# Leader


def test_the_leader_sentence_claims_no_more_than_was_seen(live: Story) -> None:
    for _beat in range(2):
        live.now_s += 6
        for node in ("node1", "node2", "node3"):
            live.status(node)
    assert leader_words(live.monitor.state, live.now_ns)[1] == "Leader node1 · term 4 · 12\xa0s or more"
    live.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 5})
    for node in ("node1", "node2", "node3"):
        live.status(node, leader="node2", term=5)
    live.now_s += 3
    assert leader_words(live.monitor.state, live.now_ns)[:2] == ("★", "Leader node2 · term 5 · 3\xa0s")


def test_headline_names_the_leaders_term_not_that_of_an_isolated_candidate(live: Story) -> None:
    live.frame("node3", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 900})
    state = live.monitor.state
    assert leader_words(state, live.now_ns)[1].startswith("Leader node1 · term 4 ")
    assert known(state).get(FactKey(FactKind.TERM)) == Fact(4, live.now_ns)
    assert "node1 is leader in term 4" in EventCounters(live.monitor).summary()


def test_who_led_before_all_connections_ended_does_not_look_live(live: Story) -> None:
    for node in ("node1", "node2", "node3"):
        live.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED, attempt=1)
    assert leader_words(live.monitor.state, live.now_ns)[:2] == ("◌", "node1 was leader at last report")


def test_no_leader_of_a_picture_that_stands_for_the_past_has_no_age_that_grows(live: Story) -> None:
    live.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    live.now_s += 1
    for node, others in (("node2", ["node1", "node3"]), ("node3", ["node1", "node2"])):
        live.frame(node, "status", {"node_id": node, "state": "Candidate", "term": 5, "leader": "", "peers": others})
    assert leader_words(live.monitor.state, live.now_ns)[1] == "No leader for 0\xa0s"
    live.now_s += STALE_AFTER_S + 1
    assert leader_words(live.monitor.state, live.now_ns) == ("◌", "No leader at last report", Role.UNKNOWN)


def test_observers_that_the_clock_alone_knows_to_be_stale_name_no_leader(live: Story) -> None:
    live.now_s += STALE_AFTER_S + 1
    # Something else moved the picture; the fold looks at the age of a status at its next tick.
    live.frame("node1", "pong", {})
    assert leader_words(live.monitor.state, live.now_ns)[1] == "node1 was leader at last report"


# Subscriptions
