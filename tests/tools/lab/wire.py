"""Delay or drop one host's packets, including connection handshakes, since not every kernel has netem."""

import asyncio
import os
import random
import struct
import sys
from typing import Final

from tests.tools.lab.network import shell

if sys.platform != "win32":  # the kept runs are judged there too
    import fcntl

_TUNSETIFF: Final = 0x400454CA
_TAP_WITHOUT_HEADER: Final = 0x1002


class Wire:
    """The link between a host and the bridge. `round_trip_s` and the `loss` rate can change at any time."""

    def __init__(self, host: str) -> None:
        self.round_trip_s = self.loss = 0.0
        shell(f"ip link add b{host} up type bridge; ip link set v{host} master b{host}")
        ends = _open_tap(f"i{host}", f"b{host}"), _open_tap(f"o{host}", "br0")
        for source, sink in (ends, ends[::-1]):
            asyncio.get_running_loop().add_reader(source, self._carry, source, sink)

    def _carry(self, source: int, sink: int) -> None:
        packet = os.read(source, 65536)
        if random.random() >= self.loss:
            asyncio.get_running_loop().call_later(self.round_trip_s / 2, os.write, sink, packet)


def _open_tap(name: str, bridge: str) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _TAP_WITHOUT_HEADER))
    shell(f"ip link set {name} master {bridge} up")
    return tap
