"""A relay that delays traffic between members, since not every kernel has netem."""

import asyncio
import contextlib
from asyncio import StreamReader, StreamWriter
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import combinations
from typing import Self

from tests.tools.lab.cluster import Lab, Member
from tests.tools.lab.network import BRIDGE


class Relay:
    """A relay with a configurable delay per link, initially zero."""

    def __init__(self, members: Sequence[Member]) -> None:
        self._members = members
        self._delays_s: dict[frozenset[str], float] = {}

    @classmethod
    async def between_new_members(cls, lab: Lab) -> Self:
        """Create three members, which reach each other only through the relay."""
        lab.members = [Member(lab, number) for number in (1, 2, 3)]
        relay = cls(lab.members)
        for port, member in enumerate(lab.members, 3000):
            await asyncio.start_server(partial(relay._serve, member), BRIDGE, port)
            member.advertised_peer_url = member.peer_url.replace(f"{member.ip}:2380", f"{BRIDGE}:{port}")
        return relay

    def delay(self, links: Iterable[tuple[Member, Member]], delay_s: float) -> None:
        """Delay these links by `delay_s` in each direction, and clear all other delays."""
        self._delays_s = {frozenset((first.ip, other.ip)): delay_s for first, other in links}

    def delay_all(self, delay_s: float) -> None:
        """Delay every link by `delay_s` in each direction."""
        self.delay(combinations(self._members, 2), delay_s)

    async def _serve(self, member: Member, reader: StreamReader, writer: StreamWriter) -> None:
        link = frozenset((member.ip, writer.get_extra_info("peername")[0]))
        with contextlib.suppress(OSError), contextlib.closing(writer):
            far_reader, far_writer = await asyncio.open_connection(member.ip, 2380)
            await asyncio.gather(self._copy(link, reader, far_writer), self._copy(link, far_reader, writer))

    async def _copy(self, link: frozenset[str], reader: StreamReader, writer: StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        due_s = 0.0
        with contextlib.closing(writer):
            while data := await reader.read(65536):
                due_s = max(
                    due_s + 1e-6, loop.time() + self._delays_s.get(link, 0)
                )  # in order, also when the delay falls
                loop.call_at(due_s, writer.write, data)
            await asyncio.sleep(due_s - loop.time() + 0.01)
