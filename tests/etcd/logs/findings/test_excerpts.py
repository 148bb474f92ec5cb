"""A few lines of one member, without its start, as people copy them into a ticket."""

import pytest
from msgspec.structs import replace

from helios_desktop.etcd.logs.findings.symptoms import MemberLines, find_symptoms
from helios_protocol.timestamps import NS
from tests.support.etcd.log_lines import ZERO_NS, logged, member, start, text_of
from tests.support.etcd.real_logs import histories_of, real_lines

LogLine = tuple[float, str]


def found(*lines: LogLine, other: tuple[LogLine, ...] = ()) -> list[str]:
    files = {name: [text_of(own).encode()] for name, own in (("a.log", lines), ("b.log", other)) if own}
    (history,) = histories_of(files)
    return [" ".join((fault.cause, *fault.members)) for fault in history.faults]


def campaigns(count: int, term: int = 7) -> list[LogLine]:
    return [logged(1.5 * number, f"a1 became pre-candidate at term {term}") for number in range(1, count + 1)]


def elected(at_s: float, term: int) -> LogLine:
    return logged(at_s, f"raft.node: a1 elected leader c3 at term {term}")


def probes(error: str) -> list[LogLine]:
    fields = {"remote-peer-id": "c3", "error": error}
    return [logged(at_s, "prober detected unhealthy status", fields) for at_s in (0, 5, 10)]


def not_joined(*times_s: float) -> list[LogLine]:
    return [logged(at_s, "failed to publish local member to cluster through raft") for at_s in times_s]


def test_campaigns_without_any_leader_are_a_fault() -> None:
    assert found(*campaigns(3)) == ["no_quorum_logged"]
    assert found(start(0), *campaigns(9, term=1), *not_joined(7, 14, 21)) == ["no_quorum_logged"]


def test_one_campaign_a_start_and_a_new_cluster_are_no_fault() -> None:
    assert found(*campaigns(1)) == []
    assert found(start(0), *campaigns(3), elected(5, 7)) == []
    assert found(*campaigns(9, term=1), elected(15, 2)) == []


def test_campaigns_are_no_outage_if_another_member_logs_none() -> None:
    quiet = tuple(logged(at_s, "compact tree index", {"local-member-id": "b2"}) for at_s in (0, 9))
    assert found(*campaigns(3), other=quiet) == []


def test_change_of_the_leader_in_the_first_line_is_shown() -> None:
    assert found(logged(0, "raft.node: a1 lost leader b2 at term 8"), elected(0.01, 8)) == ["leader_change"]


@pytest.mark.parametrize("error", ["dial tcp 10.0.0.3:2380: i/o timeout", "dial tcp: lookup c: no such host"])
def test_peer_is_unreachable_unless_the_member_itself_has_no_leader(error: str) -> None:
    assert found(*probes(error)) == []  # campaigns have the level info, which can have been filtered out
    assert found(*probes(error), logged(3, "compact tree index", level="info")) == ["unreachable c3"]
    assert found(*probes(error), *campaigns(5)) == ["no_quorum_logged"]


def test_cluster_id_mismatch_does_not_say_who_is_wrong() -> None:
    line = logged(0, "request sent was ignored by remote peer due to cluster ID mismatch", {"remote-peer-id": "c3"})
    assert found(line) == ["cluster_ids_differ a"]


def test_removal_that_no_log_shows_is_why_a_member_ends() -> None:
    assert found(logged(0, "data-dir used by this member must be removed")) == ["removed_member a"]


def test_temporary_etcd_of_k3s_is_no_forced_cluster() -> None:
    """A real etcd was started between two runs of `a` as k3s does it: on a copy, with --force-new-cluster."""
    (history,) = histories_of(real_lines("temporary-copy"))
    assert [(fault.cause, fault.members) for fault in history.faults] == [("stopped", ("a",))]
    assert history.outages == ()


def test_refused_write_shows_a_full_database() -> None:
    assert found(logged(0, "failed to apply request", {"error": "etcdserver: no space"})) == ["no_space"]


@pytest.mark.parametrize(
    ("error", "expected"),
    [("x509: certificate has expired or is not yet valid: now is after then", ["rejected_clients a"]), ("EOF", [])],
)
def test_only_an_expired_certificate_makes_a_rejected_connection_a_fault(error: str, expected: list[str]) -> None:
    _at_s, text = logged(0, "rejected connection", {"remote-addr": "10.0.0.9:4000", "error": error})
    assert found((0, text.replace("etcdserver/x.go", "embed/config_logging.go"))) == expected


def test_text_format_of_3_4_shows_a_missing_snapshot_and_the_shutdown_of_a_peer() -> None:
    at = "2026-01-01 00:00:0"
    assert "damaged_database a" in found((0, f"{at}0.000000 C | etcdserver: recovering backend from snapshot error"))
    error = "failed to dial c3 on stream Message (peer c3 failed to find local node a1)"
    assert found(
        (0, f"{at}0.000000 E | rafthttp: {error}"), (3, f"{at}3.000000 I | rafthttp: peer b2 became active")
    ) == ["stopped c3"]


@pytest.mark.parametrize(("span_s", "expected"), [(20, ["slow_disk"]), (7200, [])])
def test_merged_line_is_a_burst_only_if_its_lines_were_close(span_s: int, expected: list[str]) -> None:
    (line,) = member(logged(10, "slow fdatasync", {"took": "1.2s"})).lines
    merged = replace(line, count=5, span_ns=(ZERO_NS, ZERO_NS + span_s * NS))
    assert [fault.cause for fault in find_symptoms([MemberLines("a", [merged], merged.last_ns)], {})] == expected
