"""Quick tests for the conditions under which a report has a section."""

from pathlib import Path

from msgspec.structs import replace

from helios_desktop.core.model.delivery import delivery_observation
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.deliveries import SENT
from tests.support.reducer_driver import three_node_driver
from tests.support.reports import record, report, section


def test_notification_without_an_incident_is_listed(tmp_path: Path) -> None:
    driver = three_node_driver()
    driver.see(delivery_observation(driver.now_ns, replace(SENT, kind="server_error", subject="", text="Disk error.")))
    driver.wait(1)

    page = report(record(tmp_path / "run.helios", driver.observations))

    assert "Alert sent to the webhook: Disk error." in section(page, "Notifications").text


def test_terms_are_not_an_appendix_if_any_incident_is_about_elections(tmp_path: Path) -> None:
    cluster = FakeSpecCluster()
    cluster.fail(["node1"])
    cluster.elect("node2", 2)
    cluster.run(20)
    cluster.reconnect(["node1"])
    cluster.run(80)
    failover = report(record(tmp_path / "failover.helios", cluster.observations))

    cluster.elect("node3", 3)
    cluster.run(10)
    both = report(record(tmp_path / "both.helios", cluster.observations))

    assert failover.all("h2", id="terms")
    assert len(both.all("article")) == 2
    assert not both.all("h2", id="terms")
