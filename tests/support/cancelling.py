"""Cancels blocking work that a test calls without a thread."""

from collections.abc import Iterator
from contextlib import contextmanager

from helios_desktop.core.system.threads import IsCancelled, is_cancelled


@contextmanager
def cancelled_if(condition: IsCancelled) -> Iterator[None]:
    """Let the work within the block see a cancellation as soon as `condition` returns True."""
    token = is_cancelled.set(condition)
    try:
        yield
    finally:
        is_cancelled.reset(token)
