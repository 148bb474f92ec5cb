"""Tests for outages in which a node restarts more than once."""

import pytest

from tests.replays.sequences.plan import random_faults
from tests.replays.simulation.sequence import SequenceRun, random_setup


@pytest.mark.slow
def test_minimum_duration_excludes_a_brief_recovery() -> None:
    """A single node behind a sidecar restarts, leads for 4 s, and is then down for 11 s."""
    recording = SequenceRun(3, random_setup(3), lambda nodes: list(random_faults(3, nodes)[:2])).record()

    history = recording.history()

    (outage,) = history.incidents[0].outages
    assert 8 < outage.shortest_s <= recording.truth.outages[-1].length_s <= outage.longest_s
    assert any(alert.text.startswith("Writes were stopped") for alert in history.sent())
