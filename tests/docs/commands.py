"""Generates docs/commands.md from the argument parsers."""

import argparse
from typing import Final

from helios_desktop.cli.arguments import add_source
from helios_desktop.cli.output import ExitCode
from helios_desktop.core.system.version import PROGRAM
from helios_packaging.documents import CommandHelp, Option, commands, describe_option, visible_actions

HEAD: Final = """\
# Commands

Each command has `--help`, from which this page is generated, and `--log-level`, the level of the log file: `debug`,
`info` (the default), `warning` or `error`.

## SOURCE

A live cluster or a recording. Each command with SOURCE in its heading also has these options.
"""
CODES: Final = {
    ExitCode.SUCCESS: "success",
    ExitCode.FAILURE: "file error or other failure",
    ExitCode.USAGE: "usage error",
    ExitCode.CANNOT_CONNECT: "cannot connect",
    ExitCode.CREDENTIALS_REFUSED: "login failed: wrong username, password or token",
    ExitCode.NOT_ADMIN: "admin role required",
    ExitCode.NO_STATUS: "connected, but no valid status received",
    ExitCode.INTERRUPTED: "Ctrl-C",
    ExitCode.TERMINATED: "SIGTERM or SIGHUP",
}
_COMMON_OPTIONS: Final = {("-h", "--help"), ("--log-level",)}


def commands_page() -> str:
    """Return the page."""
    source = argparse.ArgumentParser(PROGRAM, add_help=False)
    add_source(source)
    source_options = tuple(describe_option(action) for action in visible_actions(source))
    parts = [HEAD, _table(source_options), *(_section(command, source_options) for command in commands())]
    codes = "\n".join(f"| {code.value} | {meaning} |" for code, meaning in CODES.items())
    parts.append(
        f"## Exit codes\n\nAll commands of `{PROGRAM}` have these:\n\n| code | meaning |\n|---|---|\n{codes}\n"
    )
    return "\n".join(parts)


def _section(command: CommandHelp, source_options: tuple[Option, ...]) -> str:
    operands = [operand.value for operand in command.operands]
    left_out = {option.names for option in source_options if option.names} if "SOURCE" in operands else set()
    options = [option for option in command.options if option.names not in left_out | _COMMON_OPTIONS]
    described = [operand for operand in command.operands if operand.help and operand.value != "SOURCE"]
    head = f"## {' '.join((command.name, *operands))}\n\n{command.description}\n"
    return f"{head}\n{_table((*described, *options))}" if described or options else head


def _table(options: tuple[Option, ...]) -> str:
    return "| argument | meaning |\n|---|---|\n" + "".join(map(_row, options))


def _row(option: Option) -> str:
    value = ("|".join(option.choices) or option.value).replace("|", "\\|")  # "|" would end the cell
    names = ", ".join(f"`{name} {value}`" if value else f"`{name}`" for name in option.names) or f"`{value}`"
    return f"| {names} | {option.help} |\n"
