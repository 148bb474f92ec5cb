"""Runs a command line of `helios-desktop` in the loop of a test, without changing the process."""

from collections.abc import Mapping, Sequence

import click

from helios_desktop.cli.main import program


def parse(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> click.Context:
    """Return the context of the command. Raises `click.UsageError`."""
    return program.make_context("helios-desktop", list(arguments), obj=environment or {})


async def run(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> int:
    """Run the command and return its exit code. Raises its errors."""
    context = parse(arguments, environment)
    result = click.Command.invoke(context.command, context)
    return result if isinstance(result, int) else int(await result)
