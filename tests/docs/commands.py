"""Generates docs/reference/commands.md from the click commands."""

from inspect import cleandoc
from typing import Final

import click

from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.cli.source_options import RECORDING_HELP, SOURCE_HELP
from helios_packaging.documents import DESKTOP, commands

HEAD: Final = f"""\
# Commands

`--help` and the man pages list the options of each command.

{SOURCE_HELP}

{RECORDING_HELP} That does not apply to `check`, `fetch` and `record`.

| command | what it does |
|---|---|"""


def commands_page() -> str:
    """Return the page."""
    exit_codes = f"\n## Exit codes of `{DESKTOP}`\n\n| code | meaning |\n|---|---|"
    codes = (f"| {code.value} | {meaning} |" for code, meaning in MEANINGS.items())
    return "\n".join([HEAD, *map(_row, commands()), exit_codes, *codes, ""])


def _row(context: click.Context) -> str:
    operands = [param.make_metavar(context) for param in context.command.params if isinstance(param, click.Argument)]
    usage = " ".join((context.command_path, *operands)).replace("|", "\\|")  # "|" ends a cell
    summary = cleandoc(context.command.help or "").partition("\n\n")[0]
    return f"| `{usage}` | {' '.join(summary.split())} |"
