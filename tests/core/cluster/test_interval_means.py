"""A spike in a running average is drawn at its height, and numbers that are no totals as they were sent."""

import json
import random
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.graphs.definitions import range_graphs
from tests.support.spec_messages import GATEWAY, Guide, reconnect, restart
from tests.support.spec_server import EXAMPLES

RPC = "append_entries"
MEAN = SeriesKey("rpc_range", RPC, "interval mean")
Message = dict[str, float]


def message(count: int, average: float, low: float = 1, high: float = 200) -> Message:
    return {"count": count, "avg_value_ms": average, "min_value_ms": low, "max_value_ms": high}


def server(before: int = 0, digits: int = 15, window: int = 0) -> Iterator[Message]:
    """Yield 20 messages, 100 calls apart. A call takes about 2.5 ms, but 100 ms before message 10."""
    rng = random.Random(1)
    calls = list[float]()
    for number in range(20):
        calls += [rng.uniform(0.9, 1.1) * (100 if number == 10 else 2.5) for _ in range(100)]
        covered = calls[-window:]
        average = (sum(covered) + 2.5 * before) / (len(covered) + before)
        yield message(len(calls) + before, round(average, digits), min(covered), max(covered))


def send(guide: Guide, messages: Iterable[Message]) -> Guide:
    for stats in messages:
        guide.frame(GATEWAY, "latency", {"aggregated": {RPC: stats}})
        guide.run(5)
    return guide


@pytest.mark.parametrize(("before", "digits"), [(0, 15), (0, 3), (1_700_000, 15)])
def test_spike_in_totals_has_its_height_and_the_caption_says_so(before: int, digits: int) -> None:
    guide = send(Guide(), server(before, digits))
    (graph,) = range_graphs(guide.series.keys())
    first, *_others = graph.lines(guide.series.keys(), guide.state)
    means = guide.latency(RPC, first.key.stat)
    assert sorted(set(means.values), reverse=True)[:2] == pytest.approx([100, 2.5], rel=0.03)
    assert "between two messages" in graph.caption
    assert guide.latency(RPC, "avg").values.tolist() == [sent["avg_value_ms"] for sent in server(before, digits)]


@pytest.mark.parametrize(
    "messages",
    [
        pytest.param(list(server(window=100)), id="each interval"),
        pytest.param(list(server(1_700_000, 3)), id="rounded"),
        pytest.param([message(1000, 2.5)] * 9, id="no calls"),
    ],
)
def test_other_numbers_are_drawn_as_sent(messages: list[Message]) -> None:
    guide = send(Guide(), messages)
    assert guide.series.get(MEAN) is None
    assert set(guide.latency(RPC, "avg").values) == {m["avg_value_ms"] for m in messages}
    assert "as the gateway sends it" in range_graphs(guide.series.keys())[0].caption


def test_windows_of_the_go_gateway_are_left_alone_even_without_percentiles(captures: Path) -> None:
    lines = (captures / "steady_leader_60s_query.jsonl").read_text("utf-8").splitlines()
    frames = [json.loads(raw) for line in lines if "sample_count" in (raw := json.loads(line).get("raw") or "")]
    peers = [peer for frame in frames for peer in frame["data"]["peers"]]
    for name in {peer["id"] for peer in peers}:
        sent = [
            message(
                *(
                    peer["latency"][key]
                    for key in ("sample_count", "avg_latency_ms", "min_latency_ms", "max_latency_ms")
                )
            )
            for peer in peers
            if peer["id"] == name
        ]
        guide = send(Guide(), sent)
        assert len(sent) > 5
        assert guide.series.get(MEAN) is None
        assert set(guide.latency(RPC, "avg").values) == {stats["avg_value_ms"] for stats in sent}


@pytest.mark.parametrize(("end", "count"), [(reconnect, 1500), (restart, 1500), (lambda _guide: None, 100)])
def test_no_mean_spans_two_connections_or_processes(end: Callable[[Guide], None], count: int) -> None:
    guide = Guide()
    guide.frame(GATEWAY, "uptime", EXAMPLES["uptime"])
    send(guide, (message(1000 + 100 * n, 2.125) for n in range(5)))
    end(guide)
    send(guide, (message(count + 100 * n, 9.125) for n in range(9)))
    assert set(guide.latency(RPC, "interval mean").values) == {2.125, 9.125}


def test_refuted_server_is_not_believed_on_its_next_connection() -> None:
    guide = send(Guide(), [message(100, 2.125, high=9), message(200, 2.125, high=8)])
    reconnect(guide)
    assert send(guide, server()).series.get(MEAN) is None


def test_proof_continues_after_a_checkpoint() -> None:
    messages = list(server())
    guide = send(Guide(), messages[:10])
    guide.state = restore(store(guide.state))
    means = send(guide, messages[10:]).latency(RPC, "interval mean").values
    assert means.tolist() == send(Guide(), messages).latency(RPC, "interval mean").values.tolist()
