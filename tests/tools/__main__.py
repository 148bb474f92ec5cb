"""The tools for developers, as subcommands of `python -m tests.tools`. Each runs in a process of its own."""

import os
import sys
from pathlib import Path
from typing import Final, NamedTuple

import click

ROOT: Final = Path(__file__).parents[2]


class Tool(NamedTuple):
    """A subcommand.

    command:     what it runs in the folder of the project, before the user's arguments
    has_help:    that program explains its own options
    environment: variables to add
    """

    summary: str
    command: tuple[str, ...]
    has_help: bool = False
    environment: tuple[tuple[str, str], ...] = ()


def _module(name: str, *arguments: str) -> tuple[str, ...]:
    return sys.executable, "-m", name, *arguments


TOOLS: Final = {
    "lab": Tool("Judge the monitor on real etcd under faults. As root; 15 min.", _module("tests.tools.lab"), True),
    "simulate-faults": Tool("Judge the monitor on simulated random faults.", _module("tests.tools.truth"), True),
    "sequences": Tool("Judge incidents and alerts after several faults.", _module("tests.tools.sequences"), True),
    "histories": Tool("Write the incidents and alerts of the kept recordings.", _module("tests.tools.histories")),
    "ssh-shell": Tool(
        "Open a shell that reaches etcd nodes over SSH. As root.", _module("tests.tools.lab.laptop"), True
    ),
    "check-ssh": Tool(
        "Check the docs' promises about ssh://. As root; 10 min.", _module("tests.tools.lab.proofs"), True
    ),
    "check-distributions": Tool(
        "Connect to etcd in each distribution's layout. 3 min.", _module("tests.e2e.etcd.layouts")
    ),
    "check-alerts": Tool("Follow the docs on alerts with real Prometheus. 2 min.", _module("tests.tools.alerts_proof")),
    "check-packages": Tool("Install and run what `make package` built. As root.", ("packaging/test-packages.sh",)),
    "check-pythons": Tool("Run all tests on the given Pythons, such as 3.11 3.14.", ("packaging/test-pythons.sh",)),
    "check-lowest": Tool("Run the tests with the lowest allowed dependencies.", ("packaging/test-lowest.sh",)),
    "wine": Tool("Run the four uses and the quick tests for Windows.", _module("tests.tools.wine"), True),
    "chaos": Tool("Break etcd and its recorder at random; check the alerts.", _module("tests.tools.chaos"), True),
    "attack-gateway": Tool(
        "Run all attacks on a gateway at full size. 1 min.",
        _module("pytest", "tests/e2e/attacks", "-n0"),
        environment=(("HELIOS_HOSTILE", "1"),),
    ),
    "attack-recorder": Tool("Let a hostile etcd attack a recorder. 5 min.", _module("tests.tools.hostile_etcd"), True),
    "soak": Tool("Load the gateway for an hour, or HELIOS_SOAK_S.", _module("tests.e2e.attacks.soak")),
    "fuzz": Tool(
        "Run the property tests with 100 times the examples.",
        _module("pytest", "--tier=all", "-m", "fuzz or hypothesis", "--timeout=1800"),
        environment=(("HELIOS_FUZZ", "1"),),
    ),
    "gallery": Tool("Draw each panel in each state; find cut or faint text.", _module("tests.tools.gallery"), True),
    "screenshots": Tool("Draw the pictures of the docs.", _module("tests.tools.pictures", "docs/pictures")),
    "animation": Tool(
        "Record the README's animation. Needs ImageMagick.", _module("tests.tools.animation", "docs/pictures/demo.gif")
    ),
    "download-servers": Tool(
        "Unpack etcd, NATS and Prometheus from Debian into build/.", ("packaging/get-servers.sh",)
    ),
}


def _subcommand(name: str, tool: Tool) -> click.Command:
    @click.command(
        name,
        help=tool.summary,
        short_help=tool.summary,
        add_help_option=not tool.has_help,
        context_settings={"ignore_unknown_options": True},
    )
    @click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
    def run(arguments: tuple[str, ...]) -> None:
        os.chdir(ROOT)
        os.environ.update(tool.environment)
        os.execv(tool.command[0], [*tool.command, *arguments])  # noqa: S606 - a program from the table

    return run


main: Final = click.Group(
    commands=[_subcommand(name, tool) for name, tool in TOOLS.items()],
    help="Tools for developers. They need the packages that `make lint` installs.",
    context_settings={"max_content_width": 120},
)

if __name__ == "__main__":
    main()
