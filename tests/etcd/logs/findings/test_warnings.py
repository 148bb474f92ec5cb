"""The warnings that no incident explains are listed, with exact counts."""

from itertools import product

import pytest

from helios_desktop.core.sources.log_warnings import read_warnings
from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.parse import tally
from tests.support.etcd.log_format import LEADER, after_start_s, parsed, written
from tests.support.etcd.real_logs import histories_of, real_lines, whole_history


def listed(*lines: str) -> list[tuple[str, int, float]]:
    """Return the message, the count and the worst seconds of each row."""
    (history,) = read_history([parsed(written(LEADER), *lines)])
    return [(row.message, row.count, row.worst_ns / 1e9) for row in history.warnings]


def sync(at_s: float, took: str = "1.5s") -> str:
    """Return a line about a slow sync."""
    return written("slow fdatasync", at_s, "warn", {"took": took})


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('{"level":"warn","ts":"2026-01-01T00:0#:00Z","msg":"odd","took":"#s","error":"port #"}', "odd: port 3"),
        ('2026-01-01T00:0#:00Z\twarn\tmvcc/a.go:1\todd\t{"took": "#s"}', "odd"),
        ("2026-01-01 00:0#:00.000000 W | mvcc: job ab#f took #s", "job ab3f took 3s"),
        ("2026-01-01 00:0#:00.000000 W | wal: sync duration of #s, expected less than 1s", "slow fdatasync"),
    ],
)
def test_lines_that_differ_in_numbers_are_one_row(line: str, message: str) -> None:
    assert listed(*(line.replace("#", digit) for digit in "123")) == [(message, 3, 3)]


@pytest.mark.parametrize("case", ["crash-loop", "one-way-cut-3.4", "disk-hangs-all", "replace-member"])
def test_routine_warnings_and_effects_of_faults_are_not_listed(case: str) -> None:
    assert whole_history(case).warnings == ()


def test_fault_explains_only_its_own_effects_in_its_time() -> None:
    lines = sync(100), sync(102), written("odd", 103, "warn"), sync(104), sync(500, "1.2s")
    assert listed(*lines) == [("slow fdatasync", 1, 1.2), ("odd", 1, 0)]


def test_flood_of_different_errors_loses_no_count_and_no_slow_sync(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tally, "MAX_BURSTS", 500)
    lines = [written("".join(word), at_s, "error") for at_s, word in enumerate(product("ghijklmnop", repeat=3))]
    lines.insert(600, sync(600))
    assert len(parsed(*lines).warnings) <= 500
    rows = listed(*lines)
    assert ("slow fdatasync", 1, 1.5) in rows
    assert len(rows) == 100
    assert sum(count for _message, count, _worst in rows) == 1001


def test_copy_of_a_file_is_not_counted_twice() -> None:
    files = real_lines("kube-apiserver-restarts")
    (history,) = histories_of({**files, **{f"{name}.1": lines for name, lines in files.items()}})
    assert [row.count for row in history.warnings] == [253, 3]


def test_stopped_member_has_its_last_error() -> None:
    lines = written(LEADER), written("odd", 90, "error"), written("gave up", 99, "fatal", {"error": "its cause"})
    (history,) = read_history([parsed(*lines)])
    assert history.faults[0].text.endswith("Its last error was: “gave up: its cause”.")
    row = history.warnings[0]
    assert row.message == "last error before it stopped: gave up: its cause"
    assert after_start_s(row.last_ns) == 99


def test_missing_quorum_names_the_peers_that_refuse_connections() -> None:
    lines = [written("a1 became pre-candidate at term 1", at_s) for at_s in range(20)]
    refused: dict[str, object] = {"remote-peer-id": "b2", "error": "connect: connection refused"}
    (history,) = read_history([parsed(*lines, written("prober detected unhealthy status", 20, "warn", refused))])
    assert "b2 refused connections" in [fault.detail for fault in history.faults]


def test_stored_time_that_cannot_be_shown_is_ignored() -> None:
    stored = '[{"member":"","level":"","message":"","count":1,"first_ns":1,"last_ns":%d,"worst_ns":0}]'
    assert [len(read_warnings({"warnings": stored % at_ns})) for at_ns in (1, 10**30)] == [1, 0]


@pytest.mark.parametrize("logged", [[], [written("odd", 1, "panic")]])
def test_panic_is_listed_once_as_the_last_error(logged: list[str]) -> None:
    lines = written("starting an etcd server", 1), *logged, "panic: odd"
    assert listed(*lines) == [("last error before it stopped: odd", 1, 0)]


def test_panic_about_a_peer_is_the_last_error_of_the_stop() -> None:
    (history,) = read_history([parsed(written(LEADER), written("odd", 9, "panic", {"peer-id": "b2"}), "panic: odd")])
    assert history.faults[0].text.endswith("Its last error was: “odd”.")


def test_fatal_line_with_the_stack_trace_of_another_program_is_not_listed() -> None:
    assert listed(written("odd", 9, "fatal", {"stacktrace": "main.main\n\t/shop/main.go:1"})) == []


def test_oom_kill_is_listed() -> None:
    text = "Out of memory: Killed process 1 (etcd)"
    assert listed(text) == [(text, 1, 0)]
