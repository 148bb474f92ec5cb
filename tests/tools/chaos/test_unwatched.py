"""The chaos tool finds a cluster that nobody watched, or that is badly divided."""

import pytest

from tests.e2e.nats.shares import Share, division_errors
from tests.tools.chaos.unwatched import Period, longest_unwatched_s


@pytest.mark.parametrize(
    ("times_s", "excused", "expected_s"),
    [
        ([], [], 30),
        ([-50, 9, 20, 15, 30, 41, 99], [], 11),
        ([0, 25, 40], [], 25),
        ([10, 12], [], 28),
        ([10, 40], [(12, 30), (20, 35)], 7),
    ],
)
def test_longest_pause(times_s: list[float], excused: list[Period], expected_s: float) -> None:
    assert longest_unwatched_s(times_s, (10, 40), excused) == expected_s


def test_cluster_needs_two_watchers_and_one_lease_holder() -> None:
    holder, standby, idle = Share({"a"}, {"a"}), Share({"a"}, ()), Share((), ())
    assert division_errors(["a"], [holder]) == division_errors(["a"], [holder, standby, idle]) == []
    for others in ((idle,), (holder,), (standby, standby), (standby, None)):
        assert division_errors(["a"], [holder, *others])
