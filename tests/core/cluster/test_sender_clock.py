"""Tests for measuring message intervals with the sender's clock."""

from collections.abc import Iterable
from itertools import pairwise

import pytest

from helios_desktop.core.cluster.ingest.sender_clock import next_clock
from helios_desktop.core.cluster.observer_state import SenderClock
from helios_protocol.timestamps import format_timestamp
from tests.support.reducer_driver import NS, START_S


def intervals_s(timestamps_s: Iterable[float], arrivals_s: Iterable[float], digits: int) -> list[float]:
    clock = SenderClock()
    sent_s = []
    for timestamp_s, arrival_s in zip(timestamps_s, arrivals_s, strict=True):
        timestamp = format_timestamp(START_S * NS + round(timestamp_s * NS), digits)
        clock = next_clock(clock, timestamp, START_S * NS + round(arrival_s * NS))
        sent_s.append(arrival_s - clock.delay_ns / NS)
    return [later_s - earlier_s for earlier_s, later_s in pairwise(sent_s)]


@pytest.mark.parametrize("digits", [0, 6])
def test_paused_clock_is_not_delay(digits: int) -> None:
    assert intervals_s([0, 5, 5, 5, 5, 10, 15], range(0, 35, 5), digits) == pytest.approx([5] * 6)


def test_delayed_messages_with_whole_seconds_keep_their_distance() -> None:
    assert intervals_s(range(0, 30, 5), [0, 5, 18, 18.001, 20, 25], digits=0) == pytest.approx([5] * 5, rel=0.05)
