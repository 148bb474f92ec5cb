"""A recording of each fault of the lab is judged with the present rules."""

import lzma
import re

import pytest

from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.replay import RECORDINGS, SUFFIX, read_run, replay
from tests.tools.lab.table import course, result_of


@pytest.mark.parametrize("name", [*FAULTS, "too-many-requests-on-a-busy-machine"])
def test_nothing_false_is_said_about_a_recorded_fault(name: str) -> None:
    path = RECORDINGS / f"{name}{SUFFIX}"
    assert path.exists(), "run the fault, and keep its recording: see docs/contributing.md"
    assert not re.search(rb"[ \"'](/home|/root|/tmp|/usr)/", lzma.decompress(path.read_bytes()))
    run = read_run(path)
    rows, late_rows = (replay(observations, run.truth.zero_ns) for observations in (run.product, run.late))
    result = result_of(run.truth, FAULTS[run.truth.fault].expected, rows, late_rows)
    assert result.mistakes == [], "\n".join(course(result))
