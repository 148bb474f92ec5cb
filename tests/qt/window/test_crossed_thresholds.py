"""Open breaches that notify are named under the headline and in *All clusters*, and lead to their rows."""

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.model.health import Health
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.qt.clusters.all_clusters import ClusterCard
from helios_desktop.qt.widgets.heading import Heading
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.alerts.threshold_cluster import LATENCY, QUEUE, ThresholdCluster
from tests.support.fakes import open_cluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.reducer_driver import STOPPED

pytestmark = pytest.mark.slow
ABOVE_100 = Threshold(above=100)


def heading_of(window: MainWindow, cluster: ThresholdCluster, width: int) -> Heading:
    window.resize(width, 700)
    show(window.view, cluster.monitor)
    window.throttle.refresh()
    QApplication.sendPostedEvents()
    return window.panels.header.heading


def two_breaches() -> ThresholdCluster:
    silent = Threshold(above=1, notify=False)
    cluster = ThresholdCluster({QUEUE: ABOVE_100, LATENCY: ABOVE_100, "commit_rate": silent})
    cluster.report(6, queue=150)
    cluster.report(3, queue=150, latency=150)
    assert len(cluster.state.breaches) == 3
    return cluster


@pytest.mark.parametrize(
    ("width", "text"),
    [(1280, "append_entries avg latency above 100 ms and queue above 100 ›"), (800, "2 thresholds crossed ›")],
)
async def test_breaches_are_named_or_counted_and_open_in_turn(window: MainWindow, width: int, text: str) -> None:
    heading = heading_of(window, two_breaches(), width)
    assert (plain_numbers(heading.breaches.text()), heading.breaches.is_cut) == (text, False)
    assert window.view.health.level is Health.HEALTHY

    graphs = []
    for _click in range(3):
        user.click(heading.breaches)
        graphs.append(window.view.nav_state.row.breach.graph)

    assert graphs == [LATENCY, QUEUE, LATENCY]


async def test_breach_does_not_displace_a_fault(window: MainWindow) -> None:
    cluster = ThresholdCluster({QUEUE: ABOVE_100})
    cluster.report(3, queue=150)
    cluster.frame("node3", "error", STOPPED)
    cluster.report(12, nodes=("node1", "node2"), queue=150)

    heading = heading_of(window, cluster, 800)

    assert "node3" in heading.title.text()
    assert not heading.sentence.is_cut
    assert heading.breaches.text() == "queue above 100 ›"
    assert heading.breaches.isVisible()
    assert heading.breaches.geometry().right() < heading.width()


async def test_link_says_if_the_value_is_back_and_goes_with_the_breach(window: MainWindow) -> None:
    cluster = ThresholdCluster({LATENCY: ABOVE_100})
    cluster.report(3, latency=150)
    cluster.report(45)
    assert heading_of(window, cluster, 1280).breaches.text().endswith("(not confirmed) ›")

    cluster.report(2, latency=150)
    cluster.report(3, latency=5)
    assert heading_of(window, cluster, 1280).breaches.text().endswith("(recovering) ›")

    cluster.report(30, latency=5)
    assert heading_of(window, cluster, 1280).breaches.isHidden()


async def test_card_names_the_breaches(window: MainWindow) -> None:
    card = ClusterCard(window.view, open_cluster(two_breaches().monitor))

    card.refresh()

    assert not card.breaches.isHidden()
    assert card.breaches.text().endswith("and queue above 100")
    assert card.summary.level is Health.HEALTHY
    assert "queue above 100" in card.summary.text
    card.deleteLater()
