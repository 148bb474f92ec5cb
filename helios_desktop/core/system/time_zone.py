"""The machine's time zone, which can change while the program runs."""

import sys
import time


def reload_time_zone() -> tuple[int, int, tuple[str, str]]:
    """Read the machine's time zone again, which the C library does only once. Windows keeps the old zone.

    Returns:
        The offsets of standard time and of daylight saving time, in seconds west of UTC, and the names of both.
    """
    if sys.platform != "win32":  # Python has no `tzset` there
        time.tzset()
    return time.timezone, time.altzone, time.tzname
