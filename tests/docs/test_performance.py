"""The performance page begins with missed targets, and has all results. Each benchmark works."""

import math
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final
from xml.etree import ElementTree as ET

import pytest

from tests.docs import performance
from tests.e2e.etcd.cluster import ETCD
from tests.programs import missing, skip_unless_ci
from tests.tools.benchmarks import __main__ as bench
from tests.tools.benchmarks import clusters, logs, results
from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.results import BenchmarkResult

FAST: Final = Figure("decode", 900.0, "messages/s", least=3, peer=Peer("json", 250.0))
SLOW: Final = Figure("start", 1.2, "s", most=2, peer=Peer("a bare window", 0.5))
LOST: Final = Figure("lost", 3.0, "messages", most=0)


def result(*figures: Figure) -> BenchmarkResult:
    return BenchmarkResult("2026-12-01", 2, "3.11.7", "6.11.3", figures)


@pytest.fixture
def results_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A results file with rows 1 and 2."""
    path = tmp_path / "results.json"
    monkeypatch.setattr(results, "FILE", path)
    monkeypatch.setattr(performance, "DOCS", tmp_path)
    (tmp_path / "pictures").mkdir()
    (tmp_path / "reference").mkdir()
    results.save({2: result(LOST), 1: result(FAST)})
    return path


@pytest.mark.parametrize(
    ("figure", "is_met"),
    [
        (Figure("", 40.0, "ms", most=40), True),
        (Figure("", 40.1, "ms", most=40), False),
        (Figure("", 39.9, "/s", least=40), False),
        (Figure("", 0.0, "/s", least=40), False),
        (Figure("", 0.0, "lost", most=0), True),
        (LOST, False),
        (Figure("", -3.0, "MiB", most=1), True),
        (FAST, True),
        (SLOW, False),
        (Figure("", 7.0, "ms"), None),
    ],
)
def test_figure_is_compared_with_target_or_peer(figure: Figure, is_met: bool | None) -> None:
    assert figure.is_met is is_met


def test_page_begins_with_missed_targets() -> None:
    page = performance.performance_page({1: result(FAST), 9: result(FAST, SLOW)})
    first = page.split("\n\n")[1]
    assert first.startswith("1 row falls short: row 9 (start: 1.2 s, 2.4 ×, target ≤ 2 ×).")
    assert "| 1 | decode | 900 messages/s, 3.6 × | json 250 messages/s | ≥ 3 × | met |" in page
    assert "| 9 | start | 1.2 s, 2.4 × | a bare window 0.5 s | ≤ 2 × | SHORT |" in page


def test_chart_marks_missed_targets() -> None:
    chart = ET.fromstring(performance.targets_chart({1: result(FAST), 2: result(LOST), 9: result(SLOW)}))  # noqa: S314 - our own output
    (line,) = (path.attrib["d"] for path in chart.iterfind(".//{*}path"))
    bound = float(re.findall(r"[\d.]+", line)[0])
    bars = [bar.attrib for bar in chart.iterfind(".//{*}rect") if "bar" in bar.attrib["class"]]
    assert [float(bar["x"]) + float(bar["width"]) > bound for bar in bars] == [False, True, True]
    assert ["short" in bar["class"] for bar in bars] == [False, True, True]
    assert [text.text for text in chart.iterfind(".//{*}text") if "✕" in (text.text or "")] == ["✕ 3", "✕ 120 %"]


@pytest.mark.usefixtures("results_file")
def test_run_of_one_row_replaces_only_that_row() -> None:
    results.save({2: result(SLOW)})
    assert results.load() == {1: result(FAST), 2: result(SLOW)}


def test_run_prints_missed_targets_and_saves_only_with_the_option(
    results_file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(bench, "MEASURES", {1: lambda _is_tiny: [FAST], 2: lambda _is_tiny: [SLOW]})
    monkeypatch.setattr(bench, "tune", lambda: None)
    monkeypatch.setenv("QT_QPA_PLATFORM", "offscreen")  # the benchmark changes it
    before = results_file.read_bytes()
    monkeypatch.setattr(sys, "argv", ["bench"])
    assert bench.main() == 1
    assert capsys.readouterr().out.splitlines()[-1].startswith("1 row falls short: row 2 (start")
    assert results_file.read_bytes() == before
    monkeypatch.setattr(sys, "argv", ["bench", "--save", "2"])
    assert bench.main() == 1
    assert {number: row.figures for number, row in results.load().items()} == {1: (FAST,), 2: (SLOW,)}
    assert "1 row falls short: row 2 (start" in (results_file.parent / "reference/performance.md").read_text("utf-8")


def test_page_explains_the_measurement_of_each_row() -> None:
    numbers = re.findall(r"^(\d+)\. ", performance.PAGE, re.MULTILINE)
    assert [int(number) for number in numbers] == list(performance.ROWS) == list(bench.MEASURES)


@pytest.mark.skipif(sys.platform != "linux", reason="the benchmarks read /proc")
@pytest.mark.parametrize("row", bench.MEASURES)
def test_benchmark_runs_at_a_tiny_size(row: int) -> None:
    if bench.MEASURES[row].__module__ == clusters.__name__ and not ETCD:
        skip_unless_ci(missing("etcd"))
    if bench.MEASURES[row] is clusters.measure_one and not clusters.PROMETHEUS:
        skip_unless_ci(missing("Prometheus"))
    if bench.MEASURES[row] is logs.measure and not logs.JQ:
        pytest.skip(missing("jq"))
    # A thread of its own, because some run an event loop, and pytest-asyncio owns that of this thread.
    with ThreadPoolExecutor(1) as thread:
        figures = thread.submit(bench.MEASURES[row], True).result()
    assert figures
    assert all(math.isfinite(figure.judged) and figure.is_met is not None for figure in figures), figures
