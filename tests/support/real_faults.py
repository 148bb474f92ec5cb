"""Load observations captured from real Helios clusters during faults."""

import json
import lzma
from collections.abc import Iterator
from typing import Final

import msgspec

from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_protocol.timestamps import NS, parse_timestamp
from tests.support.files import FIXTURES

_CHANGES: Final = {
    "open": ConnectionChange(Phase.LIVE),
    "closed": ConnectionChange(Phase.BACKOFF, Cause.SERVER_CLOSED),
    "failed": ConnectionChange(Phase.BACKOFF, Cause.REFUSED),
}


def real_fault(file_name: str) -> list[Observation]:
    """Load a file from `fixtures/real_faults`, containing either observations or raw frames from three gateways."""
    content = lzma.decompress((FIXTURES / "real_faults" / file_name).read_bytes())
    if file_name.endswith(".json.xz"):
        return msgspec.json.decode(content, type=list[Observation])
    return list(_frames_with_ticks(content))


def _frames_with_ticks(content: bytes) -> Iterator[Observation]:
    rows = [row for row in map(json.loads, content.splitlines()) if "node" in row]
    first_frame = next(row for row in rows if "raw" in row)
    sent_ns = parse_timestamp(json.loads(first_frame["raw"].splitlines()[0])["timestamp"])
    assert sent_ns is not None
    start_ns = sent_ns - round(first_frame["t"] * NS)

    second = 0
    gateways: set[str] = set()
    for row in rows:
        while second < row["t"]:
            yield tick(start_ns + second * NS)
            second += 1

        gateway = f"{row['node']}:8443"
        at_ns = start_ns + round(row["t"] * NS)
        event = row.get("event", "" if gateway in gateways else "open")
        if event in _CHANGES:
            gateways.add(gateway)
            yield connection_observation(gateway, 1, at_ns, _CHANGES[event])
        for frame in row.get("raw", "").splitlines():
            yield Observation(gateway, 1, at_ns, Kind.FRAME, frame)
