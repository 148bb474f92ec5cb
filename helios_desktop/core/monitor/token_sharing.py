"""Obtain tokens for servers that accept a token but cannot issue one, such as etcd learners."""

import contextlib
from collections.abc import Awaitable, Callable, Iterable
from typing import Protocol, runtime_checkable

from helios_desktop.core.sources.net.failures import CallError


@runtime_checkable
class TokenSharingSession(Protocol):
    """A session whose tokens are valid on every server of its cluster.

    Attributes:
        ask_for_token: Returns a token from another session of the cluster, or "". Set by the session's supervisor.
    """

    ask_for_token: Callable[[], Awaitable[str]]

    async def issue_token(self) -> str:
        """Log in and return a new token for another session. Raises `CallError` if this server cannot issue one."""


async def first_token(sessions: Iterable[object]) -> str:
    """Return a new token from the first session that can issue one, or "" if none can."""
    for session in sessions:
        if isinstance(session, TokenSharingSession):
            with contextlib.suppress(CallError):  # each session reports its own failures
                return await session.issue_token()
    return ""
