"""Reload the system time zone, which may change while the application is running."""

import sys
import time


def reload_time_zone() -> tuple[int, int, tuple[str, str]]:
    """Reload the system time zone, which the C library caches. Has no effect on Windows.

    Returns:
        The offsets of standard time and of daylight saving time, in seconds west of UTC, and the names of both.
    """
    if sys.platform != "win32":  # `tzset` is not available on Windows
        time.tzset()
    return time.timezone, time.altzone, time.tzname
