"""Liveness tracking of peer recorders."""

import pytest

from helios_desktop.service.recorder.nats.assignment import Presence, WatchQuality
from helios_desktop.service.recorder.nats.coordinator import Peers
from helios_desktop.service.recorder.nats.storage import pack

pytestmark = pytest.mark.slow

ALIVE = pack(Presence("same", {"orders": WatchQuality()}))


def test_silent_peer_expires_unless_reader_stalled() -> None:
    peers = Peers()
    peers.renew("a", ALIVE, 0)
    for now_s in (0, 1, 60, 61):
        peers.expire(now_s)
    assert "a" in peers.live
    peers.expire(62)
    assert not peers.live


def test_silent_peer_is_remembered_until_it_returns_or_its_key_expires() -> None:
    peers = Peers()
    for name in "ab":
        peers.renew(name, ALIVE, 0)
    for now_s in range(30):
        peers.expire(now_s)
    assert peers.lost.keys() == {"a", "b"}
    peers.renew("a", ALIVE, 30)
    assert peers.lost.keys() == {"b"}
    for now_s in range(30, 70):
        peers.expire(now_s)
    assert "b" not in peers.lost


@pytest.mark.parametrize("data", [b"", b"damaged", pack([]), pack({"configuration": "same", "watched": {"orders": 1}})])
def test_peer_with_deleted_or_damaged_key_is_ignored(data: bytes) -> None:
    peers = Peers()
    peers.renew("a", ALIVE, 0)
    peers.changed.clear()
    peers.renew("a", data, 1)
    assert peers.live == {}
    assert peers.changed == {"orders"}


def test_peer_is_not_ready_unless_it_says_so() -> None:
    peers = Peers()

    peers.renew("a", pack({"configuration": "same", "watched": {}, "alerting": [], "unstored": []}), 0)

    assert not peers.live["a"].is_ready
