"""Environment setup by `make`, including on machines with missing or unsuitable tools."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.programs import missing, skipped_line
from tests.support.systems import posix_shell

ROOT = Path(__file__).parents[2]


def fake_python(folder: Path, version: str) -> Path:
    python = folder / "python"
    python.write_text(f'#!/bin/sh\n[ "$1" = --version ] && echo "Python {version}" && exit 0\nexit 1\n')
    python.chmod(0o755)
    return python


def tools_in(folder: Path, *names: str) -> Path:
    """Return a folder for PATH that contains only these programs."""
    tools = folder / "bin"
    tools.mkdir()
    for name in names:
        (tools / name).symlink_to(Path("/bin") / name if Path("/bin", name).exists() else Path("/usr/bin") / name)
    return tools


@pytest.mark.parametrize("version", ["3.10.13", "3.16.0"])
@posix_shell
def test_unsuitable_python_gives_one_line_error(tmp_path: Path, version: str) -> None:
    python = fake_python(tmp_path, version)
    tools = tools_in(tmp_path, "sh", "dirname", "mkdir", "head")
    (tmp_path / "packaging").mkdir()
    script = tmp_path / "packaging" / "make-venv.sh"
    script.write_text((ROOT / "packaging" / "make-venv.sh").read_text("utf-8"))
    process = subprocess.run(
        ["/bin/sh", str(script)], env={"PATH": str(tools), "PYTHON": str(python)}, capture_output=True, text=True
    )
    assert process.returncode == 1
    assert process.stderr.count("\n") == 1
    assert f"3.11 to 3.15; found Python {version}" in process.stderr


@pytest.mark.parametrize(("uv_status", "installers"), [(0, ["uv"]), (1, ["uv", "pip"]), (None, ["pip"])])
@posix_shell
def test_pip_installs_only_if_uv_is_missing_or_fails(
    tmp_path: Path, uv_status: int | None, installers: list[str]
) -> None:
    shutil.copytree(ROOT / "packaging", tmp_path / "packaging")
    for name in ("requirements.lock", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    tools = tools_in(tmp_path, "dirname", "mkdir", "cat", "cksum", "rm", "mv", "cp", "sleep")
    programs = {"python3": 'case $2 in venv) mkdir -p .venv/bin; cp "$0" .venv/bin/python;; pip) echo pip "$@";; esac'}
    if uv_status is not None:
        programs["uv"] = f'echo uv "$@"; exit {uv_status}'
    for name, script in programs.items():
        (tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (tools / name).chmod(0o755)
    subprocess.run([tmp_path / "packaging" / "make-venv.sh"], env={"PATH": str(tools)}, check=True)
    calls = (tmp_path / "build" / "setup.log").read_text("utf-8").splitlines()
    assert [call.split()[0] for call in calls if "--require-hashes" in call] == installers


@pytest.mark.parametrize(
    "name", ["requirements.lock", "packaging/app.lock", "packaging/test.lock", "packaging/tools.lock"]
)
def test_lock_has_hashes_and_no_index(name: str) -> None:
    lock = (ROOT / name).read_text("utf-8")
    pins = re.findall(r"^[A-Za-z0-9._-]+==\S+", lock, re.MULTILINE)
    assert len(pins) > 5
    assert lock.count("--hash=sha256:") >= len(pins)
    assert not re.search(r"https?://|index|find-links|file:", lock)


@posix_shell
def test_servers_get_all_packages_of_the_app_except_qt() -> None:
    def packages(lock: str) -> set[str]:
        return set(lock.replace("\\\n", "").splitlines())

    lock = ROOT / "packaging" / "app.lock"
    server_packages = packages(
        subprocess.check_output(["sed", "-f", lock.with_name("without-qt.sed"), lock], text=True)
    )
    assert server_packages < packages(lock.read_text("utf-8"))
    removed_packages = {line.partition("==")[0] for line in packages(lock.read_text("utf-8")) - server_packages}
    assert removed_packages == {"dbus-fast", "pyqtgraph", "pyside6-essentials", "qasync", "shiboken6"}


@posix_shell
def test_skip_summary_lists_requirements(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "dnf").touch(0o755)
    assert skipped_line(["Skipped: this machine has no IPv6"]) == ""
    assert skipped_line([missing("jq", "zsh"), missing("etcd"), missing("jq")]) == (
        "Skipped the tests that need etcd, jq, zsh. "
        "To get them: packaging/get-servers.sh && sudo dnf install --assumeyes jq zsh"
    )


def test_lock_excludes_qt_that_aborts_on_python_3_11() -> None:
    lock = (ROOT / "requirements.lock").read_text("utf-8")
    old = re.search(r"^pyside6-essentials==(\S+) ; python_full_version < '3.12'", lock, re.MULTILINE)
    assert old is not None
    assert tuple(int(part) for part in old[1].split(".")) < (6, 12)


@posix_shell
def test_the_oldest_python_on_path_is_found(tmp_path: Path) -> None:
    tools = tools_in(tmp_path, "sort", "head", "cut")
    path = [str(tools)]
    for number, answer in enumerate(("3.13.0 /new", "3.11.10 /newer", "3.11.2 /usr/bin/the old one", "")):
        folder = tmp_path / str(number)
        folder.mkdir()
        path.append(str(folder))
        # The last one cannot create virtual environments.
        (folder / "python3").write_text(f"#!/bin/sh\necho '{answer}'\n" if answer else "#!/bin/sh\nexit 1\n")
        (folder / "python3").chmod(0o755)
    process = subprocess.run(
        ["/bin/sh", str(ROOT / "packaging" / "find-python.sh")],
        env={"PATH": ":".join(path)},
        capture_output=True,
        text=True,
    )
    assert process.stdout == "/usr/bin/the old one\n"
    assert process.stderr == ""


def test_the_quick_tests_install_neither_sphinx_nor_mypy() -> None:
    pattern = re.compile(r"^(sphinx|mypy)==", re.MULTILINE)
    assert set(pattern.findall((ROOT / "requirements.lock").read_text("utf-8"))) == {"mypy", "sphinx"}
    assert pattern.findall((ROOT / "packaging" / "test.lock").read_text("utf-8")) == []
