"""Fixtures that make connection eviction independent of timing."""

import math

import pytest

from helios_gateway.admission import connections


@pytest.fixture
def no_grace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "_EVICTION_GRACE_S", 0)


@pytest.fixture
def endless_grace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "_EVICTION_GRACE_S", math.inf)
