"""Saved benchmark results (`results.json`), from which docs/reference/performance.md is generated."""

import json
import os
import platform
import re
from pathlib import Path
from typing import Final

import msgspec

from tests.tools.benchmarks.figure import Figure

FILE: Final = Path(__file__).with_name("results.json")


class BenchmarkResult(msgspec.Struct, frozen=True):
    """One benchmark's figures, with the environment of the run."""

    processor: str
    cores: int
    python: str
    qt: str
    figures: tuple[Figure, ...]


Results = dict[str, BenchmarkResult]
"""Results keyed by benchmark name."""


def measured_now(figures: list[Figure]) -> BenchmarkResult:
    """Tag figures with the processor, its core count, and the Python and Qt versions. No other host data is stored."""
    from PySide6.QtCore import qVersion  # noqa: PLC0415 - the docs tests load results without Qt

    return BenchmarkResult(_processor(), os.cpu_count() or 1, platform.python_version(), qVersion(), tuple(figures))


def _processor() -> str:
    """Return the processor's model. The benchmarks read `/proc`, so they run only on Linux."""
    model = re.search(r"^model name\s*: (.+)", Path("/proc/cpuinfo").read_text("utf-8"), re.MULTILINE)
    return model[1] if model else platform.machine()


def load() -> Results:
    """Load the saved results."""
    return msgspec.json.decode(FILE.read_bytes(), type=Results) if FILE.exists() else {}


def save(results: Results) -> None:
    """Overwrite the saved results for these benchmarks."""
    text = msgspec.json.encode(load() | results)
    # More digits than that are noise, in every comparison of two versions of the file.
    short = json.loads(text, parse_float=lambda number: float(f"{float(number):.6g}"))
    FILE.write_text(json.dumps(short, indent=1, ensure_ascii=False) + "\n", "utf-8")
