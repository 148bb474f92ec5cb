"""One login: an `ssh` that is the master of a shared connection, and runs a shell without privileges.

The shell answers small queries. They need no session of their own, so they add nothing to the machine's auth log.
If the user has an open ControlMaster, the shell and the channels are its clients instead. That master gets no control
command and no listening forward, so it stays as it was.
"""

import asyncio
import contextlib
import itertools
import math
import secrets
import shlex
import socket
import time
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.ssh.askpass import Askpass, SshQuestion, secret_line
from helios_desktop.etcd.ssh.errors import SSH_EXIT_CODE, last_line, login_failure
from helios_desktop.etcd.ssh.process import Process
from helios_system.tasks import uninterrupted

QUERY_TIMEOUT_S: Final = 10.0
START_TIMEOUT_S: Final = 60.0
"""sudo can wait long for DNS or a directory server."""
_MAX_SILENCE_S: Final = 6.0
"""The user's master may lack keepalives, so it is left after the time that our own keepalives allow."""
_MAX_OUTPUT_BYTES: Final = 2**20
_MAX_GREETING_BYTES: Final = 2**16
_SILENT: Final = Failure(Cause.SSH_UNREACHABLE, "the machine does not respond")

_OPTIONS: Final = (
    *("-T", "-a", "-x", "-oRemoteCommand=none", "-oClearAllForwardings=yes", "-oPermitLocalCommand=no"),
    *("-oControlPersist=no", "-oTunnel=no"),
)
"""These undo what a configuration for interactive use can contain."""
_MASTER_OPTIONS: Final = ("-oControlMaster=yes", "-oServerAliveInterval=2", "-oServerAliveCountMax=3")
_CHANNEL_OPTIONS: Final = ("-F", "/dev/null", "-oControlMaster=no", "-oProxyCommand=false")
"""Without the last option, `ssh` logs in again if the master is gone."""
_FORWARDING: Final = "master session id"
"""This is the only sign that a server has accepted `-W`."""
_GUARD: Final = 'read group; read end; [ "$group" ] && kill -TERM "-$group"; rm -rf -- "$0"'
"""The guard's input also ends if this program is killed."""
SUDO_PROMPT: Final = "[helios-desktop needs the password]"


@dataclass(eq=False)
class SshChannel:
    """A stream over a master: to a command or to a port. Closing `socket` ends it."""

    master: "Master"
    socket: socket.socket
    process: Process = field(default_factory=Process)
    has_started: bool = False

    @property
    def is_open(self) -> bool:
        """Whether neither side has closed the channel."""
        return self.socket.fileno() >= 0 and not self.process.exited.is_set()

    async def finish(self) -> str:
        """Return the errors of the command after the stream has ended. Raises `CallError` if the login has."""
        await self.process.finish()
        if self.process.exit_code == SSH_EXIT_CODE or self.master.failure is not None:
            await self.master.ping(QUERY_TIMEOUT_S)
        return self.process.errors

    async def read_all(self) -> list[str]:
        """Return the lines that the command writes, and close the stream."""
        output = bytearray()
        loop = asyncio.get_running_loop()
        with self.socket, contextlib.suppress(ConnectionError):
            while len(output) < _MAX_OUTPUT_BYTES and (data := await loop.sock_recv(self.socket, 65536)):
                output += data
        await self.finish()
        return output.decode(errors="replace").splitlines()


class NotStartedError(Exception):
    """A channel has ended before it could be used. `errors` is what `ssh` and the command wrote."""

    def __init__(self, errors: str, exit_code: int | None) -> None:
        super().__init__(last_line(errors))
        self.errors = errors
        self.is_refused_by_sshd = exit_code == SSH_EXIT_CODE


@dataclass
class _Query:
    done: asyncio.Event = field(default_factory=asyncio.Event)
    lines: list[str] = field(default_factory=list)
    size: int = 0


class Master:
    """Call `start`, and in the end `close`. Failures are raised as `CallError`. What the machine sends is hostile."""

    def __init__(self, on_question: Callable[[SshQuestion], None], control_path: str = "") -> None:
        """`control_path` is the socket of the user's own master, to use instead of a new login."""
        self.askpass = Askpass(on_question)
        self._socket = (control_path or str(self.askpass.folder / "master")).replace("%", "%%")
        self._is_borrowed = bool(control_path)
        self._silent_since_s: float | None = None
        self._marker = f"helios-{secrets.token_hex(4)}"
        self._numbers = itertools.count()
        self._queries: dict[str, _Query] = {}
        self._unfinished_line = b""
        self._channels: set[SshChannel] = set()
        self._has_responded = False
        self._process = Process(self._on_output)
        self._process.on_change = self._on_change
        self._cleanup = contextlib.AsyncExitStack()
        self._cleanup.callback(self.askpass.close)

    async def start(self, destination: Sequence[str]) -> None:
        """Start to log in; `ping` returns when that is done. `destination` are options, `--` and the host."""
        guard = Process()
        await guard.start(("/bin/sh", "-c", _GUARD, str(self.askpass.folder)))
        self._cleanup.push_async_callback(guard.finish)
        self._cleanup.callback(guard.input.close)
        role = _CHANNEL_OPTIONS if self._is_borrowed else _MASTER_OPTIONS
        command = ("ssh", *_OPTIONS, *role, "-oLogLevel=INFO", "-S", self._socket, *destination)
        await self._process.start((*command, "env LC_ALL=C sh"), self.askpass.variables)
        guard.input.write(f"{self._process.id}\n".encode())
        self._cleanup.push_async_callback(self._end)

    @property
    def failure(self) -> Failure | None:
        """Why the master has ended; None while it runs."""
        process = self._process
        if not process.exited.is_set():
            return None
        if self._has_responded:
            return Failure(Cause.SSH_UNREACHABLE, last_line(process.errors) or "the connection was closed")
        return login_failure(process.errors, process.exit_code)

    @property
    def is_opening(self) -> bool:
        """Whether a channel is waiting for sshd or sudo."""
        return any(channel.is_open and not channel.has_started for channel in self._channels)

    async def ping(self, timeout_s: float | None) -> None:
        """Return after one round trip to the shell."""
        await self._query("", timeout_s)

    async def query(self, script: str, *arguments: str) -> list[str]:
        """Run a fixed POSIX script without privileges, and return its lines. Several can run at once."""
        # `jobs` makes the shell forget those that have ended.
        return await self._query(f"jobs >/dev/null; set -- {shlex.join(arguments)}\n({script})", QUERY_TIMEOUT_S)

    async def _query(self, command: str, timeout_s: float | None) -> list[str]:
        tag = f"{self._marker}-{next(self._numbers)}"
        query = self._queries[tag] = _Query()
        self._silent_since_s = self._silent_since_s or time.monotonic()
        try:
            if self.failure is None:
                if not self._process.input.is_closing():
                    self._process.input.write(_tagged(command, tag).encode())
                async with asyncio.timeout(timeout_s):
                    await query.done.wait()
        except TimeoutError:
            if self._is_borrowed and time.monotonic() - (self._silent_since_s or math.inf) >= _MAX_SILENCE_S:
                self._process.terminate()
            raise CallError(_SILENT) from None
        finally:
            del self._queries[tag]
        if self.failure is not None:
            await self._process.finish()
            raise CallError(self.failure)
        return query.lines

    def _on_output(self, data: bytes) -> None:
        self._silent_since_s = None
        *lines, rest = (self._unfinished_line + data).split(b"\n")
        self._unfinished_line = rest[-4096:]
        for line in lines:
            # Login files can print anything before.
            _before, marker, after = line.decode(errors="replace").partition(self._marker)
            number, has_text, text = after.partition(" ")
            query = self._queries.get(marker + number)
            if query is None:
                continue
            if not has_text:
                if not self._has_responded:
                    self._has_responded = True
                    self._process.errors = ""
                query.done.set()
            elif query.size < _MAX_OUTPUT_BYTES:
                query.size += len(line)
                query.lines.append(text)

    def _on_change(self) -> None:
        if self._process.exited.is_set():
            for query in self._queries.values():
                query.done.set()

    async def open_command(
        self, script: str, *arguments: str, as_root: bool = False, password: str | None = None
    ) -> SshChannel:
        """Return a stream to a fixed bash script, once that runs. Raises `NotStartedError`, too.

        Args:
            script: One line without `!` and backslashes, since the user can have any shell.
            *arguments: The script's arguments, from `$1` on.
            as_root: Whether to run the script with sudo.
            password: The password for sudo; None runs `sudo -n`. It is sent at most once, and only if sudo asks, so the
                script never gets it.
        """
        words = ["env", "LC_ALL=C"]
        if as_root:
            words += ["sudo", "-n"] if password is None else ["sudo", "-S", "-k", "-p", SUDO_PROMPT]
        words += ["bash", "-c", f"echo {self._marker}; {script}", "helios-desktop", *arguments]
        channel = await self._start_channel("-oLogLevel=INFO", "--", "master", shlex.join(words))
        prompts = 0

        def answer() -> None:
            nonlocal prompts
            old_prompts = prompts
            prompts = channel.process.errors.count(SUDO_PROMPT)
            with contextlib.suppress(OSError):
                if prompts > 1:
                    channel.socket.shutdown(socket.SHUT_WR)
                elif prompts > old_prompts and password is not None:
                    channel.socket.send(secret_line(password))

        channel.process.on_change = answer
        answer()
        async with _until_started(channel):
            channel.has_started = await self._skip_greeting(channel.socket)
            channel.process.on_change = lambda: None
            if not channel.has_started:
                raise NotStartedError(await channel.finish(), channel.process.exit_code)
        return channel

    async def _skip_greeting(self, stream: socket.socket) -> bool:
        """Read up to the marker, and no byte more. Return False if there is none."""
        end = f"{self._marker}\n".encode()
        received = bytearray()
        loop = asyncio.get_running_loop()
        with contextlib.suppress(ConnectionError):
            while len(received) < _MAX_GREETING_BYTES and (byte := await loop.sock_recv(stream, 1)):
                received += byte
                if received.endswith(end):
                    return True
        return False

    async def open_port(self, host_and_port: str) -> SshChannel:
        """Return a stream to a port, which sshd forwards. Raises `NotStartedError`, too."""
        channel = await self._start_channel("-oLogLevel=DEBUG1", "-W", host_and_port, "--", "master")
        process = channel.process
        changed = asyncio.Event()
        process.on_change = changed.set
        async with _until_started(channel):
            while _FORWARDING not in process.errors:
                if process.exited.is_set():
                    raise NotStartedError(await channel.finish(), process.exit_code)
                await changed.wait()
                changed.clear()
        channel.has_started = True
        return channel

    async def _start_channel(self, *arguments: str) -> SshChannel:
        await self._end_channels([channel for channel in self._channels if channel.socket.fileno() < 0])
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        channel = SshChannel(self, ours)
        with theirs:
            async with _until_started(channel):
                command = ("ssh", *_OPTIONS, *_CHANNEL_OPTIONS, "-S", self._socket, *arguments)
                await channel.process.start(command, stream=theirs.fileno())
        self._channels.add(channel)
        return channel

    async def _end_channels(self, channels: Sequence[SshChannel]) -> None:
        for channel in channels:
            channel.process.terminate()
            # The master holds the other end, and the user's master can hang without ending.
            with contextlib.suppress(OSError):
                channel.socket.shutdown(socket.SHUT_RDWR)
        await asyncio.gather(*(channel.process.finish() for channel in channels))
        self._channels.difference_update(channels)

    async def _end(self) -> None:
        self._process.terminate()
        await asyncio.gather(self._process.finish(), self._end_channels(list(self._channels)))

    async def close(self) -> None:
        """End the login and its channels, even if this is cancelled."""
        await uninterrupted(self._cleanup.aclose())


def _tagged(command: str, tag: str) -> str:
    """Return the shell's input that prints the tag before each line of the command, and alone at its end."""
    if not command:
        return f"echo {tag}\n"
    copy = f"""while IFS= read -r line; do printf '%s %s\\n' {tag} "$line"; done; echo {tag}"""
    return f"{command} </dev/null 2>&1 | {{ {copy}; }} &\n"


@contextlib.asynccontextmanager
async def _until_started(channel: SshChannel) -> AsyncIterator[None]:
    """Close the channel unless the block succeeds in time."""
    with contextlib.ExitStack() as stack:
        stack.callback(channel.socket.close)
        try:
            async with asyncio.timeout(START_TIMEOUT_S):
                yield
        except TimeoutError:
            raise CallError(_SILENT) from None
        stack.pop_all()
