"""How a command ends: exit codes, and errors for the user."""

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
    ExitCode.HEALTH_UNKNOWN: "status: the cluster's health is unknown",
    ExitCode.INTERRUPTED: "Ctrl-C",
    ExitCode.TERMINATED: "SIGTERM or SIGHUP",
}
"""These texts appear in `--help`, the man pages and docs/reference/commands.md."""


class CommandError(Exception):
    """The command cannot continue. The message is a sentence for the user, without secrets."""

    def __init__(self, code: ExitCode, message: str) -> None:
        super().__init__(message)
        self.code = code


class StopReason(Enum):
    """Why a command stopped."""

    FINISHED = auto()
    INTERRUPTED = auto()  # Ctrl-C
    TERMINATED = auto()  # any other signal
    FAILED = auto()
    OUTPUT_CLOSED = auto()
    CREDENTIALS_REFUSED = auto()  # the user has declined the login to every server


@dataclass(frozen=True)
class CommandResult:
    """How a command ended. `error` is set if it failed."""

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
