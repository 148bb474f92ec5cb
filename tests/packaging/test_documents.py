"""Man pages and shell completion contain all commands and options, and work in each shell."""

import os
import subprocess
import sys
from pathlib import Path

import click
import pytest

from helios_packaging import documents
from helios_packaging.documents import DESKTOP, GATEWAY, commands
from tests.support.programs import find_program

pytestmark = pytest.mark.slow

TYPED = [
    (f"{DESKTOP} ta", "tail"),
    (f"{DESKTOP} tail --fo", "--for"),
    (f"{DESKTOP} export --format c", "csv"),
    (f"{DESKTOP} nig", "night.helios"),
    (f"{DESKTOP} tail nig", "night.helios"),
    (f"{DESKTOP} tail --ca-file ca", "ca.pem"),
    (f"{GATEWAY} us", "user"),
    (f"{GATEWAY} user ad", "add"),
    (f"{GATEWAY} user add --role ad", "admin"),
    (f"{GATEWAY} user role ada ad", "admin"),
]


# Prints the words that are offered, and the matching files if the script leaves the choice to the shell.
BASH = """
compopt() { compgen -f -- "${COMP_WORDS[COMP_CWORD]}"; }
source "$0"
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
"_${1//-/_}_completion" "$1"
for word in "${COMPREPLY[@]}"; do echo "$word"; done
"""

# Types a line and Tab into an interactive shell, and prints the completed line.
ZSH = """
zmodload zsh/zpty
zpty typed zsh -f -i
zpty -w typed "PS1=''; fpath=(${0:h} \\$fpath); autoload -Uz compinit; compinit -u -D"
zpty -w typed "show() { print -r -- \\"\\$BUFFER\\" >$0.line; exit }; zle -N show; bindkey '^X' show"
zpty -n -w typed "$1"$'\\t\\x18'
while zpty -r typed; do :; done >/dev/null
cat $0.line
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Return a folder with the scripts, and with files to complete."""
    for name in ("night.helios", "ca.pem", "other.txt"):
        (tmp_path / name).touch()
    for name, script in documents.completions().items():
        (tmp_path / name).write_text(script)
    return tmp_path


def shell(name: str, folder: Path, script: str, *arguments: str) -> list[str]:
    """Run a script and return its output lines. Skip the test if the shell is not installed."""
    program = find_program(name)
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    process = subprocess.run(
        [program, "-c", script, *arguments], cwd=folder, env=environment, capture_output=True, text=True, timeout=180
    )
    assert process.stderr == ""
    return process.stdout.splitlines()


def test_each_command_has_a_man_page_with_all_options() -> None:
    pages = documents.man_pages("1.0", "2026-01-01")
    assert {f"{DESKTOP}.1", f"{DESKTOP}-tail.1", f"{GATEWAY}.1", f"{GATEWAY}-user-add.1"} <= set(pages)
    assert "tls-server-name" in pages[f"{DESKTOP}-tail.1"].replace("\\-", "-")
    for context in commands():
        page = pages[f"{context.command_path.replace(' ', '-')}.1"].replace("\\-", "-")
        for option in context.command.params:
            if isinstance(option, click.Option) and not option.hidden:
                assert all(name in page for name in option.opts)


def test_man_pages_omit_build_home_directory() -> None:
    assert str(Path.home()) not in "".join(documents.man_pages("1.0", "2026-01-01").values())


def test_hidden_options_are_not_completed(folder: Path) -> None:
    assert shell("bash", folder, BASH, str(folder / DESKTOP), DESKTOP, "--pass") == ["--password-file"]


@pytest.mark.parametrize(("line", "word"), TYPED)
def test_bash_completes(folder: Path, line: str, word: str) -> None:
    words = line.split()
    assert shell("bash", folder, BASH, str(folder / words[0]), *words) == [word]


@pytest.mark.parametrize(("line", "word"), TYPED)
def test_fish_completes(folder: Path, line: str, word: str) -> None:
    completions = shell("fish", folder, f"source {line.split(maxsplit=1)[0]}.fish; complete -C '{line}'")
    assert [line.partition("\t")[0] for line in completions] == [word]


def test_zsh_completes(folder: Path) -> None:
    # Only one line, because each needs a shell with its own terminal.
    (completion,) = shell("zsh", folder, ZSH, str(folder / "typing"), f"{GATEWAY} user add --role ad")
    assert completion == f"{GATEWAY} user add --role admin "
