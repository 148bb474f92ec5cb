"""Machines as people run them: nodes with OpenSSH and sudo, a jump host, and a laptop that reaches only the jump host.

Each has the files of this machine under an overlay in memory. So it has its own users and configuration, sees nothing
of the others, and all that was written on it is in one folder.
"""

import contextlib
import os
import shlex
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from tests.tools.lab.network import JUMP_ADDRESS, LAPTOP, MONITOR, PRIVATE, add_laptop, address_of, shell

PROJECT: Final = Path(__file__).parents[3]
SSHD: Final = "/usr/sbin/sshd"
PROGRAMS: Final = (SSHD, "ssh", "ssh-keygen", "sudo", "openssl")
PASSWORD: Final = "lab-password"
"""Of all users, and the passphrase of the laptop's second key."""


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

USERS: Final = {"admin": 61001, "careful": 61002, "keyless": 61003, "guest": 61004}
"""The users of a server, and their ids. All but `keyless` accept the laptop's keys; `_SUDOERS` has their rights."""
_SUDOERS: Final = """Defaults env_reset, use_pty, log_input, log_output, !compress_io
Defaults secure_path=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
root ALL=(ALL) ALL
admin, keyless ALL=(ALL) NOPASSWD: ALL
careful ALL=(ALL) ALL
"""
_SSHD_CONFIG: Final = """HostKey /etc/ssh/lab_key
UsePAM yes
KbdInteractiveAuthentication no
AcceptEnv LANG LC_*
"""
_OWNER: Final = 61000
_HOME: Final = "/home/me"


class Machine:
    """The files and processes of a host. `root` is its `/`, and `written` has all that differs from this machine."""

    def __init__(self, name: str) -> None:
        self.name = name
        folder = PRIVATE / "machines" / name
        self.root, self.written = folder / "root", folder / "written"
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

    def add_user(self, name: str, number: int, password_hash: str) -> None:
        """Create a user, with a group and a home."""
        self.append("/etc/passwd", f"{name}:x:{number}:{number}::/home/{name}:/bin/bash\n")
        self.append("/etc/group", f"{name}:x:{number}:\n")
        self.append("/etc/shadow", f"{name}:{password_hash}:20000::::::\n")
        home = self.path(f"/home/{name}")
        shell(f"rm -rf {home}; install -d -m 700 -o {number} -g {number} {home} {home}/.ssh")

    def processes(self) -> dict[int, str]:
        """Return the command lines of its processes, by their id in the lab."""
        found = {}
        for folder in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # it has ended
                if (folder / "root").samefile(self.root):
                    found[int(folder.name)] = (folder / "cmdline").read_text(errors="replace").replace("\0", " ")
        return found

    def files(self) -> Iterator[Path]:
        """Return the files, sockets and empty folders that were created or changed on it, as paths on the machine."""
        leaves = (path for path in self.written.rglob("*") if not path.is_dir() or not any(path.glob("*")))
        return ("/" / path.relative_to(self.written) for path in leaves)


class Laptop(Machine):
    """The user's machine. `ssh n1` logs in as `admin`, through the jump host; bare addresses are not configured.

    The user can write to `folder`, which has the same path there.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(LAPTOP)
        add_laptop()
        self.add_user("me", _OWNER, "*")
        os.chown(folder, _OWNER, _OWNER)
        # The user cannot write the compiled modules, and would compile them at each start.
        subprocess.run([sys.executable, "-m", "compileall", "-q", PROJECT / "helios_desktop"], check=True)
        for needed in (sys.base_prefix, PROJECT, sys.prefix, folder):
            self._show(Path(needed))
        keys = self.path(f"{_HOME}/.ssh")
        shell(f"""mount -t proc -o hidepid=2 proc {self.root}/proc; cd {keys}
            ssh-keygen -q -t ed25519 -N '' -f id_ed25519; ssh-keygen -q -t ed25519 -N {PASSWORD} -f locked
            touch config known_hosts; chown {_OWNER}:{_OWNER} *""")
        self.public_keys = "".join(path.read_text() for path in keys.glob("*.pub"))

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

    def read_own(self, name: str) -> str:
        """Return a file of the user's home."""
        return self.path(f"{_HOME}/{name}").read_text()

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
    """A machine with sshd and `USERS`, in the network of `host`. What it sends to syslog is appended to `auth_log`."""

    _boot: subprocess.Popen[bytes]

    def __init__(self, name: str, host: str, laptop: Laptop, folder: Path) -> None:
        super().__init__(name)
        self._host = host
        self.auth_log = folder / f"{name}.auth.log"
        self.auth_log.touch()
        password_hash = subprocess.check_output(["openssl", "passwd", "-6", PASSWORD], text=True).strip()
        for user, number in USERS.items():
            self.add_user(user, number, password_hash)
            if user != "keyless":
                self.write(f"/home/{user}/.ssh/authorized_keys", laptop.public_keys, 0o600, number)
        self.write("/etc/sudoers", _SUDOERS, 0o440)
        self.write("/etc/ssh/sshd_config", _SSHD_CONFIG)
        shell(f"mkdir -p {self.root}/run/sshd; ssh-keygen -q -t ed25519 -N '' -f {self.root}/etc/ssh/lab_key")
        laptop.learn(self, JUMP_ADDRESS if host == MONITOR else address_of(host))
        syslog = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        syslog.bind(str(self.path("/dev/log")))
        self.path("/dev/log").chmod(0o666)
        threading.Thread(target=self._keep_log, args=[syslog], daemon=True).start()
        self.power_on()

    def _keep_log(self, syslog: socket.socket) -> None:
        with self.auth_log.open("ab", buffering=0) as file:
            while True:
                file.write(syslog.recv(65536).rstrip(b"\0\n") + b"\n")

    def log_lines(self) -> list[str]:
        """Return its auth log."""
        return self.auth_log.read_text(errors="replace").splitlines()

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
