"""`helios-desktop tail`: the events of a live cluster, one line per event."""

import difflib
from collections.abc import Callable
from datetime import UTC, datetime, tzinfo
from functools import partial
from typing import Final, TextIO

from helios_desktop.cli.options import ALL_EVENTS, TailOptions
from helios_desktop.cli.output import Output, StopReason, is_utf_8, print_message
from helios_desktop.cli.watch import EventCounters, Watch, is_message
from helios_desktop.core.export.event_json import event_record
from helios_desktop.core.export.events_file import json_line
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.terminal import escaped, printable, unescaped

SEVERITY_SIGNS: Final = {Severity.INFO: " ", Severity.NOTICE: "•", Severity.WARNING: "!", Severity.CRITICAL: "✖"}
_COLOURS: Final = {
    Severity.INFO: "",
    Severity.NOTICE: "\x1b[36m",
    Severity.WARNING: "\x1b[33m",
    Severity.CRITICAL: "\x1b[1;31m",
}
_DIM: Final = "\x1b[2m"
_RESET: Final = "\x1b[0m"
_INFERRED_SIGN: Final = "ƒ"
_TYPE_WIDTH: Final = 18
_MAX_TYPE_CHARACTERS: Final = 64
_MAX_NAME_WIDTH: Final = 32
_NODE_WIDTH: Final = len(" node1")

Listener = Callable[[Observation, tuple[Event, ...]], None]


async def tail(monitor: Monitor, options: TailOptions, *, out: TextIO, err: TextIO, colour: bool) -> int:
    """Run `monitor`, and write its events to `out`. Returns the exit code."""
    warning = unknown_types_warning(options.events.types)
    if warning:
        err.write(warning + "\n")

    def make_listener(output: Output) -> Listener:
        if options.is_raw:
            return _raw_listener(output, options.events, is_terminal=colour or out.isatty())
        return _event_listener(output, line_formatter(out, as_json=options.as_json, colour=colour), options.events)

    return await print_live(
        monitor, make_listener, options.for_s, out=line_stream(out, options, colour=colour), err=err
    )


async def print_live(
    monitor: Monitor, make_listener: Callable[[Output], Listener], for_s: float | None, *, out: TextIO, err: TextIO
) -> int:
    """Run `monitor` with a listener that writes lines, and write a summary to `err` at the end.

    Returns the exit code. If the first connection fails, the command fails. If a connection is lost later, it is
    retried.
    """
    watch = Watch(monitor, partial(print_message, err))
    output = Output(out, watch.stop)
    counters = EventCounters(monitor)
    remove_listeners = [monitor.listen(make_listener(output)), monitor.listen(counters.count)]
    try:
        result = await watch.run(for_s)
    finally:
        for remove_listener in remove_listeners:
            remove_listener()
    output.flush()
    if result.reason is StopReason.INTERRUPTED and err.isatty():
        err.write("\n")  # after the ^C that the terminal shows
    if result.error is not None:
        print_message(err, result.error)
    elif result.reason is not StopReason.OUTPUT_CLOSED:
        err.write(counters.summary() + "\n")
    err.flush()
    return result.code


def unknown_types_warning(types: frozenset[str] | None, *, is_live: bool = True) -> str:
    """Return a warning if some types are unknown, or "". A newer gateway may send them, so this is no error."""
    unknown = sorted((types or frozenset()) - EVENT_TYPES.keys())
    if not unknown:
        return ""
    hints = []
    for name in unknown:
        nearest = difflib.get_close_matches(name, EVENT_TYPES, 1)
        hints.append(f"“{name}” (did you mean {nearest[0]}?)" if nearest else name)
    return (
        f"helios-desktop: unknown event type: {', '.join(hints)}. Waiting for it anyway."
        if is_live
        else f"helios-desktop: unknown event type: {', '.join(hints)}. Searching for it anyway."
    )


def _event_listener(output: Output, format_line: Callable[[Event], str], events: EventFilter) -> Listener:
    def listener(_observation: Observation, new_events: tuple[Event, ...]) -> None:
        for event in new_events:
            # An event that completes an earlier one has no line of its own.
            if event.completes is None and _admits(events, event):
                output.write(format_line(event))

    return listener


def _raw_listener(output: Output, events: EventFilter, *, is_terminal: bool) -> Listener:
    def listener(observation: Observation, new_events: tuple[Event, ...]) -> None:
        if not is_message(observation):
            return
        # Without a filter, messages without any event are written as well.
        if events == ALL_EVENTS or any(_admits(events, event) and not event.is_derived for event in new_events):
            output.write(raw_line(observation, is_terminal=is_terminal))

    return listener


def _admits(events: EventFilter, event: Event) -> bool:
    return events.admits_type(event.type) and events.admits_names(event.node, event.observer)


def line_stream(out: TextIO, options: TailOptions, *, colour: bool) -> TextIO:
    """Return the stream for the lines. Coloured lines and raw messages need one that does not escape them again."""
    return unescaped(out) if options.is_raw or (colour and not options.as_json) else out


def line_formatter(out: TextIO, *, as_json: bool, colour: bool) -> Callable[[Event], str]:
    """Return a function that formats an event as one line without its line end, as text or as JSON."""
    if not as_json:
        return EventFormatter(None, is_coloured=colour).line
    is_ascii = not is_utf_8(out)
    return lambda event: json_line(event_record(event), is_ascii=is_ascii).rstrip("\n")


def raw_line(frame: Observation, *, is_terminal: bool) -> str:
    """Return a message as it was received. For a terminal, control characters are escaped."""
    text = frame.text.rstrip("\r\n")
    return escaped(text) if is_terminal else text


class EventFormatter:
    """Formats events in aligned columns: time, severity, gateway and node, type, summary.

    zone: the time zone; None means the local one
    """

    def __init__(self, zone: tzinfo | None, *, is_coloured: bool) -> None:
        self._zone = zone
        self._is_coloured = is_coloured
        self._name_width = 0

    def line(self, event: Event) -> str:
        """Return the line, without characters that could control a terminal."""
        name = printable(event.observer)
        if event.node and event.node != event.observer:
            name = f"{name} {printable(event.node)}".lstrip()
        if len(name) > _MAX_NAME_WIDTH:
            name = name[: _MAX_NAME_WIDTH - 1] + "…"
        # Leave room for the node while it is unknown, so that the columns do not move when it becomes known.
        self._name_width = max(self._name_width, len(name) + (0 if event.node else _NODE_WIDTH))
        name = name.ljust(self._name_width)
        event_type = printable(event.type)[:_MAX_TYPE_CHARACTERS].ljust(_TYPE_WIDTH)
        text = escaped(f"{_INFERRED_SIGN} {summary(event)}" if event.is_derived else summary(event))
        if self._is_coloured:
            event_type = _coloured(event_type, _COLOURS[event.severity])
        start = line_start(event.at_ns, event.severity, self._zone, is_coloured=self._is_coloured)
        return f"{start} {name}  {event_type}  {text}".rstrip()


def line_start(at_ns: int, severity: Severity, zone: tzinfo | None, *, is_coloured: bool) -> str:
    """Return the time and the sign of the severity. If `zone` is None, the time is local."""
    at = datetime.fromtimestamp(at_ns // NS, UTC).astimezone(zone)
    # With the offset from UTC, because an hour occurs twice when daylight saving time ends.
    time = f"{at:%Y-%m-%d %H:%M:%S}.{at_ns % NS // 1_000_000:03d}{at:%z}"
    sign = SEVERITY_SIGNS[severity]
    return f"{_coloured(time, _DIM)} {_coloured(sign, _COLOURS[severity])}" if is_coloured else f"{time} {sign}"


def _coloured(text: str, colour: str) -> str:
    return f"{colour}{text}{_RESET}" if colour else text
