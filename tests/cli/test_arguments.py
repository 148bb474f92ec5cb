"""Parsing of the command line."""

from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.cli.arguments import parse
from helios_desktop.cli.options import (
    ChangesOptions,
    Command,
    CopyOptions,
    ExportOptions,
    InfoOptions,
    RecordOptions,
    TailOptions,
    TimeRange,
)
from helios_desktop.core.export.events_file import Format
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.recordings.time_arguments import BeforeEnd, TimeOfDay
from helios_gateway.demo_cluster import DemoOptions

NS = 1_000_000_000


def test_no_arguments_open_the_window_without_source() -> None:
    options = parse([])
    assert options.command is Command.WINDOW
    assert not options.source.is_given
    assert options.demo == DemoOptions(nodes=3, seed=None, speed=1.0, is_calm=False)


@pytest.mark.parametrize(
    ("arguments", "is_demo", "name"),
    [
        (["--demo"], True, ""),
        (["localhost:8080"], False, "localhost:8080"),
        (["Production"], False, "Production"),
        (["--connect", "tail"], False, "tail"),
        (["--connect=-odd"], False, "-odd"),
    ],
)
def test_source_is_demo_or_name(arguments: list[str], is_demo: bool, name: str) -> None:
    for command in ([], ["tail"], ["export", "--for", "1", "--out", "f"]):
        source = parse([*command, *arguments]).source
        assert (source.is_demo, source.name, source.is_given) == (is_demo, name, True)


def test_link_opens_the_window() -> None:
    options = parse(["helios://gw:8443"])
    assert (options.command, options.window.link, options.source.is_given) == (
        Command.WINDOW,
        "helios://gw:8443",
        False,
    )


@pytest.mark.parametrize(
    "arguments",
    [
        ["tail", "helios://gw:8443"],
        ["check", "helios://ada:s3cret@gw:8443"],
        ["--user", "ada", "helios://gw:8443"],
        ["--screenshot", "a.png", "helios://gw:8443"],
    ],
)
def test_link_with_command_or_other_options_is_refused(
    arguments: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        parse(arguments)
    assert ended.value.code == 2
    assert "s3cret" not in capsys.readouterr().err


def test_file_url_is_a_recording() -> None:
    assert parse(["file:///home/ada/a%20night.helios"]).recording == Path("/home/ada/a night.helios")


def test_tail_options() -> None:
    options = parse(["tail", "--demo", "--json", "--for", "2.5", "--type", "state_change, leader_change,"])
    assert options.command is Command.TAIL
    events = EventFilter(types=frozenset({"state_change", "leader_change"}))
    assert options.tail == TailOptions(as_json=True, events=events, for_s=2.5)
    assert parse(["tail", "--demo", "--node", "node1,node2"]).tail.events.nodes == frozenset({"node1", "node2"})


def test_tail_severity_includes_higher_ones() -> None:
    events = parse(["tail", "--demo", "--severity", "warning"]).tail.events
    assert events.severities == frozenset({Severity.WARNING, Severity.CRITICAL})


def test_tail_changes_only_hides_periodic_messages() -> None:
    events = parse(["tail", "--demo", "--changes-only"]).tail.events
    assert not events.admits_type("status")
    assert events.admits_type("state_change")


def test_options_of_version_0_1_are_still_accepted() -> None:
    copy = parse(["trim", "a", "--rescue", "--replace", "--out", "b"]).copy
    assert copy == CopyOptions((Path("a"),), Path("b"), is_recovery=True, overwrites=True)


def test_export_options() -> None:
    options = parse(["export", "gw:1", "--for", "60", "--format", "csv", "--out", "x/y.csv", "--utc"])
    assert options.command is Command.EXPORT
    assert options.export == ExportOptions(Path("x/y.csv"), Format.CSV, 60.0, None, UTC)


@pytest.mark.parametrize("command", ["", "tail", "export --out f", "report --out f"])
def test_helios_suffix_or_existing_file_is_a_recording(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("prod").write_text("any file")
    Path("localhost").mkdir()
    for name in ("absent.helios", "prod"):
        options = parse([*command.split(), name])
        assert options.recording == Path(name)
        assert not options.source.is_given
        assert options.replay == (None if command else Path(name))
    how_long = [] if command in ("", "tail") else ["--for", "1"]
    for arguments in (["localhost"], ["--connect", "prod"], ["http://prod.helios"], ["prod:8080"], ["n" * 5000]):
        options = parse([*command.split(), *how_long, *arguments])
        assert options.recording is None
        assert options.source.name == arguments[-1]


def test_replay_accepts_any_file_name() -> None:
    options = parse(["replay", "x.db", "--theme", "dark"])
    assert (options.command, options.replay, options.window.theme) == (Command.WINDOW, Path("x.db"), "dark")


def test_time_range_options() -> None:
    line = ["--since", "-30m", "--until", "10:30", "a.helios"]
    bounds = TimeRange(BeforeEnd(1800 * NS), TimeOfDay(10, 30))
    assert parse(["tail", *line]).tail.bounds == bounds
    export = parse(["export", *line, "--format", "frames", "--out", "f"]).export
    assert export == ExportOptions(Path("f"), Format.FRAMES, bounds=bounds)
    assert parse(["report", *line, "--out", "f"]).export == ExportOptions(Path("f"), None, bounds=bounds)
    trim = parse(["trim", *line, "--out", "b.helios", "--anonymise"])
    assert trim.copy == CopyOptions((Path("a.helios"),), Path("b.helios"), bounds, is_anonymised=True)
    last = parse(["trim", "a", "--last", "1h30m", "--out", "b", "--force"]).copy
    assert last == CopyOptions((Path("a"),), Path("b"), TimeRange(since=BeforeEnd(5400 * NS)), overwrites=True)


def test_record_merge_info_and_changes_options() -> None:
    record = parse(["record", "--demo", "--out", "a.helios", "--for", "5", "--force", "--anonymise"]).record
    assert record == RecordOptions(Path("a.helios"), 5.0, overwrites=True, is_anonymised=True)
    merge = parse(["merge", "a", "b", "--out", "c", "--one-cluster"]).copy
    assert merge == CopyOptions((Path("a"), Path("b")), Path("c"), is_one_cluster=True)
    info = parse(["info", "a", "--json", "--check"])
    assert (info.recording, info.info) == (Path("a"), InfoOptions(as_json=True, checks_integrity=True))
    changes = parse(["changes", "a", "--since", "-10m", "--json", "--utc"])
    bounds = TimeRange(since=BeforeEnd(600 * NS))
    assert (changes.recording, changes.changes) == (Path("a"), ChangesOptions(as_json=True, zone=UTC, bounds=bounds))


def test_authentication_options() -> None:
    line = "tail https://h --user ops --password-file p --token-file t --ca-file c --allow-plain-text"
    source = parse([*line.split(), "--tls-server-name", "gw"]).source
    assert (source.username, source.password_file, source.token_file) == ("ops", Path("p"), Path("t"))
    assert (source.ca_file, source.tls_server_name, source.allows_plain_text) == (Path("c"), "gw", True)


def test_demo_options() -> None:
    options = parse(["tail", "--demo", "--nodes", "5", "--seed", "7", "--speed", "10", "--no-faults"])
    assert options.demo == DemoOptions(5, 7, 10.0, True)


def test_screenshot_options() -> None:
    window = parse(["--demo", "--screenshot", "a.png", "--after", "3", "--size", "1600x900", "--theme", "dark"]).window
    assert (window.screenshot, window.after_s) == (Path("a.png"), 3.0)
    assert (window.width, window.height, window.theme) == (1600, 900, "dark")


@pytest.mark.parametrize(
    "line",
    [
        "tail",
        "export --demo",
        "export --demo --for 3",
        "export --demo --out x",
        "export --demo --for 3 --out x --format xml",
        "tail --demo localhost:8080",
        "tail a --connect b",
        "tail --demo --json --raw",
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
        "tail localhost:8080 --no-faults",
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
        "tail --demo --since 10:30",
        "tail a.helios --since soon",
        "export a.helios --out x --for 3",
        "export gw:1 --for 3 --since -3m --out x",
        "report gw:1 --out x",
        "report a.helios",
        "record --demo",
        "record --out x",
        "record a.helios --out x",
        "check a.helios",
        "replay",
        "info",
        "trim a.helios --out b",
        "trim a.helios --last 3 --since 10:30 --out b",
        "trim a.helios --last 3x --out b",
        "trim a.helios --last 3",
        "trim a.helios --recover --last 3 --out b",
        "merge --out x",
        "merge a b",
        "changes a",
        "changes --since -3m",
    ],
)
def test_usage_errors(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        parse(line.split())
    assert caught.value.code == 2
    error, hint = capsys.readouterr().err.splitlines()
    assert "error: " in error
    assert "--help" in hint


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("tial prod-eu", "unrecognized arguments: prod-eu (did you mean the command “tail”?)"),
        ("prod-eu staging", "unrecognized arguments: staging\n"),
        ("export a.helios --out -", "“-” is not a file. To write to the terminal or a pipe, use “tail”."),
        ("tail --demo --for 5x", "“5x”"),
    ],
)
def test_usage_error_with_hint(line: str, words: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        parse(line.split())
    assert words in capsys.readouterr().err


@pytest.mark.parametrize(("text", "for_s"), [("0.5", 0.5), ("90", 90.0), ("5m", 300.0), ("1h30m", 5400.0)])
def test_for_accepts_seconds_and_units(text: str, for_s: float) -> None:
    assert parse(["tail", "--demo", "--for", text]).tail.for_s == for_s


@pytest.mark.parametrize("option", ["--password", "--token"])
@pytest.mark.parametrize("form", ["{option} hunter2", "{option}=hunter2"])
@pytest.mark.parametrize("command", ["", "tail ", "export --for 1 --out x "])
def test_secret_as_argument_is_refused_and_not_repeated(
    command: str, form: str, option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as caught:
        parse(f"{command}localhost:8080 {form.format(option=option)}".split())
    error = capsys.readouterr().err
    assert caught.value.code == 2
    assert "never an argument" in error
    assert "hunter2" not in error


def test_version_and_help_exit_with_success(capsys: pytest.CaptureFixture[str]) -> None:
    for arguments, words in ((["--version"], "helios-desktop "), (["--help"], "exit codes"), (["tail", "-h"], "--raw")):
        with pytest.raises(SystemExit) as caught:
            parse(arguments)
        assert caught.value.code == 0
        assert words in capsys.readouterr().out


def test_internal_options_are_not_in_the_help(capsys: pytest.CaptureFixture[str]) -> None:
    assert parse(["--demo", "--or-terminal"]).window.falls_back_to_terminal
    with pytest.raises(SystemExit):
        parse(["--help"])
    text = capsys.readouterr().out
    assert "--or-terminal" not in text
    assert "--password " not in text
