"""Example sidecar that exposes a Nomad server (hashicorp/raft) to Helios Desktop.

Use it as a template for nodes that are not written in Python. Run one sidecar per server, and log in as `admin`:

    HELIOS_PASSWORD=choose-your-own python nomad_sidecar.py http://127.0.0.1:4646 --port 8080

Nodes are named by Raft address, which is all that a node knows about its peers. Nomad reports no uptime, so none is
sent. Role and peer changes are not published either: Helios Desktop infers them from status messages.
"""

import argparse
import json
import os
import re
import threading
from contextlib import suppress
from typing import Any
from urllib.request import Request, urlopen

from helios_gateway.api import NodeGateway


def read_status(nomad_url: str) -> dict[str, Any]:
    """Fetch the node's current Raft status from the Nomad API.

    Errors propagate, since falling back to a cached status would show a dead node as healthy.
    """
    headers = {"X-Nomad-Token": os.environ.get("NOMAD_TOKEN", "")}
    with urlopen(Request(f"{nomad_url}/v1/agent/self", headers=headers), timeout=1) as response:  # noqa: S310 - the operator's URL
        agent = json.load(response)
    raft = agent["stats"]["raft"]
    address = agent["config"]["AdvertiseAddrs"]["RPC"]
    voters = set(re.findall(r"Suffrage:Voter ID:\S+ Address:([^}]+)", raft["latest_configuration"]))
    return {
        "node_id": address,
        "state": "Learner" if raft["state"] == "Follower" and voters and address not in voters else raft["state"],
        "term": int(raft["term"]),
        "commit_index": int(raft["commit_index"]),
        # `applied_index` rises when an entry is queued for the state machine, even if that hangs.
        "last_applied": int(raft["applied_index"]) - int(raft["fsm_pending"]),
        "leader": agent["stats"]["nomad"]["leader_addr"],
        "peers": sorted(voters - {address}),
    }


def main() -> None:
    """Serve until Ctrl+C."""
    parser = argparse.ArgumentParser(description="Serve one Nomad server to Helios Desktop.")
    parser.add_argument("nomad_url", help="the server's HTTP address, such as http://127.0.0.1:4646")
    parser.add_argument("--port", type=int, default=8080, help="the gateway port")
    options = parser.parse_args()
    admins = {"admin": os.environ.get("HELIOS_PASSWORD") or parser.error("set HELIOS_PASSWORD")}
    try:
        with NodeGateway(lambda: read_status(options.nomad_url), admins=admins, port=options.port) as gateway:
            print("Serving at", gateway.url, flush=True)
            threading.Event().wait()
    except (OSError, ValueError) as error:
        parser.error(str(error))


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
