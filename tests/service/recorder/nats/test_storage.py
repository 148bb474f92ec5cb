"""Storage key tests that need no NATS server."""

import re

import pytest

from helios_desktop.service.recorder.nats.storage import shared_name

pytestmark = pytest.mark.slow


def test_no_two_clusters_share_a_key() -> None:
    clusters = ["orders", "orders EU", "orders/EU", "orders-EU", "日本", "中国", "10.0.0.1:2379", "10.0.0.1-2379"]
    names = [shared_name(cluster) for cluster in clusters]
    assert names[0] == "helios-orders"
    assert len({*names}) == len(clusters)
    assert all(re.fullmatch(r"[A-Za-z0-9_-]+", name) for name in names)
