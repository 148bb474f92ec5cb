"""A row of the timeline as text, which the filter, the clipboard and the exports all use."""

import re
from collections.abc import Mapping
from datetime import tzinfo
from typing import Final, NamedTuple

from helios_desktop.core.cluster.incidents.rows import incident_row
from helios_desktop.core.model.change_text import change_text, subject_of
from helios_desktop.core.model.event import Event, one_line, summary
from helios_desktop.core.model.event_filter import SEPARATOR, EventFilter, TextMatcher
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import count_text, moment, plain_numbers
from helios_desktop.core.model.incident import Incident

MARKDOWN_HEADER: Final = "| Time | Severity | Node | Event | Duration |\n|---|---|---|---|---|\n"
_MARKUP: Final = re.compile(r"[\\`*_\[\]<>|~&]")
_WORD_OR_SIGN: Final = re.compile(r"[^\s\\`|<>\[\]()]+|\S")
_LINK: Final = re.compile(r"//|www\.|@|\w\.[^\W\d]{2}", re.IGNORECASE)
"""What tickets and chats make a link of: a URL, a mail address, a mention or a domain."""


class TimelineRow(NamedTuple):
    """What a row says.

    nodes:     whom it is about; empty for the whole cluster
    event:     None if it has none, like a period without data
    is_inside: it is listed below an incident, or below a later repeat
    earlier:   how many repeats are folded into it
    """

    at_ns: int
    severity: Severity
    nodes: tuple[str, ...]
    type: str
    text: str
    event: Event | None = None
    duration: str = ""
    is_inside: bool = False
    earlier: int = 0

    @property
    def counted_text(self) -> str:
        """Its text, with the number of repeats if it has any."""
        return f"{self.text} ({count_text(self.earlier)} earlier)" if self.earlier else self.text

    @property
    def observer(self) -> str:
        """The server that reported it; "" if none did."""
        return "" if self.event is None else self.event.observer

    @property
    def subject(self) -> str:
        """Its nodes; otherwise the server that it is about, or `cluster`."""
        server = "" if self.event is None or self.event.is_derived else subject_of(self.event, {})
        return ", ".join(self.nodes) or server or "cluster"

    @property
    def searched_text(self) -> str:
        """The columns in which the filter looks for words and patterns."""
        details = "" if self.event is None else summary(self.event)
        return SEPARATOR.join((self.text, self.duration, details, self.type, *self.nodes))

    def time(self, zone: tzinfo | None) -> str:
        """Return the time as `2026-12-23 03:12:09.250+01:00`. A `zone` of None is local time."""
        return moment(self.at_ns, zone).isoformat(" ", "milliseconds")

    def matches(self, chosen: EventFilter, matcher: TextMatcher, raw: str = "") -> bool:
        """Return whether the filter selects it, whatever its time. Words may be in `raw`. Raises `PatternError`."""
        if not (
            (chosen.types is None or self.type in chosen.types)
            and self.type not in chosen.hidden_types
            and (chosen.severities is None or self.severity in chosen.severities)
            and any(chosen.matches_names(node, self.observer) for node in self.nodes or ("",))
        ):
            return False
        return matcher.is_empty or matcher.matches(self.searched_text, raw)

    def as_text(self, zone: tzinfo | None) -> str:
        """Return a line for the clipboard, without its end."""
        parts = self.time(zone), one_line(self.subject), self.counted_text, self.duration
        return plain_numbers("  ".join(filter(None, parts)))

    def as_markdown(self, zone: tzinfo | None) -> str:
        """Return a line of the table that `MARKDOWN_HEADER` begins. Markup and links from a server are inactive."""
        text = f"↳ {self.text}" if self.is_inside else self.counted_text
        cells = self.time(zone), self.severity.name.lower(), one_line(self.subject), text, self.duration
        return "| " + " | ".join(_WORD_OR_SIGN.sub(_inactive, plain_numbers(cell)) for cell in cells) + " |\n"


def _inactive(word: re.Match[str]) -> str:
    # Some renderers look for links after they have removed the backslashes, but none does so in code.
    return f"`{word[0]}`" if _LINK.search(word[0]) else _MARKUP.sub(r"\\\g<0>", word[0])


def event_words(event: Event, titles: Mapping[str, str]) -> tuple[str, str]:
    """Return what happened, and the rest of the sentence. `titles` are the names of servers for the user."""
    if isinstance(event.body, Incident):
        row = incident_row(event.body, event.at_ns, is_open=True)
        return one_line(row.what), row.writes
    what, more = change_text(event, subject_of(event, titles))
    first, comma, rest = what.partition(", ")
    return (f"{first},", rest) if comma and not more else (what, more)


def row_of_event(event: Event, titles: Mapping[str, str]) -> TimelineRow:
    """Return the row of a single event."""
    body = event.body
    nodes = body.nodes if isinstance(body, Incident) else (event.node,)
    duration = incident_row(body, event.at_ns).duration if isinstance(body, Incident) and body.is_closed else ""
    text = " ".join(event_words(event, titles)).strip()
    return TimelineRow(event.at_ns, event.severity, tuple(filter(None, nodes)), event.type, text, event, duration)
