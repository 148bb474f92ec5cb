"""Tests for the stored text of a graph's identity."""

import pytest

from helios_desktop.core.model.graph_id import GraphId, metric_names


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("lag", ("lag", "", "")),
        ("latency", ("latency", "", "")),
        ("latency:append_entries:p99", ("latency", "append_entries", "p99")),
        ("latency:raft:v2:avg", ("latency", "raft:v2", "avg")),
        ("latency_of:raft:v2", ("latency_of", "raft:v2", "")),
        ('metric:gauge:job:up{a="b:c"}', ("metric", 'job:up{a="b:c"}', "gauge")),
        ("metrics:gauge:up", ("metrics:gauge:up", "", "")),
    ],
)
def test_text_and_parts(text, parts):
    assert GraphId.parse(text) == parts
    assert str(GraphId(*parts)) == text


def test_metric_names():
    assert metric_names(["lag", "metric:counter:a:b", "latency:metric:avg"]) == ("a:b",)
