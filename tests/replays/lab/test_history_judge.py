"""The lab oracle detects missing incidents, missing alerts and false alerts."""

from dataclasses import replace
from typing import Any, Final

import pytest
from msgspec import structs

from tests.replays.judging.statements import FinalFault, FinalIncident, History, Notification, StatedOutage
from tests.replays.lab.example_run import EXPECTED, TRUTH
from tests.replays.lab.history_judge import judge_history

STOPPED: Final = FinalFault(0, 41, "stopped", "n1")
INCIDENT: Final = FinalIncident(0, 41, "", (STOPPED,), (StatedOutage(-1, 16, 14, 17),))
ALERT: Final = Notification(5, "warning")
HONEST: Final = History((INCIDENT,), (ALERT, Notification(59, "resolved")))


@pytest.mark.parametrize(
    ("lie", "mistakes"),
    [
        ({}, []),
        ({"faults": ()}, ["no final incident has the fault of n1"]),
        ({"faults": (STOPPED, replace(STOPPED, node="n3"))}, ["wrong member n3 (stopped)"]),
        ({"faults": (STOPPED, replace(STOPPED, cause="frozen"))}, ["wrong cause frozen"]),
        ({"outages": ()}, ["no final incident has the outage of 15.0 s"]),
        ({"outages": (StatedOutage(0, 16, 1, 2),)}, ["an outage of 15.0 s is called 1.0 to 2.0 s"]),
    ],
)
def test_mistake_in_a_final_incident_is_caught(lie: dict[str, Any], mistakes: list[str]) -> None:
    assert judge_history(TRUTH, EXPECTED, replace(HONEST, incidents=(replace(INCIDENT, **lie),))) == mistakes


@pytest.mark.parametrize(
    ("sent", "mistake"),
    [
        ((), "no alert"),
        ((replace(ALERT, key=("observer_lost", "n1")),), "no alert"),
        ((replace(ALERT, at=-5), ALERT), "false alert at -5 s"),
        ((ALERT, replace(ALERT, at=55)), "false alert at 55 s"),
    ],
)
def test_missing_or_false_alert_is_caught(sent: tuple[Notification, ...], mistake: str) -> None:
    assert judge_history(TRUTH, EXPECTED, replace(HONEST, notifications=sent)) == [mistake]


@pytest.mark.parametrize(
    ("declared", "mistake"),
    [
        ({"level": "critical"}, "no critical alert"),
        ({"level": "healthy"}, "false alert at 5 s"),
        ({"alert": "no_data"}, "false alert at 5 s"),
        ({"lost_members": 2}, "the final incidents have 1 of 2 lost members"),
    ],
)
def test_declaration_determines_expectations(declared: dict[str, Any], mistake: str) -> None:
    assert judge_history(TRUTH, replace(EXPECTED, **declared), HONEST) == [mistake]


def test_critical_alert_is_false_while_writes_work() -> None:
    truth = structs.replace(TRUTH, writes=tuple(structs.replace(write, error="") for write in TRUTH.writes))
    history = History((replace(INCIDENT, outages=()),), (replace(ALERT, level="critical"),))
    assert judge_history(truth, EXPECTED, history) == ["false critical alert at 5 s"]
