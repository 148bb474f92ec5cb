"""The command `helios-gateway`."""

import sys

from helios_desktop.core.system.root import use_own_folders
from helios_gateway import cli


def main() -> int:
    """Prepare the process, run the command, and return its exit code."""
    use_own_folders(cli.PROGRAM)
    return cli.main()


if __name__ == "__main__":
    sys.exit(main())
