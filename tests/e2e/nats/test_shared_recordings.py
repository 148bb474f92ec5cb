"""Recordings in the object store of a real NATS server."""

from base64 import urlsafe_b64encode
from collections.abc import AsyncIterator
from pathlib import Path

import nats
import pytest
from nats.js.client import JetStreamContext

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.projection import blank_projection
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.journal.writer_thread import RecorderRun
from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.timestamps import NS
from helios_gateway.recorder.nats.recordings import HOUR_NS, SharedRecordings, _name_of
from tests.e2e.nats.gateways import NatsServer

pytestmark = pytest.mark.real_server

BEGIN_NS = 500_000 * HOUR_NS


@pytest.fixture
async def stream(tmp_path: Path) -> AsyncIterator[JetStreamContext]:
    server = NatsServer(tmp_path)
    server.start()
    client = await nats.connect(
        f"nats://127.0.0.1:{server.port}", max_reconnect_attempts=-1, reconnect_time_wait=0.1, error_cb=_ignore
    )
    yield client.jetstream()
    await client.close()
    server.kill()


async def _ignore(_error: Exception) -> None:
    """The server is still starting."""


async def record(path: Path, begin_ns: int, minutes: int) -> None:
    """Record a tick per minute."""
    recorder = Recorder(path, RecorderRun(begin_ns, "test", FOLD_VERSION, {"cluster": "orders"}))
    await recorder.open()
    projection = blank_projection(begin_ns, recorder.first_event)
    for minute in range(minutes):
        recorder.record(projection.apply(tick(begin_ns + minute * 60 * NS)))
    assert await recorder.close() == 0


def times(path: Path) -> list[int]:
    """Return the minutes since `BEGIN_NS` that a recording has."""
    with JournalReader(path) as reader:
        return [(one.received_ns - BEGIN_NS) // (60 * NS) for _seq, one in reader.observations()]


async def test_other_gateways_find_what_one_has_recorded(tmp_path: Path, stream: JetStreamContext) -> None:
    recordings = SharedRecordings(stream, "helios-orders")
    journal, found = tmp_path / "a.journal", tmp_path / "found.helios"
    await record(journal, BEGIN_NS, minutes=150)
    await recordings.store(journal, BEGIN_NS + 150 * 60 * NS)
    assert await recordings.find(BEGIN_NS + 50 * 60 * NS, BEGIN_NS + 70 * 60 * NS, found)
    assert times(found) == list(range(50, 70))
    assert not await recordings.find(BEGIN_NS - HOUR_NS, BEGIN_NS, tmp_path / "none.helios")


async def test_complete_recording_replaces_a_part_of_the_same_hour(tmp_path: Path, stream: JetStreamContext) -> None:
    part, whole, found = (tmp_path / name for name in ("part.journal", "whole.journal", "found.helios"))
    await record(part, BEGIN_NS + 55 * 60 * NS, minutes=5)
    await record(whole, BEGIN_NS, minutes=60)
    end_ns = BEGIN_NS + HOUR_NS
    for journal in (part, whole, part):
        await SharedRecordings(stream, "helios-orders").store(journal, end_ns)
    assert await SharedRecordings(stream, "helios-orders").find(BEGIN_NS, end_ns, found)
    assert times(found) == list(range(60))


@pytest.mark.parametrize("description", [None, b"[]", b'{"name": "x", "nuid": 1, "size": "huge"}'])
async def test_damaged_hour_is_ignored_and_replaced(
    tmp_path: Path, stream: JetStreamContext, description: bytes | None
) -> None:
    recordings, name = SharedRecordings(stream, "helios-orders"), _name_of(BEGIN_NS // HOUR_NS)
    journal, found, end_ns = tmp_path / "a.journal", tmp_path / "found.helios", BEGIN_NS + HOUR_NS
    await record(journal, BEGIN_NS, minutes=60)
    await recordings.store(journal, end_ns)
    await (await stream.object_store("helios-orders")).put(name, b"garbage")
    if description is not None:
        await stream.publish(f"$O.helios-orders.M.{urlsafe_b64encode(name.encode()).decode()}", description)
    assert not await recordings.find(BEGIN_NS, end_ns, found)
    await recordings.store(journal, end_ns)
    assert await recordings.find(BEGIN_NS, end_ns, found)
    assert times(found) == list(range(60))
