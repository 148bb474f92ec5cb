"""Run `helios-desktop` commands on the test's event loop, without changing process-wide state."""

from collections.abc import Mapping, Sequence

import click

from helios_desktop.cli.main import program


def parse(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> click.Context:
    """Parse a command line into a Click context. Raise `click.UsageError` if it is invalid."""
    return program.make_context("helios-desktop", list(arguments), obj=environment or {})


async def run(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> int:
    """Run a command and return its exit code. Exceptions propagate to the caller."""
    context = parse(arguments, environment)
    result = click.Command.invoke(context.command, context)
    return result if isinstance(result, int) else int(await result)
