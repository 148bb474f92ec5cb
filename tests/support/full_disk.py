"""A full disk that needs no privileges. POSIX only."""

import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch


@contextmanager
def full_disk() -> Iterator[None]:
    """Make this process's writes beyond a file's first 3 bytes fail, and report no free space.

    As on a full disk, SQLite can create its `-shm` file with that initial size, but cannot grow it.
    """
    if sys.platform != "win32":
        import resource  # noqa: PLC0415 - Windows lacks it

        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.setrlimit(resource.RLIMIT_FSIZE, (3, limits[1]))
        try:
            with patch("shutil.disk_usage", return_value=shutil.disk_usage(".")._replace(free=0)):
                yield
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
