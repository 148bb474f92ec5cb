"""The fake Go gateway's REST API, which validates requests in the same order as the real one (wire.md §1, §5)."""

import json
import secrets
from collections.abc import Callable
from typing import Final

from aiohttp import web

from tests.support.go_gateway.mode import Mode
from tests.support.go_gateway.rate_limiter import RateLimiter
from tests.support.go_gateway.responses import (
    FORBIDDEN,
    INVALID_CREDENTIALS,
    INVALID_REQUEST,
    INVALID_TOKEN,
    MISSING_AUTHORIZATION,
    NOT_FOUND,
    RAFT_DISABLED,
    RAFT_NOT_CONFIGURED,
    RATE_LIMITED,
    WRONG_METHOD,
    StubResponse,
    success,
)

STATUS_PATH: Final = "/admin/cluster/status"
PASSWORDS: Final = {"admin": "admin123", "viewer": "viewer123"}
"""Test accounts, of which only `admin` is an administrator. The real gateway has no default accounts."""


class Accounts:
    """A gateway's token store and rate limiter. Tokens are not valid on other gateways (wire.md §1)."""

    def __init__(self) -> None:
        self.limiter = RateLimiter()
        self._tokens: dict[str, str] = {}

    def make_token(self, name: str) -> str:
        """Create a token for an existing user: 64 hex characters."""
        token = secrets.token_hex(32)
        self._tokens[token] = name
        return token

    def owner(self, token: str) -> str | None:
        """Return a token's username, or None if the token is unknown or revoked."""
        return self._tokens.get(token)

    def revoke(self, token: str) -> None:
        """Revoke a token. Open WebSockets stay open."""
        self._tokens.pop(token, None)


class Rest:
    """Handler for all requests except `/ws/cluster`.

    Attributes:
        script: Responses to admin GET requests, keyed by path with optional query. The status endpoint falls back to
            the `status` callback; other paths return 404.
    """

    def __init__(
        self,
        accounts: Accounts,
        script: dict[str, StubResponse],
        *,
        mode: Callable[[], Mode],
        status: Callable[[], object],
    ) -> None:
        self.script = script
        self._accounts = accounts
        self._mode = mode
        self._status = status

    async def answer(self, request: web.Request) -> StubResponse:
        """Respond to a request."""
        if request.path == "/api/v1/auth/login":
            return await self._log_in(request)
        scripted_response = self.script.get(request.path_qs) or self.script.get(request.path)
        if scripted_response is None and request.path != STATUS_PATH:
            return NOT_FOUND
        if "Authorization" not in request.headers:
            return MISSING_AUTHORIZATION
        user = self._accounts.owner(header_token(request))
        if user is None:
            return INVALID_TOKEN
        if not self._accounts.limiter.allow(user):
            return RATE_LIMITED
        if user != "admin":
            return FORBIDDEN
        if self._mode() is Mode.RAFT_OFF and request.path.startswith("/admin/cluster/"):
            return RAFT_NOT_CONFIGURED
        if scripted_response is not None:
            return scripted_response
        return RAFT_DISABLED if self._mode() is Mode.RAFT_DISABLED else success(self._status())

    async def _log_in(self, request: web.Request) -> StubResponse:
        if request.method != "POST":
            return WRONG_METHOD
        try:
            fields = json.loads(await request.read())
        except ValueError:
            return INVALID_REQUEST
        name = fields.get("username", "")
        if PASSWORDS.get(name) != fields.get("password", ""):
            return INVALID_CREDENTIALS
        return success({"token": self._accounts.make_token(name), "user_id": secrets.token_hex(16)})


def header_token(request: web.Request) -> str:
    """Return the token from the Authorization header. The `Bearer` prefix is optional and case-sensitive."""
    return request.headers.get("Authorization", "").removeprefix("Bearer ")
