"""Placeholder session for an address that is unsupported or not approved to receive the credentials."""

import asyncio

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase, connection_observation
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.source import SessionOptions


class RejectedSession:
    """A `SourceSession` that reports a permanent rejection instead of connecting.

    The cluster opens as usual, so its history stays readable and its other addresses keep working.

    Args:
        source: Name of the server type, such as "etcd".
        failure: The reason for not connecting.
        options: The session's name, clock and observation callback.
    """

    def __init__(self, source: str, failure: Failure, options: SessionOptions) -> None:
        self._source = source
        self._failure = failure
        self._options = options
        self._is_stopped = asyncio.Event()

    async def run(self) -> None:
        """Report the rejection, then wait until stopped."""
        self.reconnect_now()
        await self._is_stopped.wait()

    def reconnect_now(self) -> None:
        """Log and report the rejection instead of connecting. Do nothing if the session is stopped."""
        if not self._is_stopped.is_set():
            self._announce(Phase.REJECTED, self._failure)

    def skip_backoff(self) -> None:
        """Do nothing, since a retry cannot succeed."""

    def disconnect(self) -> None:
        """Report the connection as closed."""
        self._announce(Phase.CLOSED, Failure(Cause.ASKED))

    def stop(self) -> None:
        """Close the session and let `run` return."""
        self._is_stopped.set()
        self.disconnect()

    def _announce(self, phase: Phase, failure: Failure) -> None:
        options = self._options
        change = ConnectionChange(
            phase, failure.cause, failure.detail, source=self._source, diagnosis=failure.diagnosis
        )
        options.on_observation(connection_observation(options.name, options.epoch, options.now_ns(), change))
