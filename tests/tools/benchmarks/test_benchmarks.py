"""Each benchmark works."""

import math
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.etcd.cluster import ETCD
from tests.e2e.nats.gateways import NATS_SERVER
from tests.programs import missing, skip_unless_ci
from tests.tools.benchmarks import __main__ as bench
from tests.tools.benchmarks import clusters, fleet, logs

pytestmark = pytest.mark.real_server


@pytest.mark.skipif(sys.platform != "linux", reason="the benchmarks read /proc")
@pytest.mark.parametrize("row", bench.MEASURES)
def test_benchmark_runs_at_a_tiny_size(row: int) -> None:
    if bench.MEASURES[row].__module__ in {clusters.__name__, fleet.__name__} and not ETCD:
        skip_unless_ci(missing("etcd"))
    if bench.MEASURES[row] is fleet.measure and not NATS_SERVER:
        skip_unless_ci(missing("NATS"))
    if bench.MEASURES[row] is clusters.measure_one and not clusters.PROMETHEUS:
        skip_unless_ci(missing("Prometheus"))
    if bench.MEASURES[row] is logs.measure and not logs.JQ:
        pytest.skip(missing("jq"))
    # A thread of its own, because some run an event loop, and pytest-asyncio owns that of this thread.
    with ThreadPoolExecutor(1) as thread:
        figures = thread.submit(bench.MEASURES[row], True).result()
    assert figures
    assert all(math.isfinite(figure.judged) and figure.is_met is not None for figure in figures), figures
