"""Run a fleet on loopback: a NATS server, three recorders and four simulated clusters. Needs a Unix system."""

import argparse
import contextlib
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

CLUSTERS = ("billing", "orders", "search", "users")
RECORDERS = ("recorder1", "recorder2", "recorder3")
PORTS = len(RECORDERS) + 1 + 3 * len(CLUSTERS)
PASSWORD = "fleet-example"  # noqa: S105 - the recorders listen on loopback, and serve simulated data
PROGRAMS = Path(sys.executable).parent

GATEWAY_TOML = """\
[cluster]
sources = {sources}
nats = "nats://127.0.0.1:{nats_port}"

[accounts]
file = "{folder}/accounts.sqlite"

[access]
metrics_token_file = "{folder}/metrics-token"
"""
PROFILE_TOML = """\
[profiles.{name}]
name = "{name}"
addresses = {addresses}
username = "admin"
"""
SETTINGS_TOML = """\
[alerts]
command = '''sh -c 'printf "%s\\n" "$(cat)" >>"{folder}/alerts.jsonl"' '''
"""


def say(text: str) -> None:
    """Print a timestamped line."""
    sys.stdout.write(f"{time.strftime('%H:%M:%S')}  {text}\n")
    sys.stdout.flush()


def request(port: int, path: str, token: str = "", body: object = None) -> str:
    """Send a request to a local gateway, bypassing any proxy, and return the response. Raises OSError."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    data = None if body is None else json.dumps(body).encode()
    message = urllib.request.Request(f"http://127.0.0.1:{port}{path}", data, {"Authorization": f"Bearer {token}"})
    with opener.open(message, timeout=5) as response:
        return str(response.read().decode())


class Fleet:
    """The fleet's processes, with their configuration, data and logs in `folder`."""

    def __init__(self, folder: Path, port: int, nats_server: str) -> None:
        self.folder = folder
        self.ports = {name: port + number for number, name in enumerate((*RECORDERS, "nats"))}
        self.ports |= {name: self.ports["nats"] + 1 + 3 * number for number, name in enumerate(CLUSTERS)}

        gateway = str(PROGRAMS / "helios-gateway")
        self.commands = {"nats": [nats_server, "--jetstream", "--store_dir", f"{folder}/nats", "--addr", "127.0.0.1"]}
        self.commands |= {name: [gateway, "--node", "all"] for name in CLUSTERS}
        self.commands |= {name: [gateway, "--config", f"{folder}/helios-desktop/gateway.toml"] for name in RECORDERS}

        self.metrics_token = secrets.token_hex()
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.assignments: dict[str, str] = {}
        self.has_outage = False

    def write_configuration(self) -> None:
        """Write the files that all recorders share."""
        profiles = []
        for name in CLUSTERS:
            addresses = [f"127.0.0.1:{self.ports[name] + node}" for node in range(3)]
            profiles.append(PROFILE_TOML.format(name=name, addresses=json.dumps(addresses)))
        gateway = GATEWAY_TOML.format(sources=json.dumps(CLUSTERS), nats_port=self.ports["nats"], folder=self.folder)

        config = self.folder / "helios-desktop"
        config.mkdir()
        (config / "gateway.toml").write_text(gateway, "utf-8")
        (config / "profiles.toml").write_text("\n".join(profiles), "utf-8")
        (config / "settings.toml").write_text(SETTINGS_TOML.format(folder=self.folder), "utf-8")
        (self.folder / "metrics-token").write_text(self.metrics_token, "utf-8")

        (self.folder / "password").write_text(PASSWORD, "utf-8")
        options = ["--role", "admin", "--accounts", "accounts.sqlite", "--password-file", "password"]
        subprocess.check_output([PROGRAMS / "helios-gateway", "user", "add", "admin", *options], cwd=self.folder)  # noqa: S603 - our own command

    def start(self) -> None:
        """Start every process that is not running."""
        for name, command in self.commands.items():
            if name in self.running:
                continue
            environment = {
                "PATH": os.environ["PATH"],
                "HOME": str(self.folder / name),
                "XDG_CONFIG_HOME": str(self.folder),
                "HELIOS_PASSWORD": "admin123",
            }
            arguments = [*command, "--port", str(self.ports[name])]
            with (self.folder / f"{name}.log").open("ab") as log:
                self.running[name] = subprocess.Popen(arguments, env=environment, stdout=log, stderr=log)  # noqa: S603 - our own commands
            if name in CLUSTERS:
                self.wait_for(name)  # otherwise the history would start with an outage
            else:
                say(f"{name} is on port {self.ports[name]}. Kill it with: kill -9 {self.running[name].pid}")

    def wait_for(self, name: str) -> None:
        """Wait until a gateway responds or exits."""
        while name in self.running:
            with contextlib.suppress(OSError):
                request(self.ports[name], "/healthz")
                return
            time.sleep(0.1)  # poll interval
            self.report_exits()

    def report_exits(self) -> None:
        """Report stopped processes. Exit if one has failed."""
        for name, process in list(self.running.items()):
            if process.poll() is None:
                continue
            del self.running[name]
            if process.returncode > 0:
                reason = (self.folder / f"{name}.log").read_text("utf-8").strip().rpartition("\n")[2]
                sys.exit(f'{name} failed: {reason}\nIf a port is in use, try: make fleet ARGS="--port 9000"')
            say(f"{name} has exited. Restart it with: kill -USR1 {os.getpid()}")

    def report_assignments(self) -> None:
        """Print the clusters whose recorders have changed."""
        monitored = {}
        for name in RECORDERS:
            with contextlib.suppress(OSError):
                metrics = request(self.ports[name], "/metrics", self.metrics_token)
                monitored[name] = re.findall(r'helios_cluster_watched\{cluster="(\w+)"\} 1', metrics)

        for cluster in CLUSTERS:
            recorders = ", ".join(name for name, clusters in monitored.items() if cluster in clusters)
            if recorders != self.assignments.get(cluster, ""):
                self.assignments[cluster] = recorders
                say(f"{cluster} is monitored by {recorders or 'no recorder'}")

    def toggle_outage(self) -> None:
        """Stop or restart two of the billing cluster's three nodes."""
        port = self.ports["billing"]
        login = json.loads(request(port, "/api/auth/login", body={"username": "admin", "password": "admin123"}))
        for node in ("node2", "node3"):
            request(
                port,
                "/api/demo/faults",
                login["token"],
                {"fault": "start" if self.has_outage else "stop", "node": node},
            )
        self.has_outage = not self.has_outage
        say(f"billing: node2 and node3 were {'stopped' if self.has_outage else 'restarted'}")

    def run(self) -> None:
        """Supervise the fleet until it is interrupted."""
        requests = []
        signal.signal(signal.SIGUSR1, lambda *_signal: requests.append(self.start))
        signal.signal(signal.SIGUSR2, lambda *_signal: requests.append(self.toggle_outage))
        self.write_configuration()
        self.start()
        self.wait_for(RECORDERS[0])

        app = f"HELIOS_PASSWORD={PASSWORD} {os.path.relpath(PROGRAMS / 'helios-desktop')}"
        addresses = [f"localhost:{self.ports[name]}/clusters/billing" for name in RECORDERS]
        say(f"Open the billing cluster with: {app} {addresses[0]} --user admin")
        say(f"Check it with: {app} status {addresses[0]} --user admin")
        say(f"Any one recorder serves it: {', '.join(addresses)}. The other clusters are {', '.join(CLUSTERS[1:])}.")
        say(f"Start or end an outage of billing with: kill -USR2 {os.getpid()}")
        say(f"Logs and alerts are in {self.folder}, and the configuration is in its helios-desktop folder.")
        say(f"Follow the alerts with: tail -F {self.folder}/alerts.jsonl")
        say("Ctrl-C stops everything, and deletes these files.")
        while True:
            self.report_exits()
            while requests:
                requests.pop(0)()
            self.report_assignments()
            time.sleep(1)  # poll interval


def main() -> None:
    """Run the fleet until Ctrl+C, then delete its data."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=8080, help=f"the first of {PORTS} ports (default: 8080)")
    port = parser.parse_args().port
    if not 0 < port <= 65536 - PORTS:
        parser.error(f"--port must be between 1 and {65536 - PORTS}")
    nats_server = shutil.which("nats-server")
    if nats_server is None:
        sys.exit("nats-server is not on PATH. Install version 2.10 or later: see https://nats.io/download/.")

    os.umask(0o077)  # recorders refuse files that other users can access
    stop_signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in stop_signals:
        signal.signal(number, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="helios-fleet-") as folder, contextlib.suppress(KeyboardInterrupt):
        fleet = Fleet(Path(folder), port, nats_server)
        try:
            fleet.run()
        finally:
            for number in stop_signals:
                signal.signal(number, signal.SIG_IGN)
            for process in fleet.running.values():
                process.kill()
                process.wait()


if __name__ == "__main__":
    main()
