"""Tests for summarizing a connection check across all servers."""

import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import trustme

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.check_results import CheckStep, Outcome
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.qt.connect.check_summary import CheckSummary, summarise
from tests.support.fakes import FakeCluster
from tests.support.qt.connection_checks import add_results


def summary_of(addresses: str, step: CheckStep, failure: Failure, cert_file: str = "") -> CheckSummary:
    """Summarize a check in which only the first server fails."""
    config = ClusterConfig("", parse_addresses(addresses), Credentials(), tls=Tls(cert_file=cert_file))
    check = ClusterCheck(config)
    for address in config.addresses:
        add_results(check, address, step if address == config.address else None, failure)
    return summarise(check, time.time_ns())


def test_one_host_down_is_a_warning() -> None:
    summary = summary_of("etcd://a,b,c", CheckStep.ADDRESS, Failure(Cause.UNREACHABLE, "No route to host"))

    port_step, *other_steps = summary.steps
    assert summary.title == "Ready to connect"
    assert port_step.mark == Outcome.NOTE
    assert port_step.name == "Port 2379 is open"
    assert port_step.end == "2 of 3 hosts"
    assert port_step.note.startswith("a:2379: Member unreachable")
    assert [row.name for row in other_steps] == ["Status received", "Metrics received"]


@pytest.mark.parametrize(
    ("failure", "title", "detail"),
    [
        (Failure(Cause.UNKNOWN_HOST, "no such name"), "Host not found (DNS)", "At a:2379. No such name."),
        (
            Failure(Cause.TLS, "a:2379: certificate not trusted: its issuer", diagnosis=Diagnosis.UNKNOWN_ISSUER),
            "Server certificate not trusted",
            "At a:2379. Cert",
        ),
    ],
)
def test_misconfigured_host_is_named(failure: Failure, title: str, detail: str) -> None:
    summary = summary_of("a:2379,b:2379", CheckStep.ADDRESS, failure)

    assert summary.outcome == Outcome.FAILED
    assert summary.title == title
    assert summary.detail.startswith(detail)
    assert "--" not in summary.advice


def test_etcd_auth_asks_for_login() -> None:
    """Missing credentials are not reported as a wrong password."""
    summary = summary_of("a:2379", CheckStep.MEMBER_STATUS, Failure(Cause.BAD_CREDENTIALS, "user name is empty"))

    assert summary.title == "Login required"
    assert summary.field == "username"


def test_expired_client_certificate_is_named(tmp_path: Path) -> None:
    leaf = trustme.CA().issue_cert("a", not_after=datetime.now(UTC) - timedelta(days=3))
    leaf.cert_chain_pems[0].write_to_path(path := str(tmp_path / "client.crt"))
    failure = Failure(Cause.TLS, diagnosis=Diagnosis.CLIENT_CERTIFICATE_EXPIRED)

    summary = summary_of("https://a:2379", CheckStep.CLIENT_CERTIFICATE, failure, path)

    assert summary.title == "Client certificate expired"
    assert summary.advice.startswith("Renew it")
    assert [row.name for row in summary.steps] == [
        "Port 2379 is open",
        "Server certificate is trusted",
    ]


def test_members_are_listed_with_their_roles(live: FakeCluster) -> None:
    check = ClusterCheck(live.monitor.config)
    add_results(check, check.config.address, None, Failure(Cause.NONE))
    check.state = live.monitor.state

    rows = summarise(check, live.now_ns).members

    assert [(row.name, row.middle) for row in rows] == [
        ("node1", "Leader"),
        ("node2", "Follower"),
        ("node3", "Follower"),
    ]
