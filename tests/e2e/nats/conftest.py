"""Gateways that share a stream. These tests are skipped if nats-server or etcd is missing, except in CI."""

import pytest

from tests.e2e.etcd.conftest import create_cluster, etcd_version
from tests.e2e.nats.gateways import NATS_SERVER
from tests.programs import missing, skip_unless_ci

__all__ = ["create_cluster", "etcd_version"]


@pytest.fixture(autouse=True)
def _nats() -> None:
    if not NATS_SERVER:
        skip_unless_ci(missing("NATS"))
