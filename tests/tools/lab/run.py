"""Run a script in private namespaces, so that it leaves no networks, mounts or processes behind. Requires root."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

import aiohttp

from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.cluster import MAX_RUN_S, Lab, find_program
from tests.tools.lab.network import PRIVATE, shell

PROGRAMS: Final = ("etcd", "unshare", "ip", "nft")
"""Programs required by every fault."""
_ISOLATED: Final = "LAB_IS_ISOLATED"


def require_programs() -> None:
    """Exit with a message unless the lab can run here."""
    if sys.platform != "linux" or os.geteuid() != 0:
        sys.exit("The lab makes network namespaces and mounts. Run it as root, on Linux.")
    if missing := [program for program in PROGRAMS if not find_program(program)]:
        sys.exit(f"The lab needs {', '.join(missing)}. See docs/contributing/labs.md.")


def is_isolated() -> bool:
    """Return whether this process was started by `run_isolated`, as opposed to being a container's PID 1."""
    return os.getpid() == 1 and _ISOLATED in os.environ


def run_isolated(module: str, folder: Path, *arguments: object) -> str:
    """Run a module with the new `folder` as its first argument. Return its last error line, or "" on success."""
    folder.mkdir(parents=True)
    log = folder / "lab.log"
    with log.open("w") as out:
        unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        program = [sys.executable, "-m", module, str(folder.resolve()), *map(str, arguments)]
        command = [*unshare, "env", f"{_ISOLATED}=1", *program]
        code = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out).returncode
    return (log.read_text().strip().rpartition("\n")[2] or f"exit code {code}") if code else ""


def run_script[Result](script: Callable[[Lab], Awaitable[Result]], folder: Path) -> Result:
    """Run a script with a new lab, which writes to `folder`."""

    async def run() -> Result:
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
            lab = Lab(folder, http)
            try:
                result = await script(lab)
            finally:
                await lab.close()
            lab.note("complete")
            return result

    if not is_isolated():
        sys.exit("This would change the network and the mounts of the machine. Use `tests.tools lab`.")
    os.umask(0o022)
    shell(f"mount -t tmpfs -o size=3g tmpfs /run; mkdir /run/netns {PRIVATE}")
    return asyncio.run(run())


def _run_fault(folder: str, name: str, fault_s: str) -> None:
    async def script(lab: Lab) -> None:
        lab.fault_s = float(fault_s)
        lab.note("fault", name=name)
        async with asyncio.timeout(MAX_RUN_S + lab.fault_s):
            await FAULTS[name].script(lab)

    run_script(script, Path(folder))


if __name__ == "__main__":
    _run_fault(*sys.argv[1:])
