"""Machines with a real sshd and sudo, for quick tests. `tests/tools/lab` has those with a network of their own.

`ssh` starts sshd as its ProxyCommand, in a mount namespace in which the node's files cover /etc.
"""

import contextlib
import functools
import os
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.sources.net.endpoint import Question
from tests.support.programs import ROOT_RIGHTS, missing, skip_unless_ci

PASSWORD: Final = "it's $ecret \\n"
"""Of the user `admin`, and the passphrase of the key `locked`."""
_SSHD: Final = "/usr/sbin/sshd"
_START: Final = f"""#!/bin/sh
node=$(dirname "$0")/$1
[ -d "$node" ] || {{ echo "ssh: connect to host $1 port 22: No route to host" >&2; exit 1; }}
exec setsid -w unshare -m sh -ec '
mount -t tmpfs -o mode=755 tmpfs /run; mkdir /run/sshd
mount -t overlay -o "lowerdir=$0/etc:/etc" overlay /etc
mount -t tmpfs -o mode=755 tmpfs /var/lib
. "$0/boot"
exec {_SSHD} -i -E "$0/auth.log" 2>/dev/null' "$node"
"""


@functools.cache
def _password_hash() -> str:
    return subprocess.check_output(["openssl", "passwd", "-5", PASSWORD], text=True).strip()


def _make_key(path: Path, passphrase: str = "") -> str:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-a", "1", "-N", passphrase, "-f", path], check=True)
    return path.with_suffix(".pub").read_text("utf-8")


class Node:
    """A machine with the users `root` and `admin`. Changes apply to the next login."""

    def __init__(self, folder: Path, public_keys: str) -> None:
        self.folder = folder
        self.write("/boot", "")
        self.write("/auth.log", "")
        self.write("/etc/node", str(folder))
        self.write("/etc/passwd", "root:x:0:0::/:/bin/sh\nsshd:x:99:99::/:/bin/false\nadmin:x:61001:61001::/:/bin/sh\n")
        self.write("/etc/shadow", f"root:*:20000::::::\nadmin:{_password_hash()}:20000::::::\n", 0o600)
        self.write("/etc/hosts", f"127.0.0.1 localhost {folder.name} {os.uname().nodename}\n")
        self.write("/etc/pam.d/sudo", "auth required pam_unix.so nodelay\naccount required pam_permit.so\n")
        self.write("/etc/ssh/keys", public_keys)
        self.host_key = _make_key(folder / "etc/ssh/key")
        self.configure_sshd()
        self.configure_sudo("admin ALL=(ALL) NOPASSWD: ALL")

    def write(self, inside: str, text: str, mode: int = 0o644) -> None:
        """Create or replace a file."""
        path = self.folder / inside.removeprefix("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        for folder in path.relative_to(self.folder).parents:
            (self.folder / folder).chmod(0o755)
        path.write_text(text)
        path.chmod(mode)

    def configure_sshd(self, *lines: str) -> None:
        """Replace the lines that override the defaults."""
        own = ("HostKey /etc/ssh/key", "AuthorizedKeysFile /etc/ssh/keys", "StrictModes no")
        quick = ("KbdInteractiveAuthentication no", "KexAlgorithms curve25519-sha256")
        self.write("/etc/ssh/sshd_config", "\n".join((*lines, *own, *quick, "")))

    def configure_sudo(self, *lines: str) -> None:
        """Replace the rules."""
        defaults = f"Defaults !syslog, !fqdn, !pam_session, !pam_setcred, logfile={self.folder}/auth.log, loglinelen=0"
        self.write("/etc/sudoers", "\n".join((defaults, *lines, "")), 0o440)

    def log(self, part: str = "") -> list[str]:
        """Return the lines of sshd and sudo that contain a text."""
        return [line for line in (self.folder / "auth.log").read_text("utf-8").splitlines() if part in line]

    def processes(self) -> dict[int, str]:
        """Return the command lines of its processes by id."""
        return processes(lambda folder: (folder / "root/etc/node").read_text("utf-8") == str(self.folder))


def processes(is_wanted: Callable[[Path], bool]) -> dict[int, str]:
    """Return the command lines by id of the processes whose folder in /proc is wanted."""
    found = {}
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if is_wanted(folder):
                found[int(folder.name)] = (folder / "cmdline").read_text(errors="replace").replace("\0", " ")
    return found


class Laptop:
    """The user's configuration, which `ssh` on the PATH reads. The alias `Prod` stands for the node `cp1`."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        if absent := [
            Path(name).name for name in (_SSHD, "ssh", "sudo", "openssl", "unshare") if not shutil.which(name)
        ]:
            skip_unless_ci(missing(*absent, ROOT_RIGHTS) if os.geteuid() else missing(*absent))
        if subprocess.run(["unshare", "-m", "true"], check=False, capture_output=True).returncode:
            skip_unless_ci(missing(ROOT_RIGHTS))  # to give sshd and sudo a mount namespace
        self.folder = folder
        self._public_keys = _make_key(folder / "key") + _make_key(folder / "locked", PASSWORD)
        (folder / "known_hosts").touch()
        for name, text in {
            "start": _START,
            "ssh": f'#!/bin/sh\nexec {shutil.which("ssh")} -F {folder}/config "$@"\n',
        }.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o700)
        monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
        monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
        self.configure()

    def configure(self, *lines: str, key: str = "key") -> None:
        """Replace the lines that override the defaults."""
        own = (
            "Host Prod\nHostName cp1\nRequestTTY force\nRemoteCommand tmux\nHost *\nUser admin",
            f"IdentityFile {self.folder}/{key}\nUserKnownHostsFile {self.folder}/known_hosts",
            f"ProxyCommand {self.folder}/start %h\n",
        )
        (self.folder / "config").write_text("\n".join((*lines, *own)))

    def add_node(self, name: str, *, is_known: bool = True) -> Node:
        """Return a new node."""
        node = Node(self.folder / name, self._public_keys)
        if is_known:
            self.trust(name, node.host_key)
        return node

    def trust(self, name: str, host_key: str) -> None:
        """Add a line to known_hosts."""
        with (self.folder / "known_hosts").open("a") as file:
            file.write(f"{name} {host_key}")


@dataclass(eq=False)
class User:
    """Confirms everything, and gives `answers` in order to the other questions; the last is repeated."""

    answers: list[str | None] = field(default_factory=lambda: [PASSWORD])
    questions: list[Question] = field(default_factory=list)

    async def ask(self, question: Question) -> str | None:
        """See `Ask`."""
        self.questions.append(question)
        if not question.is_secret:
            return "yes"
        return self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
