"""The machine's time zone, which can change while the program runs."""

import sys
import time


def reload_time_zone() -> tuple[int, int, tuple[str, str]]:
    """Read the zone again, which the C library does only once, and return its offsets and names."""
    if sys.platform != "win32":  # Python has no `tzset` there
        time.tzset()
    return time.timezone, time.altzone, time.tzname
