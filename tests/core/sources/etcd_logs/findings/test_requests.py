"""Requests that wait or fail are a fault of their own, unless another one explains them."""

from collections.abc import Sequence

import pytest

from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd_logs.findings.requests import request_faults
from helios_desktop.core.sources.etcd_logs.history import LoggedFault, LoggedOutage, RaftStep
from tests.core.sources.etcd_logs.real_logs import histories_of, real_lines
from tests.core.sources.etcd_logs.said import ZERO_NS, member, said, seconds, start

Line = tuple[float, str]
READ_TIMEOUT = "timed out waiting for read index response (local node might have slow network)"
UNSENT = said(110, "peer became inactive (message send to peer failed)", {"error": "write tcp a->b: i/o timeout"})


def request(at_s: float, took: str, size: int = 27, call: str = "KV/Put") -> Line:
    fields = {"time spent": took, "response type": f"/etcdserverpb.{call}", "response size": size}
    return said(at_s, "request stats", fields)


def rejected(at_s: float, error: str = "EOF") -> Line:
    return said(at_s, "rejected connection", {"remote-addr": "10.0.0.9:4711", "error": error})


FAILING = [request(at_s, "5s", 0) for at_s in range(105, 141)]


def found(
    lines: Sequence[Line], faults: Sequence[LoggedFault] = (), outages: Sequence[LoggedOutage] = (), voters: str = "abc"
) -> list[tuple[object, ...]]:
    own = member(start(0), *lines)
    step = RaftStep(ZERO_NS, "a", Role.LEADER, 2, "a", own.lines[0], tuple(voters))
    return [
        ("probably " * one.is_probable + one.cause, seconds(one.since_ns), seconds(one.until_ns))
        for one in request_faults([own], faults, outages, [step])
    ]


def fault(cause: str, name: str) -> LoggedFault:
    return LoggedFault(cause, (name,), ZERO_NS + 100 * NS, ZERO_NS + 140 * NS, "", (), is_lost=cause == "stopped")


def outage(until_s: int) -> LoggedOutage:
    return LoggedOutage((ZERO_NS + 100 * NS,) * 2, (ZERO_NS + until_s * NS,) * 2)


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (FAILING, ("failed_requests", 100, 140)),
        ([said(107, READ_TIMEOUT, {"timeout": "7s"})], ("failed_requests", 100, 107)),
        ([request(103, "3s"), request(150, "3s")], ("slow_requests", 100, 150)),
        ([request(at_s, "1s") for at_s in range(101, 121)], ("slow_requests", 100, 120)),
        ([*FAILING, UNSENT], ("probably packet_loss", 100, 140)),
        ([rejected(at_s) for at_s in range(100, 121)], ("failed_handshakes", 100, 120)),
        (
            [rejected(at_s, "remote error: tls: bad certificate") for at_s in range(1, 300, 30)],
            ("failed_handshakes", 1, 271),
        ),
    ],
)
def test_harm_to_clients_is_a_fault(lines: list[Line], expected: tuple[object, ...]) -> None:
    assert found(lines) == [expected]


def test_only_member_whose_writes_fail_probably_waits_for_its_disk() -> None:
    assert found(FAILING, voters="a") == [("probably disk_hangs", 100, 140)]


def test_busy_cluster_has_no_fault() -> None:
    lines = [request(at_s, "400ms") for at_s in range(1, 900)]
    lines += [request(at_s, "1.5s", call="KV/Range") for at_s in range(5, 900, 5)]
    lines += [request(300, "30s", -1, "KV/Compact"), request(400, "60s", -1, "Lock/Lock")]
    lines += [rejected(at_s) for at_s in range(2, 900)]
    assert found(lines) == []


def test_starts_of_a_real_kube_apiserver_are_no_fault() -> None:
    """It was started four times, and closed about 60 connections each time. etcd was killed once."""
    (history,) = histories_of(real_lines("kube-apiserver-restarts"))
    assert [fault.cause for fault in history.faults] == ["stopped"]


def test_cause_explains_the_requests_of_its_time() -> None:
    assert found(FAILING, [fault("slow_disk", "b")]) == found(FAILING, outages=[outage(140)]) == []
    assert found(FAILING[:2], outages=[outage(102)]) == []


def test_short_election_or_stopped_peer_does_not_explain_requests_that_keep_failing() -> None:
    assert found(FAILING, [fault("stopped", "b")], [outage(102)]) == [("failed_requests", 100, 140)]
