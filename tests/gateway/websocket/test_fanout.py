"""The fan-out: every message is either delivered in order, or reported as dropped."""

import asyncio
import json
from dataclasses import dataclass, field
from typing import Any, cast
from unittest.mock import Mock

import pytest
from aiohttp import WSMsgType, web
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.admission.limits import Limits
from helios_gateway.metrics.counters import Metrics
from helios_gateway.websocket.client import Client
from helios_gateway.websocket.envelopes import Envelopes
from helios_gateway.websocket.fanout import Channel
from helios_protocol.message_types import topic_of
from helios_protocol.topics import Topic

BOUND, LONGEST = 1_000, 2_000
STEPS = st.lists(
    st.tuples(
        st.sampled_from(["publish", "publish", "publish", "subscribe", "pong", "read", "resume"]),
        st.integers(0, 2),
        st.sampled_from(["status", "state_change", "peer_change", "error"]),
        st.sampled_from([0, 300, LONGEST]),
        st.frozensets(st.sampled_from(Topic)),
    ),
    min_size=30,
    max_size=60,
)


@dataclass
class _Reader:
    """The far end of a socket. `due` has the marks of the messages that it should get."""

    since: int = 0
    due: list[int | None] = field(default_factory=list)
    got: list[bytes] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.client = Client(cast("web.WebSocketResponse", self), Mock(), "node1", "node1", "sid")

    async def send_frame(self, payload: bytes, _kind: WSMsgType) -> None:
        self.got.append(payload)

    async def read_all(self, channel: Channel) -> None:
        if self.client.lost:
            channel.report_loss(self.client)
        writing = asyncio.create_task(self.client.write())
        await asyncio.sleep(0)
        writing.cancel()
        await asyncio.wait([writing])
        last = self.since
        place = 0
        for message in map(json.loads, self.got):
            data = message.get("data", {})
            if "lost" in data:
                assert message["prev"] > last  # `prev` shows the gap too
            else:
                assert data.get("mark") == self.due[place]
                assert message["prev"] == last
            assert message["seq"] > message["prev"]
            last = message["seq"]
            place = place + data.get("lost", 1)
        assert place == len(self.due)
        assert self.client.unsent_bytes == 0


async def take_steps(steps: list[Any]) -> None:
    envelopes = Envelopes("boot", lambda: 0)
    metrics = Metrics()
    channel = Channel(envelopes, Limits(unsent_bytes=BOUND), metrics)
    fast, *slow = everyone = [_Reader() for _ in range(4)]
    channel.clients.update(reader.client for reader in everyone)
    published: dict[int, int] = {}
    for mark, (step, place, message_type, size, topics) in enumerate(steps):
        reader = slow[place]
        if step == "publish":
            channel.publish(message_type, {"mark": mark, "padding": "x" * size})
            published[mark] = envelopes.last
            for other in (other for other in (fast, *slow) if topic_of(message_type) in {None, *other.client.topics}):
                other.due.append(mark)
        elif step == "subscribe":
            reader.client.topics = topics
        elif step == "pong":
            reader.due.append(None)
            channel.send(reader.client, "pong", None)
        elif step == "read":
            await reader.read_all(channel)
        else:
            seq = json.loads(reader.got[-1])["seq"] if reader.got else reader.since
            slow[place] = new = _Reader(seq, [known for known, number in published.items() if number > seq])
            channel.clients ^= {reader.client, new.client}
            assert channel.replay(new.client, seq)
            everyone.append(new)
            await new.read_all(channel)
        assert not fast.client.lost
        assert all(client.unsent_bytes < BOUND + LONGEST + 400 for client in channel)
        await fast.read_all(channel)
    for reader in everyone:
        await reader.read_all(channel)
    sent = [payload for reader in everyone for payload in reader.got]
    assert metrics.delivered == len(sent)
    assert metrics.bytes_out == sum(map(len, sent))


@pytest.mark.slow
@given(STEPS)
def test_clients_get_subscribed_messages_in_order_and_the_count_of_dropped_ones(steps: list[Any]) -> None:
    asyncio.run(take_steps(steps))


def test_resuming_fails_if_messages_are_no_longer_in_the_buffer() -> None:
    channel = Channel(Envelopes("boot", lambda: 0), Limits(ring_messages=2), Metrics())
    client = _Reader().client
    for _ in range(4):
        channel.publish("error", {})
    assert channel.replay(client, 1) is False
    assert client.unsent_bytes == 0
    assert channel.replay(client, 2) is True
    assert client.prev == 4
