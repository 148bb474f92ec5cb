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

PLANTS = [
    ("layers", "helios_desktop.core.sources.helios.codec", "helios_desktop.core.model.observation"),
    ("layers", "helios_desktop.core.sources.address", "helios_desktop.core.cluster.state"),
    ("layers", "helios_desktop.core.journal.reader", "helios_desktop.core.cluster.state"),
    ("layers", "helios_desktop.core.cluster.checkpoint", "helios_desktop.core.journal.chunk"),
    ("layers", "helios_desktop.core.model.event", "helios_desktop.core.cluster.state"),
    ("layers", "helios_desktop.core.export.event_json", "helios_desktop.cli.main"),
    ("layers", "helios_desktop.qt.style.theme", "helios_desktop.cli.main"),
    ("the rooms of the window", "helios_desktop.qt.widgets.labels", "helios_desktop.qt.graphs.samples"),
    ("the rooms of the window", "helios_desktop.qt.inspector.node_details", "helios_desktop.qt.alerts.notifications"),
    ("the rooms of the gateway", "helios_gateway.admission.http_protocol", "helios_gateway.websocket.frame_parser"),
    ("the rooms of the gateway", "helios_gateway.backend", "helios_gateway.accounts.auth"),
    ("only qt and app reach Qt", "helios_desktop.cli.commands.tail", "PySide6"),
    ("only qt and app reach Qt", "helios_desktop.core.journal.writer_thread", "PySide6"),
    ("only qt and app reach Qt", "helios_gateway.websocket.hub", "qasync"),
    ("the gateway sees", "helios_gateway.websocket.hub", "helios_desktop.core.model.sentences"),
    ("the gateway sees", "helios_gateway.websocket.hub", "helios_desktop.core.cluster.state"),
    ("only app starts", "helios_desktop.core.monitor.monitor", "helios_gateway.gateway"),
    ("only app starts", "helios_desktop.qt.window.main_window", "helios_gateway.gateway"),
    ("the pure parts", "helios_desktop.core.cluster.fold", "time"),
    ("the pure parts", "helios_desktop.core.sources.helios.connection", "asyncio"),
    ("the pure parts", "helios_gateway.simulation.engine.raft", "time"),
]


@pytest.fixture(scope="module")
def linter_output(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Run import-linter on a copy of the program with all planted violations."""
    copy = tmp_path_factory.mktemp("planted")
    for package in ("helios_desktop", "server/helios_gateway", "resources/helios_resources"):
        shutil.copytree(ROOT / package, copy / package, ignore=shutil.ignore_patterns("__pycache__", "fonts"))
    shutil.copy(ROOT / "pyproject.toml", copy)
    for _contract, importer, imported in PLANTS:
        folder = copy / "server" if importer.startswith("helios_gateway") else copy
        with (folder / f"{importer.replace('.', '/')}.py").open("a") as file:
            file.write(f"\n\nimport {imported}\n")
    answer = subprocess.run(
        [Path(sys.executable).with_name("lint-imports"), "--no-cache"],
        cwd=copy,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(str(copy / part) for part in ("", "server", "resources"))},
        capture_output=True,
        text=True,
    )
    assert answer.returncode == 1, answer.stdout + answer.stderr
    return answer.stdout


@pytest.mark.parametrize(
    ("contract", "importer", "imported"), PLANTS, ids=[f"{one}: import {other}" for _, one, other in PLANTS]
)
def test_a_planted_violation_breaks_its_contract(
    linter_output: str, contract: str, importer: str, imported: str
) -> None:
    _summary, *parts = re.split(r"^(.+)\n-+\n", linter_output.partition("Broken contracts")[2], flags=re.MULTILINE)
    broken = dict(zip(parts[::2], parts[1::2], strict=True))
    found = [text for name, text in broken.items() if name.startswith(contract)]
    assert len(found) == 1, linter_output
    # Long lines are wrapped.
    assert re.search(rf"{re.escape(importer)}\s+->\s+{re.escape(imported)}\s+\(l\.", found[0]), found[0]


@pytest.mark.parametrize(
    ("contract", "listed", "others"),
    [
        ("only qt and app reach Qt", "source_modules", {"__main__", "app", "qt"}),
        ("only app starts", "source_modules", {"__main__", "app"}),
        ("the gateway sees", "forbidden_modules", {"protocol", "tasks", "terminal", "root"}),
    ],
)
def test_contract_lists_every_other_module(contract: str, listed: str, others: set[str]) -> None:
    (modules,) = (item[listed] for item in CONTRACTS if item["name"].startswith(contract))
    package = ROOT / "helios_desktop"
    there = {path.stem for path in package.iterdir() if (path / "__init__.py").exists() or path.suffix == ".py"}
    named = {module.partition(".")[2] for module in modules if module.startswith("helios_desktop.")}
    assert named == there - others - {"__init__"}


def test_every_contract_has_a_plant() -> None:
    unproved = [item["name"] for item in CONTRACTS if not any(item["name"].startswith(plant) for plant, _, _ in PLANTS)]
    assert unproved == []
