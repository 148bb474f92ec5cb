"""Simulate cancellation of blocking functions that a test calls directly instead of in a worker thread."""

from collections.abc import Iterator
from contextlib import contextmanager

from helios_desktop.core.system.threads import IsCancelled, is_cancelled


@contextmanager
def cancelled_if(condition: IsCancelled) -> Iterator[None]:
    """Make cancellation checks inside the block use `condition`."""
    token = is_cancelled.set(condition)
    try:
        yield
    finally:
        is_cancelled.reset(token)
