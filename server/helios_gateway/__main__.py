"""The command `helios-gateway`."""

import os
import sys
from collections.abc import Mapping
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING

from helios_desktop.cli.main import tune
from helios_desktop.cli.source import take_secrets
from helios_desktop.core.system.root import use_own_folders
from helios_gateway import cli

if TYPE_CHECKING:
    from helios_gateway.backend import ClusterBackend
    from helios_gateway.config import ClusterSettings


def main() -> int:
    """Run the command and return its exit code."""
    use_own_folders("helios-gateway")
    tune()
    environment = take_secrets(os.environ)

    def open_clusters(settings: "ClusterSettings") -> AbstractAsyncContextManager[Mapping[str, "ClusterBackend"]]:
        # It takes half a second to load, and is not needed to manage accounts.
        from helios_gateway.recorder.observed_cluster import open_clusters  # noqa: PLC0415 - see above

        return open_clusters(settings, environment)

    return cli.main(open_clusters=open_clusters)


if __name__ == "__main__":
    sys.exit(main())
