"""Generates docs/commands.md from the click commands."""

from collections.abc import Sequence
from inspect import cleandoc
from typing import Final

import click

from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.cli.source_options import RECORDING_HELP, SOURCE_HELP, source_argument
from helios_packaging.documents import DESKTOP, commands

HEAD: Final = f"""\
# Commands

Each command has `--help`, from which this page is generated. Those of `{DESKTOP}` also have `--log-level`, the
level of the log file: `debug`, `info` (the default), `warning` or `error`.

## SOURCE

{SOURCE_HELP}

{RECORDING_HELP} That does not apply to `check`, `fetch` and `record`.

Each command with SOURCE in its heading also has these options.
"""


def commands_page() -> str:
    """Return the page."""
    source = click.Context(click.command("source")(source_argument(lambda: None)))
    parts = [HEAD, _table(_rows(source)), *(_section(command, _rows(source)) for command in commands())]
    codes = "\n".join(f"| {code.value} | {meaning} |" for code, meaning in MEANINGS.items())
    parts.append(
        f"## Exit codes\n\nAll commands of `{DESKTOP}` have these:\n\n| code | meaning |\n|---|---|\n{codes}\n"
    )
    return "\n".join(parts)


def _section(context: click.Context, source_rows: Sequence[str]) -> str:
    operands = [one.make_metavar(context) for one in context.command.params if isinstance(one, click.Argument)]
    operands = ["SOURCE" if operand == "[SOURCE]" else operand for operand in operands]
    rows = [row for row in _rows(context) if "SOURCE" not in operands or row not in source_rows]
    description = cleandoc(context.command.help or "").partition(SOURCE_HELP)[0].strip()
    head = f"## {' '.join((context.command_path, *operands))}\n\n{description}\n"
    return f"{head}\n{_table(rows)}" if rows else head


def _rows(context: click.Context) -> list[str]:
    options = (one for one in context.command.params if isinstance(one, click.Option) and one.name != "log_level")
    records = filter(None, (option.get_help_record(context) for option in options))
    cells = ((names.replace("|", "\\|"), meaning.replace("  [", " [")) for names, meaning in records)  # "|" ends a cell
    return [f"| `{names}` | {meaning} |\n" for names, meaning in cells]


def _table(rows: Sequence[str]) -> str:
    return "| option | meaning |\n|---|---|\n" + "".join(rows)
