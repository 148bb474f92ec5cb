"""Nodes keep their colours across membership changes and monitoring runs."""

import json

import pytest

from helios_desktop.core.cluster.checkpoint import MAX_STATE_BYTES, restore, store
from helios_desktop.core.diagnosis.health.role_spans import MAX_REMOVED
from helios_desktop.core.model.compression import compress, decompress
from helios_desktop.core.model.member_colours import MemberColour, member_colours
from helios_desktop.core.projection.checkpoint_recovery import restore_foreign
from tests.support.reducer_driver import ReducerDriver


def report_peers(driver: ReducerDriver, *peers: str) -> dict[str, MemberColour]:
    """Report the leader's peers and return the members' colours."""
    status = {"node_id": "node2", "state": "Leader", "leader": "node2", "term": 5, "commit_index": 9, "last_applied": 9}
    driver.frame("a", "status", status | {"peers": list(peers)})
    driver.wait(1)
    colours = member_colours(driver.state.all_colour_slots)
    return {node: colours[node] for node in ("node2", *peers)}


def test_colours_survive_changes_and_restarts() -> None:
    driver = ReducerDriver("a")
    original = report_peers(driver, "node1", "node3")
    extended_slots = report_peers(driver, "node0", "node1", "node3")
    assert original.items() < extended_slots.items()
    assert restore_foreign(store(driver.state)).colour_slots == driver.state.colour_slots
    assert report_peers(driver, "node0", "node3").items() < extended_slots.items()

    driver.relaunch()  # this run reaches no node
    driver.relaunch("a")
    assert report_peers(driver, "node0", "node3").items() < extended_slots.items()
    assert report_peers(driver, "added", "node0", "node1", "node3").items() > extended_slots.items()


@pytest.mark.slow
def test_replacements_get_distinct_colours() -> None:
    driver = ReducerDriver("a")
    original = report_peers(driver, "node3")
    for number in range(2 * MAX_REMOVED):
        colours = report_peers(driver, "node3", f"added{number}")
        assert original.items() < colours.items()
        assert len({colour.dark for colour in colours.values()}) == 3
    assert len(driver.state.colour_slots) == 3 + MAX_REMOVED


def test_old_checkpoint_assigns_by_name() -> None:
    driver = ReducerDriver("a")
    report_peers(driver, "node3", "node1")
    fields = json.loads(decompress(store(driver.state), MAX_STATE_BYTES))
    del fields["colour_slots"]
    state = restore(compress(json.dumps(fields).encode(), 1))
    assert state.all_colour_slots == {"node1": 0, "node2": 1, "node3": 2}
