"""Dropping the messages of topics that are turned off."""

import json

from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.sources.helios.topic_filter import TopicFilter
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.spec_server import EXAMPLES


def message(message_type: str, **envelope: object) -> str:
    return json.dumps({"type": message_type, "data": EXAMPLES.get(message_type, {}), **envelope})


def test_only_the_first_status_and_messages_without_a_topic_pass() -> None:
    topic_filter = TopicFilter()
    texts = [message(name) for name in ("snapshot", "status", "error", "status", "latency", "unheard_of")] + ["{"]

    kept = [topic_filter.apply(text, frozenset()) for text in texts]

    assert kept == [None, texts[1], texts[2], None, None, texts[5], "{"]


@given(st.lists(st.sampled_from(["kept", "dropped", "lost"]), max_size=12))
def test_only_lost_messages_break_the_numbering(fates: list[str]) -> None:
    topic_filter = TopicFilter()
    last_seq = 0
    has_lost = False
    for seq, fate in enumerate([*fates, "kept"], 1):
        has_lost = has_lost or fate == "lost"
        if fate == "lost":
            continue

        text = message("error" if fate == "kept" else "snapshot", boot="a", seq=seq, prev=seq - 1)
        kept = topic_filter.apply(text, ALL_TOPICS - {Topic.SNAPSHOT})

        assert (kept is None) is (fate == "dropped")
        if kept is not None:
            assert (json.loads(kept)["prev"] != last_seq) is has_lost
            assert json.loads(kept)["data"] == EXAMPLES["error"]
            last_seq = seq
            has_lost = False
