"""The step of `doctor` for the SSH client of this machine."""

import re
import subprocess
from typing import Final

from helios_desktop.core.sources.check_results import StepConclusion, note, ok
from helios_desktop.core.system.system_libraries import install_command, package_here
from helios_desktop.etcd.failures import INSTEAD_OF_SSH
from helios_system.portable import IS_WINDOWS

_SSH_TIMEOUT_S: Final = 20.0
_OPENSSH: Final = re.compile(rb"OpenSSH_\D*(\d+)\.(\d+)")
_MIN_OPENSSH: Final = (8, 4)
"""This is the first version with SSH_ASKPASS_REQUIRE."""


def check_ssh() -> StepConclusion:
    """Run `ssh -V`, and say whether that version is enough."""
    if IS_WINDOWS:
        return note("ssh:// is not available on Windows.", INSTEAD_OF_SSH)
    try:
        done = subprocess.run(["ssh", "-V"], capture_output=True, timeout=_SSH_TIMEOUT_S, check=False)  # noqa: S607 - the user's own
    except (OSError, subprocess.TimeoutExpired):
        done = None
    found = None if done is None else _OPENSSH.match(done.stderr)
    if found is None:
        command = install_command([package_here(("openssh-client", "openssh-clients", "openssh"))])
        return note("OpenSSH is not installed. Only ssh:// needs it.", f"To install it: {command}")
    major = int(found[1])
    minor = int(found[2])
    if (major, minor) < _MIN_OPENSSH:
        advice = "For ssh://, use a known host and a key in ssh-agent, or install OpenSSH 8.4 or later."
        return note(f"OpenSSH {major}.{minor} may be unable to pass its prompts to this program.", advice)
    return ok(f"OpenSSH {major}.{minor}.")
