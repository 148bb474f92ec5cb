"""Tests for certificate expiry warnings."""

import pytest

from helios_desktop.core.model.event_types import Severity
from tests.support.etcd.fake_cluster import FakeEtcdCluster


def test_expiry_warns_at_month_and_is_urgent_at_week() -> None:
    cluster = FakeEtcdCluster()
    severities = []
    for days in (40, 20, 5):
        cluster.present_certificate("b", days)
        cluster.run(3)
        severities.append([incident.severity for incident in cluster.incidents])
    assert severities == [[], [Severity.WARNING], [Severity.CRITICAL]]
    assert cluster.state.health.headline == "b needs a new certificate (5\xa0d left)"


@pytest.mark.slow
def test_incident_open_until_all_certificates_renewed() -> None:
    cluster = FakeEtcdCluster()
    cluster.present_certificate("b", 20)
    cluster.run(3)
    cluster.present_certificate("c", 10)
    cluster.run(3)
    assert cluster.found == [("certificate", "bc")]
    for name, is_over in (("c", False), ("b", True)):
        cluster.present_certificate(name, 365)
        cluster.run(20)
        assert [incident.over_ns is not None for incident in cluster.incidents] == [is_over]
