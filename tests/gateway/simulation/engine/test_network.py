"""Simulated message delivery and event queue ordering."""

import random

import pytest

from helios_gateway.simulation.engine.network import EventQueue, Network, NetworkProfile

PERFECT = NetworkProfile(delay_s=0.001, jitter_s=0.0)


def network(profile: NetworkProfile = PERFECT) -> Network:
    return Network(profile, random.Random(3))


def loss_rate(network: Network, sender: str = "a", receiver: str = "b") -> float:
    """Return the fraction of messages that are dropped."""
    return sum(not network.arrivals(sender, receiver, 0.0) for _ in range(4_000)) / 4_000


def test_loss_rates_of_profile_links_and_nodes_combine() -> None:
    faulty = network(NetworkProfile(jitter_s=0.0, loss=0.2))
    assert loss_rate(faulty) == pytest.approx(0.2, abs=0.03)
    faulty.set_loss(Network.ALL_NODES, 0.5)
    assert loss_rate(faulty) == pytest.approx(0.6, abs=0.03)
    faulty.set_loss("a", 0.5)
    assert loss_rate(faulty) == pytest.approx(0.8, abs=0.03)
    assert loss_rate(faulty, "b", "a") == pytest.approx(0.8, abs=0.03)
    assert loss_rate(faulty, "b", "c") == pytest.approx(0.6, abs=0.03)
    faulty.heal(None)
    assert loss_rate(faulty) == pytest.approx(0.2, abs=0.03)


def test_delays_of_links_and_nodes_add_up() -> None:
    slow = network()
    for node, delay_s in ((Network.ALL_NODES, 0.1), ("a", 0.02), ("b", 0.003)):
        slow.set_delay(node, delay_s)
    for sender, receiver, at_s in (("a", "b", 5.124), ("c", "d", 5.101)):
        (arrival_s,) = slow.arrivals(sender, receiver, 5.0)
        assert arrival_s == pytest.approx(at_s)


def test_duplicated_messages_arrive_slightly_later() -> None:
    doubling = network(NetworkProfile(delay_s=0.001, jitter_s=0.5, duplication=0.25))
    twice = [times for _ in range(4_000) if len(times := doubling.arrivals("a", "b", 1.0)) == 2]
    assert len(twice) / 4_000 == pytest.approx(0.25, abs=0.03)
    assert all(1.001 <= first < second < first + 0.5 for first, second in twice)


@pytest.mark.slow
def test_one_way_partition_drops_only_sent_messages() -> None:
    cut = network()
    links = ("ab", "ac", "ba", "ca", "bc")
    cut.partition(frozenset("a"), frozenset("bc"), one_way=True)
    assert [loss_rate(cut, link[0], link[1]) for link in links] == [1, 1, 0, 0, 0]
    cut.partition(frozenset("a"), frozenset("b"), one_way=False)
    assert [loss_rate(cut, link[0], link[1]) for link in links] == [1, 1, 1, 0, 0]


def test_healing_a_node_leaves_the_faults_of_other_nodes() -> None:
    faulty = network()
    faulty.set_delay("a", 0.0)
    faulty.set_loss("a", 0.0)
    assert faulty.is_healthy
    for node in ("a", "b"):
        faulty.set_delay(node, 1.0)
        faulty.set_loss(node, 1.0)
    faulty.partition(frozenset("a"), frozenset("c"), one_way=False)
    faulty.partition(frozenset("b"), frozenset("d"), one_way=False)
    faulty.heal(frozenset("a"))
    assert faulty.arrivals("a", "c", 0.0) == (0.001,)
    assert loss_rate(faulty, "b", "c") == 1.0
    assert loss_rate(faulty, "d", "b") == 1.0
    faulty.heal(frozenset("b"))
    assert faulty.is_healthy


@pytest.mark.parametrize("has_callback", [False, True])
def test_event_queue_runs_actions_in_order(has_callback: bool) -> None:
    event_queue = EventQueue()
    calls: list[tuple[float, str]] = []
    callback_s: list[float] = []

    def run(name: str) -> None:
        calls.append((event_queue.now, name))

    def after_each() -> None:
        callback_s.append(event_queue.now)

    for at_s, name in ((2.0, "late"), (1.0, "first"), (1.0, "second"), (1.0, "third"), (2.5, "never")):
        event_queue.schedule(at_s, run, name)
    event_queue.run_until(2.0, after_each if has_callback else None)
    assert calls == [(1.0, "first"), (1.0, "second"), (1.0, "third"), (2.0, "late")]
    assert callback_s == ([1.0, 1.0, 1.0, 2.0] if has_callback else [])
    event_queue.run_until(2.25, None)
    assert event_queue.now == 2.25
