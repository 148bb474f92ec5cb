"""Messages of a Go gateway in another order, repeated or lost cause no false leader and no duplicate event."""

import json
from collections import Counter
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.model.event import Event, LeaderChange
from helios_desktop.core.model.observation import Kind, Observation
from tests.support.reducer_driver import ReducerDriver, captured

pytestmark = pytest.mark.slow

CAPTURES = Path(__file__).parents[2] / "fixtures" / "captures"
NAMES = sorted(path.stem for path in CAPTURES.glob("*.jsonl"))
PUSHED = frozenset({"state_change", "peer_change", "custom_metrics", "snapshot"})


def leadership_claims(observations: list[Observation]) -> set[tuple[str, int]]:
    """Return each node that claimed leadership, with the term, from a status or from a push with a term."""
    found: set[tuple[str, int]] = set()
    nodes: dict[str, str] = {}
    messages = [(seen.observer, json.loads(seen.text)) for seen in observations if seen.kind is Kind.FRAME]
    for observer, message in messages:
        node = (message.get("data") or {}).get("node")
        if isinstance(node, dict):
            nodes[observer] = node["id"]
            if node["state"] == "Leader":
                found.add((node["id"], node["term"]))
    for observer, message in messages:
        data = message.get("data") or {}
        if message["type"] == "state_change" and data["new_state"] == "Leader" and observer in nodes:
            found.add((nodes[observer], data["term"]))
    return found


@st.composite
def disorders(draw: st.DrawFn) -> tuple[str, list[Observation]]:
    """Return a capture whose messages were dropped, repeated and moved."""
    name = draw(st.sampled_from(NAMES))
    original = captured(CAPTURES / f"{name}.jsonl")
    at = [number for number, seen in enumerate(original) if seen.kind is Kind.FRAME]
    if not at:
        return name, original
    kept = draw(st.lists(st.sampled_from(at), max_size=2 * len(at)))
    shuffled = list(original)
    for place, number in zip(at, kept, strict=False):
        # Each message stays on its own connection.
        shuffled[place] = replace(original[number], received_ns=original[place].received_ns)
    gone = set(at[len(kept) :]) if draw(st.booleans()) else set()
    return name, [seen for number, seen in enumerate(shuffled) if number not in gone]


@pytest.mark.fuzz
@given(disorders())
def test_disorder_and_loss_cause_no_false_leader_or_duplicate_event(
    reported: tuple[str, list[Observation]],
) -> None:
    _name, observations = reported
    driver = ReducerDriver()
    for observation in observations:
        driver.see(observation)
    true = leadership_claims(observations)
    for event in driver.events:
        if isinstance(event.body, LeaderChange):
            assert (event.body.new_leader, event.body.term) in true
    assert all((led.leader, led.term) in true for led in driver.state.leaderships)
    _assert_no_duplicates(driver.events)


def _assert_no_duplicates(events: list[Event]) -> None:
    pushed = Counter(
        (event.observer, event.observation.text) for event in events if event.type in PUSHED and not event.is_derived
    )
    assert not [text for text, count in pushed.items() if count > 1]
    changes = Counter(
        (event.type, event.node, repr(event.body)) for event in events if event.type in {"leader_change", "term_change"}
    )
    assert not [change for change, count in changes.items() if count > 1]


@given(st.permutations(range(6)))
def test_election_reports_can_arrive_in_any_order(order: list[int]) -> None:
    driver = ReducerDriver("gw1", "gw2", "gw3")
    tellings = (
        ("gw1", "Leader", 1, "node1"),
        ("gw2", "Follower", 1, "node2"),
        ("gw3", "Follower", 1, "node3"),
        ("gw1", "Follower", 2, "node1"),
        ("gw2", "Leader", 2, "node2"),
        ("gw3", "Follower", 2, "node3"),
    )
    for number in order:
        observer, state, term, node = tellings[number]
        driver.wait(1)
        driver.real_status(observer, state, term, node=node)
        assert driver.state.health.leader in {None, "node1", "node2"}
    led = [(span.leader, span.term) for span in driver.state.leaderships]
    assert len(led) == len(set(led))
    assert all(leader == ("node1" if term == 1 else "node2") for leader, term in led)
    assert driver.state.term == 2
