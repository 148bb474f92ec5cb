"""Click extensions shared by both executables: stricter argument checks and graceful handling of output errors."""

import errno
import io
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout, suppress
from itertools import pairwise
from typing import Any, TextIO

import click

from helios_desktop.core.text.formatting import plain_numbers
from helios_system.compat import IS_WINDOWS


class OutputError(click.ClickException):
    """The output cannot be written, for example because the disk is full. Not raised for a closed pipe."""


class Command(click.Command):
    """A click command that rejects an option in place of a value, as in `--out --force`.

    It raises `OutputError` if its help cannot be written.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments and return any leftovers.

        Raises `click.UsageError` for invalid arguments, and `OutputError` if the help cannot be written.
        """
        if not ctx.resilient_parsing:
            check_option_values(self, args)
        with collected_output():
            return super().parse_args(ctx, args)


class Group(Command, click.Group):
    """A `Command` with subcommands."""


def run_program(program: click.Command, name: str, arguments: Sequence[str] | None, **extra: Any) -> Any:
    """Run a click command, leaving error reporting to the caller.

    Args:
        program: The top-level command.
        name: The program's name, for the usage text and for shell completion.
        arguments: The command line without the program's name, or None for `sys.argv[1:]`.
        **extra: Passed to the command's `click.Context`.

    Returns:
        The result of the command, or the exit code after an option such as `--help`.

    Raises:
        click.ClickException: The command line is invalid, or the command has failed.
        click.Abort: The user has interrupted the command.
        SystemExit: A shell completion request was handled.
    """
    variable = completion_variable(name)
    if not os.environ.get(variable):
        return program.main(arguments, name, standalone_mode=False, **extra)
    try:
        return program.main(arguments, name, variable, **extra)
    except LookupError, ValueError:  # click reads COMP_WORDS and COMP_CWORD without checking them
        raise click.UsageError(
            f"{variable} asks for shell completion, but COMP_WORDS or COMP_CWORD is missing or invalid. "
            f"To run the program, unset {variable}."
        ) from None
    except OSError as error:
        _abandon(sys.stdout, error)
        sys.exit(0)


def completion_variable(name: str) -> str:
    """Return the shell completion variable for a program's name: `_HELIOS_DESKTOP_COMPLETE` for `helios-desktop`."""
    return f"_{name.replace('-', '_').upper()}_COMPLETE"


def check_option_values(command: click.Command, args: Sequence[str]) -> None:
    """Raise `click.UsageError` if an option is followed by another option instead of its value.

    Without this check, click would parse `--out --force` as an output file named “--force”. `args` are the unparsed
    arguments of `command`.
    """
    # WORKAROUND(click 8.5): it takes the next option as the value. Remove this function when click can refuse that.
    # https://github.com/pallets/click/issues/2307
    options = [option for option in command.params if isinstance(option, click.Option) and not option.is_flag]
    for word, following in pairwise(args):
        if following.startswith("--") and any(word in option.opts for option in options):
            raise click.UsageError(f"Option '{word}' requires an argument.")


@contextmanager
def collected_output() -> Iterator[None]:
    """Buffer standard output and write it when the block exits. Raises `OutputError` if writing fails."""
    printed = io.StringIO()
    try:
        with redirect_stdout(printed):
            yield
    finally:
        if text := printed.getvalue():
            write_output(sys.stdout, text)


def write_output(stream: TextIO, text: str) -> bool:
    """Write and flush the text, and return True on success.

    Returns False if the stream is a closed pipe. Any other write error raises `OutputError`.
    """
    if not is_utf_8(stream):
        text = plain_numbers(text).replace("µs", "us")
    encoding = stream.encoding or "utf-8"
    try:
        # Replace unencodable characters with question marks.
        stream.write(text.encode(encoding, "replace").decode(encoding))
        stream.flush()
    except OSError as error:
        _abandon(stream, error)
        return False
    return True


def is_utf_8(stream: TextIO) -> bool:
    """Return whether the stream's encoding is UTF-8."""
    return (stream.encoding or "utf-8").lower() in {"utf-8", "utf8"}


def _abandon(stream: TextIO, error: OSError) -> None:
    """Discard all further output to a stream that failed. Raises `OutputError`, except for a closed pipe."""
    # The interpreter flushes the stream once more at exit, which must not fail.
    with suppress(OSError):
        null = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null, stream.fileno())
        os.close(null)
    if not (isinstance(error, BrokenPipeError) or (IS_WINDOWS and error.errno == errno.EINVAL)):
        raise OutputError(f"Cannot write the output: {error.strerror}. Choose another destination.") from None
