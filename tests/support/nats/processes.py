"""Subprocess wrappers for a real NATS server and other servers under test."""

import os
import shutil
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from helios_gateway.accounts.account_database import AccountDatabase
from helios_gateway.accounts.accounts import AccountRole, Passwords
from tests.support.etcd.cluster import free_port
from tests.support.programs import find_server

NATS_SERVER: Final = find_server("nats", "nats-server")


class ServerProcess:
    """Base class for a server process that tests can start, suspend and kill."""

    def __init__(self, name: str, folder: Path, environment: Mapping[str, str]) -> None:
        self.name = name
        self.port = free_port()
        self._folder = folder / name
        self._folder.mkdir()
        self._environment = {**os.environ, **environment}
        self._process: subprocess.Popen[bytes] | None = None

    def _command(self) -> Sequence[str]:
        raise NotImplementedError

    @property
    def pid(self) -> int:
        """The process ID, or 0 before the first start."""
        return 0 if self._process is None else self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether the process is alive."""
        return self._process is not None and self._process.poll() is None

    @property
    def log(self) -> str:
        """The process's combined stdout and stderr."""
        return (self._folder / "log").read_text("utf-8")

    def start(self) -> None:
        """Start the process."""
        with (self._folder / "log").open("ab") as log:
            self._process = subprocess.Popen(self._command(), env=self._environment, stdout=log, stderr=log)

    def send(self, number: signal.Signals) -> None:
        """Send a signal to the process."""
        if self._process is not None and self.is_running:
            self._process.send_signal(number)

    def kill(self) -> None:
        """Kill the process with SIGKILL and wait for it to exit."""
        self.send(signal.SIGKILL)
        if self._process is not None:
            self._process.wait()


class NatsServer(ServerProcess):
    """A NATS server with JetStream."""

    def __init__(self, folder: Path) -> None:
        super().__init__("nats", folder, {})
        self._configuration = self._folder / "nats.conf"
        self.configure()

    def _command(self) -> Sequence[str]:
        return [NATS_SERVER, "-a", "127.0.0.1", "-p", str(self.port), "-c", str(self._configuration)]

    def wipe(self) -> None:
        """Kill the server, and delete its data."""
        self.kill()
        shutil.rmtree(self._folder / "data")

    def configure(self, settings: str = "") -> None:
        """Write the configuration file, and reload it if the server is running."""
        self._configuration.write_text(f"jetstream {{ store_dir: '{self._folder}/data' }}\n{settings}", "utf-8")
        self.send(signal.SIGHUP)


PASSWORD: Final = "correct horse"


def create_accounts(path: Path) -> None:
    """Create the account database that all gateways use."""
    database = AccountDatabase(path)
    database.add("ada", Passwords().hash(PASSWORD), AccountRole.ADMIN)
    database.close()
