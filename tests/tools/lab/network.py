"""Hosts in network namespaces on one bridge, and their firewalls."""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Final

PRIVATE: Final = Path("/run/lab")
"""An in-memory directory visible only to this run."""
NET: Final = "10.77.0"
BRIDGE: Final = f"{NET}.1"
MONITOR: Final = "monitor"
"""The host running the product and Prometheus. Its faults do not affect the probe, which is on the bridge."""


def shell(command: str, text: str = "") -> None:
    """Run shell commands with `text` as their input. Raises `RuntimeError` if one fails."""
    process = subprocess.run(["sh", "-ec", command], input=text, capture_output=True, text=True)
    if process.returncode:
        raise RuntimeError(f"{command}: {process.stderr}")


def address_of(host: str) -> str:
    """Return the IP address of the monitor, or of a member such as `n2`."""
    return f"{NET}.{100 if host == MONITOR else 10 + int(host[1:])}"


def add_bridge() -> None:
    shell(f"ip link set lo up; ip link add br0 type bridge; ip addr add {BRIDGE}/24 dev br0; ip link set br0 up")


def add_host(host: str) -> None:
    shell(f"""ip netns add {host}; ip link add v{host} type veth peer name eth0 netns {host}
        ip link set v{host} master br0 up; ip -n {host} addr add {address_of(host)}/24 dev eth0
        ip -n {host} link set eth0 up; ip -n {host} link set lo up""")


def firewall(host: str, incoming: Iterable[str] = (), outgoing: Iterable[str] = ()) -> None:
    """Replace the nftables rules of a host. Without rules, its network is healthy again."""
    chains = "".join(
        f"chain {hook} {{ type filter hook {hook} priority 0;\n" + "\n".join(rules) + "\n}\n"
        for hook, rules in (("input", incoming), ("output", outgoing))
    )
    shell(f"ip netns exec {host} nft -f -", f"flush ruleset\ntable inet lab {{\n{chains}}}\n")


def cut(pairs: Iterable[tuple[object, object]], rule: str = "drop") -> None:
    """Apply a rule to the packets between each pair of hosts or members, in both directions."""
    rules: dict[str, list[str]] = {}
    for pair in pairs:
        for first, other in (pair, pair[::-1]):
            rules.setdefault(str(first), []).append(f"ip saddr {address_of(str(other))} {rule}")
    for host, incoming in rules.items():
        firewall(host, incoming)
