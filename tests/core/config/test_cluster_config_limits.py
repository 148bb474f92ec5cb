"""Retention settings are applied, and an error in the settings never deletes recorded data."""

import math

from helios_desktop.core.config.cluster_config import retention_limits
from helios_desktop.core.config.settings import RecordingSettings
from helios_desktop.core.journal.retention import GIB, RetentionLimits


def test_default_retention_limits() -> None:
    assert retention_limits(RecordingSettings(), is_valid=True) == RetentionLimits()


def test_retention_settings_are_applied() -> None:
    settings = RecordingSettings(keep_days=30, largest_gb=0.5, free_gb=4)
    assert retention_limits(settings, is_valid=True) == RetentionLimits(30 * 86_400, GIB // 2, 4 * GIB)


def test_invalid_settings_disable_age_and_size_limits() -> None:
    limits = retention_limits(RecordingSettings(free_gb=4), is_valid=False)
    assert limits.age_s == math.inf
    assert limits.free_bytes == 4 * GIB
    assert limits.size_bytes > 10**18
