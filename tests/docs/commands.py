"""Generate docs/reference/commands.md from the click commands."""

import re
from inspect import cleandoc
from typing import Final

import click

from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.cli.source_options import RECORDING_HELP, SOURCE_HELP
from helios_packaging.documents import DESKTOP, commands

HEAD: Final = f"""\
# Commands

This page has the same content as each command's `--help` and man page.

{SOURCE_HELP}

{RECORDING_HELP} The exceptions are `check`, `fetch`, `record` and `status`, which need a live connection.

| Command | Description |
|---|---|"""


def commands_page() -> str:
    """Render the command reference as Markdown."""
    exit_codes = f"\n## `{DESKTOP}` exit codes\n\n| Code | Meaning |\n|---|---|"
    codes = (f"| {code.value} | {_prose(meaning)} |" for code, meaning in MEANINGS.items())
    return "\n".join([HEAD, *map(_row, commands()), exit_codes, *codes, *map(_section, commands()), ""])


def _row(context: click.Context) -> str:
    name = context.command_path
    summary = cleandoc(context.command.help or "").partition("\n\n")[0]
    return f"| [`{name}`](#{name.replace(' ', '-')}) | {' '.join(summary.split())} |"


def _section(context: click.Context) -> str:
    command = context.command
    usage = " ".join((context.command_path, *command.collect_usage_pieces(context)))
    blocks = [f"\n## `{context.command_path}`", f"```text\n{usage}\n```"]
    blocks += map(_paragraph, cleandoc(command.help or "").split("\n\n"))

    records = (param.get_help_record(context) for param in command.params if isinstance(param, click.Option))
    rows = [f"| `{_cell(names)}` | {_cell(_prose(text))} |" for names, text in filter(None, records)]
    if rows:
        blocks.append("\n".join(["| Option | Description |", "|---|---|", *rows]))
    return "\n\n".join(blocks)


def _paragraph(text: str) -> str:
    is_preformatted = text.startswith("\b")
    return f"```text{text[1:]}\n```" if is_preformatted else _prose(text)


def _prose(text: str) -> str:
    """Join the lines, and format options as code, because Sphinx would turn their hyphens into a dash."""
    return re.sub(r"`([^`]*)`|(--[\w-]+)", r"`\1\2`", " ".join(text.split()))


def _cell(text: str) -> str:
    return text.replace("|", "\\|")
