"""Tests for event type explanations."""

import re

import pytest

from helios_desktop.core.model.event_types import EVENT_TYPES, explanation

OTHER = explanation("of another program")


@pytest.mark.parametrize("event_type", EVENT_TYPES)
def test_each_explanation_has_a_few_sentences(event_type: str) -> None:
    text = explanation(event_type, "node2", "10:31:00")
    assert text != OTHER
    assert 2 <= len(re.findall(r"[.?!](?= |$)", text)) <= 5
    assert len(text) < 420
    assert "{" not in text


def test_unknown_type_has_an_explanation() -> None:
    assert "does not know" in OTHER


def test_explanation_mentions_node_and_time() -> None:
    assert "check node2's log around 10:31:00" in explanation("leader_lost", "node2", "10:31:00")
    assert "check the node's log around that time" in explanation("leader_lost")
