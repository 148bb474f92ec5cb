"""Evaluate the current rules on a recording of each lab fault."""

import lzma
import re
from typing import Final

import pytest

from tests.replays.lab.replay import RECORDINGS, SUFFIX, Run, read_run, replay
from tests.replays.lab.table import course, result_of
from tests.tiers import slow_except
from tests.tools.histories import CHANGED, lab_text, text_file
from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.slowed import slowed

RUNS: Final = sorted({*FAULTS, *(path.name.removesuffix(SUFFIX) for path in RECORDINGS.glob(f"*{SUFFIX}"))})
"""One run per fault, plus additional runs kept as regression tests."""
KNOWN_MISTAKES: Final[dict[str, list[str]]] = {
    # Only new clients cannot write, and the monitor keeps its connections.
    "certificates-expire": ["no final incident has the outage of 40.2 s"],
    # The alert is critical. The judge reads the health only at ticks, when the last status is 10 s old.
    "late-timers-without-quorum": ["never critical"],
    # etcd publishes round trips so late that the alert follows the repair.
    "one-slow-link": ["no alert", "false alert at 118 s"],
    # The member still applies writes, but no client gets a response in time.
    "too-many-requests": ["no final incident has the outage of 25.0 s"],
    "too-many-requests-on-a-busy-machine": ["no final incident has the outage of 23.2 s"],
}
"""Known failures. Remove an entry once it is fixed."""
SLOW_MISTAKES: Final = {
    # Its polls mostly find one write in flight per member, as they can in a healthy cluster.
    "packet-loss": ["member and cause are not named", "no final incident has the fault"],
    # The member applies a few writes whose clients have given up, and no poll sees the stall before these.
    "too-many-requests-on-a-busy-machine": ["an outage of 23.2 s is called 0.0 to 12.3 s", "no alert"],
}
"""Known failures that apply instead at half the polling rate."""


@pytest.mark.parametrize("name", slow_except(RUNS, "power-off-leader"))
def test_recorded_fault_has_no_false_statements(name: str) -> None:
    path = RECORDINGS / f"{name}{SUFFIX}"
    assert path.exists(), "run the fault, and keep its recording: see docs/contributing/labs.md"
    assert not re.search(rb"[ \"'](/home|/root|/tmp|/usr)/", lzma.decompress(path.read_bytes()))
    run = read_run(path)
    result = result_of(run, FAULTS[run.truth.fault].expected)
    assert result.mistakes == KNOWN_MISTAKES.get(name, []), "\n".join(course(result))
    assert lab_text(run, result.history) == text_file(path).read_text("utf-8"), CHANGED


@pytest.mark.slow
@pytest.mark.parametrize("name", RUNS)
def test_half_poll_rate_doubles_time_limits(name: str) -> None:
    run = read_run(RECORDINGS / f"{name}{SUFFIX}")
    run = Run(run.truth, list(slowed(run.product, 2)), list(slowed(run.late, 2)))
    result = result_of(run, FAULTS[run.truth.fault].expected, slowdown=2)
    assert result.mistakes == (KNOWN_MISTAKES | SLOW_MISTAKES).get(name, []), "\n".join(course(result))


@pytest.mark.slow
def test_broken_link_is_found_at_slowest_poll_rate() -> None:
    run = read_run(RECORDINGS / f"followers-cut{SUFFIX}")
    run = Run(run.truth, list(slowed(run.product, 4)), [])
    assert not result_of(run, FAULTS[run.truth.fault].expected, slowdown=4).product.mistakes


@pytest.mark.slow
@pytest.mark.parametrize(("slowdown", "shift"), [(2, 0), (2, 2), (4, 0), (4, 6)])
def test_stable_cluster_is_healthy_at_slow_poll_rate(slowdown: int, shift: int) -> None:
    run = read_run(RECORDINGS / f"calm{SUFFIX}")
    rows = replay(slowed(run.product, slowdown, shift), run.truth.zero_ns)
    assert {(row.level, row.writes) for row in rows if 0 <= row.at < run.truth.end} == {("healthy", "working")}
