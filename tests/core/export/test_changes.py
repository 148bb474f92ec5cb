"""The texts of `changes`: one row per change, and sentences for unchanged and unknown fields."""

from helios_desktop.core.cluster.diff import FactKind, difference
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.changes import ChangeRow, aspect_name, change_rows, closing_sentences
from tests.core.cluster.reporting import viewed
from tests.core.cluster.scene import NS, STOPPED, Scene, latency, peer, three_live

GAP = "\N{NO-BREAK SPACE}"


def rows_of(before: ClusterState, after: ClusterState) -> dict[tuple[str, str], ChangeRow]:
    return {(row.what, row.subject): row for row in change_rows(difference(before, after))}


def test_commit_and_applied_index_are_one_row_with_difference_and_rate() -> None:
    scene = three_live()
    before = viewed(scene)
    scene.wait(10)
    scene.beat(commit=2_100)
    rows = rows_of(before, viewed(scene))
    row = rows["Commit and applied index", "node2"]
    assert (row.before, row.after, row.how) == ("100", f"2{GAP}100", f"+2{GAP}000, 200{GAP}/s")
    assert len(rows) == 3


def test_equal_metrics_of_several_nodes_are_one_row() -> None:
    scene = three_live()
    metrics = {"requests": {"type": "counter", "help": "", "value": 10}}
    for node in ("node1", "node2", "node3"):
        scene.frame(node, "custom_metrics", metrics)
    before = viewed(scene)
    for node, value in (("node1", 12), ("node2", 12), ("node3", 9.5)):
        scene.frame(node, "custom_metrics", {"requests": {"type": "gauge", "help": "", "value": value}})
    rows = rows_of(before, viewed(scene))
    assert rows["requests", "node1 and node2"].how == "+2"
    assert rows["requests", "node3"].how == "\N{MINUS SIGN}0.5"


def test_latency_has_percentiles_and_their_ratio() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2", p50=1.0)))
    before = viewed(scene)
    scene.wait(5)
    scene.frame("node1", "latency", latency(peer("node2", p50=2.5)))
    row = rows_of(before, viewed(scene))["Latency p50 / max", "node2"]
    assert (row.before, row.after) == (f"1{GAP}ms / 1{GAP}ms", f"2.5{GAP}ms / 2.5{GAP}ms")
    assert row.how == "×2.5 / ×2.5"


def test_unchanged_and_unknown_fields_are_listed() -> None:
    scene = three_live()
    before = viewed(scene)
    scene.frame("node3", "error", STOPPED)
    unchanged, unknown = closing_sentences(difference(before, viewed(scene)))
    assert unchanged.startswith("Unchanged: ")
    assert "leader" in unchanged
    assert "members" in unchanged
    assert unknown == "Unknown after: lag, commit index and applied index of node3."


def test_no_changes() -> None:
    state = three_live().state
    assert closing_sentences(difference(state, state))[0] == "No changes found."


def test_time_before_the_first_status_has_no_data() -> None:
    sentences = closing_sentences(difference(ClusterState(now_ns=NS), three_live().state))
    assert "Before: no data from any server." in sentences


def test_leader_row_has_leader_changes_in_between() -> None:
    scene: Scene = three_live()
    scene.wait(1)
    scene.beat_with_contacts()
    before = viewed(scene)
    for leader, term in (("node2", 2), ("node1", 3)):
        for seconds in (2, 0):
            for node in ("node1", "node2", "node3"):
                scene.status(node, "Candidate", term, leader="")
            scene.wait(seconds)
        scene.beat(leader, term)
    row = rows_of(before, viewed(scene))["Leader", ""]
    assert (row.before, row.after) == ("node1", "node1")
    assert row.how == "2 changes, no leader for up to 4.0\xa0s (longest of 2 interruptions)"  # the other took 2 s


def test_each_field_has_a_name() -> None:
    assert len({aspect_name(aspect) for aspect in FactKind}) == len(FactKind)
