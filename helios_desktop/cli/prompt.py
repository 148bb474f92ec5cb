"""Asks for a password at the terminal."""

import getpass
import signal
import sys
from typing import TextIO

from helios_desktop.core.config.resolve import Prompt


def prompt_at(terminal_in: TextIO | None, terminal_out: TextIO | None) -> Prompt | None:
    """Return the function that asks the user for a secret, or None without a terminal."""
    if terminal_in is None or terminal_out is None or not (terminal_in.isatty() and terminal_out.isatty()):
        return None
    return ask_secret


def ask_secret(question: str) -> str:
    """Ask without showing the answer. Raises KeyboardInterrupt on Ctrl-C, and EOFError at the end of the input.

    This blocks the event loop, so call it before anything runs there.
    """
    # With asyncio's own handler, Ctrl-C only cancels the task, and that has no effect before the user answers.
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        return getpass.getpass(question, sys.stderr)
    except (EOFError, KeyboardInterrupt):
        sys.stderr.write("\n")
        raise
    finally:
        signal.signal(signal.SIGINT, previous)
