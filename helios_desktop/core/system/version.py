"""The version of the program."""

from contextlib import suppress
from typing import Final

DISTRIBUTION: Final = "helios-desktop"


def program_version() -> str:
    """Return the installed version."""
    # Importing this takes a tenth of the time until the window opens, and nothing else needs it.
    from importlib.metadata import PackageNotFoundError, version  # noqa: PLC0415 - see above

    try:
        return version(DISTRIBUTION)
    except PackageNotFoundError:
        return "unknown"


def print_version() -> None:
    """Print name and version, as `--version` does. A closed pipe is not an error."""
    with suppress(OSError):
        print(f"{DISTRIBUTION} {program_version()}", flush=True)


PROGRAM: Final = "helios-desktop"
