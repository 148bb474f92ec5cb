"""Reload the system time zone, which may change while the application is running."""

import sys
import time


def reload_time_zone() -> tuple[int, int, tuple[str, str]]:
    """Reload the system time zone, which the C library caches. Has no effect on Windows.

    Returns:
        `(standard_offset, dst_offset, (standard_name, dst_name))`. Offsets are in seconds west of UTC.
    """
    if sys.platform != "win32":  # `tzset` is not available on Windows
        time.tzset()
    return time.timezone, time.altzone, time.tzname
