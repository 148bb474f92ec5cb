"""The application's name and version."""

from typing import Final

PROGRAM: Final = "helios-desktop"
DISTRIBUTION: Final = "helios-desktop"


def program_version() -> str:
    """Return the installed version, or "unknown" if the package is not installed."""
    # Import lazily: this would take a tenth of the GUI's startup time, and nothing else needs it.
    from importlib.metadata import PackageNotFoundError, version  # noqa: PLC0415 - see above

    try:
        return version(DISTRIBUTION)
    except PackageNotFoundError:
        return "unknown"


def version_line() -> str:
    """Return the name and version as printed by `--version`."""
    return f"{PROGRAM} {program_version()}"
