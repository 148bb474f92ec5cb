"""Related events of an event."""

from msgspec.structs import replace

from helios_desktop.core.cluster.history.event_log import MAX_RELATED, EventLog, Relation, related_events, relation
from helios_desktop.core.model.event import Event
from tests.core.cluster.scene import STOPPED, Scene, three_live


def election() -> Scene:
    """Play a cluster: node1 is stopped, node3 is elected, node1 comes back."""
    scene = three_live()
    scene.wait(20)
    scene.beat()
    scene.wait(2)
    scene.frame("node1", "error", STOPPED)
    scene.frame("node1", "error", STOPPED)
    scene.frame("node3", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    scene.wait(1)
    scene.beat("node3", 2, but=("node1",))
    scene.wait(3)
    scene.beat("node3", 2)
    return scene


def only(scene: Scene, event_type: str) -> Event:
    return [event for event in scene.events if event.type == event_type][-1]


def test_events_are_related_only_by_their_evidence() -> None:
    scene = election()
    lost, elected = only(scene, "leader_lost"), only(scene, "leader_change")
    stopped = only(scene, "node_unreachable")
    assert relation(lost, elected) is Relation.END
    assert relation(elected, lost) is Relation.BEGINNING
    assert relation(next(event for event in scene.events if event.type == "error"), stopped) is Relation.TOGETHER
    assert relation(stopped, only(scene, "node_reachable")) is Relation.END
    assert relation(stopped, elected) is Relation.AROUND
    inferred = next(
        event for event in scene.events if event.type == "state_change" and event.node == "node3" and event.is_derived
    )
    candidacy = next(event for event in scene.events if event.type == "state_change")
    assert relation(inferred, candidacy) is Relation.BASIS
    assert relation(candidacy, inferred) is Relation.CONSEQUENCE


def test_related_events_are_sorted_and_distinct() -> None:
    scene = election()
    log = EventLog(start=100)
    log.extend(scene.events)
    number = 100 + scene.events.index(only(scene, "leader_lost"))
    found = related_events(log, number)
    assert 0 < len(found) <= MAX_RELATED
    assert [one.event.at_ns for one in found] == sorted(one.event.at_ns for one in found)
    assert number not in [one.number for one in found]
    assert all(log[one.number] is one.event for one in found)
    types = [one.event.type for one in found]
    assert types.count("error") == 1
    assert {"leader_change", "node_unreachable"} <= set(types)
    assert not {"status", "connection"} & set(types)


def test_related_events_are_found_among_many_others() -> None:
    scene = election()
    lost = scene.events.index(only(scene, "leader_lost"))
    others = [
        replace(only(scene, "node_reachable"), node=f"node{number}", observer=f"{number}") for number in range(30)
    ]
    log = EventLog()
    log.extend([*scene.events[: lost + 1], *others, *scene.events[lost + 1 :]])
    types = [one.event.type for one in related_events(log, lost)]
    assert len(types) == MAX_RELATED
    assert {"leader_change", "node_unreachable"} <= set(types)
