"""Fan-out: who gets which bytes, with which `prev`, in how many writes, and how slow clients are handled."""

import asyncio
import zlib

import pytest

from helios_desktop.core.model.messages import PeerChange, StateChange
from helios_desktop.core.model.topics import Topic
from helios_gateway.admission.limits import Limits
from tests.gateway.fake_clients import BOUND, FakeClients, messages_in

CHANGE = PeerChange("node4", "added", "localhost:8004")
STATE = StateChange("Follower", "Leader", 6)
ONLY_STATES = frozenset({Topic.STATE_CHANGES})


async def test_messages_of_one_loop_iteration_are_one_write_for_all_clients() -> None:
    crowd = FakeClients()
    transports = [crowd.joined()[1] for _ in range(3)]
    for _ in range(2):
        for _ in range(3):
            crowd.channel.publish("peer_change", CHANGE)
        await asyncio.sleep(0)
    assert [len(transport.writes) for transport in transports] == [2, 2, 2]
    assert [message["seq"] for message in transports[0].messages()] == [1, 2, 3, 4, 5, 6]
    assert [message["prev"] for message in transports[0].messages()] == [0, 1, 2, 3, 4, 5]
    # By then they are one group, so they get the identical bytes object.
    assert transports[0].writes[1] is transports[1].writes[1] is transports[2].writes[1]
    assert crowd.metrics.delivered == 18
    assert crowd.metrics.bytes_out == sum(len(data) for transport in transports for data in transport.writes)


async def test_prev_skips_messages_outside_the_subscription() -> None:
    crowd = FakeClients()
    _, whole = crowd.joined()
    states, few = crowd.joined()
    crowd.channel.subscribe(states, ONLY_STATES)
    for message_type, body in (("state_change", STATE), ("peer_change", CHANGE), ("state_change", STATE)):
        crowd.channel.publish(message_type, body)
    await asyncio.sleep(0)
    assert [(m["seq"], m["prev"]) for m in whole.messages()] == [(1, 0), (2, 1), (3, 2)]
    assert [(m["seq"], m["prev"]) for m in few.messages()] == [(1, 0), (3, 1)]


async def test_response_comes_after_earlier_published_messages() -> None:
    crowd = FakeClients()
    client, transport = crowd.joined()
    crowd.channel.publish("peer_change", CHANGE)
    crowd.channel.send(client, "pong", None)
    crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    got = transport.messages()
    assert [message["type"] for message in got] == ["peer_change", "pong", "peer_change"]
    assert [message["prev"] for message in got] == [0, 1, 2]
    assert "data" not in got[1]


async def test_disconnected_client_gets_no_messages() -> None:
    crowd = FakeClients()
    client, transport = crowd.joined()
    crowd.channel.publish("peer_change", CHANGE)
    crowd.channel.leave(client)
    crowd.channel.leave(client)
    await asyncio.sleep(0)
    assert transport.writes == []
    assert len(crowd.channel) == 0


async def test_messages_are_dropped_only_for_slow_clients() -> None:
    crowd = FakeClients()
    stuck, stuck_transport = crowd.joined(is_read=False)
    _, good_transport = crowd.joined()
    stuck_transport.waiting = BOUND + 1
    for _ in range(3):
        crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    crowd.channel.send(stuck, "pong", None)
    assert stuck_transport.writes == []
    assert len(good_transport.messages()) == 3
    assert crowd.channel.dropped_count(stuck) == 4
    assert set(crowd.channel) == {stuck, *crowd.channel}
    assert len(crowd.channel) == 2


async def test_recovered_client_gets_the_count_of_dropped_messages() -> None:
    crowd = FakeClients()
    client, transport = crowd.joined(is_read=False)
    crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    transport.waiting = BOUND + 1
    for _ in range(2):
        crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    # Still more than half the limit, so it would exceed it again immediately.
    transport.waiting = BOUND // 2 + 1
    crowd.channel.check_slow_clients()
    assert crowd.channel.dropped_count(client) == 2
    transport.waiting = BOUND // 2
    crowd.channel.check_slow_clients()
    crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    first, result, after = transport.messages()
    assert (first["seq"], result["data"], result["prev"]) == (1, {"lost": 2}, 3)
    assert (result["seq"], after["prev"]) == (4, 4)
    assert crowd.metrics.lost == 2
    assert crowd.channel.dropped_count(client) == 0


async def test_client_that_lags_too_long_is_reported() -> None:
    crowd = FakeClients()
    client, transport = crowd.joined(is_read=False)
    transport.waiting = BOUND + 1
    crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    crowd.now_s = crowd.limits.lag_s - 0.001
    crowd.channel.check_slow_clients()
    assert crowd.cut == []
    crowd.now_s = crowd.limits.lag_s
    crowd.channel.check_slow_clients()
    assert crowd.cut == [client]
    assert [(message["data"], message["prev"]) for message in transport.messages()] == [({"lost": 1}, 1)]
    assert len(crowd.channel) == 0


async def test_large_burst_is_written_in_parts() -> None:
    crowd = FakeClients(Limits(unsent_bytes=100_000))
    client, transport = crowd.joined(is_read=False)
    body = PeerChange("node4", "added", "x" * 10_000)
    for _ in range(500):
        crowd.channel.publish("peer_change", body)
    # The event loop has not run, and yet less than 5 MB are pending.
    assert transport.most_waiting < 100_000 + 300_000
    assert len(transport.messages()) + crowd.channel.dropped_count(client) >= 500 - 30
    await asyncio.sleep(0)
    assert len(transport.messages()) + crowd.channel.dropped_count(client) == 500


async def test_compressed_frames_are_created_once_for_all_clients() -> None:
    crowd = FakeClients()
    transports = []
    for is_deflated in (True, True, False):
        client, transport = crowd.newcomer(is_deflated=is_deflated)
        crowd.channel.join(client)
        transports.append(transport)
    for _ in range(2):
        crowd.channel.publish("peer_change", PeerChange("node4", "added", "localhost:8004" * 30))
        crowd.channel.publish("error", {"error": "short"})
        await asyncio.sleep(0)
    first, second, plain = transports
    assert first.writes[1] is second.writes[1]
    assert len(first.writes[1]) < len(plain.writes[1]) / 2
    result = messages_in(b"".join(first.writes), lambda data: zlib.decompress(data + b"\x00\x00\xff\xff\x03\x00", -12))
    assert result == plain.messages()


@pytest.mark.parametrize("seq", [0, 2, 3])
async def test_resumed_client_gets_the_missed_messages(seq: int) -> None:
    crowd = FakeClients()
    for _ in range(3):
        crowd.channel.publish("peer_change", CHANGE)
    client, transport = crowd.newcomer()
    assert crowd.channel.resume(client, seq)
    crowd.channel.publish("peer_change", CHANGE)
    await asyncio.sleep(0)
    assert [(m["seq"], m["prev"]) for m in transport.messages()] == [(n, n - 1) for n in range(seq + 1, 5)]


async def test_resuming_fails_if_messages_are_no_longer_in_the_buffer() -> None:
    crowd = FakeClients(Limits(ring_messages=2))
    for _ in range(4):
        crowd.channel.publish("peer_change", CHANGE)
    client, transport = crowd.newcomer()
    assert not crowd.channel.resume(client, 1)
    assert (transport.writes, len(crowd.channel)) == ([], 0)
    assert crowd.channel.resume(client, 2)
