"""The project's pytest plugins: tier selection, reruns and skips."""

from pathlib import Path

import pytest

from tests.tiers import slow_except

ROOT = Path(__file__).parents[2]
SETTINGS = """
[pytest]
addopts = -p tests.starvation -p tests.tiers -p no:pytest-qt -p no:hypothesispytest
markers =
    needs
    slow
    real_server
asyncio_mode = auto
asyncio_default_fixture_loop_scope = function
filterwarnings = error
timeout = 600
"""
STARVED = """
import os
import signal
import time
from pathlib import Path

import pytest

from tests import starvation

real_clock, stall_s, runs = time.monotonic, 0, []
time.monotonic = lambda: real_clock() + stall_s
os.getloadavg = lambda: (0, 0, 0)
starvation._MAX_STALL_S = 500  # so that a real stall of this machine changes nothing


def run(name, *, is_starved):
    global stall_s
    stall_s += 1000 * is_starved
    runs.append(name)
    with Path("runs").open("a") as file:
        print(name, file=file)
    return runs.count(name)


@pytest.fixture(scope="module")
def slow_start():
    assert run("setup", is_starved=True) == 2


@pytest.mark.real_server
async def test_recovers(tmp_path):
    assert not list(tmp_path.iterdir())
    assert not hasattr(signal, "getitimer") or signal.getitimer(signal.ITIMER_REAL)[0] > 0
    (tmp_path / "data").touch()
    assert run("recovers", is_starved=True) == 2, "no leader"


@pytest.mark.real_server
def test_setup(slow_start):
    pass


@pytest.mark.real_server
def test_broken():
    assert not run("broken", is_starved=True)


@pytest.mark.real_server
def test_load():
    os.getloadavg = lambda: (10_000, 0, 0)
    assert run("load", is_starved=False) == 2


@pytest.mark.real_server
def test_idle():
    os.getloadavg = lambda: (0, 0, 0)
    assert not run("idle", is_starved=False)


@pytest.mark.real_server
def test_passes():
    run("passes", is_starved=True)


def test_no_server():
    assert not run("no_server", is_starved=True)
"""
TIERS = """
import pytest
from tests.tiers import slow_except

pytestmark = pytest.mark.filterwarnings("error")

@pytest.mark.slow
@pytest.mark.parametrize("case", [1, 2])
def test_slow(case): pass

@pytest.mark.parametrize("case", slow_except(["dear", "cheap"], "cheap"))
def test_cases(case): pass

@pytest.mark.real_server
def test_server(): pass

def test_plain(): pass
"""

pytestmark = pytest.mark.slow


@pytest.fixture
def project(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    pytester.makeini(SETTINGS)
    return pytester


@pytest.mark.parametrize(("workers", "ci"), [(0, ""), (2, "true")])
def test_starved_failure_is_retried_once(
    project: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, workers: int, ci: str
) -> None:
    monkeypatch.setenv("CI", ci)
    result = project.runpytest_subprocess(project.makepyfile(test_it=STARVED), f"-n{workers}", timeout=300)
    result.assert_outcomes(passed=4, failed=3)
    twice = ["broken", "load", "recovers", "setup"]
    runs = (project.path / "runs").read_text("utf-8").split()
    assert sorted(runs) == sorted([*twice, *twice, "idle", "no_server", "passes"])


@pytest.mark.parametrize(
    ("options", "names"),
    [
        ([], ["cases[cheap]", "plain"]),
        (["--tier=slow"], ["slow[1]", "slow[2]", "cases[dear]", "server", "module"]),
    ],
)
def test_marks_alone_decide_the_tier(project: pytest.Pytester, options: list[str], names: list[str]) -> None:
    project.makepyfile(test_a=TIERS, test_b="import pytest\npytestmark = pytest.mark.slow\ndef test_module(): pass")
    result = project.runpytest_subprocess("--collect-only", "-q", *options, timeout=300)
    assert [line.partition("::test_")[2] for line in result.outlines if "::" in line] == names


@pytest.mark.parametrize(("ci", "outcomes"), [("", {"skipped": 2}), ("true", {"errors": 1, "failed": 1})])
def test_missing_program_fails_in_ci(
    project: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, ci: str, outcomes: dict[str, int]
) -> None:
    monkeypatch.setenv("CI", ci)
    project.makeconftest("from tests.conftest import pytest_runtest_setup")
    project.makepyfile("""
        from tests.support.programs import find_program, needs

        @needs("no-such-program")
        def test_mark(): pass

        def test_call(): find_program("no-such-program")
    """)
    assert project.runpytest_subprocess(timeout=300).parseoutcomes() == outcomes


def test_renamed_quick_case_is_an_error() -> None:
    with pytest.raises(ValueError, match="old name"):
        slow_except(["new name"], "old name")
