"""Environment variables that must be set before other libraries are imported."""

import os
from pathlib import Path

from helios_desktop.core.system.version import PROGRAM
from helios_system.compat import IS_WINDOWS
from helios_system.root_safety import ignore_untrusted_folders


def prepare_environment() -> None:
    """Adjust the environment variables at startup.

    Repairs a missing or relative HOME, and keeps numpy from starting a thread pool. When running as root, also ignores
    home, XDG and temporary directories that other users can modify.
    """
    # We never multiply matrices, and starting numpy's BLAS thread for each core slows down startup.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if not IS_WINDOWS and not os.environ.get("HOME", "").startswith("/"):
        os.environ["HOME"] = _home()
    ignore_untrusted_folders(PROGRAM)


def _home() -> str:
    """Return the home directory from the password database, to replace a missing or relative HOME.

    Unsets HOME, which would otherwise take precedence. Returns "/nonexistent" if the user has no entry, as in some
    containers.
    """
    os.environ.pop("HOME", None)
    try:
        return str(Path.home())
    except RuntimeError:
        # There is no /etc/passwd entry either. Default settings will apply, and nothing can be saved.
        return "/nonexistent"
