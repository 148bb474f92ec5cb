"""Generate docs/reference/commands.md from the click commands."""

from inspect import cleandoc
from typing import Final

import click

from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.cli.source_options import RECORDING_HELP, SOURCE_HELP
from helios_packaging.documents import DESKTOP, commands

HEAD: Final = f"""\
# Commands

For a command's options, run it with `--help` or see its man page.

{SOURCE_HELP}

{RECORDING_HELP} The exceptions are `check`, `fetch`, `record` and `status`, which need a live connection.

| Command | Description |
|---|---|"""


def commands_page() -> str:
    """Render the command reference as Markdown."""
    exit_codes = f"\n## `{DESKTOP}` exit codes\n\n| Code | Meaning |\n|---|---|"
    codes = (f"| {code.value} | {meaning} |" for code, meaning in MEANINGS.items())
    return "\n".join([HEAD, *map(_row, commands()), exit_codes, *codes, ""])


def _row(context: click.Context) -> str:
    operands = [param.make_metavar(context) for param in context.command.params if isinstance(param, click.Argument)]
    usage = " ".join((context.command_path, *operands)).replace("|", "\\|")  # "|" ends a cell
    summary = cleandoc(context.command.help or "").partition("\n\n")[0]
    return f"| `{usage}` | {' '.join(summary.split())} |"
