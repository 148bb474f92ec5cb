"""A fault or an outage counts as visible only if a watched server could show it."""

import json
from pathlib import Path

import pytest

from helios_desktop.core.model.timestamps import NS
from tests.tools.sequences import case
from tests.tools.sequences.go import iso, make_truth


@pytest.mark.parametrize(
    ("gateways", "faults", "outage"),
    [(["n1"], [True, False], False), (["n2"], [False, True], True), (["n3"], [False, True], True)],
)
def test_truth_comes_from_the_logs_and_the_watched_gateways(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, gateways: list[str], faults: list[bool], *, outage: bool
) -> None:
    def log(term: int, since: int, until: int) -> str:
        stamps = [iso(at).replace("-", "/").replace("T", " ").removesuffix("Z") for at in range(since, until + 1)]
        commits = (f"{stamp} [INFO] raft: Advanced commit index" for stamp in stamps)
        return "\n".join([f"{stamps[0]} [INFO] raft: Entering leader state [term {term}]", *commits])

    files = {"n1.log": log(1, 1000, 1060), "n2.log": log(2, 1075, 1120), "n3.log": "", "run.helios": ""}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    frozen = {"kind": "freeze", "nodes": ["n3"], "start": 1020, "end": 1040}
    killed = {"kind": "kill", "nodes": ["n1"], "start": 1060, "end": None}
    (tmp_path / "truth.json").write_text(json.dumps(make_truth(tmp_path, [frozen, killed], gateways, 1000, 1120)))
    monkeypatch.setattr(case, "read_observations", lambda _path: [])
    recording = case.read_case(tmp_path)
    assert recording.zero_ns == 1000 * NS
    assert recording.truth.lines()[1:3] == ["kill of n1 (60 to 120 s)", "outage of 15.0 s (60 to 75 s)"]
    assert [fault.is_visible for fault in recording.truth.faults] == faults
    assert [true.is_visible for true in recording.truth.outages] == [outage]
