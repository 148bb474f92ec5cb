"""Helpers for sending messages with gateway sequence numbers."""

from typing import Any

from helios_desktop.core.model.event import Event
from tests.support.reducer_driver import THREE, ReducerDriver


def numbered_status(driver: ReducerDriver, observer: str, seq: int, prev: int, **fields: Any) -> tuple[Event, ...]:
    """Receive a status with our gateway's sequence numbers."""
    data = {"node_id": observer, "state": "Follower", "commit_index": 9, "leader": "node1", "term": 1} | fields
    peers = [member for member in fields.get("members", THREE) if member != observer]
    return driver.frame(observer, "status", data | {"peers": peers}, boot="a", seq=seq, prev=prev)
