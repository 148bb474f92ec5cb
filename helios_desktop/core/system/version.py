"""The name and the version of the program."""

from typing import Final

PROGRAM: Final = "helios-desktop"
DISTRIBUTION: Final = "helios-desktop"


def program_version() -> str:
    """Return the installed version; "unknown" if the package is not installed."""
    # Importing this takes a tenth of the time until the window opens, and nothing else needs it.
    from importlib.metadata import PackageNotFoundError, version  # noqa: PLC0415 - see above

    try:
        return version(DISTRIBUTION)
    except PackageNotFoundError:
        return "unknown"


def version_line() -> str:
    """Return name and version, as `--version` prints them."""
    return f"{PROGRAM} {program_version()}"
