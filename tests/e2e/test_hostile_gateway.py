"""No output of the app or the recorder repeats a hostile gateway's secrets, escapes or markup.

`tests/qt/app/test_hostile_gateway.py` checks the window.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from helios_desktop.core.export.formats import Format
from helios_desktop.service import cli
from tests.support.command_line import run
from tests.support.hostile_gateway import (
    ESCAPES,
    MARKER,
    MARKUP,
    PASSWORD,
    REST_MARKER,
    assert_harmless,
    assert_no_secrets,
    hostile_gateway,
    recording_text,
)
from tests.support.systems import posix_processes
from tests.support.waiting import until


class Home:
    """A user with a saved cluster `prod`, and an alert command that saves its environment and input."""

    def __init__(self, folder: Path, url: str) -> None:
        self.folder = folder
        self.alert = folder / "alert"
        self.terminal = folder / "terminal"
        config = folder / ".config/helios-desktop"
        config.mkdir(parents=True)
        command = f'sh -c "(env; cat) >{folder}/new; mv {folder}/new {self.alert}"'
        (config / "settings.toml").write_text(f"[alerts]\ncommand = '{command}'\n")
        (config / "profiles.toml").write_text(
            f'[profiles.prod]\nname = "prod"\nusername = "admin"\naddresses = ["{url}"]\n'
        )

    @asynccontextmanager
    async def running(self, module: str, *arguments: str) -> AsyncIterator[asyncio.subprocess.Process]:
        """Run a program without a display, and with a umask that lets everyone read new files."""
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "HELIOS_PASSWORD": PASSWORD,
            "PYTHON_KEYRING_BACKEND": "keyring.backends.fail.Keyring",
        }
        with self.terminal.open("ab") as terminal:
            process = await asyncio.create_subprocess_exec(
                sys.executable, "-m", module, *arguments, env=environment, stdout=terminal, stderr=terminal, umask=0o022
            )
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                process.terminate()
            await process.wait()

    def files(self, pattern: str) -> list[Path]:
        """Return the files that match a pattern, in all folders."""
        return list(self.folder.rglob(pattern))


async def check_exports(recording: Path, folder: Path) -> None:
    for file_format in Format:
        path = folder / f"export.{file_format.value}"
        options = ("--format", file_format.value, "--kind", "all")
        assert await run(["export", str(recording), *options, "--out", str(path)]) == 0
        assert_no_secrets(path.read_text("utf-8"))
        assert "\x1b" not in path.read_text("utf-8")
    # The other formats have JSON with the server's exact text.
    for name in ("export.md", "export.log"):
        assert_harmless((folder / name).read_text("utf-8"))
    assert MARKUP not in (folder / "export.md").read_text("utf-8")

    report = folder / "report.html"
    assert await run(["report", str(recording), "--out", str(report)]) == 0
    assert_harmless(report.read_text("utf-8"))
    assert MARKUP not in report.read_text("utf-8")


@posix_processes
@pytest.mark.skipif(sys.platform != "linux", reason="other systems always have a display, and other folders")
async def test_outputs_of_the_app_and_the_recorder(tmp_path: Path) -> None:
    async with hostile_gateway() as url:
        app, recorder = (Home(tmp_path / name, url) for name in ("app", "recorder"))
        recording = app.folder / f"{MARKER}{ESCAPES}.helios"
        password_file = tmp_path / "password"
        password_file.touch(0o600)
        password_file.write_text("the recorder's own password")
        config = recorder.folder / "gateway.toml"
        config.write_text(f'[accounts]\nfile = "{recorder.folder / "accounts.sqlite"}"\n[log]\nlevel = "debug"\n')
        options = "--config", str(config)
        account = *options, "user", "add", "ada", "--role", "admin", "--password-file", str(password_file)
        assert await asyncio.to_thread(cli.main, account) == 0

        debug = "--log-level", "debug"
        async with (
            app.running("helios_desktop", "prod", *debug),
            app.running("helios_desktop", "record", "prod", "--notify", "--out", str(recording), *debug),
            recorder.running("helios_desktop.service", "--cluster", "prod", "--port", "0", *options),
        ):
            await until(lambda: app.alert.exists() and recorder.alert.exists())
            await until(lambda: "✖" in app.terminal.read_text("utf-8"))

    for home in (app, recorder):
        (journal,) = home.files("*.journal")
        assert_no_secrets(recording_text(journal), REST_MARKER)
        assert_harmless(home.terminal.read_text("utf-8"))
        assert_harmless(home.alert.read_text("utf-8"))
    (log,) = app.files("*.log")
    assert_harmless(log.read_text("utf-8"))
    assert_no_secrets(recording_text(recording), REST_MARKER)

    await check_exports(recording, tmp_path)
    saved = app.folder / "saved.csv"
    async with app.running("helios_desktop", "export", str(recording), "--out", str(saved)) as process:
        assert await process.wait() == 0
    created = [recording, saved, app.alert, recorder.alert, *app.files(".local/**/*"), *recorder.files(".local/**/*")]
    assert [path for path in created if path.stat().st_mode & 0o077] == []


@pytest.mark.slow
@posix_processes
async def test_terminal_output_of_other_commands(tmp_path: Path) -> None:
    path = str(tmp_path / f"{MARKER}{ESCAPES}.helios")
    async with hostile_gateway() as url:
        home = Home(tmp_path / "app", url)
        commands = [
            ("record", "prod", "--for", "3", "--out", path),
            ("status", "prod"),
            ("check", "prod"),
            ("tail", path, "--periodic"),
            ("tail", path, "--json", "--periodic"),
            ("info", path),
            ("info", f"{path}.missing"),
            ("tail", path, "--since", f"{MARKER}{ESCAPES}"),
            (f"--{MARKER}{ESCAPES}",),
        ]
        for arguments in commands:
            async with home.running("helios_desktop", *arguments) as process:
                await process.wait()
            assert_harmless(home.terminal.read_text("utf-8"))
            home.terminal.unlink()


@pytest.mark.parametrize(
    "arguments",
    [
        ("--config", f"{MARKER}{ESCAPES}"),
        ("--node", f"{MARKER}{ESCAPES}"),
        ("user", f"{MARKER}{ESCAPES}"),
        (f"--{MARKER}{ESCAPES}",),
    ],
)
def test_gateway_repeats_no_escapes_from_arguments(
    capsys: pytest.CaptureFixture[str], arguments: tuple[str, ...]
) -> None:
    assert cli.main(arguments) == 2
    assert_harmless("".join(capsys.readouterr()))
