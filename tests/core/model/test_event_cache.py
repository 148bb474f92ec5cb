"""The memory budget of the event cache."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_cache import EventCache, event_bytes
from helios_desktop.core.model.observation import Kind, Observation
from helios_protocol.messages import ServerError


@pytest.mark.slow
@given(st.lists(st.sampled_from([1, 100, 5_000, 20_000]), min_size=20, max_size=60))
def test_cache_never_exceeds_its_budget(sizes: list[int]) -> None:
    cache = EventCache(max_bytes=50_000)
    for number, size in enumerate(sizes):
        observation = Observation("node1", 1, number, Kind.FRAME, "x" * size)
        cache.put(number, Event("error", number, "", "node1", "", ServerError("x"), observation))
        events = list(filter(None, map(cache.get, cache.numbers())))
        assert 0 < sum(map(event_bytes, events)) <= 50_000
