"""What the messages of `ssh` and `sudo` mean. Pure.

None of these causes says anything about the server behind the login.
"""

import re
from typing import Final

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.failures import Failure, detail_of

SSH_EXIT_CODE: Final = 255
"""Any other code is that of the remote command."""

_SSH_ERRORS: Final = (
    (Cause.SSH_HOST_KEY, Diagnosis.SSH_HOST_KEY_CHANGED, r"Host key for \S+ has changed"),
    (Cause.SSH_HOST_KEY, Diagnosis.NONE, r"\S+ host key for \S+ was revoked"),
    (Cause.SSH_HOST_KEY, Diagnosis.NONE, r"No \S+ host key is known for \S+|Host key verification failed"),
    (Cause.SSH_DENIED, Diagnosis.NONE, r"(\S+: )?Permission denied \([\w,@.-]*\)|Too many authentication failures"),
    (Cause.SSH_UNUSABLE, Diagnosis.NONE, r"Bad owner or permissions on .*|^\S+ line \d+: .*"),
    (Cause.SSH_UNUSABLE, Diagnosis.NONE, r"no matching [\w ]+ found"),
    # A jump host gives the reason before the last line.
    (Cause.SSH_UNREACHABLE, Diagnosis.SSH_UNKNOWN_HOST, r"(?<=ssh: )Could not resolve .*"),
    (Cause.SSH_UNREACHABLE, Diagnosis.SSH_NO_FORWARDING, r"(?<=open failed: )administratively prohibited"),
    (Cause.SSH_UNREACHABLE, Diagnosis.NONE, r"(?<=open failed: ).*|(?<=ssh: )connect to .*"),
    (Cause.SSH_UNREACHABLE, Diagnosis.SSH_CLOSED_EARLY, r"(?<=_identification: ).*Connection (closed|reset).*"),
)
_SUDO_ERRORS: Final = {
    "must have a tty": Failure(
        Cause.SUDO, "it requires a terminal: requiretty", diagnosis=Diagnosis.SUDO_NEEDS_TERMINAL
    ),
    "not in the sudoers": Failure(Cause.SUDO, "the user is not in sudoers"),
    "is not allowed to": Failure(Cause.SUDO, "sudoers does not allow bash as root"),
    "may not run sudo": Failure(Cause.SUDO, "the user is not in sudoers"),
    "sudo': No such file": Failure(Cause.SUDO, "sudo is not installed"),
}


def last_line(errors: str) -> str:
    """Return the last message, as the detail of a failure."""
    for line in reversed(errors.splitlines()):
        if line.strip() and not line.startswith("debug"):
            return detail_of(line)
    return ""


def login_failure(errors: str, exit_code: int | None) -> Failure:
    """Return why `ssh` has ended before the shell responded."""
    if exit_code is not None and 0 <= exit_code < SSH_EXIT_CODE:
        return Failure(Cause.SSH_UNUSABLE, f"the account cannot run commands: {last_line(errors) or 'no shell'}")
    lines = [line[:500] for line in errors.splitlines()]
    for cause, diagnosis, pattern in _SSH_ERRORS:
        for line in lines:
            if found := re.search(pattern, line):
                return Failure(cause, detail_of(found[0]), diagnosis=diagnosis)
    return Failure(Cause.SSH_UNREACHABLE, last_line(errors))


def needs_password(errors: str) -> bool:
    """Return whether `sudo -n` has failed only because it could not ask."""
    return "password is required" in errors or "authentication is required" in errors


def sudo_failure(errors: str) -> Failure:
    """Return why `sudo` did not run its command."""
    known = (failure for part, failure in _SUDO_ERRORS.items() if part in errors)
    return next(known, Failure(Cause.SUDO, last_line(errors)))
