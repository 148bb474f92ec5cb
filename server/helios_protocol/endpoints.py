"""The paths of a gateway, and the bodies of a login (guide, "Authentication"). No `__repr__` contains a secret."""

from enum import StrEnum
from typing import Final

from msgspec import Struct

LOGIN_PATHS: Final = ("/api/v1/auth/login", "/api/auth/login")
"""The Go gateway's path comes first. It returns 404 for the documented one."""
REFRESH_PATH: Final = "/api/auth/refresh"
SOCKET_PATH: Final = "/ws/cluster"
RECORDING_PATH: Final = "/api/recording"
"""This path serves a part of the recording of a gateway that watches a real cluster, as a file.

`?since=` and `?until=` are nanoseconds since the epoch.
"""
MAX_RECORDING_NS: Final = 3600 * 1_000_000_000
"""A gateway sends no longer part at once."""


class LoginRequest(Struct, frozen=True, gc=False):
    """Body of the login request."""

    username: str
    password: str

    def __repr__(self) -> str:
        return f"LoginRequest(username={self.username!r}, password=…)"


class RefreshRequest(Struct, frozen=True, gc=False):
    """Body of the refresh request.

    Attributes:
        refresh_token: The `LoginResponse.refresh_token` of the latest login or refresh, not the access token.
    """

    refresh_token: str

    def __repr__(self) -> str:
        return "RefreshRequest(…)"


class LoginResponse(Struct, frozen=True, gc=False, omit_defaults=True):
    """Response to a login or a refresh. `expires_in` is in seconds. Only `token` is always there.

    Attributes:
        token: The access token, without "Bearer ".
        refresh_token: The token for a `RefreshRequest`; None if the gateway offers no refresh.
        user_id: The gateway's opaque ID of the account, which need not be the username.
    """

    token: str
    expires_in: float | None = None
    refresh_token: str | None = None
    user_id: str | None = None

    def __repr__(self) -> str:
        return f"LoginResponse(token=…, expires_in={self.expires_in!r})"


class RestCall(StrEnum):
    """The GET requests below `/admin/cluster`. All need the token of an administrator."""

    STATUS = "/admin/cluster/status"
    LATENCY = "/admin/cluster/latency"
    UPTIME = "/admin/cluster/uptime"
    UPTIME_HISTORY = "/admin/cluster/uptime/history"
    SNAPSHOT = "/admin/cluster/snapshot"
    METRICS = "/admin/cluster/metrics"

    @property
    def source(self) -> str:
        """The `Observation.source` under which the response is recorded: `GET` and the URL path."""
        return f"GET {self.value}"
