"""The order in which connections are evicted."""

from itertools import count

from helios_gateway.admission.slots import SlotTable


def test_idle_slot_goes_before_older_request() -> None:
    table = SlotTable(count().__next__)
    _other, login, idle, _newer = map(table.acquire, ["other", "a", "a", "a"])
    login.is_busy = True

    assert table.eviction_candidate(lambda _slot: False) is idle


def test_grace_does_not_shield_stale_slots() -> None:
    table = SlotTable(count().__next__)
    login, stale, *new_slots = map(table.acquire, ["a", "b", "proxy", "proxy"])
    login.is_busy = True

    assert table.eviction_candidate(lambda slot: slot in new_slots) is stale
    table.release(stale)
    assert table.eviction_candidate(lambda slot: slot in new_slots) is None
