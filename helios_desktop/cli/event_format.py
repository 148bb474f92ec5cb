"""Format events as text or JSON lines for CLI output."""

import difflib
from collections.abc import Callable
from datetime import tzinfo
from typing import Final, TextIO

from helios_desktop.cli.output import json_text, print_message
from helios_desktop.core.export.event_json import event_record
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.system.terminal import escaped, printable, unescaped
from helios_desktop.core.text.formatting import log_time_text

SEVERITY_SYMBOLS: Final = {Severity.INFO: " ", Severity.NOTICE: "•", Severity.WARNING: "!", Severity.CRITICAL: "✖"}
_COLOURS: Final = {
    Severity.INFO: "",
    Severity.NOTICE: "\x1b[36m",
    Severity.WARNING: "\x1b[33m",
    Severity.CRITICAL: "\x1b[1;31m",
}
_DIM: Final = "\x1b[2m"
_RESET: Final = "\x1b[0m"
_TYPE_WIDTH: Final = 18
_MAX_TYPE_CHARACTERS: Final = 64
_MAX_NAME_WIDTH: Final = 32
_NODE_WIDTH: Final = len(" node1")


def warn_of_unknown_types(types: frozenset[str] | None, err: TextIO, *, is_live: bool) -> None:
    """Warn about unknown event types. They are not an error, because a newer gateway may send them."""
    hints = []
    for name in sorted((types or frozenset()) - EVENT_TYPES.keys()):
        nearest = difflib.get_close_matches(name, EVENT_TYPES, 1)
        hints.append(f"“{name}” (did you mean {nearest[0]}?)" if nearest else name)
    if hints:
        action = "Waiting" if is_live else "Searching"
        print_message(err, f"unknown event type: {', '.join(hints)}. {action} for it anyway.")


def line_stream(out: TextIO, *, as_json: bool, colour: bool, is_raw: bool = False) -> TextIO:
    """Return the stream to write event lines to.

    `out` is normally a wrapper that escapes control characters. Coloured text and raw output need those characters, so
    they get the underlying stream. All other output, including JSON, gets `out` itself.
    """
    return unescaped(out) if is_raw or (colour and not as_json) else out


def line_formatter(out: TextIO, *, as_json: bool, colour: bool) -> Callable[[Event], str]:
    """Return a function that formats an event as a text or JSON line, without a trailing newline."""
    if not as_json:
        return EventFormatter(None, is_coloured=colour).line
    return lambda event: json_text(event_record(event), out, is_verbatim=True)


def raw_line(frame: Observation, *, is_terminal: bool) -> str:
    """Return a message as it was received. For a terminal, control characters are escaped."""
    text = frame.text.rstrip("\r\n")
    return escaped(text) if is_terminal else text


class EventFormatter:
    """Formats events in aligned columns: time, severity, gateway and node, type, summary.

    Args:
        zone: The time zone, or None for local time.
        is_coloured: Whether to use terminal colours.
    """

    def __init__(self, zone: tzinfo | None, *, is_coloured: bool) -> None:
        self._zone = zone
        self._is_coloured = is_coloured
        self._name_width = 0

    def line(self, event: Event) -> str:
        """Format an event as one line, with terminal control characters escaped."""
        name = printable(event.observer)
        if event.node and event.node != event.observer:
            name = f"{name} {printable(event.node)}".lstrip()
        if len(name) > _MAX_NAME_WIDTH:
            name = name[: _MAX_NAME_WIDTH - 1] + "…"
        # Reserve space for the node name, so that the columns do not shift once it is known.
        self._name_width = max(self._name_width, len(name) + (0 if event.node else _NODE_WIDTH))
        name = name.ljust(self._name_width)
        event_type = printable(event.type)[:_MAX_TYPE_CHARACTERS].ljust(_TYPE_WIDTH)
        text = escaped(f"{summary(event)} (inferred)" if event.is_derived else summary(event))
        if self._is_coloured:
            event_type = _coloured(event_type, _COLOURS[event.severity])
        start = line_start(event.at_ns, event.severity, self._zone, is_coloured=self._is_coloured)
        return f"{start} {name}  {event_type}  {text}".rstrip()


def line_start(at_ns: int, severity: Severity, zone: tzinfo | None, *, is_coloured: bool) -> str:
    """Format the timestamp and severity symbol that prefix a line. Uses local time if `zone` is None."""
    time = log_time_text(at_ns, zone, digits=3)
    symbol = SEVERITY_SYMBOLS[severity]
    return f"{_coloured(time, _DIM)} {_coloured(symbol, _COLOURS[severity])}" if is_coloured else f"{time} {symbol}"


def _coloured(text: str, colour: str) -> str:
    return f"{colour}{text}{_RESET}" if colour else text
