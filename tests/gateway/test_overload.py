"""A gateway that cannot keep up says so."""

import pytest

from helios_gateway.overload import OVERLOADED, Overload
from tests.gateway.served import Served


@pytest.mark.parametrize(
    ("delays_s", "lines"),
    [
        ([0.01] * 40, []),
        ([60, 0, 0], []),
        ([3, 3, 3], [OVERLOADED]),
        ([0.1] * 20 + [0.04, 0.06, 0.04] * 20, [OVERLOADED]),
        ([0.1] * 20 + [0] * 20, [OVERLOADED, "The recorder has caught up."]),
    ],
    ids=["calm", "one pause", "very late", "at the limit", "over"],
)
def test_lasting_overload_is_logged_once(
    delays_s: list[float], lines: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    overload = Overload()
    for delay_s in delays_s:
        overload.add(delay_s)
    assert caplog.messages == lines


async def test_overloaded_gateway_is_not_ready_unless_observing_is_excluded(served: Served) -> None:
    served.gateway.health.overload.is_present = True
    async with served.http.get(f"{served.url}/readyz") as response:
        assert (response.status, await response.text()) == (503, f"{OVERLOADED}\n")
    assert OVERLOADED not in served.gateway.health.report(["observing"])[1]
