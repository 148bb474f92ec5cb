"""Tests for detecting learners that are ready for promotion."""

import pytest

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
def test_learner_that_has_caught_up_is_a_note_after_a_minute() -> None:
    cluster = FakeEtcdCluster(2, calm_s=0)
    cluster.change("b", is_learner=True)
    cluster.run(50)
    assert cluster.findings == []
    cluster.run(20)
    assert [(incident.text(), incident.severity) for incident in cluster.incidents] == [
        ("b has caught up, and can be promoted", Severity.NOTICE)
    ]
    assert cluster.state.health.level is Health.HEALTHY
