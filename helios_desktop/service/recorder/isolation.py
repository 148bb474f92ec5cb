"""Keeps a blocking call for one cluster from delaying the other clusters and the alerts."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from helios_desktop.core.system.dns import isolate_lookups

MAX_THREADS: Final = 64
"""These threads work on files. A few long requests for history would occupy asyncio's default, 6 on two cores."""


def isolate_blocking_calls(loop: asyncio.AbstractEventLoop) -> None:
    """Keep a hanging call or DNS lookup from delaying the others. Call this once, when the loop starts.

    The loop gets a new default executor of up to `MAX_THREADS` threads, and looks up each host name independently.
    """
    loop.set_default_executor(ThreadPoolExecutor(MAX_THREADS))
    isolate_lookups(loop)
