"""Starts three nodes behind a jump host, and runs a command or a shell on the laptop: `tests.tools ssh-shell`.

There, `ssh n1` and `helios-desktop tail ssh://n1` log in as admin, whose sudo needs no password. The other users are
careful (sudo needs the password), keyless (the login needs it) and guest (no sudo). The password is lab-password; it is
also the passphrase of the key ~/.ssh/locked. `lab ACTION NODE` causes a fault: power-off, power-on, kill, start,
freeze or thaw. $LAB is a folder that stays afterwards, with the logs of etcd and the auth logs.
"""

import argparse
import asyncio
import os
import signal
import subprocess
import sys
import time
from functools import partial
from pathlib import Path

from tests.tools.lab.cluster import Lab, Member
from tests.tools.lab.machines import LAYOUTS
from tests.tools.lab.network import LAPTOP
from tests.tools.lab.run import is_isolated, isolated, require_programs, run_script

_LAB_COMMAND = f"""#!{sys.executable}
import socket, sys
with socket.socket(socket.AF_UNIX) as lab:
    lab.connect("/run/lab.socket")
    lab.sendall(" ".join(sys.argv[1:]).encode() + b"\\n")
    sys.exit(lab.recv(1000).decode() or None)
"""


async def _act(action: str, member: Member) -> None:
    match action:
        case "power-off":
            await member.power_off()
        case "power-on":
            member.power_on()
        case "kill":
            await member.kill()
        case "start":
            member.start()
        case "freeze" | "thaw":
            member.process.send_signal(signal.SIGSTOP if action == "freeze" else signal.SIGCONT)
        case _:
            raise KeyError(action)


async def _obey(lab: Lab, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    action, _, name = (await reader.readline()).decode().strip().partition(" ")
    try:
        await _act(action, {member.name: member for member in lab.members}[name])
    except KeyError:
        writer.write(b"Usage: lab power-off|power-on|kill|start|freeze|thaw n1|n2|n3")
    writer.close()


async def _visit(command: list[str], lab: Lab) -> int:
    await lab.build()
    lab.laptop.write("/usr/local/bin/lab", _LAB_COMMAND, 0o755)
    socket = lab.laptop.path("/run/lab.socket")
    async with await asyncio.start_unix_server(partial(_obey, lab), socket):
        socket.chmod(0o666)
        as_user = lab.laptop.as_user([f"LAB={lab.folder}", *command])
        return await asyncio.to_thread(subprocess.call, ["ip", "netns", "exec", LAPTOP, *as_user])


def main() -> int:
    """Return the exit code of the command."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools ssh-shell", description=__doc__)
    parser.add_argument("--layout", choices=LAYOUTS, default="kubeadm")
    parser.add_argument("--out", type=Path, metavar="DIR", help="$LAB (default: a new folder in build/lab)")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="by default a shell")
    arguments = parser.parse_args()
    if not is_isolated():
        require_programs(over_ssh=True)
        os.execvp("unshare", isolated("tests.tools.lab.laptop", *sys.argv[1:]))  # noqa: S606 - from PATH
    folder = (arguments.out or Path("build/lab", time.strftime("laptop-%Y%m%d-%H%M%S"))).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    return run_script(partial(_visit, arguments.command or ["bash"]), folder, LAYOUTS[arguments.layout])


if __name__ == "__main__":
    sys.exit(main())
