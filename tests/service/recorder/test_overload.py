"""An overloaded gateway throttles its monitors and reports the overload."""

from itertools import pairwise

import pytest

from helios_desktop.core.sources.poll_rate import MAX_LEVEL
from helios_desktop.service.recorder.health import RecorderHealth
from helios_desktop.service.recorder.overload import CAUGHT_UP, OVERLOADED, SLOWED, OverloadController

PERIOD_S = 0.13


@pytest.mark.parametrize(
    ("delays_s", "lines", "level"),
    [
        ([0.01] * 40, [], 0),
        ([60] + [0] * 40, [], 0),
        ([3] * 20, [SLOWED, OVERLOADED], MAX_LEVEL),
        ([0.1] * 20 + [0.04, 0.06, 0.04] * 200, [SLOWED], 0.25),
        ([3] * 20 + [0] * 1_000, [SLOWED, OVERLOADED, SLOWED, CAUGHT_UP], 0),
    ],
    ids=["calm", "one pause", "very late", "at the limit", "over"],
)
def test_sustained_overload_throttles_and_logs_once(
    delays_s: list[float], lines: list[str], level: float, caplog: pytest.LogCaptureFixture
) -> None:
    overload = OverloadController()
    for delay_s in delays_s:
        overload.add(delay_s, PERIOD_S + delay_s)
    assert caplog.messages == lines
    assert overload.throttle.level == level


@pytest.mark.slow
@pytest.mark.parametrize("load", [0.25, 1.5])
@pytest.mark.parametrize("core_share", [0.9, 0.3], ids=["own core", "busy machine"])
def test_level_settles_without_flapping(load: float, core_share: float, caplog: pytest.LogCaptureFixture) -> None:
    overload = OverloadController()
    levels = []
    for _sample in range(28_000):  # an hour
        overload.add(0.1 if overload.throttle.level < load else 0, core_share * PERIOD_S)
        levels.append(overload.throttle.level)
    assert max(levels) == load
    assert 0 < sum(after < before for before, after in pairwise(levels)) < 10
    assert caplog.messages == [SLOWED]


@pytest.mark.parametrize(("core_share", "is_back"), [(0.5, True), (0.9, False)])
def test_rate_recovers_after_burst_with_spare_cpu(core_share: float, *, is_back: bool) -> None:
    overload = OverloadController()
    for _sample in range(40):
        overload.add(0.6, PERIOD_S + 0.6)
    assert overload.throttle.level == MAX_LEVEL
    for _sample in range(round(25 / PERIOD_S)):
        overload.add(0, core_share * PERIOD_S)
    assert (overload.throttle.level <= 1) is is_back


async def test_throttled_recorder_is_ready_with_notice() -> None:
    overload = OverloadController()
    overload.problem = SLOWED
    assert RecorderHealth({}, overload).report() == (True, [SLOWED])


async def test_overload_is_not_ready_unless_check_excluded() -> None:
    overload = OverloadController()
    overload.problem = OVERLOADED
    health = RecorderHealth({}, overload)
    assert health.report() == (False, [OVERLOADED])
    assert health.report(["observing"]) == (True, [])
