"""Exact HTTP responses of the Go gateway (wire.md §1, §5, and the `rest_*.json` captures)."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec
from aiohttp import web


@dataclass(frozen=True)
class StubResponse:
    """An HTTP status and a body."""

    status: int
    body: str
    content_type: str = "application/json"

    def response(self) -> web.Response:
        """Return the aiohttp response."""
        headers = {"Content-Type": self.content_type}
        if self.status >= 400 and self.content_type != "application/json":
            headers["X-Content-Type-Options"] = "nosniff"
        return web.Response(status=self.status, body=self.body.encode(), headers=headers)


def failure(status: int, text: str) -> StubResponse:
    """Return an error in the format of Go's `http.Error`."""
    return StubResponse(status, text + "\n", "text/plain; charset=utf-8")


def success(body: object, status: int = 200) -> StubResponse:
    """Return JSON in the format of Go's encoder."""
    return StubResponse(status, compact(body) + "\n")


def compact(body: object) -> str:
    """Return JSON without spaces, with unchanged numbers."""
    return json.dumps(body, separators=(",", ":"), ensure_ascii=False)


NOT_FOUND: Final = failure(404, "404 page not found")
WRONG_METHOD: Final = failure(405, "Method not allowed")
INVALID_REQUEST: Final = failure(400, "Invalid request")
INVALID_CREDENTIALS: Final = failure(401, "Invalid credentials")
MISSING_AUTHORIZATION: Final = failure(401, "Missing authorization")
INVALID_TOKEN: Final = failure(401, "Invalid token")
RATE_LIMITED: Final = failure(429, "Rate limit exceeded")
FORBIDDEN: Final = failure(403, "Forbidden")
RAFT_NOT_CONFIGURED: Final = failure(503, "Raft not enabled")
RAFT_DISABLED: Final = failure(500, "Failed to get cluster status: raft not enabled")
NO_TOKEN: Final = failure(401, "Authentication required")
NOT_ADMIN: Final = failure(403, "Admin permission required")


class _Captured(msgspec.Struct):
    status: int
    body: object
    content_type: str = "application/json"


def captured_responses(path: Path) -> dict[str, StubResponse]:
    """Load the GET responses from a `rest_*.json` capture, keyed by path and query."""
    calls = msgspec.json.decode(path.read_bytes(), type=dict[str, _Captured])
    return {
        name: StubResponse(call.status, call.body, call.content_type)
        if isinstance(call.body, str)
        else StubResponse(call.status, compact(call.body) + "\n", call.content_type)
        for name, call in calls.items()
        if name.startswith("/")
    }


def message(kind: str, *data: object) -> str:
    """Return a newline-terminated WebSocket message with the current timestamp."""
    body: dict[str, object] = {"type": kind, "timestamp": datetime.now(UTC).isoformat().replace("+00:00", "Z")}
    if data:
        body["data"] = data[0]
    return compact(body) + "\n"
