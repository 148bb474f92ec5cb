"""When the commit index is stalled, and when a cluster is merely idle."""

import pytest

from helios_desktop.core.model.event import (
    CommitProgress,
)
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import NS, STOPPED, THREE, Scene, three_live, types


def test_stalled_commit_index_is_reported_until_it_moves() -> None:
    scene = three_live()
    for commit in (110, 120, 130, 140):
        scene.wait(5)
        scene.beat(commit=commit)
    moved_ns = scene.now_ns
    for _ in range(2):
        scene.wait(5)
        assert types(scene.beat(commit=140)) == []
    scene.wait(5)
    events = scene.beat(commit=140)
    assert types(events) == ["commit_stalled"]
    assert events[1].body == CommitProgress(140, 15 * NS)
    assert (events[1].node, events[1].after_ns) == ("", scene.now_ns - 5 * NS)
    assert scene.state.is_commit_stalled
    scene.wait(5)
    assert types(scene.beat(commit=140)) == []
    scene.wait(5)
    events = scene.beat(commit=141)
    assert types(events) == ["commit_resumed"]
    assert events[1].body == CommitProgress(141, 25 * NS)
    assert (scene.state.commit_moved_ns, scene.state.is_commit_stalled) == (moved_ns + 25 * NS, False)


@pytest.mark.parametrize(("apart", "stalls"), [((5, 5), False), ((5, 5, 5), True), ((10, 5), False)])
def test_commit_streak_needs_three_statuses_in_a_row(apart: tuple[int, ...], stalls: bool) -> None:
    scene = three_live()
    for move, seconds in enumerate(apart, 1):
        scene.wait(seconds)
        scene.beat(commit=100 + move)
    for _beat in range(4):
        scene.wait(5)
        scene.beat(commit=100 + len(apart))
    assert scene.state.is_commit_stalled is stalls


def test_idle_cluster_is_not_stalled() -> None:
    scene = three_live()
    for _ in range(10):
        scene.wait(5)
        scene.beat()
    assert "commit_stalled" not in types(scene.events)


def test_commit_resumed_after_an_election_keeps_the_stall_duration() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    for commit in (100, 110, 120, 130, 130, 130, 130):
        scene.wait(5)
        scene.status("node1", "Leader", commit=commit)
    assert scene.state.is_commit_stalled
    scene.wait(5)
    scene.status("node1", "Follower", term=2, commit=0, leader=None)
    events = scene.status("node2", "Leader", term=2, commit=140, leader="node2")
    (resumed,) = [event for event in events if event.type == "commit_resumed"]
    assert (resumed.body, resumed.after_ns) == (CommitProgress(140, 20 * NS), None)


def test_regressed_commit_index_does_not_end_a_stall() -> None:
    scene = Scene()
    scene.live("node1")
    for commit in (100, 110, 120, 130, 130, 130, 130):
        scene.wait(5)
        scene.status("node1", "Leader", commit=commit)
    assert scene.state.is_commit_stalled
    scene.wait(5)
    assert "commit_resumed" not in types(scene.status("node1", "Leader", commit=120))
    assert (scene.state.commit_index, scene.state.is_commit_stalled) == (120, True)
    scene.wait(5)
    (resumed,) = [event for event in scene.status("node1", "Leader", commit=121) if event.type == "commit_resumed"]
    assert resumed.body == CommitProgress(121, 25 * NS)


def test_pending_entries_of_a_follower_are_no_stall() -> None:
    scene = Scene()
    scene.live("node2")
    indices = {"last_log": 867, "last_log_term": 1, "commit_index": 41, "applied_index": 41}
    for _beat in range(6):
        scene.real_status("node2", indices=indices)
        scene.wait(5)
    assert "commit_stalled" not in types(scene.events)


def test_follower_does_not_end_a_commit_stall() -> None:
    scene = Scene()
    scene.live(*THREE)
    indices = {"last_log": 150, "last_log_term": 3, "commit_index": 100, "applied_index": 100}
    for _beat in range(5):
        scene.real_status("node1", "Leader", 3, indices=indices)
        scene.real_status("node2", term=3)
        scene.wait(5)
    assert scene.state.is_commit_stalled
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.real_status("node2", term=3)
    assert "commit_resumed" not in types(scene.events)


def test_lagging_follower_does_not_stall_the_commit_index() -> None:
    scene = Scene()
    scene.live("gateway")
    for commit in (700, 800, 900, 1_000):
        scene.status("gateway", "Follower", 9, commit, leader="node2", node="node1")
        scene.wait(5)
    scene.frame("gateway", "error", STOPPED)
    for commit in range(10, 100, 10):
        scene.status("gateway", "Follower", 10, commit, leader="node2", node="node1")
        scene.wait(5)
    assert not scene.state.is_commit_stalled


def test_new_pending_entry_is_no_stall_until_the_next_status() -> None:
    scene = Scene()
    scene.live("node1")
    for last_log in (100, 100, 100, 100, 101):
        indices = {"last_log": last_log, "last_log_term": 3, "commit_index": 100, "applied_index": 100}
        scene.real_status("node1", "Leader", 3, indices=indices)
        scene.wait(5)
    assert "commit_stalled" not in types(scene.events)
    assert types(scene.real_status("node1", "Leader", 3, indices=indices)) == ["commit_stalled"]
