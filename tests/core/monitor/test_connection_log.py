"""Connection failures in the log."""

import pytest

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase
from helios_desktop.core.monitor.connection_log import ConnectionLog
from helios_system.log_levels import NOTICE


def test_retries_are_logged_once_per_outage(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(NOTICE, "helios_desktop")
    live = ConnectionChange(Phase.LIVE)
    retries = [ConnectionChange(Phase.BACKOFF, Cause.REFUSED), ConnectionChange(Phase.CONNECTING)] * 5
    log = ConnectionLog()

    for change in (live, *retries, live, live, *retries):
        log.add("orders", "gw1", change)

    refused = "orders: gw1: Connection refused"
    assert [text[: len(refused)] for text in caplog.messages] == [refused, "orders: connected to gw1", refused]
