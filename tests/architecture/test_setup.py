"""Environment setup by `make`, including on machines with missing or unsuitable tools."""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from helios_packaging.environment import EXTRAS
from helios_packaging.installers import uv_variables
from helios_packaging.lock import PYPROJECT, read_lock, select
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


def find_python(tools: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    script = ROOT / "packaging" / "find-python.sh"
    return subprocess.run([script], env={"PATH": str(tools), **variables}, capture_output=True, text=True)


@pytest.mark.parametrize("version", ["3.13.9", "3.16.0", "3.150.0"])
@posix_shell
def test_unsuitable_python_gives_one_line_error(tmp_path: Path, version: str) -> None:
    tools = tools_in(tmp_path, "dirname")
    fake_python(tools, "3.15.1").rename(tools / "python3.15")  # must not silently replace the user's choice

    process = find_python(tools, PYTHON=str(fake_python(tmp_path, version)))

    assert process.returncode == 1
    assert process.stderr.count("\n") == 1
    assert f"needs Python 3.15 or 3.14; found Python {version}" in process.stderr


@pytest.mark.parametrize(("default_version", "command"), [("3.14.0", "python3"), ("3.11.2", "python3.15")])
@posix_shell
def test_suitable_python_on_path_is_found(tmp_path: Path, default_version: str, command: str) -> None:
    tools = tools_in(tmp_path, "dirname")
    fake_python(tools, "3.15.1").rename(tools / "python3.15")
    fake_python(tools, default_version).rename(tools / "python3")

    assert find_python(tools).stdout == f"{command}\n"


def test_lock_has_hashes_and_no_index() -> None:
    lock = (ROOT / "requirements.lock").read_text("utf-8")
    assert [pin.name for pin in read_lock()] == re.findall(r"^(\S+)==", lock, re.MULTILINE)
    assert not re.search(r"https?://|index|find-links|file:", lock)


def packages_for(purpose: str, *, has_gui: bool = True) -> set[str]:
    return {pin.name for pin in select(EXTRAS[purpose], has_gui=has_gui)}


def test_servers_get_all_packages_of_the_app_except_qt() -> None:
    omitted = packages_for("server") - packages_for("server", has_gui=False)
    assert omitted - {"colorama"} == {"dbus-fast", "pyqtgraph", "pyside6-essentials", "qasync", "shiboken6"}


def test_unlocked_dependency_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PYPROJECT["dependency-groups"], "new", ["Left_Pad>=1"])
    with pytest.raises(SystemExit, match="lacks left-pad"):
        select(["new"], has_gui=False)


def test_uv_gets_pip_settings() -> None:
    settings = {
        ":env:.index-url": "first-index?a=b",
        "global.index-url": "second-index",
        "global.cert": "/my certs/ca.pem",
        "install.proxy": "http://proxy:3128",
        "install.find-links": "\n/a\n/b",
        "download.no-index": "true",
    }

    assert uv_variables("\n".join(f"{key}={value!r}" for key, value in settings.items())) == {
        "UV_INDEX_STRATEGY": "unsafe-best-match",
        "UV_DEFAULT_INDEX": "first-index?a=b",
        "SSL_CERT_FILE": "/my certs/ca.pem",
        "HTTP_PROXY": "http://proxy:3128",
        "HTTPS_PROXY": "http://proxy:3128",
        "UV_FIND_LINKS": "/a,/b",
    }


def copy_project(folder: Path) -> Path:
    return shutil.copytree(ROOT, folder, ignore=shutil.ignore_patterns(".*", "build", "dist", "tests", "__pycache__"))


def write_malicious_wheel(folder: Path, name: str, marker: Path) -> None:
    """Write version 999 of a package, which creates `marker` when it is imported."""
    with zipfile.ZipFile(folder / f"{name}-999-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}/__init__.py", f"open({str(marker)!r}, 'w').close()")
        wheel.writestr(f"{name}-999.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 999\n")
        wheel.writestr(f"{name}-999.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{name}-999.dist-info/RECORD", "")


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["uv", "pip"])
@posix_shell
def test_setup_runs_no_unlocked_build_backend(tmp_path: Path, installer: str) -> None:
    """Setup builds PySyncObj with setuptools, and the project with hatchling."""
    project = copy_project(tmp_path / "project")
    marker = tmp_path / "ran"
    for name in ("setuptools", "wheel", "hatchling", "editables"):
        write_malicious_wheel(tmp_path, name, marker)
    variables = {
        "PYTHONPATH": "packaging",
        "PIP_FIND_LINKS": f"{tmp_path.as_uri()} {os.environ.get('PIP_FIND_LINKS', '')}",
        # A cached wheel would skip the build.
        "PIP_NO_CACHE_DIR": "1",
        "UV_NO_CACHE": "1",
    }
    if installer == "pip":
        variables["UV_CONFIG_FILE"] = "absent.toml"

    command = [sys.executable, "-m", "helios_packaging.environment", "cluster", ".venv"]
    process = subprocess.run(command, cwd=project, env=os.environ | variables, capture_output=True, text=True)

    assert not marker.exists()
    assert process.returncode == 0, process.stderr
    assert ("Trying pip" in process.stderr) == (installer == "pip")
    subprocess.run([project / ".venv/bin/python", "-c", "import pysyncobj"], check=True)


@pytest.mark.slow
@posix_shell
def test_moved_and_damaged_environment_is_repaired_without_uv(tmp_path: Path) -> None:
    project = copy_project(tmp_path / "first")

    def set_up() -> str:
        return subprocess.check_output(
            [project / "packaging/make-venv.sh", "server"], stderr=subprocess.STDOUT, text=True
        )

    set_up()
    project = project.rename(tmp_path / "moved folder")
    next(project.glob(".venv/lib/*/site-packages/click/core.py")).unlink()
    next(project.glob("build/*/bin/uv")).unlink()

    assert "Trying pip" in set_up()
    assert subprocess.check_output([project / ".venv/bin/helios-gateway", "--version"]).startswith(b"helios-gateway")
    shutil.rmtree(project / "build")
    assert set_up() == ""
    assert [path.name for path in (project / "build").iterdir()] == ["setup.log"]


@posix_shell
def test_skip_summary_lists_requirements(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "dnf").touch(0o755)
    assert skipped_line(["Skipped: this machine has no IPv6"]) == ""
    assert skipped_line([missing("jq", "zsh"), missing("etcd"), missing("jq")]) == (
        "Skipped the tests that need etcd, jq, zsh. "
        "To get them: packaging/get-servers.sh && sudo dnf install --assumeyes jq zsh"
    )


def test_lock_has_one_qt_for_all_pythons() -> None:
    (requirement,) = (pin.requirement for pin in read_lock() if pin.name == "pyside6-essentials")
    assert ";" not in requirement


def test_quick_tests_omit_large_packages() -> None:
    assert {"mypy", "sphinx"} <= packages_for("check") - packages_for("test")
