"""Each wire field reaches the text that names it. No two fields have the same value, so none can pass for another."""

import csv
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import pytest
from PySide6.QtWidgets import QTextBrowser

from helios_desktop.core.model.observation import Phase
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.settling import settle
from tests.support.command_line import run
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.app import collapse_whitespace
from tests.support.qt.fakes import show
from tests.support.qt.graphs import legend
from tests.support.reducer_driver import ReducerDriver
from tests.support.reports import real_recording, record

Messages = dict[str, dict[str, Any]]

GUIDE: Final[Messages] = {
    "status": {
        "node_id": "node1",
        "state": "Leader",
        "term": 5,
        "commit_index": 1200,
        "last_applied": 1190,
        "leader": "node1",
        "peers": ["node2"],
    },
    "latency": {
        "aggregated": {
            "append_entries": {"count": 900, "avg_value_ms": 2.5, "min_value_ms": 1.25, "max_value_ms": 9.75}
        }
    },
    "uptime": {"current_uptime": "3h0m0s", "total_sessions": 7, "total_uptime": "20h15m0s"},
    "snapshot": {"index": 1100, "term": 4, "size_bytes": 2_000_000, "duration_ms": 150},
    "custom_metrics": {"queue_depth": {"type": "gauge", "value": 42}},
}
_PEER: Final = {
    "sample_count": 600,
    "reachable": True,
    "min_latency_ms": 1.1,
    "p50_latency_ms": 2.2,
    "avg_latency_ms": 3.3,
    "p90_latency_ms": 4.4,
    "p99_latency_ms": 5.5,
    "max_latency_ms": 6.6,
    "last_latency_ms": 2.7,
}
GO: Final[Messages] = {
    "status_update": {
        "node": {"id": "node1", "state": "Leader", "term": 5},
        "leader": {"id": "node1", "address": "10.0.0.1:7000", "is_leader": True},
        "indices": {"last_log": 1230, "last_log_term": 5, "commit_index": 1200, "applied_index": 1190},
        "peers": [
            {"id": "node2", "address": "10.0.0.2:7000", "match_index": 1150, "next_index": 1151, "latency": _PEER}
        ],
        "uptime": "3h0m0s",
        "uptime_stats": {"current_uptime_ms": 10_800_000, "total_uptime_ms": 72_900_000, "total_sessions": 7},
        "snapshot": {
            "has_snapshot": True,
            "latest_snapshot_index": 1100,
            "latest_snapshot_term": 4,
            "latest_snapshot_size": 2_000_000,
            "latest_snapshot_age_ms": 480_000,
            "latest_snapshot_time": "2023-11-14T22:05:20Z",
        },
        "custom_metrics": {
            "total_metrics": 1,
            "metrics": {"queue_depth": {"name": "queue_depth", "type": "gauge", "value": 42}},
        },
    },
}
GO_LATENCY: Final[Messages] = GO | {
    "latency": {
        "node2": {
            "peer_id": "node2",
            "reachable": True,
            "append_entries": {
                "count": 100,
                "min_value_ms": 11,
                "p50_value_ms": 12,
                "avg_value_ms": 13,
                "p90_value_ms": 14,
                "p99_value_ms": 15,
                "max_value_ms": 16,
                "last_value_ms": 12.5,
            },
        }
    }
}


_LEADER: Final = {
    "Term": "5",
    "Commit index": "1,200",
    "Last applied": "1,190",
    "Lag": "10",
    "Uptime": "3 h",
    "Total uptime": "20 h 15 min",
    "Sessions": "7",
    "Snapshot at": "1,100 (term 4, 2 MB)",
    "queue_depth": "42 (gauge)",
}
_CARD: Final = "node1: Leader, Term 5, Commit 1,200, Applied 1,190, Lag 10, Uptime 3 h, Last snapshot"


def receive(fake: FakeCluster, messages: Messages) -> FakeCluster:
    fake.phase("gateway", Phase.LIVE)
    for _period in range(2):  # only the known leader's latency is graphed
        for message_type, data in messages.items():
            fake.frame("gateway", message_type, data)
        fake.wait(2)
    return fake


@pytest.mark.parametrize(
    ("messages", "node", "card", "details"),
    [
        (
            GUIDE,
            "node1",
            f"{_CARD} 2 s ago",
            _LEADER | {"Last snapshot": "2 s ago", "append_entries": "avg 2.5 ms, min 1.25 ms, max 9.75 ms; 900 RPCs"},
        ),
        (GO, "node1", f"{_CARD} 8 min ago", _LEADER | {"Last snapshot": "8 min ago", "Pending writes": "30"}),
        (
            GO,
            "node2",
            "node2: Unknown, Term —, Commit —, Applied —, Lag 50, Uptime —, Last snapshot —",
            {"Lag": "50", "Latency, p50": "2.2 ms", "Latency, p99": "5.5 ms", "Raft": "10.0.0.2:7000"},
        ),
    ],
    ids=["guide", "go-leader", "go-follower"],
)
async def test_card_and_details(
    window: MainWindow, fake: FakeCluster, messages: Messages, node: str, card: str, details: dict[str, str]
) -> None:
    show(window.view, receive(fake, messages).monitor)
    await settle(window)
    widget = window.panels.nodes.cards[node]
    assert collapse_whitespace(widget.card.text) == card

    user.click(widget)
    await settle(window)
    (page,) = (browser for browser in window.findChildren(QTextBrowser) if browser.isVisible())
    following_cells = dict(pairwise(map(collapse_whitespace, page.toPlainText().splitlines())))
    assert {label: following_cells.get(label) for label in details} == details


@pytest.mark.parametrize(
    ("messages", "values"),
    [
        (GUIDE, {"avg": "2.5 ms", "min": "1.25 ms", "max": "9.75 ms"}),
        (GO, {"min": "1.1 ms", "p50": "2.2 ms", "avg": "3.3 ms", "p90": "4.4 ms", "p99": "5.5 ms", "max": "6.6 ms"}),
        pytest.param(
            GO_LATENCY,
            {"min": "11 ms", "p50": "12 ms", "avg": "13 ms", "p90": "14 ms", "p99": "15 ms", "max": "16 ms"},
            marks=pytest.mark.slow,
        ),
    ],
    ids=["guide", "go-status", "go-latency"],
)
async def test_latency_statistics(
    window: MainWindow, fake: FakeCluster, messages: Messages, values: dict[str, str]
) -> None:
    show(window.view, receive(fake, messages).monitor)
    await settle(window)
    charts = window.panels.charts
    menu = charts.labels.statistic_menu
    shown = {}
    for index in range(menu.count()):
        user.click(menu)
        user.click_row(menu.view(), menu.model().index(index, 0))
        await settle(window)
        readings = [value for _name, value, *_statistics in legend(charts) if value != "leader"]
        if len(readings) == 1:
            shown[menu.currentText()] = readings[0]
    assert shown == values


async def exported_rows(recording: Path) -> list[dict[str, str]]:
    path = recording.with_suffix(".csv")
    assert await run(["export", str(recording), "--kind", "all", "--out", str(path)]) == 0
    return list(csv.DictReader(path.read_text("utf-8-sig").splitlines()))


@pytest.mark.parametrize(
    ("message_type", "data", "summary"),
    [
        ("status", GUIDE["status"], "node1: Leader, term 5, commit 1200, applied 1190, 1 peer."),
        ("status_update", GO["status_update"], "node1: Leader, term 5, commit 1200, applied 1190, 1 peer."),
        ("latency", GUIDE["latency"], "node1: append_entries avg 2.5 ms, min 1.25 ms, max 9.75 ms."),
        ("latency", GO_LATENCY["latency"], "node1: node2 avg 13 ms, p99 15 ms, max 16 ms."),
        ("uptime", GUIDE["uptime"], "node1: up 3 h, session 7, 20 h 15 min in total."),
        ("snapshot", GUIDE["snapshot"], "node1 took a snapshot at index 1100: 2 MB in 150 ms"),
        ("custom_metrics", GUIDE["custom_metrics"], "node1: queue_depth 42."),
    ],
)
async def test_csv_summary(tmp_path: Path, message_type: str, data: object, summary: str) -> None:
    driver = ReducerDriver("gateway")
    driver.frame("gateway", "status", GUIDE["status"])
    driver.frame("gateway", message_type, data)
    rows = await exported_rows(record(tmp_path / "a.helios", driver.observations))
    assert [row["summary"] for row in rows if row["type"] == message_type][-1] == summary


async def test_csv_columns_of_a_message(tmp_path: Path) -> None:
    driver = ReducerDriver("gateway")
    driver.frame("gateway", "status", GUIDE["status"])
    driver.wait(3)
    driver.frame("gateway", "error", {"error": "disk full", "code": 28})
    rows = await exported_rows(record(tmp_path / "a.helios", driver.observations))
    assert [row for row in rows if row["type"] == "error"] == [
        {
            "time": "2027-01-15 08:00:03.000",
            "severity": "warning",
            "node": "node1",
            "type": "error",
            "summary": "node1 reported an error: disk full",
            "duration": "",
            "end": "",
            "duration_s": "",
            "time_zone": "UTC",
            "reported_by": "gateway",
            "derived": "false",
            "data": '{"error":"disk full"}',
            "extra": '{"code":28}',
        }
    ]


async def test_csv_columns_of_an_outage(tmp_path: Path) -> None:
    """Writes stopped at some point between two statuses, so the proven duration is less than `end` minus `time`."""
    rows = await exported_rows(real_recording(tmp_path, "go-leader-and-two-of-five-killed"))
    columns = "time", "end", "duration", "duration_s", "derived"
    assert [[row[column] for column in columns] for row in rows if row["type"] == "outage" and row["end"]] == [
        ["2026-12-29 19:25:01.275", "2026-12-29 19:25:41.002", "36 to 46 s", "36.144", "true"]
    ]
