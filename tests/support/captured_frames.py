"""Load WebSocket messages captured from a Go gateway."""

import json
from pathlib import Path
from typing import Any


def captured_frames(folder: Path, pattern: str = "*.jsonl") -> list[str]:
    """Return the messages of all captures that match the pattern."""
    files = sorted(folder.glob(pattern))
    assert files, f"there is no capture {pattern}"
    return [
        record["raw"]
        for file in files
        for record in map(json.loads, file.read_text("utf-8").splitlines())
        if record["dir"] == "recv" and record.get("raw")
    ]


def captured_data(folder: Path, name: str, message_type: str) -> dict[str, Any]:
    """Return the `data` of a capture's first message of the given type."""
    frames = map(json.loads, captured_frames(folder, name))
    data: dict[str, Any] = next(frame["data"] for frame in frames if frame["type"] == message_type)
    return data
