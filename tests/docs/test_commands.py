"""Run each command from the README and docs briefly, against a demo cluster in a temporary directory.

Commands that open a window are only parsed here, and run in `tests/e2e`. Commands in `shell` blocks need a real
etcd, so they are also only parsed.
"""

import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
import trustme

from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.demo.embedded_gateway import embedded_gateway
from helios_desktop.service import cli
from tests.e2e import without_qt
from tests.e2e.conftest import own_gateway
from tests.support.command_line import parse, run
from tests.support.programs import needs

pytestmark = pytest.mark.slow

__all__ = ["own_gateway"]  # a fixture

ROOT: Final = Path(__file__).parents[2]
PAGES: Final = (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md")))
KNOWN: Final = {"helios-desktop", "helios-gateway", "make", "curl", "sqlite3"}


def blocks(language: str = "sh") -> Iterator[str]:
    for page in PAGES:
        text = page.read_text("utf-8")
        if page == ROOT / "README.md":
            text = text.partition("## Usage")[0]  # test_readme.py runs that section
        yield from re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def shown(program: str) -> list[list[str]]:
    """Return the arguments of each distinct documented invocation of `program`."""
    lines = (line.removeprefix("sudo -u helios-gateway ") for block in blocks() for line in block.splitlines())
    commands = (tuple(shlex.split(line, comments=True)[1:]) for line in lines if line.split()[:1] == [program])
    return [list(arguments) for arguments in dict.fromkeys(commands)]


def test_every_command_in_the_docs_is_tested() -> None:
    for block in blocks():
        for line in filter(None, block.splitlines()):
            assert KNOWN & set(re.split(r"[\s()$=]+", line)), f"no test runs this: {line}"


def test_commands_for_a_real_etcd_are_valid() -> None:
    lines = [line for block in blocks("shell") for line in block.splitlines() if not line.startswith("ssh ")]
    assert lines
    for line in lines:
        program, *arguments = shlex.split(line.removeprefix("sudo ").partition(" | ")[0], comments=True)
        assert program.endswith("helios-desktop")
        parse(arguments)


@needs("bash")
def test_rolling_restart_stops_at_unready_cluster() -> None:
    (script,) = (block for block in blocks("bash") if "restart_node" in block)
    functions = 'restart_node() { echo "$1" >&2; }\nhelios-desktop() { echo "$@"; [ "$node" != node2 ]; }\n'

    process = subprocess.run(["bash", "-c", functions + script], capture_output=True, text=True)

    assert process.returncode != 0
    assert process.stderr.split() == ["node1", "node2"]
    assert [parse(line.split()).command.name for line in process.stdout.splitlines()] == ["status"] * 3


def test_make_targets_in_the_docs_exist() -> None:
    targets = re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    documented_targets = {target for arguments in shown("make") for target in arguments if "=" not in target}
    assert {"demo", "test"} <= documented_targets <= set(targets)


async def test_helios_desktop_commands_in_the_docs_work(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("CONFIG", "DATA", "STATE"):
        monkeypatch.setenv(f"XDG_{name}_HOME", str(tmp_path))
    ran = set()
    async with embedded_gateway(seed=11) as gateway:
        saved_cluster = SavedCluster(id="prod-eu", name="prod-eu", addresses=(gateway.url,), username=gateway.username)
        SavedClusters().save(saved_cluster)
        for arguments in shown("helios-desktop"):
            command = parse(arguments).command.name
            if command in ("helios-desktop", "doctor"):  # both run Qt's loop, which cannot start inside this one
                continue
            for seconds in ("1", "8", "64"):  # a busy machine needs longer to connect
                code = await run(quick(arguments, seconds), {"HELIOS_PASSWORD": gateway.password})
                if code == 0:
                    break
            assert code == 0, f"{arguments}: {capsys.readouterr().err}"
            ran.add(command)
    assert {"events.csv", "night.helios", "night.html"} <= names(tmp_path)
    assert ran >= {"tail", "export", "check", "record", "report"}


def test_doctor_commands_in_the_docs_work(tmp_path: Path) -> None:
    commands = [arguments for arguments in shown("helios-desktop") if "doctor" in arguments]
    assert commands
    for arguments in commands:
        code, out, _err = without_qt.run(["-m", "helios_desktop", *arguments], {}, tmp_path)
        assert code == 0, out


def names(folder: Path) -> set[str]:
    return {path.name for path in folder.iterdir()}


def quick(arguments: list[str], seconds: str) -> list[str]:
    """Return the arguments with a time limit."""
    short_arguments = [
        seconds if before == "--for" else word for before, word in zip(["", *arguments], arguments, strict=False)
    ]
    match short_arguments:
        case ["record", *_]:
            return [*short_arguments, "--for", seconds, "--force"]
        case ["tail", source, *_] if "--for" not in short_arguments and not source.endswith(".helios"):
            return [*short_arguments, "--for", seconds]
        case ["check", *_]:
            return [*short_arguments, "--watch", "0.5"]
        case _:
            return short_arguments


def test_helios_gateway_commands_in_the_docs_work(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "password").write_text("correct horse\n")
    monkeypatch.chdir(tmp_path)
    authority = trustme.CA()
    client = authority.issue_cert("client")
    authority.cert_pem.write_to_path("ca.crt")
    client.cert_chain_pems[0].write_to_path("client.crt")
    client.private_key_pem.write_to_path("client.key")

    for arguments in shown("helios-gateway"):
        if arguments[:1] != ["user"]:
            with monkeypatch.context() as patch:
                if "--cluster" in arguments:  # it needs the account that was added before
                    patch.setenv("HELIOS_GATEWAY_ACCOUNTS_FILE", str(tmp_path / "False.sqlite"))
                if "--user" in arguments:
                    patch.setenv("HELIOS_PASSWORD", "correct horse")
                assert cli.main([*arguments, "--check-config"]) == 0, arguments
            continue
        has_own = "--accounts" in arguments
        base_arguments = arguments[: arguments.index("--accounts")] if has_own else arguments
        extra_arguments = ["--password-file", str(tmp_path / "password")] if "add" in base_arguments else []
        assert cli.main([*base_arguments, *extra_arguments, "--accounts", str(tmp_path / f"{has_own}.sqlite")]) == 0, (
            arguments
        )
    assert "grace" in capsys.readouterr().out


@needs("curl", "jq")
def test_curl_commands_in_the_docs_work(own_gateway: str) -> None:
    (block,) = (block for block in blocks() if "curl" in block)
    script = block.replace("localhost:8080", own_gateway.removeprefix("http://"))
    process = subprocess.run(["sh", "-e", "-c", script], capture_output=True, text=True, timeout=60)
    assert process.returncode == 0
    assert process.stderr == ""
    assert "error" not in process.stdout
