"""Load messages captured from a real gateway as observations."""

import json
from collections.abc import Iterator
from pathlib import Path

from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)

CAPTURES = sorted((Path(__file__).parents[2] / "fixtures/captures").glob("*.jsonl"))
NS = 1_000_000_000
BEGIN_NS = 1_800_000_000 * NS


def capture_observations(capture: Path) -> Iterator[Observation]:
    """Return the messages of a capture, one per second, with ticks and two reconnects."""
    yield connection_observation("n1", 1, BEGIN_NS, ConnectionChange(Phase.LIVE))
    frames = [
        row["raw"] for row in map(json.loads, capture.read_text("utf-8").splitlines()) if row.get("opcode") == "text"
    ]
    for number, frame in enumerate(frames, 1):
        yield tick(BEGIN_NS + number * NS - NS // 2)
        yield Observation("n1", 1, BEGIN_NS + number * NS, Kind.FRAME, frame)
        if number % 7 == 0:
            at_ns = BEGIN_NS + number * NS + 1
            yield connection_observation("n1", 1, at_ns, ConnectionChange(Phase.BACKOFF, attempt=1))
            yield connection_observation("n1", 2, at_ns + 1, ConnectionChange(Phase.LIVE))
