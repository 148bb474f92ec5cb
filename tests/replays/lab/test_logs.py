"""The judge of the logs accepts silence, and catches each kind of contradiction."""

from dataclasses import replace
from typing import Any

import pytest

from tests.replays.judging.statements import Claim, Row, StatedIncident, StatedOutage
from tests.replays.lab.example_run import EXPECTED, HONEST, TRUTH
from tests.replays.lab.logs import LogScore, judge_logs

STOPPED = StatedIncident("key", Claim("stopped", ("n1",)), outage=StatedOutage(0, 15, 14.5, 15.5))


def rows(incident: StatedIncident = STOPPED, leader: str = "n2") -> list[Row]:
    return [
        Row(-20, "unknown", "unknown", leader="n1"),
        Row(0, "critical", "stopped", incidents=(incident,)),
        Row(15, "degraded", "unknown", leader=leader, incidents=(incident,)),
        Row(40, "unknown", "unknown", leader=leader, incidents=(replace(incident, is_over=True),)),
    ]


def test_logs_that_agree_or_say_nothing_are_right() -> None:
    assert judge_logs(TRUTH, EXPECTED, rows(), HONEST) == LogScore(("stopped",), ())
    assert judge_logs(TRUTH, EXPECTED, [Row(-20, "unknown", "unknown")], HONEST) == LogScore((), ())


@pytest.mark.parametrize(
    ("lie", "wrong"),
    [
        ({"claim": Claim("frozen", ("n1",), is_probable=True)}, ()),
        ({"claim": Claim("frozen", ("n1",))}, ("wrong cause frozen", "unlike live: frozen, not unreachable")),
        ({"claim": Claim("stopped", ("n3",))}, ("wrong member n3 (stopped)", "unlike live: stopped of n3, not of n1")),
        (
            {"outage": StatedOutage(1, 3, 1, 2)},
            (
                "an outage of 15.0 s is called 1.0 to 2.0 s",
                "unlike live: an outage of 1.0 to 2.0 s, not 14.0 to 17.0 s",
            ),
        ),
    ],
)
def test_contradicting_incident_is_caught(lie: dict[str, Any], wrong: tuple[str, ...]) -> None:
    assert judge_logs(TRUTH, EXPECTED, rows(replace(STOPPED, **lie)), HONEST).wrong == wrong


def test_other_leader_is_caught() -> None:
    wrong = judge_logs(TRUTH, EXPECTED, rows(leader="n3"), HONEST).wrong
    assert wrong == ("n3 is leader", "unlike live: n3 leads, not n2")
