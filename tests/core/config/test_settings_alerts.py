"""Alert settings: alert selection, quiet hours and webhooks."""

from datetime import datetime

import pytest

from helios_desktop.core.config.setting_reader import read_settings
from helios_desktop.core.config.settings import DEFAULT_KINDS, AlertSettings, Settings

FRIDAY, SATURDAY, SUNDAY = "2026-12-18", "2026-12-19", "2026-12-20"


def is_quiet(settings: AlertSettings, clock: str, day: str = FRIDAY) -> bool:
    return settings.is_quiet(datetime.fromisoformat(f"{day}T{clock}").astimezone())


def test_all_alerts_notify_by_default() -> None:
    settings = AlertSettings()
    assert all(settings.notifies(kind, "prod") for kind in DEFAULT_KINDS)
    assert not is_quiet(settings, "00:00")


def test_a_cluster_can_have_its_own_selection() -> None:
    settings = AlertSettings(kinds=frozenset({"not_recording"}), clusters={"demo": frozenset(), "prod": DEFAULT_KINDS})
    assert [settings.notifies("incident", item) for item in ("", "demo", "prod")] == [False, False, True]
    assert [settings.notifies("not_recording", item) for item in ("", "demo", "prod")] == [True, False, True]


@pytest.mark.parametrize(
    ("hours", "quiet", "loud"),
    [
        ("22:00-07:00", ("22:00", "23:59", "00:00", "06:59"), ("07:00", "12:00", "21:59")),
        ("12:30-13:00", ("12:30", "12:59"), ("13:00", "12:29", "00:00")),
        ("00:00-00:00", ("00:00", "12:00", "23:59"), ()),
    ],
)
def test_quiet_hours_can_span_midnight(hours: str, quiet: tuple[str, ...], loud: tuple[str, ...]) -> None:
    settings = AlertSettings(quiet_hours=hours)
    assert all(is_quiet(settings, clock) for clock in quiet)
    assert not any(is_quiet(settings, clock) for clock in loud)


def test_quiet_hours_belong_to_start_day() -> None:
    nights = AlertSettings(quiet_hours="22:00-07:00", quiet_days=frozenset({"fri"}))
    assert not is_quiet(nights, "06:00", FRIDAY)
    assert is_quiet(nights, "23:00", FRIDAY)
    assert is_quiet(nights, "06:00", SATURDAY)
    assert not is_quiet(nights, "23:00", SATURDAY)
    weekend = AlertSettings(quiet_hours="00:00-00:00", quiet_days=frozenset({"sat", "sun"}))
    assert [is_quiet(weekend, "12:00", day) for day in (FRIDAY, SATURDAY, SUNDAY)] == [False, True, True]


def test_repr_hides_webhook_and_command() -> None:
    alerts = AlertSettings(webhook="https://chat.example.com/hooks/KEY", command="page --key KEY", sound=True)
    text = repr(Settings(alerts=alerts))
    assert "sound=True" in text
    assert "KEY" not in text


@pytest.mark.parametrize("url", ["chat.example.com/hooks/KEY", "ftp://chat.example.com", "https:///KEY", "https://a b"])
def test_webhook_must_be_a_web_address(url: str) -> None:
    settings, (problem,) = read_settings(f'[alerts]\nwebhook = "{url}"', Settings)
    assert settings == Settings()
    assert "https://chat.example.com/hooks/KEY" in problem.reason
