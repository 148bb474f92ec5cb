"""Generate man pages, shell completions (bash, zsh, fish) and third-party licence texts for the packages.

Man pages and completions are derived from the click commands of both programs.
"""

import json
import sys
from collections.abc import Iterator
from importlib.metadata import Distribution, distributions
from pathlib import Path, PurePath
from typing import Final

import click
from click.shell_completion import BashComplete, FishComplete, ZshComplete
from click_man.core import generate_man_page  # type: ignore[import-untyped]
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from helios_desktop.cli import main
from helios_desktop.cli.exit_codes import MEANINGS
from helios_desktop.core.system.command_line import completion_variable
from helios_desktop.core.system.version import PROGRAM
from helios_desktop.service import cli

DESKTOP: Final = PROGRAM
GATEWAY: Final = cli.PROGRAM
_PROGRAMS: Final = {DESKTOP: main.program, GATEWAY: cli.command}

_FILES: Final = {
    "helios-desktop": (
        ("~/.config/helios-desktop/settings.toml", "settings, each with an explanation"),
        ("~/.config/helios-desktop/profiles.toml", "saved clusters, without their secrets"),
        ("~/.local/share/helios-desktop/journals", "the recorded history of each cluster"),
    ),
    "helios-gateway": (
        ("/etc/helios-gateway.toml", "the configuration that the systemd unit reads, if it exists"),
        (
            "~/.local/share/helios-gateway/accounts.sqlite",
            "accounts, unless --accounts, HELIOS_GATEWAY_ACCOUNTS_FILE or the configuration names another file",
        ),
    ),
}

_EXTRAS: Final = frozenset({"etcd", "nats", "uvloop"})
"""Project extras included in the packages."""
_LGPL: Final = tuple(Path("/usr/share/common-licenses") / name for name in ("LGPL-3", "GPL-3"))
"""Paths to Qt's licence texts. Qt's wheels omit them, so Debian's copies are used, including under Wine."""
_NOT_SHIPPED: Final = frozenset({"ca-certificates", "packaging", "pip", "setuptools", "tk", "tzdata", "wheel"})
"""Packages that come with conda-forge's Python but are not bundled."""


def commands() -> Iterator[click.Context]:
    """Yield a click context for every command of both programs, with parents before their subcommands."""
    for name, program in _PROGRAMS.items():
        yield from _with_subcommands(click.Context(program, info_name=name))


def _with_subcommands(context: click.Context) -> Iterator[click.Context]:
    yield context
    if isinstance(context.command, click.Group):
        for name, listed in context.command.commands.items():
            command = main.load_command(name) if context.command is main.program else listed
            yield from _with_subcommands(click.Context(command, info_name=f"{context.command_path} {name}"))


def man_pages(version: str, date: str) -> dict[str, str]:
    """Return the man pages keyed by file name. `date` is the build date as YYYY-MM-DD."""
    pages = {}
    contexts = list(commands())
    for context in contexts:
        # Otherwise click-man truncates the summary, using a deprecated click function.
        context.command.short_help = context.command.get_short_help_str(limit=120)
    for context in contexts:
        page = generate_man_page(context, version, date) + _section("FILES", _FILES[context.command_path.split()[0]])
        if context.command_path.startswith(DESKTOP):
            page += _section("EXIT STATUS", tuple((str(code.value), meaning) for code, meaning in MEANINGS.items()))
        pages[f"{context.command_path.replace(' ', '-')}.1"] = page
    return pages


def _section(title: str, entries: tuple[tuple[str, str], ...]) -> str:
    return f".SH {title}\n" + "".join(f".TP\n.B {term}\n{meaning}\n" for term, meaning in entries)


def completions() -> dict[str, str]:
    """Return the shell completion scripts keyed by file name. The scripts query the program for candidates."""
    shells = {"{}": BashComplete, "_{}": ZshComplete, "{}.fish": FishComplete}
    return {
        file_name.format(name): shell(program, {}, name, completion_variable(name)).source()
        for name, program in _PROGRAMS.items()
        for file_name, shell in shells.items()
    }


def licences() -> str:
    """Return the licence texts of all bundled distributions, and of Python itself if it comes from conda-forge."""
    texts = [_licence(found) for _name, found in sorted(bundled_distributions().items())]
    return "\n\n\n".join([*texts, *_conda_licences()])


def bundled_distributions() -> dict[str, Distribution]:
    """Return the direct and indirect dependencies of this project by name.

    Dependencies that are not installed, such as Qt in the server archive, are omitted.
    """
    found: dict[str, Distribution] = {}
    pending = [("helios-desktop", _EXTRAS)]
    while pending:
        required_name, extras = pending.pop()
        name = canonicalize_name(required_name)
        if name not in found and (installed := next(iter(distributions(name=name)), None)):
            found[name] = installed
            pending += _requirements(found[name], extras)
    del found["helios-desktop"]
    return found


def _requirements(dependent: Distribution, extras: frozenset[str]) -> Iterator[tuple[str, frozenset[str]]]:
    for text in dependent.requires or ():
        requirement = Requirement(text)
        if requirement.marker is None or any(requirement.marker.evaluate({"extra": extra}) for extra in extras | {""}):
            yield requirement.name, frozenset(requirement.extras)


def _licence(package: Distribution) -> str:
    names = [package.metadata[key] for key in ("License-Expression", "License") if key in package.metadata]
    name = next(iter(names), "see below")
    paths = [Path(str(package.locate_file(path))) for path in package.files or () if _is_licence(path)]
    if "LGPL-3" in name:
        paths += _LGPL
    return _licence_section(f"{package.name} {package.version}: {name.splitlines()[0]}", paths)


def _conda_licences() -> Iterator[str]:
    """Yield the licences of Python itself and of its libraries, such as OpenSSL, if it is from conda-forge."""
    for record in sorted(Path(sys.prefix).glob("conda-meta/*.json")):
        package = json.loads(record.read_bytes())
        if package["name"] not in _NOT_SHIPPED:
            files = Path(package["extracted_package_dir"], "info/licenses").rglob("*")
            paths = sorted(path for path in files if path.is_file() and path.suffix.lower() not in (".docx", ".rtf"))
            yield _licence_section(f"{package['name']} {package['version']}: {package['license']}", paths)


def _licence_section(title: str, paths: list[Path]) -> str:
    texts = [path.read_text(encoding="utf-8") for path in paths]
    return "\n\n".join((f"{title}\n{'=' * 80}", *texts))


def _is_licence(path: PurePath) -> bool:
    has_name = path.name.upper().startswith(("LICENSE", "LICENCE", "COPYING", "NOTICE", "AUTHORS"))
    return has_name and ".dist-info" in str(path) and path.suffix not in (".py", ".pyc")
