"""Recordings in the object store of a real NATS server."""

from base64 import urlsafe_b64encode
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.projection import blank_projection
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.journal.writer_thread import RecorderRun
from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.saving import Creator, save
from helios_gateway.recorder.nats.access import NatsAccess
from helios_gateway.recorder.nats.client import NatsConnection
from helios_gateway.recorder.nats.recordings import BUCKET, HOUR_NS, SharedRecordings, _name_of
from tests.e2e.nats.gateways import NatsServer

pytestmark = pytest.mark.real_server

HOUR = 500_000
BEGIN_NS = HOUR * HOUR_NS
ORDERS = "helios-orders"


@pytest.fixture
async def nats(server: NatsServer) -> AsyncIterator[NatsConnection]:
    connection = NatsConnection(NatsAccess((f"nats://127.0.0.1:{server.port}",)), allows_plain_text=False)
    await connection.open()
    yield connection
    await connection.close()


async def record(path: Path, *seconds: int) -> Path:
    """Record a tick at each of these seconds since `BEGIN_NS`."""
    begin_ns = BEGIN_NS + seconds[0] * NS
    recorder = Recorder(path, RecorderRun(begin_ns, "test", FOLD_VERSION, {"cluster": "orders"}))
    await recorder.open()
    projection = blank_projection(begin_ns, recorder.first_event)
    for second in seconds:
        recorder.record(projection.apply(tick(BEGIN_NS + second * NS)))
    assert await recorder.close() == 0
    return path


async def found(nats: NatsConnection, journal: Path) -> list[int]:
    """Return the seconds from -10 to 100 that a recorder with this journal finds."""
    target = journal.with_suffix(".helios")
    if not await SharedRecordings(nats).find(ORDERS, journal, BEGIN_NS - 10 * NS, BEGIN_NS + 100 * NS, target):
        return []
    with JournalReader(target) as reader:
        return [(observation.received_ns - BEGIN_NS) // NS for _seq, observation in reader.observations()]


async def test_parts_of_several_recorders_are_joined_without_overlap(tmp_path: Path, nats: NatsConnection) -> None:
    frozen = await record(tmp_path / "a.journal", *range(-20, 20), *range(40, 70))
    other = await record(tmp_path / "b.journal", *range(10, 50))
    for was_stored in (False, True):
        for journal, hour in ((frozen, HOUR - 1), (frozen, HOUR), (other, HOUR)):
            assert await SharedRecordings(nats).store(ORDERS, journal, hour) is was_stored
    assert await found(nats, tmp_path / "none.journal") == list(range(-10, 70))
    successor = await record(tmp_path / "c.journal", *range(60, 120))
    assert await found(nats, successor) == list(range(-10, 100))
    await nats.close()
    assert await found(nats, other) == list(range(10, 50))


async def test_hour_that_version_0_2_0_stored_is_found(tmp_path: Path, nats: NatsConnection) -> None:
    save(await record(tmp_path / "a.journal", *range(10)), tmp_path / "old.helios", Creator("0.2.0", BEGIN_NS))
    bucket = await nats.jetstream().create_object_store(ORDERS)
    await bucket.put("2027-01-15T08.helios", (tmp_path / "old.helios").read_bytes())
    assert await found(nats, tmp_path / "none.journal") == list(range(10))


@pytest.mark.parametrize("description", [None, b"[]", b'{"name": "x", "nuid": 1, "size": "huge"}'])
async def test_damaged_hour_is_ignored_and_replaced(
    tmp_path: Path, nats: NatsConnection, description: bytes | None
) -> None:
    name = f"{ORDERS}/{_name_of(HOUR)}"
    await (await nats.jetstream().create_object_store(BUCKET)).put(name, b"garbage")
    if description is not None:
        await nats.jetstream().publish(f"$O.{BUCKET}.M.{urlsafe_b64encode(name.encode()).decode()}", description)
    assert not await found(nats, tmp_path / "none.journal")
    await SharedRecordings(nats).store(ORDERS, await record(tmp_path / "a.journal", *range(10)), HOUR)
    assert await found(nats, tmp_path / "none.journal") == list(range(10))
