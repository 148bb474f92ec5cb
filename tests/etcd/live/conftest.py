"""Fixtures that shorten the session poll interval."""

import pytest

from helios_desktop.etcd.live import certificate_poller, session


@pytest.fixture
def short_periods(monkeypatch: pytest.MonkeyPatch) -> None:
    """Poll 50 times as often."""
    monkeypatch.setattr(session, "STATUS_PERIOD_NS", 20_000_000)
    monkeypatch.setattr(session, "METRICS_PERIOD_NS", 40_000_000)
    monkeypatch.setattr(certificate_poller, "RETRY_CERTIFICATE_NS", 1_200_000_000)
    monkeypatch.setattr(session, "FIRST_SEARCH_PAUSE_NS", 40_000_000)
