"""A pytest plugin that divides the tests into the quick tier of `make test` and the slow one of `make check`.

A test is slow if it has the mark `slow` or `real_server`; a single case gets it by `pytest.param(..., marks=...)`.
Without `--tier`, pytest runs the quick tier, or all tests in the paths that it is given.
"""

import os
import re
from collections.abc import Generator, Iterable
from pathlib import Path
from typing import Any, Final

import pytest
from filelock import FileLock

_SLOW_MODULE: Final = re.compile(r"^pytestmark = (\[[^\]]*)?pytest\.mark\.(slow|real_server)\b", re.MULTILINE)
_MAX_WORKERS: Final = 8


def slow_except(cases: Iterable[str | int], *quick: str | int) -> list[Any]:
    """Return the cases for `parametrize`, all marked `slow` but the named ones. A wrong name is a `ValueError`."""
    names = list(cases)
    if unknown := set(quick).difference(names):
        raise ValueError(f"These cases do not exist: {sorted(unknown)}")
    return [pytest.param(name, marks=() if name in quick else pytest.mark.slow) for name in names]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=("quick", "slow", "all"), help="default: quick; all if paths are given")


def _tier(config: pytest.Config) -> str:
    return config.getoption("tier") or ("all" if config.args_source is pytest.Config.ArgsSource.ARGS else "quick")


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Run single files in this process. Otherwise use one worker more than cores, because many tests wait."""
    if all(".py" in argument for argument in config.args):
        return 0
    return min((os.cpu_count() or 1) + 1, _MAX_WORKERS)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not even import a slow module in the quick tier: that takes time, and it may need other packages."""
    is_module = collection_path.match("test_*.py")
    return (
        is_module and _tier(config) == "quick" and bool(_SLOW_MODULE.search(collection_path.read_text("utf-8")))
    ) or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the other tier."""
    if _tier(config) == "all":
        return
    tiers: dict[str, list[pytest.Item]] = {"quick": [], "slow": []}
    for item in items:
        is_slow = item.get_closest_marker("slow") or item.get_closest_marker("real_server")
        tiers["slow" if is_slow else "quick"].append(item)
    items[:] = tiers.pop(_tier(config))
    config.hook.pytest_deselected(items=tiers.popitem()[1])


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Run the tests with real servers one at a time. Their time limit begins after the wait."""
    if item.get_closest_marker("real_server") is None or "PYTEST_XDIST_WORKER" not in os.environ:
        return (yield)
    # Each worker has its temporary folder inside the one of the run.
    with FileLock(Path(item.config.option.basetemp).with_name("server.lock")):
        return (yield)
