"""Fixtures for recorders that shard a fleet. Tests are skipped if nats-server is missing, except in CI."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.nats.processes import NatsServer
from tests.support.programs import find_server, missing, skip_unless_ci


@pytest.fixture
def server(tmp_path: Path) -> Iterator[NatsServer]:
    if not find_server("nats", "nats-server"):
        skip_unless_ci(missing("NATS"))
    server = NatsServer(tmp_path)
    server.start()
    yield server
    server.kill()
