"""Query and raise the process's open file limit."""

import sys
from typing import Final

if sys.platform != "win32":
    import resource

_MAX_OPEN_FILES: Final = 65_536


def max_open_files() -> int:
    """Return the maximum number of files and sockets that this process can open, capped at 65,536."""
    limit = _MAX_OPEN_FILES
    if sys.platform != "win32" and (soft := resource.getrlimit(resource.RLIMIT_NOFILE)[0]) != resource.RLIM_INFINITY:
        limit = min(limit, soft)
    return limit


def raise_open_files() -> None:
    """Raise the soft open file limit to the hard limit (capped at 65,536), as Go's runtime does."""
    if sys.platform != "win32":
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        wanted = _MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(_MAX_OPEN_FILES, hard)
        if soft != resource.RLIM_INFINITY and soft < wanted:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
