"""Runs one fault in private namespaces, so that no network, mount or process is left when it ends. Needs root."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path
from typing import Final

import aiohttp

from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.cluster import MAX_RUN_S, PRIVATE, Lab
from tests.tools.lab.network import shell

PROGRAMS: Final = ("etcd", "unshare", "ip", "nft")
"""What every fault needs."""


def run_isolated(name: str, folder: Path, fault_s: float) -> str:
    """Run a fault, which writes to the new `folder`. Returns the last line of its error; "" if it had none."""
    folder.mkdir(parents=True)
    unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*unshare, sys.executable, "-m", __name__, name, str(folder.resolve()), str(fault_s)]
    log = folder / "lab.log"
    with log.open("w") as out:
        code = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out).returncode
    return (log.read_text().strip().rpartition("\n")[2] or f"exit code {code}") if code else ""


async def _run(name: str, folder: Path, fault_s: float) -> None:
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
        lab = Lab(folder, fault_s, http)
        lab.note("fault", name=name)
        try:
            async with asyncio.timeout(MAX_RUN_S):
                await FAULTS[name].script(lab)
        finally:
            await lab.close()
        lab.note("complete")


if __name__ == "__main__":
    if os.getpid() != 1:
        sys.exit("This would change the network and the mounts of the machine. Use `make lab`.")
    shell(f"mount -t tmpfs -o size=3g tmpfs /run; mkdir /run/netns {PRIVATE}")
    asyncio.run(_run(sys.argv[1], Path(sys.argv[2]), float(sys.argv[3])))
