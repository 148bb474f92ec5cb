"""Observe the retention limits that reach a journal."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from unittest.mock import patch

from helios_desktop.core.journal.retention import DAY_S, Retention
from tests.support.waiting import until


@contextmanager
def journal_limits() -> Iterator[Callable[[int], Awaitable[None]]]:
    """Yield a function that waits until a journal has opened and keeps this many days. Saves settle at once."""
    with (
        patch("helios_desktop.core.config.settings_follower.SETTLE_S", 0),
        patch("helios_desktop.core.journal.appender.Retention", wraps=Retention) as retention,
    ):

        async def until_days_kept(days: int) -> None:
            await until(lambda: retention.called)
            _path, limits = retention.call_args.args
            await until(lambda: limits().age_s == days * DAY_S)

        yield until_days_kept
