"""Each type of event has a short explanation, which is also in docs/events.md."""

import re
from pathlib import Path

import pytest

from helios_desktop.core.model.event_types import EVENT_TYPES, explanation

DOCUMENT = (Path(__file__).parents[3] / "docs" / "events.md").read_text()
ROWS = [row.split("|") for row in DOCUMENT.partition("## What an event means")[2].splitlines() if row.startswith("| ")]
OTHER = explanation("of another program")


@pytest.mark.parametrize("event_type", EVENT_TYPES)
def test_each_explanation_has_a_few_sentences(event_type: str) -> None:
    text = explanation(event_type, "node2", "10:31:00")
    assert text != OTHER
    assert 2 <= len(re.findall(r"[.?!](?= |$)", text)) <= 5
    assert len(text) < 420
    assert "{" not in text


@pytest.mark.parametrize("event_type", EVENT_TYPES)
def test_documentation_has_the_same_explanations(event_type: str) -> None:
    (row,) = (row for row in ROWS if f"`{event_type}`" in row[1])
    assert row[2].strip() == explanation(event_type)


def test_unknown_type_has_an_explanation() -> None:
    assert ["", " any other ", f" {OTHER} ", ""] in ROWS
    assert "does not know" in OTHER


def test_explanation_mentions_node_and_time() -> None:
    assert "check the log of node2 around 10:31:00" in explanation("leader_lost", "node2", "10:31:00")
    assert "check the log of the node around that time" in explanation("leader_lost")
