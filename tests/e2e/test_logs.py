"""Logs of a real etcd as the source of a command."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.support.etcd.log_format import LEADER, written
from tests.support.etcd.real_logs import real_lines
from tests.support.reports import read_page, section

pytestmark = pytest.mark.slow

Shell = Any  # the class is in conftest, which cannot be imported


@pytest.fixture
def logs(shell: Shell, tmp_path: Path) -> list[str]:
    """Give the logs of three members that were stopped in turn. Temporary files go to the folder `scratch`."""
    (tmp_path / "scratch").mkdir()
    shell.environment["TMPDIR"] = str(tmp_path / "scratch")
    paths = [tmp_path / f"cp{number}.log" for number in (1, 2, 3)]
    for path, (_name, lines) in zip(paths, sorted(real_lines("stops").items()), strict=True):
        path.write_bytes(b"".join(lines))
    return list(map(str, paths))


def test_incidents_of_logs_name_each_stop_and_leave_no_file(shell: Shell, logs: list[str], tmp_path: Path) -> None:
    done = shell.run("incidents", "--json", *logs)
    incident, warning = map(json.loads, done.stdout.splitlines())  # no two stops are 30 s apart
    assert warning["type"] == "log_warning"
    assert warning["node_id"] == "cp2"
    assert warning["count"] == 2
    assert done.returncode == 0
    stops = [fault for fault in incident["faults"] if fault["cause"] == "stopped"]
    assert stops[0]["node_id"] == "cp2"
    assert stops[0]["since"][:21] == "2026-12-25T18:32:25.1"
    assert {stop["node_id"] for stop in stops} == {"cp1", "cp2", "cp3"}
    assert " for 12 to " in incident["summary"]
    assert done.stderr.count("log lines from 3 files") == 1
    assert not list((tmp_path / "scratch").iterdir())


def test_stops_in_turn_have_their_own_times_causes_and_outages(shell: Shell, logs: list[str]) -> None:
    assert [line.split(" ", 3)[3] for line in shell.run("incidents", *logs).stdout.splitlines()] == [
        "cp2 was down for 10 s (killed or crashed); there was no leader for 1.2 to 1.6 s",
        "  then cp1 was stopped for 10 s",
        "  then there was no leader for 12 to 13 s: cp2 and cp3 were down for up to 24 s",
    ]


def test_hostile_warning_is_saved_and_shown_as_text(shell: Shell, tmp_path: Path) -> None:
    log, saved, report = (tmp_path / name for name in ("n1.log", "n1.helios", "n1.html"))
    log.write_text(f"{written(LEADER)}\n" + written("odd <script>\x1b[2J", 9, "warn", {"error": "its cause"}) + "\n")
    shell.run("trim", str(log), "--out", str(saved))
    message = shell.run("incidents", str(saved)).stderr
    assert "warnings, but no incidents" in message
    assert "n1 warn: odd <script> [2J: its cause (once, " in message
    shell.run("report", str(saved), "--out", str(report))
    assert "odd &lt;script&gt; [2J: its cause" in report.read_text()


def test_info_names_the_logs_and_not_the_temporary_file(shell: Shell, logs: list[str], tmp_path: Path) -> None:
    shown = shell.run("info", *logs).stdout
    assert shown.splitlines()[0].split(maxsplit=1) == ["logs", ", ".join(logs)]
    assert str(tmp_path / "scratch") not in shown


def test_saved_recording_has_the_same_incidents(shell: Shell, logs: list[str], tmp_path: Path) -> None:
    saved = str(tmp_path / "night.helios")
    assert shell.run("trim", str(tmp_path / "cp*.log"), "--out", saved).returncode == 0
    assert shell.run("incidents", saved).stdout == shell.run("incidents", *logs).stdout
    assert "cannot be mixed with logs" in shell.run("incidents", saved, *logs).stderr


def test_report_quotes_log_lines_with_file_and_number(shell: Shell, logs: list[str], tmp_path: Path) -> None:
    assert shell.run("report", *logs, "--out", str(tmp_path / "a.html")).returncode == 0
    page = read_page((tmp_path / "a.html").read_text(encoding="utf-8"))
    evidence = page.all("ol", class_="evidence")[0].all("li")[0]
    name, number = evidence.one("cite").text.split(":")
    line = json.loads((tmp_path / name).read_text(encoding="utf-8").splitlines()[int(number) - 1])
    assert evidence.one("code").text.startswith(line["msg"])
    quotes = [element.text for element in page.one("ol", class_="events").all("pre")]
    assert any("became leader at term" in quote for quote in quotes)
    assert not any("conclusion" in quote for quote in quotes)
    cited = {tuple(element.text.split()) for element in page.one("ol", class_="events").all("p")}
    assert len(cited) == len({words[-1] for words in cited})  # a line has one time
    assert "3 files" in section(page, "About the logs").text
    assert not page.all("div", class_="graph")
    assert str(tmp_path) not in page.text


def test_log_is_not_replaced_by_the_new_file(shell: Shell, logs: list[str]) -> None:
    assert "is one of the logs" in shell.run("export", *logs, "--out", logs[0]).stderr


def test_export_of_logs_leaves_nothing_out(shell: Shell, logs: list[str], tmp_path: Path) -> None:
    errors = shell.run("export", *logs, "--out", str(tmp_path / "events.csv")).stderr
    assert " rows in " in errors
    assert "left out" not in errors


def test_standard_input_is_read(logs: list[str], tmp_path: Path) -> None:
    with Path(logs[0]).open("rb") as log:
        command = [sys.executable, "-m", "helios_desktop", "incidents", "-"]
        done = subprocess.run(command, stdin=log, capture_output=True, text=True, env={"HOME": str(tmp_path)})
    assert done.returncode == 0, done.stderr
    assert "cp1 was stopped" in done.stdout


@pytest.mark.parametrize(
    ("name", "words"),
    [("notes.txt", "notes.txt is not an etcd log."), ("none*.log", "No file matches "), ("cp4.log", " not found.")],
)
def test_what_is_no_log_gets_a_sentence(shell: Shell, tmp_path: Path, name: str, words: str) -> None:
    (tmp_path / "notes.txt").write_text("Call the network team.\n", encoding="utf-8")
    done = shell.run("incidents", str(tmp_path / name))
    assert done.returncode == 1
    assert done.stdout == ""
    assert words in done.stderr
