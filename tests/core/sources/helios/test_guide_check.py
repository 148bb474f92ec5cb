"""Tests for comparing a gateway's messages with the guide."""

import copy
import json
import math

import pytest

from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.sources.helios.guide_check import MAX_FINDINGS, HeliosGuideCheck
from helios_protocol.message_types import keys_of
from tests.support.spec_server import EXAMPLES, TIMESTAMP

STATS = EXAMPLES["latency"]["aggregated"]["append_entries"]
KEYED_TYPES = ("status", "state_change", "peer_change", "latency", "uptime", "snapshot", "error")


def message(message_type: str, data: object = None, *, drop: str = "", **changes: object) -> dict:
    if data is None:
        data = {key: value for key, value in copy.deepcopy(EXAMPLES[message_type]).items() if key != drop} | changes
    return {"type": message_type, "timestamp": TIMESTAMP, "data": data}


def conclusion(*messages: object, every_s: int = 0):
    check = HeliosGuideCheck()
    for place, each in enumerate(messages):
        check.read(each if isinstance(each, str) else json.dumps(each), place * every_s * 10**9)
    return check.conclusion()


def test_the_guides_own_examples_pass() -> None:
    result = conclusion(*map(message, [*(name for name in KEYED_TYPES if name != "error"), "custom_metrics"]))

    assert (result.outcome, result.text) == (Outcome.OK, "No difference found.")


def test_what_the_guide_leaves_open_passes() -> None:
    result = conclusion(
        message("status", leader="", peers=[], state="candidate", last_applied_at="now") | {"id": 7},
        message("status") | {"type": "status_update"},
        message("uptime", current_uptime="1m20.95s"),
        message("custom_metrics", gone=None, sizes={"type": "histogram", "observations": [1]}),
        {"type": "pong"},
        *({"type": extra} for extra in ("welcome", "stats", "leader_change")),
        message("latency", {"aggregated": {"vote": dict.fromkeys(STATS) | {"count": 0}}}),
    )

    assert result.text == "No difference found. Not seen: state_change, peer_change, snapshot."
    assert result.brief == "4 of 7 message types"


@pytest.mark.parametrize(("name", "key"), [(name, key) for name in KEYED_TYPES for key in keys_of(name).required])
def test_every_renamed_key_is_named_with_its_near_miss(name: str, key: str) -> None:
    (finding,) = conclusion(message(name, drop=key, **{key.title(): EXAMPLES[name][key]})).findings

    assert finding.startswith(f"{name}: `{key}` is missing (rename `{key.title()}`?). The app ")


@pytest.mark.parametrize(
    ("sent", "finding"),
    [
        (message("status", term="five"), '`term` is "five"; expected a whole number. The app has no value for it.'),
        (message("status", peers=None), "`peers` is null; expected a value. The app has no value for it."),
        (message("status", state="StateLeader"), "expected Leader, Follower or Candidate. The app has no role."),
        (message("uptime", total_uptime="5 days"), "expected a duration like 24h30m0s. The app cannot use it."),
        (message("peer_change", event_type="add"), "expected added or removed. The app waits for a status instead."),
        (
            message("latency", {"aggregated": {"vote": STATS | {"count": []}}}),
            "`aggregated.vote.count` is []; expected a whole number. The app drops the message, and misses: latency",
        ),
        (message("custom_metrics", {"heat": 21.5}), "`heat` is 21.5; expected an object with type, value."),
        (message("custom_metrics", {"hits": {"type": "gauge", "value": "7"}}), "a number. The app reads it anyway"),
        (message("custom_metrics", {"hits": {"type": ["count"], "value": 7}}), '`hits.type` is ["count"]'),
        (message("snapshot") | {"type": "snapshots"}, "`snapshots` is no message type (did you mean `snapshot`?)"),
        (message("snapshot") | {"timestamp": 1_700_000_000}, "`timestamp` is 1700000000; expected a time like"),
        (message("snapshot", [1]), "`data` is [1]; expected an object with index, term, size_bytes, duration_ms."),
        (message("status", peers=[{"id": "node2"}]), "expected a string for each item."),
        (message("status", leader={"id": "node1"}), '`leader` is {"id":"node1"}; expected a string.'),
        (message("status", drop="term", current_term=5), "`term` is missing (rename `current_term`?)"),
        (message("state_change", drop="term"), "`term` is missing. The app has no value for it."),
        (message("latency") | {"type": "latency_update"}, "(did you mean `latency`?)"),
        (message("custom_metrics", [1]), "`data` is [1]; expected an object. The app drops"),
        (message("custom_metrics", {"heat": {"type": "gauge", "value": None}}), "The app has no value for it."),
        ({"type": "latency", "timestamp": TIMESTAMP, "payload": {}}, "`data` is missing. The app has no value"),
        (message("uptime", total_sessions=math.nan), "`total_sessions` is NaN, which JSON does not allow."),
        ("hello\x1b[2J", "The app drops the message."),
    ],
)
def test_finding_says_what_was_expected_and_what_is_lost(sent: object, finding: str) -> None:
    result = conclusion(sent, sent)

    (text,) = result.findings
    assert finding in text
    assert text.isprintable()
    assert (result.outcome, result.text.partition(".")[0]) == (Outcome.NOTE, "1 difference from the guide")


def test_findings_are_bounded() -> None:
    metrics = {f"m{number}": {"type": "gauge", "value": "7"} for number in range(1_000)}
    empty_messages = [message(name, {}) for name in KEYED_TYPES]
    near_misses = [{"type": f"custom_metrics{number}"} for number in range(100)]

    assert len(conclusion(message("custom_metrics", metrics)).findings) == 1
    assert len(conclusion(*empty_messages, *near_misses).findings) == MAX_FINDINGS


@pytest.mark.parametrize("count", [2, 30])
@pytest.mark.parametrize(("every_s", "is_late"), [(5, False), (7, True)])
def test_status_is_due_every_five_seconds(count: int, every_s: int, *, is_late: bool) -> None:
    assert bool(conclusion(*[message("status")] * count, every_s=every_s).findings) is is_late


def test_leader_is_named_only_if_it_is_never_a_member() -> None:
    foreign = message("status", leader="10.0.0.1:7000")

    (finding,) = conclusion(foreign, foreign).findings

    assert finding.startswith('status: `leader` is "10.0.0.1:7000"; expected `node_id` or one of `peers`.')
    assert not conclusion(foreign, message("status"), foreign).findings


def test_error_is_quoted() -> None:
    result = conclusion(message("status"), message("error"))

    assert result.outcome is Outcome.NOTE
    assert result.text.startswith("The gateway reported an error: “Failed to retrieve cluster status”.")


def test_of_the_go_gateway_only_dropped_messages_are_reported() -> None:
    status = message("status_update", {"node": {"id": "node1", "state": "Leader", "term": 1}})

    assert conclusion(status).outcome is Outcome.OK
    assert "drops the message" in conclusion(status, message("latency", 7)).findings[0]


def test_gateway_with_numbered_messages_may_omit_a_value_but_not_misspell_its_key() -> None:
    numbered = {"boot": "a", "seq": 1}

    assert conclusion(message("status", drop="last_applied") | numbered).outcome is Outcome.OK
    assert conclusion(message("status", drop="last_applied", lastApplied=1) | numbered).findings
