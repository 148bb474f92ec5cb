"""Check that docs/reference/events.md matches the code."""

import re
from pathlib import Path

import pytest

from helios_desktop.core.model.event_types import EVENT_TYPES, Severity

LINES = (Path(__file__).parents[3] / "docs/reference/events.md").read_text("utf-8").splitlines()
ROWS = [row.split("|") for row in LINES if row.startswith("| `")]


@pytest.mark.parametrize(("event_type", "severity"), [(name, known.severity) for name, known in EVENT_TYPES.items()])
def test_each_event_type_is_documented_with_its_severity(event_type: str, severity: Severity) -> None:
    rows = [row for row in ROWS if f"`{event_type}`" in row[1] and len(row) > 4]
    assert [row[2].strip() for row in rows] == [severity.name.lower()]


def test_documented_event_types_exist() -> None:
    documented_types = {name for row in ROWS if len(row) > 4 for name in re.findall(r"`(\w+)`", row[1])}
    assert documented_types == EVENT_TYPES.keys()
