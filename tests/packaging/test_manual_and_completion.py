"""Man pages and shell completion contain all commands and options, and work in each shell."""

import shutil
import subprocess
from pathlib import Path

import pytest

from helios_desktop.cli import options
from helios_packaging import documents
from helios_packaging.documents import DESKTOP, GATEWAY, commands

COMMANDS = commands()
TYPED = [
    (f"{DESKTOP} ta", "tail"),
    (f"{DESKTOP} tail --fo", "--for"),
    (f"{DESKTOP} export --format c", "csv"),
    (f"{DESKTOP} tail nig", "night.helios"),
    (f"{DESKTOP} tail --ca-file ca", "ca.pem"),
    (f"{GATEWAY} us", "user"),
    (f"{GATEWAY} user ad", "add"),
    (f"{GATEWAY} user add --role ad", "admin"),
    (f"{GATEWAY} user role ada ad", "admin"),
]

BASH = """
compopt() { :; }
source "$0"
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
"_${1//-/_}"
printf '%s\\n' "${COMPREPLY[@]}"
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
    """Return a folder with files to complete."""
    for name in ("night.helios", "ca.pem", "other.txt"):
        (tmp_path / name).touch()
    return tmp_path


def shell(name: str, folder: Path, script: str, *arguments: str) -> list[str]:
    """Run a script and return its output lines. Skip the test if the shell is not installed."""
    program = shutil.which(name) or pytest.skip(f"{name} is not installed")
    process = subprocess.run(
        [program, "-c", script, *arguments], cwd=folder, capture_output=True, text=True, timeout=180
    )
    assert process.stderr == ""
    return process.stdout.splitlines()


def test_each_command_has_a_man_page_with_all_options() -> None:
    pages = documents.man_pages(COMMANDS, "1.0", "2026-01-01")
    named = {command.value for command in options.Command} - {"window"}
    assert {f"{DESKTOP}-{name}.1" for name in named | {"replay"}} | {f"{DESKTOP}.1"} <= set(pages)
    for command in COMMANDS:
        page = pages["-".join((command.program, *command.words[:1])) + ".1"].replace("\\-", "-")
        assert [name for option in command.options for name in option.names if name not in page and name != "-h"] == []


def test_man_pages_do_not_contain_the_home_folder_of_the_build() -> None:
    assert str(Path.home()) not in "".join(documents.man_pages(COMMANDS, "1.0", "2026-01-01").values())


def test_hidden_options_are_not_completed() -> None:
    for completion in (documents.bash_completion, documents.zsh_completion, documents.fish_completion):
        script = completion(DESKTOP, [command for command in COMMANDS if command.program == DESKTOP])
        assert "or-terminal" not in script


@pytest.mark.parametrize(("line", "word"), TYPED)
def test_bash_completes(folder: Path, line: str, word: str) -> None:
    program = line.split(maxsplit=1)[0]
    script = folder / "completion"
    script.write_text(
        documents.bash_completion(program, [command for command in COMMANDS if command.program == program])
    )
    assert shell("bash", folder, BASH, str(script), *line.split()) == [word]


@pytest.mark.parametrize(("line", "word"), TYPED)
def test_fish_completes(folder: Path, line: str, word: str) -> None:
    program = line.split(maxsplit=1)[0]
    script = folder / "completion.fish"
    script.write_text(
        documents.fish_completion(program, [command for command in COMMANDS if command.program == program])
    )
    completions = shell("fish", folder, f"source {script}; complete -C '{line}'")
    assert [line.partition("\t")[0] for line in completions] == [word]


def test_zsh_completes(folder: Path) -> None:
    (folder / f"_{GATEWAY}").write_text(
        documents.zsh_completion(GATEWAY, [command for command in COMMANDS if command.program == GATEWAY])
    )
    # Only one line, because each needs a shell with its own terminal.
    (completed,) = shell("zsh", folder, ZSH, str(folder / "typing"), f"{GATEWAY} user add --role ad")
    assert completed == f"{GATEWAY} user add --role admin "
