"""Machines as people run them: nodes with OpenSSH and sudo, a jump host, and a laptop that reaches only the jump host.

Each has the files of this machine under an overlay in memory. So it has its own users and configuration, and sees
nothing of the others.
"""

import os
import shlex
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from tests.tools.lab.network import JUMP_ADDRESS, LAPTOP, MONITOR, PRIVATE, add_laptop, address_of, shell

PROJECT: Final = Path(__file__).parents[3]
SSHD: Final = "/usr/sbin/sshd"
PROGRAMS: Final = (SSHD, "ssh", "ssh-keygen", "sudo", "openssl")


class Layout(NamedTuple):
    """How a distribution runs etcd. It is written down here again, so that the product's table is tested."""

    folder: str
    ca: str
    client: str
    flags: tuple[str, ...] = ()
    is_grpc_only: bool = False


LAYOUTS: Final = {
    "kubeadm": Layout("/etc/kubernetes/pki/etcd", "ca", "healthcheck-client"),
    "k3s": Layout(
        "/var/lib/rancher/k3s/server/tls/etcd",
        "server-ca",
        "client",
        ("--heartbeat-interval=500", "--election-timeout=5000"),
        is_grpc_only=True,
    ),
}

_SUDOERS: Final = """Defaults env_reset, use_pty
Defaults secure_path=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
root ALL=(ALL) ALL
admin ALL=(ALL) NOPASSWD: ALL
"""
_SSHD_CONFIG: Final = """HostKey /etc/ssh/lab_key
UsePAM yes
KbdInteractiveAuthentication no
AcceptEnv LANG LC_*
"""
_OWNER: Final = 61000
_ADMIN: Final = 61001
_HOME: Final = "/home/me"


class Machine:
    """The files and processes of a host. `root` is its `/`."""

    def __init__(self, name: str) -> None:
        self.name = name
        folder = PRIVATE / "machines" / name
        self.root = folder / "root"
        shell(f"""umask 022; mkdir -p {folder}; cd {folder}; mkdir root written work
            mount -t overlay -o lowerdir=/,upperdir=written,workdir=work overlay root
            mount -t tmpfs -o mode=755 tmpfs {self.root}/dev; cd {self.root}/dev
            mknod -m 666 null c 1 3; mknod -m 666 zero c 1 5; mknod -m 666 urandom c 1 9; mknod -m 666 tty c 5 0
            mkdir pts; mount -t devpts -o newinstance,ptmxmode=666 devpts pts; ln -s pts/ptmx ptmx
            ln -s /proc/self/fd fd; ln -s fd/0 stdin; ln -s fd/1 stdout; ln -s fd/2 stderr
            install -d -m 1777 ../run/lab-shm; ln -s ../run/lab-shm shm""")
        self.write("/etc/hosts", f"127.0.0.1 localhost {name}\n")

    def path(self, inside: str | Path) -> Path:
        """Return where the lab finds a file of this machine."""
        return self.root / Path(inside).relative_to("/")

    def write(self, inside: str, text: str, mode: int = 0o644, owner: int = 0) -> None:
        """Create or replace a file."""
        path = self.path(inside)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)  # a link would lead out of the overlay
        path.write_text(text)
        path.chmod(mode)
        os.chown(path, owner, owner)

    def append(self, inside: str, text: str) -> None:
        """Add to the end of a file."""
        with self.path(inside).open("a") as file:
            file.write(text)

    def add_user(self, name: str, number: int) -> None:
        """Create a user, with a group and a home."""
        self.append("/etc/passwd", f"{name}:x:{number}:{number}::/home/{name}:/bin/bash\n")
        self.append("/etc/group", f"{name}:x:{number}:\n")
        self.append("/etc/shadow", f"{name}:*:20000::::::\n")
        home = self.path(f"/home/{name}")
        shell(f"rm -rf {home}; install -d -m 700 -o {number} -g {number} {home} {home}/.ssh")


class Laptop(Machine):
    """The user's machine. `ssh n1` logs in as `admin`, through the jump host; bare addresses are not configured.

    The user can write to `folder`, which has the same path there.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(LAPTOP)
        add_laptop()
        self.add_user("me", _OWNER)
        os.chown(folder, _OWNER, _OWNER)
        # The user cannot write the compiled modules, and would compile them at each start.
        subprocess.run([sys.executable, "-m", "compileall", "-q", PROJECT / "helios_desktop"], check=True)
        for needed in (sys.base_prefix, PROJECT, sys.prefix, folder):
            self._show(Path(needed))
        keys = self.path(f"{_HOME}/.ssh")
        shell(f"""mount -t proc -o hidepid=2 proc {self.root}/proc; cd {keys}
            ssh-keygen -q -t ed25519 -N '' -f id_ed25519
            touch config known_hosts; chown {_OWNER}:{_OWNER} *""")
        self.public_key = (keys / "id_ed25519.pub").read_text()

    def _show(self, folder: Path) -> None:
        """Make a folder of this machine visible, also if it is in root's home or on another file system."""
        self.path(folder).mkdir(parents=True, exist_ok=True)
        for parent in map(self.path, folder.parents):
            if not parent.stat().st_mode & 0o001:
                parent.chmod(parent.stat().st_mode | 0o001)
        shell(shlex.join(["mount", "--bind", str(folder), str(self.path(folder))]))

    def write_own(self, name: str, text: str) -> None:
        """Create or replace a file in the user's home."""
        self.write(f"{_HOME}/{name}", text, 0o600, _OWNER)
        shell(f"chown -R {_OWNER}:{_OWNER} {self.path(_HOME)}")

    def learn(self, server: "Server", address: str) -> None:
        """Give a server its alias, and accept its host key."""
        jump = "" if server.name == "jump" else "  ProxyJump jump\n"
        self.append(f"{_HOME}/.ssh/config", f"Host {server.name}\n  HostName {address}\n  User admin\n{jump}")
        self.append(f"{_HOME}/.ssh/known_hosts", f"{address} {server.path('/etc/ssh/lab_key.pub').read_text()}")

    def as_user(self, command: Sequence[object]) -> list[str]:
        """Return the command that runs `command` as the user, in the same process, in the network of `LAPTOP`."""
        path = f"{Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/bin"
        variables = [f"HOME={_HOME}", "USER=me", "SHELL=/bin/bash", "LANG=C.UTF-8", f"PATH={path}"]
        enter = ["chroot", f"--userspec={_OWNER}:{_OWNER}", str(self.root)]
        return [*enter, "env", "-i", "-C", _HOME, *variables, "TERM=xterm", *map(str, command)]


class Server(Machine):
    """A machine with sshd and the user `admin`, in the network of `host`."""

    _boot: subprocess.Popen[bytes]

    def __init__(self, name: str, host: str, laptop: Laptop) -> None:
        super().__init__(name)
        self._host = host
        self.add_user("admin", _ADMIN)
        self.write("/home/admin/.ssh/authorized_keys", laptop.public_key, 0o600, _ADMIN)
        self.write("/etc/sudoers", _SUDOERS, 0o440)
        self.write("/etc/ssh/sshd_config", _SSHD_CONFIG)
        shell(f"mkdir -p {self.root}/run/sshd; ssh-keygen -q -t ed25519 -N '' -f {self.root}/etc/ssh/lab_key")
        laptop.learn(self, JUMP_ADDRESS if host == MONITOR else address_of(host))
        self.power_on()

    def power_on(self) -> None:
        """Start sshd as the first process of a PID namespace, so that all others end with it."""
        unshare = ["unshare", "--pid", "--uts", "--fork", "--kill-child", f"--root={self.root}", "--mount-proc"]
        start = f"echo {self.name} > /proc/sys/kernel/hostname; exec {SSHD} -D"
        command = ["ip", "netns", "exec", self._host, *unshare, "sh", "-c", start]
        self._boot = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)

    def power_off(self) -> None:
        """End all its processes."""
        self._boot.kill()
        self._boot.wait()
