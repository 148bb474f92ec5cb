"""Who wrote which lines, however the files are cut and named."""

import json
from collections.abc import Mapping, Sequence

from helios_desktop.etcd.logs.history import LogHistory
from tests.support.etcd.real_logs import histories_of, real_lines, whole_history


def _summary(history: LogHistory) -> object:
    steps = [(step.at_ns, step.member, step.role, step.term) for step in history.steps]
    return steps, [(fault.cause, fault.members, fault.since_ns) for fault in history.faults], history.outages


def _assert_same_summary(files: Mapping[str, Sequence[bytes]]) -> None:
    (history,) = histories_of(files)
    assert _summary(history) == _summary(whole_history("stops"))


def test_rotated_files_that_overlap_are_one_log() -> None:
    files: dict[str, Sequence[bytes]] = {}
    for name, lines in real_lines("stops").items():
        half = len(lines) // 2
        files |= {name: lines[half - 20 :], f"{name}.1": lines[: half + 20], f"copy/{name}": lines}
    _assert_same_summary(files)


def test_logs_one_after_the_other_are_told_apart() -> None:
    _assert_same_summary({"standard input": [line for lines in real_lines("stops").values() for line in lines]})


def test_of_logs_that_are_sorted_into_each_other_only_lines_with_an_id_count() -> None:
    lines = sorted(
        (line for own in real_lines("stops").values() for line in own), key=lambda item: json.loads(item)["ts"]
    )
    (history,) = histories_of({"all.log": lines})
    assert [member.name for member in history.members] == ["cp1", "cp2", "cp3"]
    assert [fault.members for fault in history.faults if fault.cause == "stopped"] == [
        ("cp2",),
        ("cp1",),
        ("cp2",),
        ("cp3",),
    ]
    assert "mixes the lines of several members" in history.remarks[0]


def test_one_log_names_the_other_members() -> None:
    (history,) = histories_of({"etcd.log": real_lines("stops")["cp1.log"]})
    assert [(member.name, bool(member.covered)) for member in history.members] == [
        ("cp1", True),
        ("cp2", False),
        ("cp3", False),
    ]


def test_without_a_start_the_file_names_the_member_and_ids_name_the_others() -> None:
    (history,) = histories_of({"logs/east.log.2": real_lines("leader-cut-from-one")["n2.log"][120:]})
    assert [member.name for member in history.members] == ["6bb8b4366d462ced", "82b09d3b4b0ca290", "east"]


def test_a_replacement_continues_the_member_with_its_name() -> None:
    history = whole_history("replace-member")
    assert [(member.name, member.member_id[:4]) for member in history.members][1] == ("n2", "3707")
    assert [fault.detail for fault in history.faults] == ["n2 removed, n2 added"]


def test_members_with_the_same_name_get_their_ids() -> None:
    files = {name: [line.replace(b"cp2", b"cp1") for line in lines] for name, lines in real_lines("stops").items()}
    (history,) = histories_of(files)
    assert [member.name for member in history.members] == ["cp1-3dfa37", "cp1-86b514", "cp3"]


def test_two_clusters_with_the_same_member_ids_stay_apart() -> None:
    files = dict(real_lines("stops"))
    files["other/cp1.log"] = [line.replace(b"be131b200afdca46", b"abc") for line in files["cp1.log"]]
    first, second = histories_of(files)
    assert _summary(first) == _summary(whole_history("stops"))
    assert second.cluster_id == "abc"
