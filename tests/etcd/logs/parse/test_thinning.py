"""Floods are merged, without losing their worst line, their number, their ends, or a rare line among them."""

import pytest

from helios_desktop.etcd.logs.parse import parser
from tests.support.etcd.log_format import LEADER, after_start_s, parsed, written

LIMIT = 200


@pytest.fixture(autouse=True)
def _small_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parser, "MAX_LINES", LIMIT)
    monkeypatch.setattr(parser, "MAX_RANGES", 20)


def request(at_s: float, took: str = "400ms", size: int = 9, client: str = "10.0.0.9") -> str:
    fields: dict[str, object] = {"time spent": took, "response size": size, "remote": f"{client}:{int(at_s * 10)}"}
    return written("request stats", at_s, "warn", fields)


def test_worst_line_of_a_second_stands_for_all() -> None:
    first, second = parsed(request(0.25), request(0.5, "1.2s"), request(0.75, "900ms"), request(1)).lines
    assert first.number == 2
    assert first.count == 3
    assert first.fields["time spent"] == "1.2s"
    assert after_start_s(first.first_ns) == 0.25
    assert after_start_s(first.last_ns) == 0.75
    assert second.count == 1
    assert second.span_ns is None


def test_lines_are_not_merged_across_an_event() -> None:
    file = parsed(request(0.1), written("peer became active", 0.2), request(0.3))
    assert [line.number for line in file.lines] == [1, 2, 3]


def test_large_responses_are_kept_per_client() -> None:
    file = parsed(
        request(0, "9s"), request(0.1, size=5 << 20), request(0.2, size=7 << 20), request(0.3, size=2 << 20, client="b")
    )
    assert [(line.fields["response size"], line.count) for line in file.lines] == [(9, 1), (7 << 20, 2), (2 << 20, 1)]


def test_long_flood_keeps_its_worst_line_and_the_rare_ones() -> None:
    lines = [request(second, "7s" if second == 1234 else "400ms") for second in range(3000)]
    lines[2000:2000] = [written(LEADER, 2000), written("slow fdatasync", 2000, "warn", {"took": "2s"})]
    file = parsed(*lines)
    flood = [line for line in file.lines if line.msg == "request stats"]
    assert len(file.lines) < LIMIT
    assert sum(line.count for line in flood) == 3000
    assert after_start_s(flood[0].first_ns) == 0
    assert after_start_s(flood[-1].last_ns) == 2999
    assert [after_start_s(line.at_ns) for line in flood if line.fields["time spent"] == "7s"] == [1234]
    assert [line.number for line in file.lines if line not in flood] == [2001, 2002]


def test_campaigns_are_not_merged_across_a_time_as_follower() -> None:
    lines = [written("ab became pre-candidate at term 5", second) for second in range(3000)]
    lines[1501] = written("ab became follower at term 5", 1501)
    file = parsed(*lines)
    assert len(file.lines) < LIMIT
    at = next(index for index, line in enumerate(file.lines) if "follower" in line.msg)
    assert after_start_s(file.lines[at - 1].last_ns) == 1500
    assert after_start_s(file.lines[at + 1].at_ns) == 1502


def test_memory_is_bounded_if_no_two_lines_are_alike() -> None:
    file = parsed(*(written(f"failure {index}", index * 5, ("error", "fatal")[index % 2]) for index in range(3000)))
    assert len(file.lines) < 2 * LIMIT
    assert len(file.seconds) <= 20
    assert sum(line.count for line in file.lines) == 3000
