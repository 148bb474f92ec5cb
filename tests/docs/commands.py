"""Generate docs/reference/commands.md from the click commands."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from inspect import cleandoc
from typing import Final

import click

from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.cli.source_options import RECORDING_HELP, SOURCE_HELP
from helios_packaging.documents import DESKTOP, commands

Option = tuple[str, str]
"""An option's names and its description."""

_GROUPS: Final = {
    "login": ("`--user`", "`--password-file`", "`--token-file`", "`--allow-plain-text`"),
    "TLS": ("`--ca-file`", "`--cert`", "`--key`", "`--tls-server-name`", "`--insecure-skip-tls-verify`"),
    "demo": ("`--demo`", "`--nodes`", "`--seed`", "`--speed`", "`--random-faults`"),
}
HEAD: Final = f"""\
# Commands

This page has the same content as each command's `--help` and man page.

{SOURCE_HELP}

{RECORDING_HELP} The exceptions are `check`, `fetch`, `record` and `status`, which need a live connection."""


def commands_page() -> str:
    """Render the command reference as Markdown."""
    exit_codes = f"\n## `{DESKTOP}` exit codes\n\n| Code | Meaning |\n|---|---|"
    codes = (f"| {code.value} | {_prose(meaning)} |" for code, meaning in MEANINGS.items())

    shared = _shared_options()
    sections = (_section(context, shared) for context in commands())
    groups = "\n".join(f"The *{group} options* are {', '.join(names)}." for group, names in _GROUPS.items())
    shared_section = f"\n## Shared options\n\n{groups}\n\n{_table(_shared_rows(shared))}"
    return "\n".join([HEAD, exit_codes, *codes, shared_section, *sections, ""])


def _shared_options() -> dict[Option, list[str]]:
    """Return the options that several commands have, with the names of those commands."""
    users = defaultdict[Option, list[str]](list)
    for context in commands():
        for option in _options(context):
            users[option].append(context.command_path.removeprefix(f"{DESKTOP} "))
    return {option: names for option, names in users.items() if len(names) > 1}


def _shared_rows(shared: Mapping[Option, Sequence[str]]) -> Iterator[Option]:
    """Yield an option's most common meaning first, and the others with the commands that they apply to."""
    listed = set[str]()
    for names, text in sorted(shared, key=lambda option: (option[0], -len(shared[option]))):
        users = " and ".join(f"`{name}`" for name in shared[names, text])
        yield names, f"For {users}: {text}" if names in listed else text
        listed.add(names)


def _section(context: click.Context, shared: Collection[Option]) -> str:
    command = context.command
    usage = " ".join((context.command_path, *command.collect_usage_pieces(context)))
    blocks = [f"\n## `{context.command_path}`", f"```text\n{usage}\n```"]
    paragraphs = map(_paragraph, cleandoc(command.help or "").split("\n\n"))
    blocks += (paragraph for paragraph in paragraphs if not _is_in_head(paragraph))

    options = _options(context)
    if own := [option for option in options if option not in shared]:
        blocks.append(_table(own))
    if names := [_name(option) for option in options if option in shared]:
        blocks.append(f"[Shared options](#shared-options): {', '.join(_grouped(names))}.")
    return "\n\n".join(blocks)


def _name(option: Option) -> str:
    return f"`{option[0].split()[0].rstrip(',')}`"


def _grouped(names: list[str]) -> list[str]:
    """Replace each complete group of options with the group's name."""
    for group, members in _GROUPS.items():
        if set(members) <= set(names):
            names = [name for name in names if name not in members] + [f"the {group} options"]
    return names


def _is_in_head(paragraph: str) -> bool:
    return any(paragraph.startswith(_prose(text)) for text in SOURCE_HELP.split("\n\n"))


def _options(context: click.Context) -> list[Option]:
    records = (param.get_help_record(context) for param in context.command.params if isinstance(param, click.Option))
    return list(filter(None, records))


def _table(options: Iterable[Option]) -> str:
    rows = (f"| `{_cell(names)}` | {_cell(_prose(text))} |" for names, text in options)
    return "\n".join(["| Option | Description |", "|---|---|", *rows])


def _paragraph(text: str) -> str:
    is_preformatted = text.startswith("\b")
    return f"```text{text[1:]}\n```" if is_preformatted else _prose(text)


def _prose(text: str) -> str:
    """Join the lines, and format options as code, because Sphinx would turn their hyphens into a dash."""
    return re.sub(r"`([^`]*)`|(--[\w-]+)", r"`\1\2`", " ".join(text.split()))


def _cell(text: str) -> str:
    return text.replace("|", "\\|")
