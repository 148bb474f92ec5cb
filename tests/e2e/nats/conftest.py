"""Gateways that share a stream. These tests are skipped if nats-server or etcd is missing, except in CI."""

import pytest

from tests.e2e.etcd.conftest import create_cluster, etcd_version
from tests.programs import find_server, missing, skip_unless_ci

__all__ = ["create_cluster", "etcd_version"]


@pytest.fixture(autouse=True)
def _nats() -> None:
    if not find_server("nats", "nats-server"):
        skip_unless_ci(missing("NATS"))
