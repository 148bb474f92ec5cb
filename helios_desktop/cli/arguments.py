"""Reads the command line of `helios-desktop` into `Options`.

After `parse` come the types of single arguments, then SOURCE, which most commands take, then one function per command.
"""

import argparse
import math
import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC
from pathlib import Path
from typing import Any, Final, NoReturn
from urllib.parse import unquote

from helios_desktop.cli.diagnostics import LOOK
from helios_desktop.cli.options import (
    BugReportOptions,
    ChangesOptions,
    CheckOptions,
    Command,
    CopyOptions,
    DoctorOptions,
    ExportOptions,
    FetchOptions,
    InfoOptions,
    Options,
    RecordOptions,
    TailOptions,
    TimeRange,
    WindowOptions,
    command_like,
)
from helios_desktop.cli.output import ExitCode
from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.export.events_file import Format
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import PERIODIC_TYPES, Severity
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.time_arguments import BeforeEnd, Instant, InstantError, parse_instant, parse_span
from helios_desktop.core.sources.address_parser import is_link
from helios_desktop.core.system.log_file import LEVELS
from helios_desktop.core.system.version import PROGRAM, print_version
from helios_gateway.demo_cluster import DemoOptions

_MAX_NODES: Final = 9
_MAX_SPEED: Final = 50.0
_MAX_SIDE: Final = 16_384
_SIZE: Final = re.compile(r"(\d{2,5})[x×](\d{2,5})", re.ASCII)
_FILE_URL: Final = "file://"
_TIME_OPTIONS: Final = ("--since", "--until")
_BEFORE_END: Final = re.compile(r"-\d.*", re.ASCII)


def parse(argv: Sequence[str]) -> Options:
    """Read the arguments, which do not include the name of the program.

    Raises SystemExit as argparse does: with 0 after `--help` and `--version`, and with 2 after a usage error. No
    message repeats a secret.
    """
    options = _parse_command(list(_with_joined_times(argv)))
    # Every command has this option, so it is read in one place.
    common = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    _add_log_level(common)
    found, _rest = common.parse_known_args(argv)
    return replace(options, log_level=found.log_level)


def _parse_command(arguments: list[str]) -> Options:
    parsers = {
        "tail": _tail,
        "incidents": _incidents,
        "export": _export,
        "report": _report,
        "record": _record,
        "fetch": _fetch,
        "check": _check,
        "replay": _replay,
        "info": _info,
        "trim": _trim,
        "merge": _merge,
        "changes": _changes,
        "doctor": _doctor,
    }
    parse_command = parsers.get(arguments[0]) if arguments else None
    return _window(arguments, is_replay=False) if parse_command is None else parse_command(arguments[1:])


def _with_joined_times(argv: Sequence[str]) -> Iterable[str]:
    """Yield the arguments with `--since -30m` as `--since=-30m`, because argparse takes `-30m` for an option."""
    arguments = iter(argv)
    for argument in arguments:
        value = next(arguments, None) if argument in _TIME_OPTIONS else None
        if value is None:
            yield argument
        elif _BEFORE_END.fullmatch(value):
            yield f"{argument}={value}"
        else:
            yield from (argument, value)


# Types of arguments


def _number(kind: Callable[[str], int | float], lowest: float, highest: float) -> Callable[[str], int | float]:
    def read(text: str) -> int | float:
        try:
            value = kind(text)
        except ValueError:
            value = math.nan
        if not lowest <= value <= highest:
            raise argparse.ArgumentTypeError(f"“{text}” is not a number from {lowest} to {highest}.")
        return value

    return read


def _names(metavar: str, example: str) -> Callable[[str], frozenset[str]]:
    def read(text: str) -> frozenset[str]:
        names = frozenset(name.strip() for name in text.split(",")) - {""}
        if not names:
            raise argparse.ArgumentTypeError(f"{metavar} is empty: enter at least one name, like {example}.")
        return names

    return read


def _new_file(text: str) -> Path:
    # A file is written under a temporary name first, which is not possible for standard output.
    if text == "-":
        raise argparse.ArgumentTypeError("“-” is not a file. To write to the terminal or a pipe, use “tail”.")
    return Path(text)


def _size(text: str) -> tuple[int, int]:
    match = _SIZE.fullmatch(text)
    sides = (0, 0) if match is None else (int(match[1]), int(match[2]))
    if not all(0 < side <= _MAX_SIDE for side in sides):
        raise argparse.ArgumentTypeError(f"“{text}” is not a size like 1280x800.")
    return sides


def _time(text: str) -> Instant:
    try:
        return parse_instant(text)
    except InstantError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _time_ago(text: str) -> Instant:
    with suppress(InstantError):
        return BeforeEnd(parse_span(text))
    return _time(text)


def _span_ns(text: str) -> int:
    try:
        return parse_span(text)
    except InstantError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _seconds(text: str) -> float:
    return _span_ns(text) / NS


class _Parser(argparse.ArgumentParser):
    """Prints the mistake, but not the usage of all options."""

    def error(self, message: str) -> NoReturn:
        """Exit with the code of a usage error."""
        sentence = f"{self.prog}: error: {message}"
        hint = f"Try “{self.prog} --help” for more information."
        self.exit(ExitCode.USAGE, f"{sentence}\n{hint}\n")


class _Version(argparse.Action):
    """Reads the version only when it is asked for, which argparse's own action does not."""

    def __init__(self, option_strings: Sequence[str], dest: str, help: str) -> None:  # noqa: A002 - argparse's name
        super().__init__(option_strings, dest, nargs=0, default=argparse.SUPPRESS, help=help)

    def __call__(self, parser: argparse.ArgumentParser, *_found: Any, **_named: Any) -> NoReturn:
        print_version()
        parser.exit()


class _RefusedSecret(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, *_found: Any, **_named: Any) -> NoReturn:
        parser.error(
            "a password or token is never an argument, because every user of this machine could read it: "
            "use HELIOS_PASSWORD or HELIOS_TOKEN, --password-file or --token-file, or the prompt."
        )


# SOURCE


@dataclass(frozen=True)
class _Source:
    """What SOURCE and its options stand for: a recording, a link, or a cluster, if any is given."""

    cluster: SourceOptions = field(default_factory=SourceOptions)
    demo: DemoOptions = field(default_factory=DemoOptions)
    recording: Path | None = None
    link: str = ""

    @property
    def is_given(self) -> bool:
        """Whether there is a recording or a cluster. A link does not count: the user decides what to do with it."""
        return self.recording is not None or self.cluster.is_given


def add_source(parser: argparse.ArgumentParser, *, takes_recording: bool = True) -> None:
    """Add SOURCE and its options."""
    source = parser.add_argument_group("source")
    cluster_help = "a URL like localhost:8080, several separated by commas, or the name of a saved cluster"
    recording_help = "; or a recording: a name that ends in .helios, or any existing file"
    source.add_argument(
        "source", metavar="SOURCE", nargs="?", help=cluster_help + (recording_help if takes_recording else "")
    )
    source.add_argument(
        "--connect", metavar="SOURCE", help="a cluster, even if its name is that of a file or a command"
    )
    source.add_argument("--demo", action="store_true", help="a simulated cluster")
    access = parser.add_argument_group(
        "authentication",
        "The password comes from HELIOS_PASSWORD, a file, the keyring or a prompt,\na token from HELIOS_TOKEN, a "
        "file or the keyring.",
    )
    access.add_argument("--user", metavar="NAME", default="", help="username")
    access.add_argument("--password-file", metavar="FILE", type=Path, help="file with the password in its first line")
    access.add_argument("--token-file", metavar="FILE", type=Path, help="file with the token in its first line")
    access.add_argument(
        "--ca-file", "--cacert", metavar="FILE", type=Path, help="trust the certificates in this file (PEM)"
    )
    access.add_argument("--cert", metavar="FILE", type=Path, help="client certificate (PEM)")
    access.add_argument("--key", metavar="FILE", type=Path, help="private key of the client certificate (PEM)")
    access.add_argument(
        "--tls-server-name",
        metavar="HOST",
        default="",
        help="host name in the gateway's certificate, if it differs from the address, as with an SSH tunnel",
    )
    access.add_argument(
        "--allow-plain-text", action="store_true", help="send the password or token unencrypted to another machine"
    )
    for secret in ("--password", "--token"):
        access.add_argument(secret, action=_RefusedSecret, nargs="?", help=argparse.SUPPRESS)
    demo = parser.add_argument_group("the demo cluster")
    demo.add_argument("--nodes", metavar="N", type=_number(int, 1, _MAX_NODES), help="number of nodes, 3 by default")
    demo.add_argument(
        "--seed", metavar="N", type=_number(int, 0, 2**63 - 1), help="random seed, for a reproducible run"
    )
    demo.add_argument(
        "--speed", metavar="X", type=_number(float, 1, _MAX_SPEED), help="simulated seconds per second, 1 by default"
    )
    demo.add_argument("--no-faults", action="store_true", help="do not inject random faults")


def _source(parser: argparse.ArgumentParser, found: argparse.Namespace) -> _Source:
    """Read what `add_source` added. Combinations that make no sense are usage errors."""
    if found.source is not None and found.connect is not None:
        parser.error("use either SOURCE or --connect, not both.")
    name = found.connect if found.connect is not None else found.source
    if name is not None and not name.strip():
        parser.error("SOURCE is empty: enter a URL or the name of a saved cluster.")
    if found.demo and name is not None:
        parser.error("use either --demo or another source, not both.")
    files = (found.password_file, found.token_file, found.ca_file, found.cert, found.key)
    has_access = bool(found.user or any(files) or found.tls_server_name)
    if found.demo and has_access:
        parser.error("--demo needs no authentication: leave out --user, the files and --tls-server-name.")
    if name is not None and is_link(name):
        if has_access or found.allow_plain_text:
            parser.error("a link opens a dialog that asks for the login: leave out all other options.")
        return _Source(link=name)
    recording = None if found.source is None else _recording(found.source.strip())
    if recording is not None and (has_access or found.allow_plain_text):
        sentence = (
            f"{recording} is a recording, which needs no authentication. For a cluster of that name, use --connect."
        )
        parser.error(sentence)
    demo = _demo(parser, found)
    if recording is not None:
        return _Source(recording=recording)
    cluster = SourceOptions(
        is_demo=found.demo,
        name=(name or "").strip(),
        username=found.user,
        password_file=found.password_file,
        token_file=found.token_file,
        ca_file=found.ca_file,
        cert_file=found.cert,
        key_file=found.key,
        tls_server_name=found.tls_server_name,
        allows_plain_text=found.allow_plain_text,
    )
    return _Source(cluster, demo)


def _required_source(parser: argparse.ArgumentParser, found: argparse.Namespace) -> _Source:
    source = _source(parser, found)
    if source.link:
        parser.error("a link works only with the window: enter the address of the gateway, like localhost:8080.")
    if not source.is_given:
        parser.error("no cluster given: use --demo, a URL like localhost:8080, or the name of a saved cluster.")
    return source


def _required_cluster(parser: argparse.ArgumentParser, found: argparse.Namespace) -> _Source:
    source = _required_source(parser, found)
    if source.recording is not None:
        sentence = (
            f"{source.recording} is a recording, but a cluster is needed. For a cluster of that name, use --connect."
        )
        parser.error(sentence)
    return source


def _recording(name: str) -> Path | None:
    """Return the recording that SOURCE names, or None if it names a cluster.

    A desktop passes the file that it opens as a `file://` URL.
    """
    if name.startswith(_FILE_URL):
        name = unquote(name.removeprefix(_FILE_URL))
    if "://" in name:
        return None
    path = Path(name)
    with suppress(OSError, ValueError):  # too long for a file name, or with a null character
        if path.suffix == RECORDING_SUFFIX or path.is_file():
            return path
    return None


def _demo(parser: argparse.ArgumentParser, found: argparse.Namespace) -> DemoOptions:
    given = (found.nodes, found.seed, found.speed)
    # Without any source the options are allowed: the window has a button that starts the demo.
    has_other_source = found.source is not None or found.connect is not None
    if has_other_source and (found.no_faults or any(value is not None for value in given)):
        parser.error("--nodes, --seed, --speed and --no-faults work only with --demo.")
    return DemoOptions(
        nodes=DemoOptions.nodes if found.nodes is None else found.nodes,
        seed=found.seed,
        speed=DemoOptions.speed if found.speed is None else found.speed,
        is_calm=found.no_faults,
    )


# Commands


def _window(arguments: list[str], *, is_replay: bool) -> Options:
    if is_replay:
        parser = _parser("replay", "Show a recording in the window.")
        parser.add_argument("recording", metavar="RECORDING", type=Path)
    else:
        parser = _parser("", "Watch a Helios Raft cluster.")
        add_source(parser)
    screenshot = parser.add_argument_group("screenshot")
    screenshot.add_argument(
        "--screenshot", metavar="FILE", type=Path, help="save a picture of the window in FILE (.png) and exit"
    )
    screenshot.add_argument(
        "--after", metavar="S", type=_seconds, help="wait S seconds before the screenshot, 5 by default"
    )
    screenshot.add_argument("--size", metavar="WxH", type=_size, help="size of the window, 1280x800 by default")
    parser.add_argument("--theme", choices=("dark", "light"), default="", help="colours of the window")
    parser.add_argument("--or-terminal", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--version", action=_Version, help="print the version and exit")
    found, rest = parser.parse_known_args(arguments)
    if rest:
        command = "" if is_replay else command_like(found.source or "")
        hint = f" (did you mean the command “{command}”?)" if command else ""
        parser.error(f"unrecognized arguments: {' '.join(rest)}" + hint)
    source = _Source(recording=found.recording) if is_replay else _source(parser, found)
    if found.screenshot is None and (found.after is not None or found.size is not None):
        parser.error("--after and --size work only with --screenshot FILE.")
    if found.screenshot is not None and not source.is_given:
        parser.error("--screenshot needs a source: use --demo, a URL or the name of a saved cluster.")
    width, height = found.size or (WindowOptions.width, WindowOptions.height)
    window = WindowOptions(
        screenshot=found.screenshot,
        after_s=WindowOptions.after_s if found.after is None else found.after,
        width=width,
        height=height,
        theme=found.theme,
        falls_back_to_terminal=found.or_terminal,
        link=source.link,
    )
    return Options(Command.WINDOW, source.cluster, source.recording, source.demo, window=window)


def _replay(arguments: list[str]) -> Options:
    return _window(arguments, is_replay=True)


def _tail(arguments: list[str]) -> Options:
    parser = _parser("tail", "Print the events of a cluster or a recording, one line per event.")
    add_source(parser)
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--json", action="store_true", help="one JSON object per line")
    output.add_argument("--raw", action="store_true", help="only the received messages, unchanged")
    _add_types(parser)
    parser.add_argument(
        "--node",
        metavar="NODES",
        type=_names("NODES", "node1"),
        help="only events about these nodes, separated by commas",
    )
    parser.add_argument(
        "--severity",
        choices=[severity.name.lower() for severity in Severity],
        help="only events of this severity and above",
    )
    parser.add_argument("--changes-only", action="store_true", help="no periodic messages, like status and latency")
    _add_for(parser, "exit after S seconds, or a time like 30m or 1h30m")
    _add_notify(parser)
    _add_time_range(parser)
    found = parser.parse_args(arguments)
    source = _required_source(parser, found)
    if found.notify and source.recording is not None:
        parser.error("--notify works only with a live cluster.")
    events = EventFilter(
        types=found.type,
        hidden_types=PERIODIC_TYPES if found.changes_only else frozenset(),
        severities=_severities_from(found.severity),
        nodes=found.node,
    )
    tail = TailOptions(found.json, found.raw, events, found.for_s, _time_range(parser, found, source))
    return Options(Command.TAIL, source.cluster, source.recording, source.demo, tail=tail, notifies=found.notify)


def _incidents(arguments: list[str]) -> Options:
    parser = _parser("incidents", "Print the incidents of a recording or a cluster, one line per incident.")
    add_source(parser)
    parser.add_argument("--json", action="store_true", help="one JSON object per line")
    _add_for(parser, "with a live cluster: exit after S seconds, or a time like 30m or 1h30m")
    _add_time_range(parser)
    found = parser.parse_args(arguments)
    source = _required_source(parser, found)
    options = TailOptions(found.json, for_s=found.for_s, bounds=_time_range(parser, found, source))
    return Options(Command.INCIDENTS, source.cluster, source.recording, source.demo, tail=options)


def _severities_from(lowest: str | None) -> frozenset[Severity] | None:
    return None if lowest is None else frozenset(each for each in Severity if each >= Severity[lowest.upper()])


def _export(arguments: list[str]) -> Options:
    parser = _parser("export", "Save the events of a recording or a cluster in a file.")
    parser.add_argument(
        "--format",
        choices=[kind.value for kind in Format],
        default=Format.EVENTS.value,
        help=(
            "events (JSON Lines, the default), csv, log (plain lines, as the Go client logs them), or "
            "frames (the received messages, unchanged)"
        ),
    )
    return _export_options(parser, arguments, Command.EXPORT)


def _report(arguments: list[str]) -> Options:
    parser = _parser("report", "Save an incident report of a recording or a cluster as HTML.")
    return _export_options(parser, arguments, Command.REPORT)


def _export_options(parser: argparse.ArgumentParser, arguments: list[str], command: Command) -> Options:
    add_source(parser)
    _add_for(parser, "with a live cluster: record for S seconds, or a time like 30m")
    parser.add_argument(
        "--out", metavar="FILE", type=_new_file, required=True, help="the new file; an existing one is replaced"
    )
    _add_utc(parser, "times in UTC instead of local time")
    _add_types(parser)
    _add_time_range(parser)
    found = parser.parse_args(arguments)
    source = _required_source(parser, found)
    bounds = _time_range(parser, found, source)
    if source.recording is None and found.for_s is None:
        parser.error("--for is required with a live cluster, for example --for 60.")
    file_format = Format(found.format) if command is Command.EXPORT else None
    export = ExportOptions(found.out, file_format, found.for_s, found.type, found.zone, bounds)
    return Options(command, source.cluster, source.recording, source.demo, export=export)


def _record(arguments: list[str]) -> Options:
    parser = _parser("record", "Record a cluster in a file, until Ctrl-C or SIGTERM.")
    add_source(parser, takes_recording=False)
    _add_for(parser, "stop after S seconds, or a time like 30m or 1h30m")
    _add_notify(parser)
    _add_new_recording(parser)
    _add_anonymise(parser)
    found = parser.parse_args(arguments)
    source = _required_cluster(parser, found)
    record = RecordOptions(found.out, found.for_s, found.force, found.anonymise)
    return Options(Command.RECORD, source.cluster, demo=source.demo, record=record, notifies=found.notify)


def _fetch(arguments: list[str]) -> Options:
    parser = _parser("fetch", "Save what a gateway has recorded of a cluster.")
    add_source(parser, takes_recording=False)
    times = parser.add_argument_group(
        "times", "T is a time like 2024-01-15T10:30:00+01:00, a time of day like 10:30, or a time ago like 6h."
    )
    times.add_argument("--since", metavar="T", type=_time_ago, help="start time, one day ago by default")
    times.add_argument("--until", metavar="T", type=_time_ago, help="end time, now by default")
    _add_utc(parser, "times of day are in UTC instead of local time")
    _add_new_recording(parser)
    found = parser.parse_args(arguments)
    source = _required_cluster(parser, found)
    if source.cluster.is_demo:
        parser.error("the demo cluster has no past: give the address of a gateway.")
    bounds = TimeRange(found.since, found.until)
    return Options(Command.FETCH, source.cluster, fetch=FetchOptions(found.out, bounds, found.zone, found.force))


def _check(arguments: list[str]) -> Options:
    parser = _parser("check", "Test the connection to a cluster step by step.")
    add_source(parser, takes_recording=False)
    parser.add_argument(
        "--watch",
        metavar="S",
        type=_seconds,
        default=CheckOptions.watch_s,
        help="count the received messages for S seconds, 6 by default",
    )
    parser.add_argument("--json", action="store_true", help="one JSON object per line")
    parser.add_argument(
        "--compare-data",
        action="store_true",
        help="also compare the data of all etcd members; each of them reads its whole database for that",
    )
    found = parser.parse_args(arguments)
    source = _required_cluster(parser, found)
    options = CheckOptions(found.watch, found.json, found.compare_data)
    return Options(Command.CHECK, source.cluster, demo=source.demo, check=options)


def _info(arguments: list[str]) -> Options:
    parser = _parser("info", "Show what a recording contains, and its gaps.")
    parser.add_argument("recording", metavar="RECORDING", type=Path)
    parser.add_argument("--check", action="store_true", help="check the whole file for damage")
    parser.add_argument("--json", action="store_true", help="print one JSON object")
    found = parser.parse_args(arguments)
    return Options(Command.INFO, recording=found.recording, info=InfoOptions(found.json, found.check))


def _trim(arguments: list[str]) -> Options:
    parser = _parser("trim", "Save a part of a recording as a new recording.")
    parser.add_argument("recording", metavar="RECORDING", type=Path)
    _add_time_range(parser)
    parser.add_argument(
        "--last", metavar="SPAN", type=_span_ns, help="only the end: seconds, or a time like 30m or 1h30m"
    )
    parser.add_argument("--recover", action="store_true", help="save all that can still be read of a damaged recording")
    _add_old_name(parser, "--rescue", "recover")
    _add_utc(parser, "times of day are in UTC instead of local time")
    _add_new_recording(parser)
    _add_anonymise(parser)
    found = parser.parse_args(arguments)
    bounds = TimeRange(found.since, found.until)
    if found.last is not None:
        if not bounds.is_open:
            parser.error("use either --last, or --since and --until, not both.")
        bounds = TimeRange(since=BeforeEnd(found.last))
    if found.recover and (found.anonymise or not bounds.is_open):
        parser.error("--recover saves the whole recording: trim or anonymise the new one afterwards.")
    if bounds.is_open and not found.anonymise and not found.recover:
        parser.error("no part given: use --last, or --since and --until.")
    copy = CopyOptions(
        (found.recording,),
        found.out,
        bounds,
        zone=found.zone,
        is_anonymised=found.anonymise,
        is_recovery=found.recover,
        overwrites=found.force,
    )
    return Options(Command.TRIM, recording=found.recording, copy=copy)


def _merge(arguments: list[str]) -> Options:
    parser = _parser("merge", "Merge several recordings of one cluster into a new one.")
    parser.add_argument("recordings", metavar="RECORDING", type=Path, nargs="+")
    parser.add_argument(
        "--one-cluster", action="store_true", help="merge them although their clusters have different names"
    )
    _add_new_recording(parser)
    found = parser.parse_args(arguments)
    copy = CopyOptions(tuple(found.recordings), found.out, is_one_cluster=found.one_cluster, overwrites=found.force)
    return Options(Command.MERGE, recording=found.recordings[0], copy=copy)


def _changes(arguments: list[str]) -> Options:
    parser = _parser("changes", "Show what changed in a cluster between two points in time of a recording.")
    parser.add_argument("recording", metavar="RECORDING", type=Path)
    parser.add_argument("--json", action="store_true", help="print one JSON object")
    _add_utc(parser, "times in UTC instead of local time")
    _add_time_range(parser)
    found = parser.parse_args(arguments)
    if found.since is None:
        parser.error("--since is required, for example --since -10m for the last ten minutes.")
    changes = ChangesOptions(found.json, found.zone, TimeRange(found.since, found.until))
    return Options(Command.CHANGES, recording=found.recording, changes=changes)


def _doctor(arguments: list[str]) -> Options:
    parser = _parser("doctor", "Check whether this machine has everything that the program needs.")
    parser.add_argument("--json", action="store_true", help="one JSON object per line")
    parser.add_argument(
        "--send-test-alert",
        action="store_true",
        help="only send a test alert to the webhook and the command in the settings",
    )
    parser.add_argument(LOOK, dest="probe_display", action="store_true", help=argparse.SUPPRESS)
    report = parser.add_argument_group(
        "bug report", "It contains no secrets and no data of your clusters. You see it before it is written."
    )
    report.add_argument("--bundle", metavar="FILE", type=Path, help="save the report in FILE (.zip)")
    report.add_argument("--show", action="store_true", help="show the whole content, not only the file names")
    report.add_argument("--yes", action="store_true", help="write it without asking")
    report.add_argument("--with-hosts", action="store_true", help="include the addresses of the saved clusters")
    report.add_argument("--with-recording", metavar="RECORDING", type=Path, help="include this recording of a cluster")
    found = parser.parse_args(arguments)
    report_options = (found.show, found.yes, found.with_hosts, found.with_recording)
    if found.bundle is None and any(report_options):
        parser.error("--show, --yes, --with-hosts and --with-recording work only with --bundle FILE.")
    if found.bundle is not None and found.json:
        parser.error("use either --json or --bundle, not both: the bug report contains the JSON.")
    if found.bundle is not None and found.send_test_alert:
        parser.error("use either --send-test-alert or --bundle, not both.")
    bug_report = None if found.bundle is None else BugReportOptions(found.bundle, *report_options)
    options = DoctorOptions(found.json, bug_report, found.probe_display, found.send_test_alert)
    return Options(Command.DOCTOR, doctor=options)


# Options that several commands have


def _parser(command: str, description: str) -> argparse.ArgumentParser:
    exit_codes = (
        "exit codes:\n  0 success   1 file error or other failure   2 usage error   3 cannot connect   4 login "
        "failed\n  5 admin role required   6 connected, but no valid status received   130 Ctrl-C   143 SIGTERM or "
        "SIGHUP\n"
    )
    parser = _Parser(
        f"{PROGRAM} {command}".strip(),
        description=description,
        epilog=exit_codes if command else f"{_commands_help()}\n{exit_codes}",
        allow_abbrev=False,  # otherwise "--password" could mean "--password-file"
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    _add_log_level(parser)
    return parser


def _commands_help() -> str:
    return (
        "commands:\n  helios-desktop [SOURCE]           open the window\n  helios-desktop tail SOURCE        print "
        "events in the terminal\n  helios-desktop incidents SOURCE   print incidents with their causes\n  "
        "helios-desktop export SOURCE      save events in a file\n  helios-desktop report SOURCE      save an "
        "incident report\n  helios-desktop record SOURCE      record a cluster\n  helios-desktop fetch SOURCE       "
        "save what a gateway has recorded\n  helios-desktop check SOURCE       test the connection to a cluster\n  "
        "helios-desktop replay RECORDING   show a recording in the window\n  helios-desktop info RECORDING     show "
        "what a recording contains\n  helios-desktop changes RECORDING  show what changed between two points in "
        "time\n  helios-desktop trim RECORDING     save a part of a recording\n  helios-desktop merge RECORDING…   "
        "merge recordings\n  helios-desktop doctor             check this machine, or create a bug report\nEach "
        "command has its own --help. SOURCE is a cluster or a recording.\n"
    )


def _add_log_level(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--log-level", choices=LEVELS, default=Options.log_level, help="level of the log file, info by default"
    )


def _add_types(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--type",
        metavar="TYPES",
        type=_names("TYPES", "state_change"),
        help="only these types of events, separated by commas, like state_change,leader_change",
    )


def _add_for(parser: argparse.ArgumentParser, text: str) -> None:
    parser.add_argument("--for", dest="for_s", metavar="S", type=_seconds, help=text)


def _add_notify(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--notify", action="store_true", help="send alerts to the webhook and the command in the settings"
    )


def _add_time_range(parser: argparse.ArgumentParser) -> None:
    recording = parser.add_argument_group(
        "part of a recording",
        "T is a time like 2024-01-15T10:30:00+01:00, a time of day like 10:30,\nor a time before the end like -30m.",
    )
    recording.add_argument("--since", metavar="T", type=_time, help="start time")
    recording.add_argument("--until", metavar="T", type=_time, help="end time")


def _time_range(parser: argparse.ArgumentParser, found: argparse.Namespace, source: _Source) -> TimeRange:
    """Return the part of a recording. `--for` with a recording, or a part of a live cluster, is a usage error."""
    bounds = TimeRange(found.since, found.until)
    if source.recording is None and not bounds.is_open:
        parser.error("--since and --until work only with a recording; for a live cluster use --for.")
    if source.recording is not None and found.for_s is not None:
        parser.error("--for works only with a live cluster; for a recording use --since and --until.")
    return bounds


def _add_utc(parser: argparse.ArgumentParser, text: str) -> None:
    parser.add_argument("--utc", dest="zone", action="store_const", const=UTC, help=text)


def _add_new_recording(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--out", metavar="FILE", type=_new_file, required=True, help="the new recording (.helios)")
    parser.add_argument("--force", action="store_true", help="replace an existing file")
    _add_old_name(parser, "--replace", "force")


def _add_old_name(parser: argparse.ArgumentParser, old_name: str, dest: str) -> None:
    """Accept the name that an option had in version 0.1."""
    parser.add_argument(old_name, dest=dest, action="store_true", help=argparse.SUPPRESS)


def _add_anonymise(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--anonymise", action="store_true", help="replace host names and addresses by invented ones")
