"""Faults that lines show directly, and what only looks like them."""

import pytest

from helios_desktop.etcd.logs.findings.symptoms import MemberLines, find_symptoms
from tests.support.etcd.log_lines import fatal, logged, member, ready, seconds, start

Line = tuple[float, str]
LATE = "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk"
ELECTED = logged(101, "b2 became leader at term 3", level="info")


def found(*members: MemberLines) -> list[tuple[object, ...]]:
    return [
        ("probably " * symptom.is_probable + symptom.cause, seconds(symptom.since_ns), seconds(symptom.until_ns))
        for symptom in find_symptoms(members, {"a1": "a", "b2": "b"})
    ]


def sync(at_s: float, took: str) -> Line:
    return logged(at_s, "slow fdatasync", {"took": took})


def late(at_s: float, by: str) -> Line:
    return logged(at_s, LATE, {"to": "b2", "exceeded-duration": by})


def slow(at_s: float, took: str, prefix: str = "", size: int = 5) -> Line:
    fields = {"took": took, "expected-duration": "100ms", "prefix": prefix, "response": f"size:{size}"}
    return logged(at_s, "apply request took too long", fields)


def read(at_s: float, size: int) -> Line:
    request = {"request content": 'key:"/registry/pods/team/x" range_end:"/registry/pods0" ', "remote": "10.0.0.9:4711"}
    return logged(at_s, "request stats", {**request, "time spent": "1s", "response size": size})


def compaction(at_s: float) -> Line:
    return logged(at_s, "finished scheduled compaction", {"took": "20s"}, "info")


def test_busy_cluster_has_no_fault() -> None:
    lines = [slow(at_s, "180ms", prefix) for at_s in range(900) for prefix in ("", "read-only range ")]
    lines += [late(at_s, "12ms") for at_s in range(900)] + [late(at_s, "400ms") for at_s in range(0, 900, 40)]
    lines += [read(at_s, 20_000_000) for at_s in range(0, 900, 20)]
    lines += [compaction(300), compaction(600), sync(50, "1.2s"), sync(700, "1.1s")]
    lines.append(logged(5, "80% of file descriptors are used", {"used": 53_000, "limit": 65_536}))
    assert found(member(*lines)) == []


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ([sync(102, "2s"), sync(104, "2s"), sync(106, "2s")], ("slow_disk", 100, 106)),
        ([sync(102, "2s")], ("probably slow_disk", 100, 102)),
        ([sync(130, "30s"), slow(110, "200ms")], ("disk_hangs", 100, 130)),
        (
            [logged(100, "defragmenting"), logged(104, "finished defragmenting directory")],
            ("defragmentation", 100, 104),
        ),
        ([logged(100, "80% of file descriptors are used", {"used": 900, "limit": 1024})], ("open_files", 100, 100)),
        ([logged(at_s, "http: Accept error: too many open files") for at_s in (100, 109)], ("open_files", 100, 109)),
    ],
)
def test_fault_has_its_cause_and_its_time(lines: list[Line], expected: tuple[object, ...]) -> None:
    assert found(member(*lines), member(ELECTED, name="b")) == [expected]


def test_slow_disk_explains_its_late_heartbeats_and_slow_writes() -> None:
    lines = [line for at_s in range(102, 130, 2) for line in (sync(at_s, "2s"), late(at_s, "2s"), slow(at_s, "2s"))]
    assert found(member(*lines)) == [("slow_disk", 100, 128)]


def test_large_reads_name_the_client_and_the_prefix() -> None:
    (fault,) = find_symptoms([member(*(read(at_s, 50_000_000) for at_s in range(10, 20)))], {})
    assert fault.cause == "large_reads"
    assert fault.text.endswith("MB with the keys below /registry/pods to the client 10.0.0.9.")


def test_failed_starts_are_one_fault_until_the_member_joins() -> None:
    failed = [line for at_s in (10, 20, 30) for line in (start(at_s), fatal(at_s + 0.1, "walpb: crc mismatch"))]
    emptied = [start(40), fatal(40.1, "member 1 has already been bootstrapped")]
    lines = [start(0), ready(1), *failed, *emptied, start(50), ready(51)]
    assert found(member(*lines)) == [("damaged_wal", 10, 40), ("emptied_folder", 40, 51)]


def test_rejected_certificate_ends_when_the_same_process_joins() -> None:
    error = {"remote-peer-id": "b2", "error": "remote error: tls: expired certificate"}
    waiting = logged(7, "failed to publish local member to cluster through raft")
    lines = [start(0), logged(5, "prober detected unhealthy status", error), waiting, ready(40)]
    assert found(member(*lines)) == [("probably rejected_certificate", 0, 40)]


def test_expired_certificate_is_that_of_the_peer() -> None:
    error = "x509: certificate has expired or is not yet valid: current time 2026-09-21T14:00:00Z is after 2020-01-01"
    lines = [
        logged(at_s, "prober detected unhealthy status", {"remote-peer-id": "b2", "error": error}) for at_s in (5, 9)
    ]
    (fault,) = find_symptoms([member(*lines)], {"b2": "b"})
    assert fault.cause == "certificate"
    assert fault.members == ("b",)
