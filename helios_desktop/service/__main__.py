"""Entry point of `helios-gateway`."""

import sys

from helios_desktop.core.system.terminal import adapt_windows_streams
from helios_desktop.service import cli
from helios_system.root_safety import ignore_untrusted_folders


def main() -> int:
    """Run `helios-gateway` and return its exit code.

    On Windows, stdout and stderr are first configured to behave as on Unix. When running as root, home, XDG and
    temporary directories that other users can modify are ignored.
    """
    adapt_windows_streams()
    ignore_untrusted_folders(cli.PROGRAM)
    return cli.main()


if __name__ == "__main__":
    sys.exit(main())
