"""Each import contract is proved by a planted violation: a contract that nothing breaks may check nothing."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CONTRACTS = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"]
CORE = "helios_desktop.core"
CYCLES = "no cycles"

# The beginning of a contract's name, the folder that gets a file `planted.py`, and what that file imports.
PLANTS = [
    ("front ends", "helios_desktop.qt.style", "helios_desktop.cli.main"),
    ("front ends", "helios_desktop.qt.style", "helios_desktop.api"),
    ("front ends", "helios_gateway.recorder", "helios_desktop.cli.main"),
    ("front ends", f"{CORE}.monitor", "helios_gateway.gateway"),
    ("layers of the core", f"{CORE}.model", f"{CORE}.sources.registry"),
    ("layers of the core", f"{CORE}.sources", f"{CORE}.cluster.state"),
    ("layers of the core", f"{CORE}.journal", f"{CORE}.cluster.state"),
    ("layers of the core", f"{CORE}.recordings", f"{CORE}.monitor.monitor"),
    ("layers of the window", "helios_desktop.qt.widgets", "helios_desktop.qt.graphs.panel"),
    ("layers of the window", "helios_desktop.qt.inspector", "helios_desktop.qt.alerts.tray"),
    ("layers of the gateway", "helios_gateway.admission", "helios_gateway.websocket.hub"),
    ("layers of the gateway", "helios_gateway.simulation", "helios_gateway.accounts.auth"),
    ("only the registry imports etcd", f"{CORE}.cluster", f"{CORE}.sources.etcd.reader"),
    ("only the registry imports etcd", "helios_gateway.recorder", f"{CORE}.sources.etcd.reader"),
    ("only the registry and the gateway", f"{CORE}.sources.etcd", f"{CORE}.sources.helios.codec"),
    ("only the window imports Qt", "helios_desktop.cli", "PySide6"),
    ("only the window imports Qt", f"{CORE}.journal", "qasync"),
    ("the pure parts", f"{CORE}.model", "socket"),
    ("the pure parts", f"{CORE}.cluster", "time"),
    ("the pure parts", "helios_gateway.simulation.engine", "asyncio"),
]


@pytest.fixture(scope="module")
def broken(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """Run import-linter on a copy of the program with all planted violations. Return its report per contract."""
    copy = tmp_path_factory.mktemp("planted")
    for package in ("helios_desktop", "server/helios_gateway", "resources/helios_resources"):
        shutil.copytree(
            ROOT / package, copy / Path(package).name, ignore=shutil.ignore_patterns("__pycache__", "fonts")
        )
    shutil.copy(ROOT / "pyproject.toml", copy)
    for _contract, folder, imported in PLANTS:
        with (copy / folder.replace(".", "/") / "planted.py").open("a") as file:
            file.write(f"import {imported}\n")
    # A cycle deep in the tree, half of which is hidden in a function.
    etcd = copy / "helios_desktop/core/sources/etcd"
    (etcd / "hen.py").write_text("from . import egg\n")
    (etcd / "egg.py").write_text("def hatch():\n    from . import hen\n")
    result = subprocess.run(
        [Path(sys.executable).with_name("lint-imports"), "--no-cache"],
        cwd=copy,
        env=os.environ | {"PYTHONPATH": str(copy)},
        capture_output=True,
        text=True,
    )
    assert result.returncode == 1, result.stdout + result.stderr
    _summary, *parts = re.split(r"^(.+)\n-+\n", result.stdout.partition("Broken contracts")[2], flags=re.MULTILINE)
    # Long lines are wrapped.
    return {name: " ".join(report.split()) for name, report in zip(parts[::2], parts[1::2], strict=True)}


@pytest.mark.parametrize(("contract", "folder", "imported"), PLANTS)
def test_planted_import_breaks_its_contract(broken: dict[str, str], contract: str, folder: str, imported: str) -> None:
    (report,) = (report for name, report in broken.items() if name.startswith(contract))
    assert f"{folder}.planted -> {imported} (l." in report


def test_planted_cycle_between_two_files_is_found(broken: dict[str, str]) -> None:
    (report,) = (report for name, report in broken.items() if name.startswith(CYCLES))
    assert ".hen -> .egg" in report or ".egg -> .hen" in report


def test_every_contract_has_a_planted_violation() -> None:
    proved = (CYCLES, *(contract for contract, _folder, _imported in PLANTS))
    assert [contract["name"] for contract in CONTRACTS if not contract["name"].startswith(proved)] == []
