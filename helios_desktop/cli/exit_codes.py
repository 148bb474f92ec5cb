"""Exit codes, results and user-facing errors for CLI commands."""

from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from typing import Final


class ExitCode(IntEnum):
    """The exit codes of all commands."""

    SUCCESS = 0
    FAILURE = 1
    USAGE = 2
    CANNOT_CONNECT = 3
    CREDENTIALS_REFUSED = 4
    NOT_ADMIN = 5
    NO_STATUS = 6
    DEGRADED = 10
    CRITICAL = 11
    HEALTH_UNKNOWN = 12
    INTERRUPTED = 130
    TERMINATED = 143


MEANINGS: Final = {
    ExitCode.SUCCESS: "success",
    ExitCode.FAILURE: "file error or other failure",
    ExitCode.USAGE: "usage error",
    ExitCode.CANNOT_CONNECT: "cannot connect",
    ExitCode.CREDENTIALS_REFUSED: "login failed: wrong username, password or token",
    ExitCode.NOT_ADMIN: "admin role required",
    ExitCode.NO_STATUS: "connected, but no valid status received",
    ExitCode.DEGRADED: "status: the cluster is degraded",
    ExitCode.CRITICAL: "status: the cluster is in a critical state",
    ExitCode.HEALTH_UNKNOWN: "status: the cluster's health is unknown, or it is healthy but --wait timed out",
    ExitCode.INTERRUPTED: "Ctrl-C",
    ExitCode.TERMINATED: "SIGTERM or SIGHUP",
}
"""Exit code descriptions for `--help`, the man pages and docs/reference/commands.md."""


class CommandError(Exception):
    """A fatal command error. The message is shown to the user and must not contain secrets."""

    def __init__(self, code: ExitCode, message: str) -> None:
        super().__init__(message)
        self.code = code


class StopReason(Enum):
    """The reason a command stopped."""

    FINISHED = auto()
    INTERRUPTED = auto()  # Ctrl-C
    TERMINATED = auto()  # any other signal
    FAILED = auto()
    OUTPUT_CLOSED = auto()
    CREDENTIALS_REFUSED = auto()  # every server rejected the login, and no new credentials are available


@dataclass(frozen=True)
class CommandResult:
    """The outcome of a command. `error` is set on failure."""

    reason: StopReason
    error: CommandError | None = None

    @property
    def code(self) -> ExitCode:
        """The exit code."""
        if self.error is not None:
            return self.error.code
        match self.reason:
            case StopReason.INTERRUPTED:
                return ExitCode.INTERRUPTED
            case StopReason.TERMINATED:
                return ExitCode.TERMINATED
            case StopReason.CREDENTIALS_REFUSED:
                return ExitCode.CREDENTIALS_REFUSED
            case _:
                return ExitCode.SUCCESS
