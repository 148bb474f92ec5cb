"""A chat server and a command that receive notifications."""

import asyncio
import shlex
import sys
from collections import deque
from collections.abc import AsyncIterator
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

KEY = "SECRET-KEY"


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clear the host's proxy settings."""
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


class Chat:
    """A webhook server that returns `responses` in order, and 200 afterwards.

    Notifications whose summary contains `rejected` get a 400 response.
    """

    def __init__(self) -> None:
        self.rejected: str | None = None
        self.responses: deque[web.Response] = deque()
        self.bodies: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self.paths: list[str] = []
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._respond)
        self.server = TestServer(app)

    @property
    def url(self) -> str:
        """The URL of the webhook."""
        return str(self.server.make_url(f"/hooks/{KEY}?token={KEY}"))

    async def _respond(self, request: web.Request) -> web.Response:
        self.paths.append(request.path_qs)
        assert request.content_type == "application/json"
        body = await request.json()
        self.bodies.put_nowait(body)
        if self.rejected is not None and self.rejected in body["summary"]:
            return web.Response(status=400, text=f"unknown hook {KEY}")
        return self.responses.popleft() if self.responses else web.Response(text="ok")


@pytest.fixture
async def chat() -> AsyncIterator[Chat]:
    chat = Chat()
    async with chat.server:
        yield chat


def python(code: str, *arguments: object) -> str:
    """Return the command that runs this code."""
    return shlex.join([sys.executable, "-c", code, *map(str, arguments)])
