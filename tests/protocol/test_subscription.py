"""Client messages (protocol docs, "Subscription Management")."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_protocol.message_types import MESSAGE_TYPES, topic_of, types_of
from helios_protocol.subscription import (
    PING_FRAME,
    Ignored,
    Ping,
    Refused,
    Subscribe,
    Unsubscribe,
    decode_request,
    subscribe_frame,
)
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.spec_messages import UNSUBSCRIBE_FRAME


@pytest.mark.slow
@given(st.frozensets(st.sampled_from(Topic)))
def test_subscribe_contains_all_seven_topics(topics: frozenset[Topic]) -> None:
    text = subscribe_frame(topics)
    assert set(json.loads(text)["data"]) == {topic.value for topic in Topic}
    assert decode_request(text) == Subscribe(topics)


def test_ping_and_unsubscribe_are_decoded() -> None:
    assert decode_request(PING_FRAME) == Ping()
    assert decode_request(UNSUBSCRIBE_FRAME) == Unsubscribe()
    assert decode_request(b'{"type":"ping","timestamp":"2024-01-15T10:30:00Z"}') == Ping()


def test_missing_topic_is_off() -> None:
    assert decode_request('{"type":"subscribe","data":{"status":true}}') == Subscribe(frozenset({Topic.STATUS}))
    assert decode_request('{"type":"subscribe","data":{}}') == Subscribe(frozenset())


@pytest.mark.parametrize(
    ("text", "field"),
    [
        ('{"type":"subscribe"}', "data"),
        ('{"type":"subscribe","data":null}', "data"),
        ('{"type":"subscribe","data":[]}', "data"),
        ('{"type":"subscribe","data":{"status":"yes"}}', "data.status"),
        ('{"type":"subscribe","data":{"latency":true,"peer_changes":1}}', "data.peer_changes"),
        ('{"type":"subscribe","data":{"state_change":true}}', "`state_change` - at `data`; the topics are status, "),
        ('{"type":5}', "type"),
        ("nope", "not a message"),
        ("[" * 100_000, "not a message"),
        (b"\xff", "not a message"),
    ],
)
def test_invalid_request_names_the_field(text: str | bytes, field: str) -> None:
    request = decode_request(text)
    assert isinstance(request, Refused)
    assert field in request.reason


def test_unknown_requests_are_ignored() -> None:
    assert decode_request('{"type":"hello"}') == Ignored("hello")


def test_each_topic_has_message_types_except_pong_and_error() -> None:
    topics = {topic_of(kind) for kind in MESSAGE_TYPES}
    assert topics == ALL_TOPICS | {None}
    assert topic_of("pong") is None
    assert topic_of("error") is None
    assert topic_of("status_update") is Topic.STATUS
    assert types_of(Topic.STATUS) == {"status", "status_update"}
