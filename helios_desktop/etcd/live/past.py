"""Reads the logs of a running cluster's members, for the time before the monitor connects."""

import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field
from dataclasses import replace as replace_field
from functools import partial
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import age_text, size_text
from helios_desktop.core.model.sentences import members_text, names_text
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import MEMBER, CallError
from helios_desktop.core.sources.net.retry import needs_user
from helios_desktop.core.sources.source import FileContents, FilesError, OnProgress
from helios_desktop.core.system.threads import in_thread
from helios_desktop.etcd.failures import NO_PAST
from helios_desktop.etcd.live.node_log import LogRequest, NodeLog
from helios_desktop.etcd.live.responses import MemberList, hexadecimal, parse, sender_of
from helios_desktop.etcd.live.routes.choice import open_route
from helios_desktop.etcd.live.routes.direct import has_log_here
from helios_desktop.etcd.live.routes.route import Route
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from helios_desktop.etcd.logs.contents import contents_since
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_protocol.names import sorted_names
from helios_protocol.timestamps import NS

_MAX_BYTES: Final = 1 << 29
_TIMEOUT_S: Final = 900
_MAX_OFFSET_S: Final = 2
"""A clock that seems to differ by less may only be rounded."""
_MARGIN_NS: Final = 60 * NS


@dataclass
class _Machine:
    """The way to the log of one member.

    Attributes:
        member_id: etcd's decimal id; "" if it is unknown.
        error: Why there is no login, or no log.
    """

    endpoint: Endpoint
    route: Route
    member_id: str = ""
    is_running: bool = False
    listed: MemberList = field(default_factory=MemberList)
    error: CallError | None = None
    log: NodeLog = field(default_factory=NodeLog)

    async def ask(self) -> None:
        """Log in, and ask who the member is. One that does not respond still has a log."""
        try:
            await self.route.prepare()
        except CallError as error:
            self.error = error
            return
        client = EtcdClient(self.endpoint, self.route)
        try:
            with suppress(CallError):
                self.member_id = sender_of(await client.read(Call.STATUS))
                self.is_running = True
                self.listed = parse(MemberList, await client.read(Call.MEMBER_LIST)) or self.listed
        finally:
            await client.close()

    async def read(self, request: LogRequest) -> None:
        """Read the log, unless the login has failed."""
        try:
            self.log = self.log if self.error else await self.route.read_log(request)
        except CallError as error:
            self.error = error


async def read_past(endpoints: Sequence[Endpoint], since_ns: int, on_progress: OnProgress) -> FileContents:
    """See `MemberSource.read_past`. Raises `FilesError`."""
    if not any(endpoint.address.is_ssh or has_log_here(endpoint.address) for endpoint in endpoints):
        raise FilesError(NO_PAST)
    done = 0

    def count(size: int) -> None:
        nonlocal done
        done += size
        on_progress(done, 0)

    async with AsyncExitStack() as stack:

        def open_machine(endpoint: Endpoint, member_id: str = "") -> _Machine:
            machine = _Machine(endpoint, open_route(endpoint), member_id)
            stack.push_async_callback(machine.route.close)
            return machine

        machines, listed = await _find_machines(endpoints, open_machine)
        until_ns = time.time_ns()
        request = LogRequest((until_ns - since_ns) // NS + 1, _MAX_BYTES, _TIMEOUT_S, count, keeps_earlier=True)
        await asyncio.gather(*(machine.read(request) for machine in machines))
    return await in_thread(partial(_contents, machines, listed, since_ns, until_ns))


async def _find_machines(
    endpoints: Sequence[Endpoint], open_machine: Callable[..., _Machine]
) -> tuple[list[_Machine], MemberList]:
    """Return one machine per member, and the member list if any member responds. Raises `FilesError`."""
    named = [open_machine(endpoint) for endpoint in endpoints]
    await asyncio.gather(*(machine.ask() for machine in named))
    errors = [machine.error for machine in named if machine.error is not None]
    # The monitor would repeat a login that was refused, which can lock an account.
    if len(errors) == len(named) and needs_user(errors[0].failure.cause, has_worked=False):
        raise FilesError(str(errors[0].failure.message(MEMBER)))

    first = max(named, key=lambda machine: len(machine.listed.members))
    if not first.listed.members:
        return named, first.listed

    responding = {machine.member_id: machine for machine in named if machine.member_id}
    others = []
    for member in first.listed.members:
        if member.id in responding:
            continue
        if addresses := first.route.addresses_of(member):
            others.append(open_machine(replace_field(first.endpoint, address=addresses[0]), member.id))
    await asyncio.gather(*(machine.ask() for machine in others if machine.endpoint.address.is_ssh))
    return [*responding.values(), *others], first.listed


def _contents(machines: Sequence[_Machine], listed: MemberList, since_ns: int, until_ns: int) -> FileContents:
    names = listed.names()
    files: list[LogFile] = []
    remarks: list[str] = []
    missing: list[str] = []
    begins_ns: dict[str, int] = {}
    for machine in machines:
        name = names.get(machine.member_id) or machine.endpoint.address.host
        if machine.error is not None:
            failure = machine.error.failure
            remarks.append(f"The log of {name} was not read. {failure.message(MEMBER).summary}")
        elif machine_files := list(_files(machine, name, until_ns)):
            files += machine_files
            remarks += _remarks(machine.log, name)
            begins_ns[name] = min(file.seconds[0][0] for file in machine_files) * NS
        else:
            missing.append(name)

    short_logs = [
        f"{age_text(max(0, until_ns - at_ns))} on {name}"
        for name, at_ns in sorted(begins_ns.items())
        if at_ns > since_ns + _MARGIN_NS
    ]
    if short_logs:
        remarks.append(f"The log goes back only {names_text(short_logs)}.")
    if missing:
        remarks.append(
            f"No log of {members_text(sorted_names(missing))} was found for this time. "
            "Each one needs root on its machine: use ssh:// with a user who has sudo."
        )

    names_by_id = {hexadecimal(member_id): name for member_id, name in names.items()}
    contents = contents_since(files, names_by_id, since_ns)
    return replace_field(contents, remarks=(*contents.remarks, *remarks))


def _offset_s(log: NodeLog) -> int:
    offset_s = round(log.offset_ns / NS)
    return offset_s if abs(offset_s) > _MAX_OFFSET_S else 0


def _files(machine: _Machine, name: str, until_ns: int) -> Iterator[LogFile]:
    """Yield a machine's files with the name of their member, and by the monitor's clock."""
    by_s = _offset_s(machine.log)
    until_s = until_ns // NS
    written = [file for file in machine.log.files if file.seconds]
    latest = max(written, key=lambda file: file.seconds[-1], default=None)

    def moved(line: LogLine) -> LogLine:
        span_ns = line.span_ns and (line.first_ns - by_s * NS, line.last_ns - by_s * NS)
        return replace(line, file=f"{name}:{line.file}", at_ns=line.at_ns - by_s * NS, span_ns=span_ns)

    for file in written:
        seconds = [(first - by_s, last - by_s) for first, last in file.seconds]
        if file is latest and machine.is_running and seconds[-1][1] < until_s:
            seconds.append((until_s, until_s))  # it has only had nothing to log since
        yield replace(
            file,
            name=f"{name}:{file.name}",
            host=file.host or name,
            lines=tuple(map(moved, file.lines)),
            seconds=tuple(seconds),
            member_id=machine.member_id and hexadecimal(machine.member_id),
        )


def _remarks(log: NodeLog, name: str) -> Iterator[str]:
    if log.size >= _MAX_BYTES:
        yield f"The log of {name} is large: at most the last {size_text(_MAX_BYTES)} of each file were read."
    if by_s := _offset_s(log):
        where = "ahead of" if by_s > 0 else "behind"
        yield f"The clock of {name} is {age_text(abs(by_s) * NS)} {where} this machine's. Its times were corrected."
