"""The window lists the thresholds in Settings, and keeps them when their cluster is edited."""

import pytest

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt import user
from tests.support.qt.fakes import FakeHost

pytestmark = pytest.mark.slow


def save_prod(host: FakeHost, name: str, address: str) -> None:
    host.saved_clusters.save(SavedCluster(id="prod", name=name, addresses=(address,)))
    host.settings.saved_clusters_changed.emit()


async def test_list_and_remove(window: MainWindow, host: FakeHost) -> None:
    save_prod(host, "Production", "raft1:8443")
    host.settings.file.put_threshold(["prod"], "lag", Threshold(above=10))
    host.settings.file.put_threshold(["deleted"], "lag", Threshold(above=20))
    host.settings.reload()

    window.settings_controller.show_settings()
    assert window.settings_controller.dialog is not None
    rows = window.settings_controller.dialog.thresholds.rows
    assert [(row.text.text(), row.no_data.text()) for row in rows.values()] == [
        ("Production: Lag above 10", "No data: the cluster is not open."),
        ("deleted: Lag above 20", "No data: no saved cluster has this id."),
    ]

    user.scroll_and_click(rows["deleted", "lag"].remove)
    assert list(rows) == [("prod", "lag")]
    assert not host.settings.file.read()[0].alerts.thresholds_of(["deleted"])


@pytest.mark.usefixtures("window")
async def test_threshold_survives_new_name_and_address(host: FakeHost) -> None:
    host.settings.file.put_threshold(["raft1:8443"], "lag", Threshold(above=10))
    save_prod(host, "Production", "raft1:8443")

    save_prod(host, "Orders", "raft9:8443")

    assert host.settings.current.alerts.thresholds == {"prod": {"lag": Threshold(above=10)}}
