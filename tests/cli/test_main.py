"""Tests for argument parsing, usage errors and help output."""

import errno
import io
import os
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import UTC
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from helios_desktop.cli import main
from helios_desktop.cli.commands import export
from helios_desktop.cli.commands.check import CheckCommandOptions
from helios_desktop.cli.commands.export import ExportOptions
from helios_desktop.cli.commands.fetch import FetchOptions
from helios_desktop.cli.commands.incidents import IncidentsOptions
from helios_desktop.cli.commands.info import InfoOptions
from helios_desktop.cli.commands.record import RecordOptions
from helios_desktop.cli.commands.tail import TailOptions
from helios_desktop.cli.commands.trim import TrimOptions
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.source_options import ResolvedSource
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.export.formats import Format
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.recordings.time_parser import BeforeEnd, TimeOfDay
from helios_protocol.message_types import PERIODIC_TYPES
from helios_protocol.timestamps import NS

pytestmark = pytest.mark.usefixtures("same_process")

Passed = Callable[[str, str], list[Any]]
PART = "--since -30m --until 10:30 a.helios"
BOUNDS = TimeRange(BeforeEnd(1800 * NS), TimeOfDay(10, 30))
A, B = Path("a.helios"), Path("b")


@pytest.fixture
def invoke(monkeypatch: pytest.MonkeyPatch) -> Passed:
    """Return a function that runs a command line and captures its live source and a stubbed function's arguments."""
    calls: list[Any] = []

    @asynccontextmanager
    async def open_cluster(source: ResolvedSource, **options: bool) -> AsyncIterator[object]:
        calls.extend([source, options])
        yield SimpleNamespace(make_monitor=lambda _appender: None)

    async def body(*arguments: object, **_streams: object) -> int:
        calls.extend(arguments)
        return 7

    def run(line: str, function: str) -> list[Any]:
        calls.clear()
        module = import_module(f"helios_desktop.cli.commands.{line.split(maxsplit=1)[0]}")
        monkeypatch.setattr(export, "open_cluster", open_cluster)
        for name in ("open_cluster", "open_cluster_config"):
            monkeypatch.setattr(module, name, open_cluster, raising=False)
        monkeypatch.setattr(module, function, body)
        assert main.main(line.split()) == 7
        return calls

    return run


@pytest.mark.parametrize(
    ("line", "function", "value"),
    [
        ("tail --demo --json --periodic --for 2.5", "tail", TailOptions(as_json=True, for_s=2.5)),
        ("tail --demo --raw --for 1h30m", "tail", TailOptions(is_raw=True, for_s=5400)),
        ("tail --demo --type a,b,", "tail", TailOptions(events=EventFilter(types=frozenset("ab")))),
        ("tail --demo --node a,b --periodic", "tail", TailOptions(events=EventFilter(nodes=frozenset("ab")))),
        ("tail --demo", "tail", TailOptions(events=EventFilter(hidden_types=PERIODIC_TYPES))),
        (
            "tail --demo --severity warning",
            "tail",
            TailOptions(events=EventFilter(severities=frozenset({Severity.WARNING, Severity.CRITICAL}))),
        ),
        ("tail --demo --notify", "tail", {"notifies": True}),
        (f"tail {PART} --periodic", "tail_recording", TailOptions(bounds=BOUNDS)),
        (f"incidents {PART} --json", "incidents_of_recording", IncidentsOptions(as_json=True, bounds=BOUNDS)),
        ("incidents --demo", "print_incidents", IncidentsOptions()),
        ("incidents gw:1 --follow", "print_incidents", IncidentsOptions()),
        ("incidents gw:1 --for 5", "print_incidents", IncidentsOptions(for_s=5)),
        ("export gw:1 --for 60 --out b --utc", "export", ExportOptions(B, 60.0, None, UTC)),
        (f"export {PART} --format csv --out b", "export", Format.CSV),
        (f"export {PART} --out b.CSV", "export", Format.CSV),
        (f"export {PART} --out b.jsonl", "export", Format.EVENTS),
        (f"export {PART} --format jsonl --out b.log", "export", Format.EVENTS),
        (f"report {PART} --out b", "report", ExportOptions(B, bounds=BOUNDS)),
        ("record --demo --out b --for 5 --force", "record", RecordOptions(B, 5.0, overwrites=True)),
        ("record --demo --out b --notify", "record", {"notifies": True}),
        ("fetch gw:1 --out b --since 30m --until 10:30 --utc", "fetch", FetchOptions(B, BOUNDS, UTC)),
        ("check prod-eu --watch 2.5 --json", "check_all", CheckCommandOptions(2.5, as_json=True)),
        ("check --demo --compare-data", "check_all", CheckCommandOptions(6.0, compares_data=True)),
        ("info a --json --check", "info", InfoOptions(as_json=True, checks_integrity=True)),
        (f"trim {PART} --out b", "trim", TrimOptions(A, B, BOUNDS)),
        ("trim a.helios --last 1h --out b", "trim", TrimOptions(A, B, TimeRange(BeforeEnd(3600 * NS)))),
    ],
)
def test_options_reach_the_command(line: str, function: str, value: object, invoke: Passed) -> None:
    assert value in invoke(line, function)


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("incidents gw:1", ExitCode.FAILURE, "use --follow"),
        ("incidents gw:1 --since 1h", ExitCode.FAILURE, "use --follow"),
        ("incidents gw:1 --since 1h --follow", ExitCode.USAGE, "--follow watches a live cluster"),
        ("incidents a.helios --follow", ExitCode.USAGE, "--follow watches a live cluster"),
    ],
)
def test_incidents_explains_follow(line: str, code: int, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(line.split()) == code
    assert message in capsys.readouterr().err


def test_authentication_options(invoke: Passed) -> None:
    files = "--password-file p --token-file t --cacert a --cert c --key k"
    source, *_rest = invoke(f"tail https://h --user ops {files} --tls-server-name gw --allow-plain-text", "tail")
    assert source.cluster == SourceOptions(
        False, "https://h", "ops", Path("p"), Path("t"), Path("a"), Path("c"), Path("k"), "gw", True
    )


def test_password_and_token_are_removed_from_the_environment(invoke: Passed, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HELIOS_PASSWORD", "p1")
    monkeypatch.setenv("HELIOS_TOKEN", "t1")
    source, *_rest = invoke("tail localhost:8080 --user ada", "tail")
    assert not {"HELIOS_PASSWORD", "HELIOS_TOKEN"} & os.environ.keys()
    assert source.environment == {"HELIOS_PASSWORD": "p1", "HELIOS_TOKEN": "t1"}
    assert "p1" not in repr(source)


@pytest.mark.parametrize(
    "line",
    [
        "tail",
        "export --demo",
        "export --demo --for 3",
        "export localhost:1 --out x",
        "export --demo --for 3 --out x --format xml",
        "tail --demo localhost:8080",
        "tail a --connect b",
        "tail --demo --json --raw",
        "tail --demo --for",
        "tail --demo --for 0",
        "tail --demo --for -1",
        "tail --demo --for nan",
        "tail --demo --for inf",
        "tail --demo --for soon",
        "tail --demo --type ,",
        "tail --demo --node ,",
        "tail --demo --severity fatal",
        "tail --demo --nodes 0",
        "tail --demo --nodes 10",
        "tail --demo --nodes x",
        "tail --demo --speed 51",
        "tail localhost:8080 --random-faults",
        "tail localhost:8080 --seed 4",
        "tail --demo --user ops",
        "--size 100x100",
        "--demo --screenshot a.png --size big",
        "--demo --screenshot a.png --size 99999x99999",
        "--screenshot a.png",
        "--theme pink",
        "tail --connect=",
        "tail a.helios --for 3",
        "tail a.helios --user ops",
        "tail a.helios --seed 3",
        "tail --demo --until 10:30",
        "tail a.helios --since soon",
        "export a.helios --out x --for 3",
        "export gw:1 --for 3 --until -3m --out x",
        "report gw:1 --out x",
        "report a.helios",
        "record --demo",
        "record --out x",
        "record a.helios --out x",
        "check a.helios",
        "info",
        "trim a.helios --out b",
        "trim a.helios --last 3 --since 10:30 --out b",
        "trim a.helios --last 3x --out b",
        "trim a.helios --last 3",
        "tail a.helios --notify",
        "tail --demo --speed nan",
        "check",
        "check gw:1 --watch 0",
        "check gw:1 --for 3",
        "fetch --demo --out x",
        "tail helios://gw:8443",
        "check helios://ada:hunter2@gw:8443",
        "--user ada helios://gw:8443",
        "--screenshot a.png helios://gw:8443",
        "trim a.helios --since 1m --out --utc",
        "tail a.helios --type --json",
        "--demo --screenshot --random-faults",
    ],
)
def test_usage_errors(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(line.split()) == 2
    error, hint = capsys.readouterr().err.splitlines()
    name = " ".join(["helios-desktop", *{line.split(maxsplit=1)[0]} & main.COMMANDS.keys()])
    assert error.startswith(f"{name}: error: ")
    assert "hunter2" not in error
    assert f"{name} --help" in hint


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("tial prod-eu", "“tial” is not a command. Did you mean `tail`?"),
        ("--log-level debug tail --demo --for 1", "the command `tail`, put it first"),
        ("prod-eu staging", "(staging)\n"),
        ("prod --password x", "cannot be passed as an argument"),
        ("trim a.helios --since 1m --out -", "“-” is not a file. To write to the terminal or a pipe, use `tail`."),
        ("tail --demo --for 5x", "“5x”"),
        ("tail nowhere", "No saved cluster named “nowhere”"),
    ],
)
def test_usage_error_with_hint(line: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(line.split()) == 2
    assert message in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--password", "--token"])
@pytest.mark.parametrize("form", ["{option} hunter2", "{option}=hunter2", "{option} -hunter2", "{option}"])
@pytest.mark.parametrize("command", ["", "tail ", "export --for 1 --out x "])
def test_secret_as_argument_is_refused_and_not_repeated(
    command: str, form: str, option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main.main(f"{command}localhost:8080 {form.format(option=option)}".split()) == 2
    error = capsys.readouterr().err
    assert "cannot be passed as an argument" in error
    assert "hunter2" not in error


@pytest.mark.parametrize(
    ("line", "message"), [("--version", "helios-desktop "), ("--help", "Exit codes"), ("tail -h", "--raw")]
)
def test_version_and_help_exit_with_success(line: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(line.split()) == 0
    text = capsys.readouterr().out
    assert message in text
    assert "--or-terminal" not in text
    assert "--password " not in text


@pytest.mark.parametrize("line", ["--help", "tail --help", "--version"])
def test_help_on_a_full_disk_is_an_error(
    line: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    class Full(io.StringIO):
        def flush(self) -> None:
            raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", Full())
        assert main.main(line.split()) == 1
    assert "Cannot write the output: No space left on device." in capsys.readouterr().err


@pytest.mark.parametrize("is_saved", [False, True])
def test_saved_cluster_is_not_a_typo(
    is_saved: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("helios_desktop.cli.commands.window.has_display", lambda: False)
    monkeypatch.setattr("helios_desktop.core.config.saved_clusters.config_path", lambda name, _folder: tmp_path / name)
    if is_saved:
        SavedClusters().save(SavedCluster(id="a", name="prod", addresses=("ftp://invalid",)))

    for arguments in (["prod"], ["prod", "--no-such-option"]):
        assert main.main(arguments) != 0
        assert ("`record`" in capsys.readouterr().err) is not is_saved
