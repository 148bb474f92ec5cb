"""The replay buffer has no gaps, and stays within its limits."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.websocket.envelopes import EncodedMessage
from helios_gateway.websocket.fanout import MESSAGE_OVERHEAD_BYTES, ReplayBuffer, ResumePoint, parse_since
from helios_protocol.topics import Topic


def _size(messages: list[EncodedMessage]) -> int:
    return sum(len(message.head) + MESSAGE_OVERHEAD_BYTES for message in messages)


@given(
    sizes=st.lists(st.tuples(st.integers(1, 3), st.integers(0, 60)), max_size=60),
    max_bytes=st.integers(0, 900),
    max_messages=st.integers(0, 20),
    complete_after=st.integers(0, 5),
)
def test_replay_buffer_returns_all_later_messages_or_none(
    sizes: list[tuple[int, int]], max_bytes: int, max_messages: int, complete_after: int
) -> None:
    ring = ReplayBuffer(max_bytes, max_messages, complete_after)
    published: list[EncodedMessage] = []
    seq = complete_after
    for step, size in sizes:
        seq += step
        published.append(EncodedMessage(Topic.STATUS, seq, b"x" * size))
        ring.append(published[-1])
        assert ring._bytes <= max_bytes
        assert len(ring._messages) <= max_messages
    for asked in range(seq + 2):
        result = ring.after(asked)
        if result is None:
            assert asked < ring.complete_after
        else:
            assert result == [message for message in published if message.seq > asked]
    kept = published[len(published) - len(ring._messages) :]
    assert ring._bytes == _size(kept)
    # It drops no more than necessary: one more message would exceed a limit.
    if len(kept) < len(published):
        one_more = published[len(published) - len(kept) - 1 :]
        assert len(one_more) > max_messages or _size(one_more) > max_bytes
        assert ring.complete_after == one_more[0].seq
    else:
        assert ring.complete_after == complete_after


@given(st.from_regex(r"[0-9A-Za-z_-]{1,64}", fullmatch=True), st.integers(0, 10**18 - 1))
def test_resume_point_is_parsed(boot: str, seq: int) -> None:
    assert parse_since(f"{boot}:{seq}") == ResumePoint(boot, seq)


@pytest.mark.parametrize(
    "text", ["", ":", "boot", "boot:", ":5", "boot:-1", "boot:1.5", "boot:1:2", "boot:٣", "b t:1", "boot:1\n", "é:1"]
)
def test_invalid_resume_point_is_none(text: str) -> None:
    assert parse_since(text) is None


@given(st.text())
def test_parsing_a_resume_point_never_raises(text: str) -> None:
    found = parse_since(text)
    assert found is None or f"{found.boot}:{found.seq}" == text or text.partition(":")[2].startswith("0")
