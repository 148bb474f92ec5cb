"""One recorder's connection to a real NATS server."""

from pathlib import Path

import pytest

from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.recorder.nats.connection_config import NatsConfig
from helios_desktop.service.recorder.nats.coordinator import Coordinator
from helios_system.tasks import in_background
from tests.support.nats.processes import NatsServer
from tests.support.settings import settings_in
from tests.support.waiting import until

pytestmark = pytest.mark.real_server


async def test_refused_login_is_redacted_and_retried(
    server: NatsServer, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    coordinator = Coordinator(
        NatsConfig((f"nats://127.0.0.1:{server.port}",), "ada", "s3cret"), [], settings_in(tmp_path), "", Throttle()
    )
    async with in_background(coordinator.run(), "coordinator"):
        await until(lambda: coordinator._nats.client.is_connected)
        server.configure('authorization { user: "ada", password: "another" }')
        await until(lambda: "credential nats.password" in coordinator.problem)
        server.configure('authorization { user: "ada", password: "s3cret" }')
        await until(lambda: not coordinator.problem)
    assert "running standalone" in caplog.text
    assert "s3cret" not in caplog.text
