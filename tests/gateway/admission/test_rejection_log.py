"""Rejections are counted each time, but logged and sent to the client at most once per second and kind."""

import logging

import pytest

from helios_gateway.accounts.auth import TokenLifetimes
from helios_gateway.admission import rejection_log
from helios_gateway.admission.limits import Limits, MessageLimits
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.metrics.counters import Metrics
from helios_protocol.timestamps import NS
from tests.gateway.seconds_clock import SecondsClock
from tests.support.gateway import RunningGateway


def test_rejections_are_counted_and_logged_once_per_second(caplog: pytest.LogCaptureFixture) -> None:
    clock = SecondsClock(100.0)
    metrics = Metrics()
    refusals = RejectionLog(metrics, clock)
    for tenth in range(31):
        clock.now_s = 100.0 + tenth / 10 + 1e-6
        refusals.count_rejection("origin", f"192.0.2.{tenth}", "no")
        refusals.count_abuse("malformed", "admin", "no")
        refusals.count_rejected_login("limited", "192.0.2.1", "no")
    assert metrics.refused["origin"] == 31
    assert metrics.abused["malformed"] == 31
    assert metrics.logins["limited"] == 31
    lines = [line for line in caplog.messages if "192.0.2.1:" not in line and "admin" not in line]
    assert lines == [
        "192.0.2.0: no",
        "192.0.2.10: no; 9 more since the last message",
        "192.0.2.20: no; 9 more since the last message",
        "192.0.2.30: no; 9 more since the last message",
    ]
    assert len(caplog.messages) == 12


async def test_auth_warnings_omit_credentials(
    served: RunningGateway, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rejection_log, "_LOG_INTERVAL_S", 3600)
    for _ in range(3):
        await served.http.post(f"{served.url}/api/auth/login", json={"username": "typed", "password": "typed"})
        await served.http.get(f"{served.url}/ws/cluster?token=typed")
    assert [record.message for record in caplog.records if record.levelno == logging.WARNING] == [
        "127.0.0.1: a login was refused: wrong username or password, or account disabled",
        "127.0.0.1: a request has no valid token",
    ]
    assert served.gateway.metrics.refused["token"] == 3


async def test_token_renewal_logs_no_warning(served: RunningGateway, caplog: pytest.LogCaptureFixture) -> None:
    """The web page renews its token only after a request with it has been rejected."""
    served.clock.now_ns += int(TokenLifetimes().life_s + 1) * NS

    status, _text = await served.ask("GET", "/api/clusters", headers=served.headers)
    assert status == 401
    assert served.gateway.metrics.refused["token"] == 1
    assert "no valid token" not in caplog.text

    await served.ask("POST", "/api/auth/logout", headers={"Authorization": f"Bearer {served.refresh_token}"})
    await served.ask("GET", "/api/clusters", headers=served.headers)
    assert "no valid token" in caplog.text


def test_flooding_client_gets_one_error_per_second() -> None:
    clock = SecondsClock(100.0)
    limits = Limits(messages_per_s=1.0, messages_burst=10)
    conduct = MessageLimits(limits, RejectionLog(Metrics(), clock), "admin", clock)
    assert [conduct.count_message() for _ in range(10)] == [None] * 10
    result = []
    for _ in range(3):
        for _ in range(4):
            excess = conduct.count_message()
            assert excess is not None
            assert not excess.closes_socket
            result.append(excess.error)
        clock.now_s += 1.0
    assert [bool(sentence) for sentence in result] == [True, False, False, False] * 3
    last = [conduct.count_message() for _ in range(2)]
    assert [excess is not None and excess.closes_socket for excess in last] == [False, True]


def test_message_limit_recovers_when_the_client_slows_down() -> None:
    clock = SecondsClock(100.0)
    conduct = MessageLimits(
        Limits(subscribes_per_s=2.0, subscribes_burst=2), RejectionLog(Metrics(), clock), "admin", clock
    )
    assert [conduct.count_subscription() is None for _ in range(4)] == [True, True, False, False]
    clock.now_s += 1.0
    assert conduct.count_subscription() is not None
    clock.now_s += 1.0
    assert conduct.count_subscription() is None
