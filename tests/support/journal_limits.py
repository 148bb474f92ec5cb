"""Observe the retention limits that reach a journal."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from unittest.mock import patch

from helios_desktop.core.journal.retention import Retention, RetentionLimits
from tests.support.waiting import until


@contextmanager
def journal_limits() -> Iterator[Callable[[], Awaitable[RetentionLimits]]]:
    """Yield a function that waits for a journal to open, and returns its limits. Saved settings apply at once."""
    with (
        patch("helios_desktop.core.config.retention_settings.SETTLE_S", 0),
        patch("helios_desktop.core.journal.appender.Retention", wraps=Retention) as retention,
    ):

        async def current_limits() -> RetentionLimits:
            await until(lambda: retention.called)
            _path, limits = retention.call_args.args
            return limits()

        yield current_limits
