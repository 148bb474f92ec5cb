"""Shared Click options, parameter types and help formatting. See also `time_options` and `source_options`."""

import math
from collections.abc import Callable, Container, Sequence
from pathlib import Path
from typing import Any, Final

import click

from helios_desktop.cli.exit_codes import MEANINGS, ExitCode
from helios_desktop.core.system.log_file import LEVELS

Callback = Callable[..., Any]
Decorator = Callable[[Callback], Callback]

FILE: Final = click.Path(readable=False, path_type=Path)
"""Unvalidated path type. Commands report file errors themselves, with exit code 1 and specific advice."""
STANDARD_OUTPUT: Final = Path("-")
LOG_LEVEL: Final = "helios_desktop.log_level"
"""Key for the `--log-level` value in Click's `Context.meta`."""
_SECTIONS: Final = {
    "Options": "",
    "Login": "--user --password-file --token-file",
    "Demo": "--demo --nodes --seed --speed --random-faults",
    "Screenshot": "--screenshot --after --size",
    "Other options": "--theme --connect --reanalyze --log-level --version --help",
    "TLS": "--ca-file --cert --key --tls-server-name --insecure-skip-tls-verify --allow-plain-text",
    "etcd": "--endpoints --metrics-port",
}
"""Options by `--help` section. Unlisted options are command-specific and go in the first section."""
_CONNECTION_CODES: Final = range(ExitCode.CANNOT_CONNECT, ExitCode.NO_STATUS + 1)
_HEALTH_CODES: Final = range(ExitCode.DEGRADED, ExitCode.HEALTH_UNKNOWN + 1)


class EtcdOption(click.Option):
    """An option listed in the etcd section of `--help`, regardless of its name."""


def _section_of(option: click.Parameter) -> str:
    titles = (title for title, names in _SECTIONS.items() if not set(option.opts).isdisjoint(names.split()))
    return "etcd" if isinstance(option, EtcdOption) else next(titles, "Options")


class SectionedCommand(click.Command):
    """Click command that groups its options into help sections, most commonly used first."""

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the subcommand list, if any, and each non-empty option section."""
        if isinstance(self, click.Group):
            self.format_commands(ctx, formatter)
        options = [option for option in self.get_params(ctx) if isinstance(option, click.Option)]
        options.sort(key=lambda option: not option.required)
        for title in _SECTIONS:
            records = (option.get_help_record(ctx) for option in options if _section_of(option) == title)
            if listed := list(filter(None, records)):
                with formatter.section(title):
                    formatter.write_dl(listed)


def command(
    name: str, *, without: Container[str] = (), reports_health: bool = False
) -> Callable[[Callback], click.Command]:
    """Declare a command like `click.command`, adding `--log-level` and a help epilog that lists its exit codes.

    The callback may be async. It must return an exit code, or raise `CommandError` or `click.UsageError`.

    Args:
        name: The subcommand name.
        without: Titles of option sections to hide from the help.
        reports_health: Whether the exit code reflects cluster health.
    """

    def declare(callback: Callback) -> click.Command:
        declared = click.command(name, SectionedCommand)(callback)
        connects = any("--user" in option.opts for option in declared.params)
        unused_codes = set() if connects else set(_CONNECTION_CODES)
        if not reports_health:
            unused_codes.update(_HEALTH_CODES)
        codes = (f"{code.value:>5}  {text}" for code, text in MEANINGS.items() if code not in unused_codes)
        declared.epilog = "\n".join(("\b", "Exit codes:", *codes))
        for option in declared.params:
            if isinstance(option, click.Option) and _section_of(option) in without:
                option.hidden = True
        return click.option(
            "--log-level",
            type=click.Choice(LEVELS),
            metavar="LEVEL",
            default="info",
            expose_value=False,
            callback=lambda context, _option, level: context.meta.update({LOG_LEVEL: level}),
            help="Log level: debug, info (default), warning or error.",
        )(declared)

    return declare


def combined(decorators: Sequence[Decorator]) -> Decorator:
    """Combine option decorators into one, preserving their order in the help."""

    def decorate(callback: Callback) -> Callback:
        for decorator in reversed(decorators):
            callback = decorator(callback)
        return callback

    return decorate


# Parameter types. Each raises `click.BadParameter` for invalid input.


def number(kind: Callable[[str], float], lowest: float, highest: float) -> Callable[[str], float]:
    """Return a parameter type for a number in an inclusive range. Unlike `click.FloatRange`, it rejects "nan"."""

    def parse(text: str) -> float:
        try:
            value = kind(text)
        except ValueError:
            value = math.nan
        if not lowest <= value <= highest:
            raise click.BadParameter(f"“{text}” is not a number from {lowest} to {highest}.")
        return value

    return parse


def names(example: str) -> Callable[[str], frozenset[str]]:
    """Return a parameter type for a comma-separated list of names.

    An empty list is rejected with an error message that suggests `example`.
    """

    def parse(text: str) -> frozenset[str]:
        found = frozenset(name.strip() for name in text.split(",")) - {""}
        if not found:
            raise click.BadParameter(f"enter at least one name, like {example}.")
        return found

    return parse


# Options


def out(help_text: str, *, allows_dash: bool = False) -> Decorator:
    """Return a decorator that adds `--out FILE`. The command receives the value as `path`.

    If `allows_dash` is set, "-" selects stdout. Otherwise, "-" is rejected.
    """

    def refuse_dash(context: click.Context, _option: click.Parameter, path: Path) -> Path:
        if path == STANDARD_OUTPUT and not (allows_dash or context.resilient_parsing):
            raise click.BadParameter("“-” is not a file. To write to the terminal or a pipe, use `tail`.")
        return path

    return click.option("--out", "path", metavar="FILE", type=FILE, required=True, callback=refuse_dash, help=help_text)


json_lines: Final = click.option("--json", "as_json", is_flag=True, help="Print one JSON object per line.")
json_object: Final = click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
periodic: Final = click.option(
    "--periodic", "has_periodic", is_flag=True, help="Include periodic messages, such as status."
)
notify: Final = click.option(
    "--notify", "notifies", is_flag=True, help="Send alerts to the configured webhook and command."
)
types: Final = click.option(
    "--type",
    "types",
    metavar="TYPES",
    type=names("state_change"),
    help="Filter by event type, e.g. state_change,leader_change.",
)
new_recording: Final = combined(
    [
        out("Output recording file (.helios)."),
        click.option("--force", "overwrites", is_flag=True, help="Overwrite an existing file."),
    ]
)
