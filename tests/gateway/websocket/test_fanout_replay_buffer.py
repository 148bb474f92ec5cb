"""Tests for the replay buffer and for parsing resume points."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.websocket.envelopes import EncodedMessage
from helios_gateway.websocket.fanout import MESSAGE_OVERHEAD_BYTES, ReplayBuffer, ResumePoint, parse_since
from helios_protocol.topics import Topic


def _size(messages: list[EncodedMessage]) -> int:
    return sum(len(message.head) + MESSAGE_OVERHEAD_BYTES for message in messages)


@pytest.mark.slow
@given(
    sizes=st.lists(st.tuples(st.integers(1, 3), st.integers(0, 60)), max_size=60),
    max_bytes=st.integers(0, 900),
    max_messages=st.integers(0, 20),
    complete_after=st.integers(0, 5),
)
def test_replay_is_complete_or_none(
    sizes: list[tuple[int, int]], max_bytes: int, max_messages: int, complete_after: int
) -> None:
    buffer = ReplayBuffer(max_bytes, max_messages, complete_after)
    messages: list[EncodedMessage] = []
    seq = complete_after

    # The buffer stays within its limits.
    for step, size in sizes:
        seq += step
        messages.append(EncodedMessage(Topic.STATUS, seq, b"x" * size))
        buffer.append(messages[-1])
        assert buffer._bytes <= max_bytes
        assert len(buffer._messages) <= max_messages

    # A replay never has gaps.
    for since in range(seq + 2):
        replay = buffer.after(since)
        if replay is None:
            assert since < buffer.complete_after
        else:
            assert replay == [message for message in messages if message.seq > since]

    buffered_messages = messages[len(messages) - len(buffer._messages) :]
    assert buffer._bytes == _size(buffered_messages)
    # The buffer evicts no more than necessary: one more message would exceed a limit.
    if len(buffered_messages) < len(messages):
        one_more = messages[len(messages) - len(buffered_messages) - 1 :]
        assert len(one_more) > max_messages or _size(one_more) > max_bytes
        assert buffer.complete_after == one_more[0].seq
    else:
        assert buffer.complete_after == complete_after


@pytest.mark.slow
@given(st.from_regex(r"[0-9A-Za-z_-]{1,64}", fullmatch=True), st.integers(0, 10**18 - 1))
def test_resume_point_is_parsed(boot: str, seq: int) -> None:
    assert parse_since(f"{boot}:{seq}") == ResumePoint(boot, seq)


@pytest.mark.parametrize(
    "text", ["", ":", "boot", "boot:", ":5", "boot:-1", "boot:1.5", "boot:1:2", "boot:٣", "b t:1", "boot:1\n", "é:1"]
)
def test_invalid_resume_point_is_none(text: str) -> None:
    assert parse_since(text) is None


@given(st.text())
def test_parse_since_never_raises(text: str) -> None:
    resume_point = parse_since(text)

    assert (
        resume_point is None
        or f"{resume_point.boot}:{resume_point.seq}" == text
        or text.partition(":")[2].startswith("0")
    )
