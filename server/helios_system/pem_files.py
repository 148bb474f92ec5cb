"""Limit the size of certificate and key files, which OpenSSL reads until they end."""

import errno
import stat
from pathlib import Path
from typing import Final

_MAX_PEM_MB: Final = 16
MAX_PEM_BYTES: Final = _MAX_PEM_MB * 1024 * 1024


def check_pem_file(path: Path) -> None:
    """Raise `OSError` if the file is missing, too large, or a device, which may never end."""
    status = path.stat()
    if stat.S_ISCHR(status.st_mode) or stat.S_ISBLK(status.st_mode):
        raise OSError(errno.EINVAL, "It is a device, not a PEM file", str(path))
    check_pem_size(path, status.st_size)


def check_pem_size(path: Path, size: int) -> None:
    """Raise `OSError` if `size` bytes are too many for the PEM file or pipe at `path`."""
    if size > MAX_PEM_BYTES:
        raise OSError(errno.EFBIG, f"A PEM file must not be larger than {_MAX_PEM_MB} MB", str(path))
