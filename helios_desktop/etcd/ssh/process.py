"""Starts the programs that a login needs, and keeps what they write to standard error."""

import asyncio
import os
import subprocess
from collections.abc import Callable, Mapping, Sequence
from typing import Final, cast

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of
from helios_desktop.core.system.process import end_process_group
from helios_system.timeouts import wait_at_most

_MAX_ERROR_BYTES: Final = 16_384
_GRACE_S: Final = 1.0


class Process(asyncio.SubprocessProtocol):
    """A child in a session of its own, so that it cannot read the terminal and does not get its Ctrl-C.

    Attributes:
        errors: The end of its standard error.
        exited: Set when it has ended.
        on_output: Called with each part of its standard output, if that is a pipe.
        on_change: Called when `errors` has grown, and when it has ended.
    """

    def __init__(self, on_output: Callable[[bytes], None] = lambda _data: None) -> None:
        self.errors = ""
        self.exited = asyncio.Event()
        self.on_output = on_output
        self.on_change: Callable[[], object] = lambda: None
        self._drained = asyncio.Event()
        self._transport: asyncio.SubprocessTransport

    async def start(
        self, command: Sequence[str], variables: Mapping[str, str] | None = None, stream: int = subprocess.PIPE
    ) -> None:
        """Start the process, with `stream` as standard input and output. Raises `CallError`."""
        try:
            self._transport, _self = await asyncio.get_running_loop().subprocess_exec(
                lambda: self,
                *command,
                stdin=stream,
                stdout=stream,
                env={**os.environ, **(variables or {})},
                start_new_session=True,
            )
        except FileNotFoundError:
            detail = detail_of(f"{command[0]} is not installed here")
            raise CallError(Failure(Cause.SSH_UNUSABLE, detail, diagnosis=Diagnosis.SSH_NOT_INSTALLED)) from None
        except OSError as error:
            raise CallError(Failure(Cause.SSH_UNUSABLE, detail_of(f"{command[0]} failed: {error.strerror}"))) from None

    @property
    def id(self) -> int:
        """The process ID, which is also the ID of the process group."""
        return self._transport.get_pid()

    @property
    def exit_code(self) -> int | None:
        """The exit code; None while the process runs."""
        return self._transport.get_returncode()

    @property
    def input(self) -> asyncio.WriteTransport:
        """The standard input of the process, if that is a pipe."""
        return cast("asyncio.WriteTransport", self._transport.get_pipe_transport(0))

    def pipe_data_received(self, fd: int, data: bytes | bytearray) -> None:
        """See `SubprocessProtocol`."""
        if fd == 1:
            self.on_output(bytes(data))
        else:
            self.errors = (self.errors + data.decode(errors="replace"))[-_MAX_ERROR_BYTES:]
            self.on_change()

    def process_exited(self) -> None:
        """See `SubprocessProtocol`."""
        self.exited.set()
        self.on_change()

    def connection_lost(self, _error: Exception | None) -> None:
        """See `SubprocessProtocol`."""
        self._drained.set()

    def terminate(self, *, kills: bool = False) -> None:
        """End the process and its children, such as the `ssh` to a jump host."""
        if not self.exited.is_set():
            end_process_group(self.id, kills=kills)

    async def finish(self, within_s: float = _GRACE_S) -> None:
        """Wait for the end and the last output of the process; kill it if that takes longer.

        Each process needs this call.
        """
        try:
            # Its children can keep the pipes open.
            await wait_at_most(within_s, self._drained.wait())
        finally:
            self.terminate(kills=True)
            try:
                await self.exited.wait()
            finally:
                self._transport.close()
