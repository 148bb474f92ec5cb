"""`make mutants`: one thing changed at a time in the pure core, which a test or the type checker should notice.

mutmut makes the mutants and runs the tests. It knows a module by its path, and one set of tests for all; so each area
has a folder of its own in `build/mutation`, where the packages lie side by side, with its settings in `setup.cfg`.
The results stay there too: what did not change since is not tried again.
"""

import argparse
import os
import shutil
import subprocess
import sys
import sysconfig
import tomllib
import venv
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[3]
LINKED: Final = (
    "helios_desktop", "server/helios_gateway", "resources/helios_resources", "tests", "docs", "pyproject.toml",
)  # fmt: skip


@dataclass(frozen=True)
class Area:
    """Modules that are changed, and the tests that have to notice: all in `tests` but those in `slow`.

    slow: what walks at random for long, or tests what lies above; it may find a mutant, but does not say what is wrong
    """

    package: str
    modules: tuple[str, ...]
    tests: str
    slow: tuple[str, ...] = ()


AREAS: Final = {
    "protocol": Area("helios_desktop/core/sources/helios", ("codec", "dialects"), "tests/core/sources/helios"),
    "connection": Area(
        "helios_desktop/core/sources/helios",
        ("authenticator", "connection", "timers"),
        "tests/core/sources/helios",
        slow=("connection_properties",),
    ),
    "simulation": Area(
        "helios_gateway/simulation/engine",
        ("cluster", "history", "network", "raft", "raft_interface", "node"),
        "tests/gateway/simulation/engine",
        slow=("simulation_chaos",),
    ),
    "fold": Area(
        "helios_desktop/core/cluster",
        (
            "connection_stats", "deduplicate", "fold", "inferred_events", "leadership",
            "incidents", "view", "role_history",
        ),
        "tests/core/cluster",
        slow=("alerts", "diff", "event_log", "fold_properties", "replication"),
    ),
}  # fmt: skip

STYLE: Final = ("ignore-without-code", "no-redef", "redundant-expr", "truthy-bool", "unreachable", "unused-ignore")
"""Rules of mypy about how code is written: that a mutant breaks one says nothing of what it does."""

SETTINGS: Final = """[mutmut]
# What a test leaves behind, such as a filled cache, would hide mutants from the next one.
process_isolation = forkserver
use_git_change_detection = false
source_paths =
    helios_desktop
    helios_gateway
    helios_resources
only_mutate =
    {modules}
# One change of a text is enough.
disable_mutation_types =
    string.lower
    string.upper
# This is a TypeGuard, which mutmut's copies of a function are not.
do_not_mutate_patterns =
    return isinstance\\(value, int \\| float\\) and not isinstance
also_copy =
    docs
pytest_add_cli_args_test_selection =
    {tests}
# Some mutants never end.
pytest_add_cli_args =
    --timeout=15
    -p
    no:cacheprovider
type_check_command =
    {type_check}
"""


def install() -> Path:
    """Give the folder of mutmut's programs: an environment within the project's, which sees all that is in that."""
    place = Path(sys.prefix) / "mutation"
    programs = place / "bin"
    if not (programs / "mutmut").exists():
        groups = tomllib.loads((ROOT / "pyproject.toml").read_text())["dependency-groups"]
        venv.create(place, clear=True, with_pip=True)
        packages = Path(sysconfig.get_path("purelib", vars={"base": str(place)}))
        (packages / "project.pth").write_text(sysconfig.get_path("purelib"))
        subprocess.run([programs / "python", "-m", "pip", "install", "--quiet", *groups["mutation"]], check=True)
    return programs


def files(area: Area) -> list[str]:
    """The modules of an area as mutmut wants them: paths, or a pattern for all of a package."""
    return [f"{area.package}/{module}" if module == "*" else f"{area.package}/{module}.py" for module in area.modules]


def left_out(area: Area) -> list[str]:
    """The paths of its slow tests."""
    return [f"{area.tests}/test_{slow}.py" for slow in area.slow]


def stage(name: str, programs: Path) -> Path:
    """Give the folder of an area, made or brought up to date."""
    area = AREAS[name]
    folder = ROOT / "build" / "mutation" / name
    folder.mkdir(parents=True, exist_ok=True)
    for linked in LINKED:
        link = folder / Path(linked).name
        if not link.is_symlink():
            link.symlink_to(ROOT / linked)
    tests = [area.tests, *(f"--ignore={path}" for path in left_out(area))]
    type_check = [
        f"{programs}/python", "-m", "mypy", "--output=json",
        *(f"--disable-error-code={rule}" for rule in STYLE), area.package,
    ]  # fmt: skip
    settings = SETTINGS.format(
        modules="\n    ".join(files(area)), tests="\n    ".join(tests), type_check="\n    ".join(type_check)
    )
    file = folder / "setup.cfg"
    if not file.exists() or file.read_text() != settings:
        shutil.rmtree(folder / "mutants", ignore_errors=True)  # mutmut would keep the mutants of other settings
        file.write_text(settings)
    return folder


def print_results(results: str) -> None:
    """Print the share of each module, then what is left; `results` has a line a mutant, `NAME: HOW IT WENT`."""
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    left = []
    for line in results.splitlines():
        name, _, fate = line.strip().rpartition(": ")
        counts[name.rpartition(".")[0]][fate] += 1
        if fate in {"survived", "no tests", "suspicious"}:
            left.append(f"{name}: {fate}")
    print(f"\n{'module':48}{'mutants':>8}{'by tests':>10}{'by types':>10}{'left':>6}{'noticed':>9}")
    for module, fates in [*sorted(counts.items()), ("all", sum(counts.values(), Counter()))]:
        by_tests, by_types = fates["killed"] + fates["timeout"], fates["caught by type check"]
        total = fates.total() - fates["not checked"]
        if total:
            noticed = by_tests + by_types
            print(f"{module:48}{total:8}{by_tests:10}{by_types:10}{total - noticed:6}{noticed / total:9.1%}")
    print("", *left, sep="\n")


def main(arguments: Sequence[str]) -> int:
    """Try the mutants of one module or of all, and print the survivors."""
    parser = argparse.ArgumentParser(prog="make mutants", description="Changes the code: does a test notice?")
    parser.add_argument("module", nargs="?", default="", help="only this one, as helios_desktop.core.cluster.fold")
    parser.add_argument("--processes", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args(arguments)
    areas = [
        name
        for name, area in AREAS.items()
        if not options.module or options.module.startswith(area.package.replace("/", "."))
    ]
    if not areas:
        parser.error(f"{options.module} is in none of {', '.join(area.package for area in AREAS.values())}")
    only = [f"{options.module}.*"] if options.module else []
    programs = install()
    for name in areas:
        folder = stage(name, programs)
        subprocess.run(
            [programs / "mutmut", "run", f"--max-children={options.processes}", *only], cwd=folder, check=True
        )
        done = subprocess.run(
            [programs / "mutmut", "results", "--all=true"], cwd=folder, check=True, capture_output=True, text=True
        )
        print_results(done.stdout)
        print(f"\nTo see one: cd {folder.relative_to(ROOT)} && {programs / 'mutmut'} show NAME")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
