"""Terminal password prompt that does not block the event loop."""

from functools import partial
from typing import Final, TextIO

from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.core.system.line_input import read_password
from helios_desktop.core.system.terminal import is_in_background, unescaped

CLEAR_LINE: Final = "\r\x1b[K"


def terminal_prompt(terminal_in: TextIO | None, terminal_out: TextIO | None) -> Ask | None:
    """Return a password prompt callback, or None if there is no terminal or the process is in the background."""
    if terminal_in is None or terminal_out is None:
        return None
    if not (terminal_in.isatty() and terminal_out.isatty()) or is_in_background(terminal_in.fileno()):
        return None
    return partial(_ask_password, terminal_in.fileno(), terminal_out)


async def _ask_password(descriptor: int, out: TextIO, question: Question) -> str | None:
    """Prompt for a password. Return None on empty input or Ctrl-D."""
    if is_in_background(descriptor):
        return None
    unescaped(out).write(CLEAR_LINE)
    return await read_password(descriptor, out, f"{question.text} ") or None
