"""Keeps a blocking call for one cluster from delaying the other clusters and the alerts."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from helios_desktop.core.system.lookups import isolate_lookups

MAX_THREADS: Final = 64
"""For files. asyncio's default is 6 on two cores, which a few long requests for history would occupy."""


def isolate_blocking_calls(loop: asyncio.AbstractEventLoop) -> None:
    """Give the loop enough threads, and look up each host name independently of the others."""
    loop.set_default_executor(ThreadPoolExecutor(MAX_THREADS))
    isolate_lookups(loop)
