"""Tests for the fan-out: every message is either delivered in order or reported as dropped."""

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
from helios_gateway.websocket.envelopes import EnvelopeEncoder
from helios_gateway.websocket.fanout import Channel
from helios_protocol.message_types import topic_of
from helios_protocol.topics import Topic

MAX_UNSENT_BYTES = 1_000
MAX_PADDING = 2_000
STEPS = st.lists(
    st.tuples(
        st.sampled_from(["publish", "publish", "publish", "subscribe", "pong", "read", "resume"]),
        st.integers(0, 2),
        st.sampled_from(["status", "state_change", "peer_change", "error"]),
        st.sampled_from([0, 300, MAX_PADDING]),
        st.frozensets(st.sampled_from(Topic)),
    ),
    min_size=30,
    max_size=60,
)


@dataclass
class _Reader:
    """A fake WebSocket peer. Each published message has a unique mark; pongs have None."""

    since: int = 0
    expected_marks: list[int | None] = field(default_factory=list)
    payloads: list[bytes] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.client = Client(cast("web.WebSocketResponse", self), Mock(), "node1", "node1", "sid")

    async def send_frame(self, payload: bytes, _kind: WSMsgType) -> None:
        self.payloads.append(payload)

    async def read_all(self, channel: Channel) -> None:
        """Drain the client's queue, and assert that every expected message arrived or was reported lost."""
        if self.client.lost:
            channel.report_loss(self.client)
        write_task = asyncio.create_task(self.client.write())
        await asyncio.sleep(0)
        write_task.cancel()
        await asyncio.wait([write_task])

        last_seq = self.since
        index = 0
        for message in map(json.loads, self.payloads):
            data = message.get("data", {})
            if "lost" in data:
                assert message["prev"] > last_seq  # `prev` shows the gap too
            else:
                assert data.get("mark") == self.expected_marks[index]
                assert message["prev"] == last_seq
            assert message["seq"] > message["prev"]
            last_seq = message["seq"]
            index += data.get("lost", 1)
        assert index == len(self.expected_marks)
        assert self.client.unsent_bytes == 0


async def run_steps(steps: list[Any]) -> None:
    """Apply the steps to three slow readers, while a fourth keeps up and must never lose a message."""
    envelopes = EnvelopeEncoder("boot", lambda: 0)
    metrics = Metrics()
    channel = Channel(envelopes, Limits(unsent_bytes=MAX_UNSENT_BYTES), metrics)
    fast_reader, *slow_readers = all_readers = [_Reader() for _ in range(4)]
    channel.clients.update(reader.client for reader in all_readers)
    seq_by_mark: dict[int, int] = {}

    for mark, (step, index, message_type, size, topics) in enumerate(steps):
        reader = slow_readers[index]
        if step == "publish":
            channel.publish(message_type, {"mark": mark, "padding": "x" * size})
            seq_by_mark[mark] = envelopes.last
            for recipient in (fast_reader, *slow_readers):
                if topic_of(message_type) in {None, *recipient.client.topics}:
                    recipient.expected_marks.append(mark)
        elif step == "subscribe":
            reader.client.topics = topics
        elif step == "pong":
            reader.expected_marks.append(None)
            channel.send(reader.client, "pong", None)
        elif step == "read":
            await reader.read_all(channel)
        else:
            seq = json.loads(reader.payloads[-1])["seq"] if reader.payloads else reader.since
            missed_marks: list[int | None] = [old_mark for old_mark, old_seq in seq_by_mark.items() if old_seq > seq]
            slow_readers[index] = new_reader = _Reader(seq, missed_marks)
            channel.clients ^= {reader.client, new_reader.client}
            assert channel.replay(new_reader.client, seq)
            all_readers.append(new_reader)
            await new_reader.read_all(channel)

        assert not fast_reader.client.lost
        assert all(client.unsent_bytes < MAX_UNSENT_BYTES + MAX_PADDING + 400 for client in channel)
        await fast_reader.read_all(channel)

    for reader in all_readers:
        await reader.read_all(channel)
    payloads = [payload for reader in all_readers for payload in reader.payloads]
    assert metrics.delivered == len(payloads)
    assert metrics.bytes_out == sum(map(len, payloads))


@pytest.mark.slow
@given(STEPS)
def test_messages_are_delivered_or_reported_lost(steps: list[Any]) -> None:
    asyncio.run(run_steps(steps))


def test_replay_fails_after_eviction() -> None:
    channel = Channel(EnvelopeEncoder("boot", lambda: 0), Limits(ring_messages=2), Metrics())
    client = _Reader().client
    for _ in range(4):
        channel.publish("error", {})

    assert channel.replay(client, 1) is False
    assert client.unsent_bytes == 0

    assert channel.replay(client, 2) is True
    assert client.prev == 4
