"""No observation is lost while `helios-gateway` records real etcd and each process is killed in turn."""

import asyncio
import os
import random
import subprocess
import sys
import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import NOT_FETCHED
from helios_desktop.core.model.observation import Kind, Observation
from tests.e2e.etcd.laptop import PASSWORD, journal_at
from tests.support.etcd.cluster import Cluster, EtcdMember, free_port
from tests.support.examples import IS_FUZZING
from tests.support.waiting import until

pytestmark = pytest.mark.real_server

KILLS: Final = 60 if IS_FUZZING else 6


def environment_in(home: Path) -> dict[str, str]:
    """Return a clean environment with this home directory."""
    inherited_env = {name: value for name, value in os.environ.items() if not name.startswith(("HELIOS_", "XDG_"))}
    return {**inherited_env, "HOME": str(home)}


def add_account(home: Path) -> None:
    """Add the laptop's account to the gateway."""
    secret = home / "password"
    secret.write_text(PASSWORD)
    add: list[str | Path] = ["user", "add", "ada", "--role", "admin", "--password-file", secret]
    command = [sys.executable, "-m", "helios_desktop.service", *add]
    subprocess.run(command, check=True, capture_output=True, env=environment_in(home))


class Victim:
    """A process that is killed and started again."""

    def __init__(self, home: Path, *command: str | Path) -> None:
        self._command = [sys.executable, "-m", *map(str, command)]
        self._environment = environment_in(home)
        self.start()

    def start(self) -> None:
        """Start the process."""
        self._process = subprocess.Popen(self._command, env=self._environment)

    def kill(self) -> None:
        """Kill the process without a graceful shutdown."""
        self._process.kill()
        self._process.wait()


def observations_of(journal: Path) -> list[Observation]:
    with JournalReader(journal) as reader:
        return [item for _seq, item in reader.observations()]


def is_complete(journal: Path, since_ns: int) -> bool:
    """Return whether a member answered after `since_ns`, and nothing is left to be fetched."""
    try:
        # In one snapshot, or the gaps could be those from before the run that has the answer.
        with JournalReader(journal) as reader, reader.snapshot():
            is_fetched = all(gap.reason != NOT_FETCHED for gap in reader.gaps())
            last_ns = max(
                (item.received_ns for _seq, item in reader.observations() if item.kind is Kind.REST), default=0
            )
            return is_fetched and last_ns > since_ns
    except FAILURES:
        return False  # it is being created


@pytest.mark.parametrize("seed", [1])
@pytest.mark.fuzz
async def test_history_is_complete_after_any_process_was_killed(
    create_cluster: Callable[..., Cluster], tmp_path: Path, seed: int
) -> None:
    rng = random.Random(seed)
    cluster = create_cluster()
    await cluster.start()
    sources = ",".join(member.url.removeprefix("http://") for member in cluster.members.values())
    home = tmp_path / "home"
    home.mkdir()
    add_account(home)
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    gateway = Victim(home, "helios_desktop.service", "--cluster", f"etcd://{sources}", "--port", str(port))
    laptop = Victim(home, "tests.e2e.etcd.laptop", url, tmp_path / "laptop")
    journal = journal_at(url, tmp_path / "laptop")
    journal_dir = home / ".local" / "share" / "helios-desktop" / "journals"
    try:
        await until(lambda: is_complete(journal, 0))
        for _number in range(KILLS):
            victims: list[Victim | EtcdMember] = [gateway, laptop, *cluster.members.values()]
            victim = rng.choice(victims)
            victim.kill()
            await asyncio.sleep(rng.uniform(0.0, 2.0))
            if isinstance(victim, Victim):
                victim.start()
            else:
                cluster.restart(victim)
            await asyncio.sleep(rng.uniform(0.0, 2.0))
        laptop.kill()
        restarted_ns = time.time_ns()
        laptop.start()
        await until(lambda: is_complete(journal, restarted_ns))
    finally:
        laptop.kill()
        gateway.kill()
    local_observations = observations_of(journal)
    recorder_observations = observations_of(next(journal_dir.glob("*.journal")))
    assert all(before.received_ns <= after.received_ns for before, after in pairwise(local_observations))
    assert len(set(local_observations)) == len(local_observations)
    # The laptop can have the last second before a kill, which the gateway had not written yet.
    assert set(recorder_observations) - set(local_observations) <= {
        item for item in recorder_observations if item.received_ns > local_observations[-1].received_ns
    }
