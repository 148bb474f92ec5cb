"""Helpers for observing a first and a second application instance."""

from tests.e2e.conftest import Shell

SECOND_START = """
from helios_desktop.__main__ import main
from helios_desktop.qt.app import single_instance
single_instance.RESPONSE_MS = -1  # no limit: on a busy machine, the first instance responds late
raise SystemExit(main())
"""


def is_connected(shell: Shell) -> bool:
    return any("connection live" in log for log in logs(shell))


def logs(shell: Shell) -> list[str]:
    return [path.read_text("utf-8") for path in shell.home.rglob("*.log")]
