"""Entry point of `helios-gateway`."""

import sys

from helios_desktop.core.system.terminal import adapt_windows_streams
from helios_desktop.service import cli
from helios_system.root_safety import ignore_untrusted_folders


def main() -> int:
    """Prepare the process, run the command, and return its exit code."""
    adapt_windows_streams()
    ignore_untrusted_folders(cli.PROGRAM)
    return cli.main()


if __name__ == "__main__":
    sys.exit(main())
