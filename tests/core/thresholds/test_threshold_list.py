"""Each threshold is described in words, with the reason if it has no data."""

from dataclasses import replace

import pytest

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.thresholds.threshold_list import list_thresholds
from tests.support.fakes import FakeCluster

SAVED = [SavedCluster(id="prod", name="Production", addresses=("raft1:8443",))]
ABOVE_5 = Threshold(above=5)


@pytest.mark.parametrize(
    ("graph", "threshold", "text"),
    [
        ("commit_rate", Threshold(below=1, for_s=60), "Commits below 1/s for at least 1 min"),
        ("latency:append_entries:avg", Threshold(above=1234.5), "append_entries avg latency above 1234.5 ms"),
        ("metric:counter:errors", Threshold(above=0, notify=False), "errors above 0/s, without an alert"),
        ("wal_fsync", ABOVE_5, "above 5 ms"),
    ],
)
def test_text(graph: str, threshold: Threshold, text: str) -> None:
    (listed,) = list_thresholds(AlertSettings(thresholds={"https://raft1:8443": {graph: threshold}}), SAVED)

    assert listed.text.startswith("Production: ")
    assert " ".join(listed.text.split()).endswith(text)
    assert not listed.no_data


@pytest.mark.parametrize(
    ("table", "graph", "reason"),
    [
        ("prod", "comit_rate", "no graph has this key. Did you mean “commit_rate”?"),
        ("prod", "Lag", "“lag”"),
        ("prod", "wal-fsync", "“wal_fsync”"),
        ("prod", "queue_depth", "“metric:gauge:queue_depth”"),
        ("prod", "metric:countr:errors", "“metric:counter:errors”"),
        ("prod", "latency:append_entries:p98", "“latency:append_entries:p99”"),
        ("prod", "metric:queue", "Did you mean “metric:"),
        ("porod", "lag", "no saved cluster"),
        ("Production", "lag", "the cluster's id, “prod”"),
        ("https://ops:hunter2@raft1:8443", "lag", "no saved cluster"),
    ],
)
def test_misspelt_entry_has_no_data(table: str, graph: str, reason: str) -> None:
    (listed,) = list_thresholds(AlertSettings(thresholds={table: {graph: ABOVE_5}}), SAVED)

    assert reason in listed.no_data
    assert "hunter2" not in listed.text + listed.no_data


def test_open_cluster_is_asked_for_data() -> None:
    fake = FakeCluster()
    fake.go_live()
    fake.monitor.config = replace(fake.monitor.config, saved_id="prod")
    address = fake.monitor.config.address.name
    tables = {address: {"term": ABOVE_5}, "prod": {"term": ABOVE_5, "metric:gauge:gone": ABOVE_5}}

    listed = list_thresholds(AlertSettings(thresholds=tables), SAVED, [fake.monitor])

    assert [threshold.no_data for threshold in listed] == [
        "No data: another threshold for the same cluster and graph replaces it.",
        "",
        "No data: the graph has no current value.",
    ]
