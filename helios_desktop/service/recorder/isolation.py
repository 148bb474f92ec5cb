"""Prevent one cluster's blocking calls from delaying other clusters or alerts."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from helios_desktop.core.system.dns import isolate_lookups

MAX_THREADS: Final = 64
"""Thread pool size for file I/O.

asyncio's default pool has only six threads on two cores, so a few long history requests would exhaust it.
"""


def isolate_blocking_calls(loop: asyncio.AbstractEventLoop) -> None:
    """Configure the loop so that a hung call or DNS lookup cannot delay others. Call once at startup.

    Installs a default executor with up to `MAX_THREADS` threads, and resolves each hostname independently.
    """
    loop.set_default_executor(ThreadPoolExecutor(MAX_THREADS))
    isolate_lookups(loop)
