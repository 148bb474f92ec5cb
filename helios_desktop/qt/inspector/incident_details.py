"""Explains an incident, open or over: why, what it meant for writes, its timeline, the evidence, and what to do."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import Signal
from PySide6.QtGui import QImage

from helios_desktop.core.cluster.headline import headline_covers
from helios_desktop.core.cluster.health.connectivity import peer_links
from helios_desktop.core.cluster.incidents.advice import cluster_steps
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import node_name_of
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.formatting import clock_style, plain_numbers, time_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.recordings.state_at import EmptyError, state_at_time
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.timeline.description import EvidenceLine, IncidentDescription
from helios_desktop.qt.inspector.connectivity_drawing import draw_connectivity
from helios_desktop.qt.inspector.details_page import (
    DetailLine,
    DetailsPage,
    cited,
    lines,
    numbered,
    paragraph,
    section,
    short_time,
    steps,
)
from helios_desktop.qt.style.measures import MARGIN
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.clipboard import copy_to_clipboard
from helios_system.tasks import LatestTask, Tasks

MAX_REASONS: Final = 16
"""The most severe reasons come first, so a large cluster loses only the least important ones."""
_SHARES: Final = (0.5, 0.75, 0.9, 0.25)
"""Where in a past incident to look for links that failed. Near its ends, the reports may not show them."""


class IncidentDetails(DetailsPage):
    """The side panel's page that explains the incident in `view.description`.

    Without an incident, the page lists the reports from which the health follows. It does not repeat what the headline
    says. `offered` returns the titles, by key, of those among some graphs that the user can add.
    """

    graph_chosen = Signal(str)
    """The user wants to see the graph with this key."""

    def __init__(self, view: ViewContext, tasks: Tasks, offered: Callable[[Sequence[str]], Mapping[str, str]]) -> None:
        super().__init__(view)
        self._offered = offered
        self._picture = QImage()
        self._picture_number = 0
        self._during: ClusterState | None = None
        self._loaded: tuple[Path, tuple[int, int]] | None = None
        self._loading = LatestTask(tasks)
        self.followed.connect(self._open_link)
        view.description_changed.connect(self.redraw)

    def make_body(self) -> str:
        """Return the incident's impact, timeline, evidence and advice as HTML; without an incident, the health."""
        view = self._view
        description = self._view.description
        self.text.setAccessibleDescription("")
        subject = "" if description is None else str(description.incident.key)
        if subject != self.subject:
            self.subject = subject
            self.opened = ""
        if description is None:
            return self._present()
        short = view.names.shorten
        is_open = view.is_present and description.incident.until_ns is None
        # The headline is about the present, and only about what matters most.
        is_named = is_open and headline_covers(view.health, description.incident)
        self.title = short(description.title if is_named else f"{description.title} {description.duration}".rstrip())
        marks = [
            DetailLine(time_text(mark.at_ns, description.zone), short(mark.what), short(mark.more))
            for mark in description.marks
        ]
        offered = self._offered(description.graphs).items()
        graphs = [DetailLine("Show", title, link=f"graph:{key}") for key, title in offered]
        what, more = description.impact
        impact = cited(what) + (paragraph("", short(more)) if more else "")
        return "".join(
            (
                "" if is_named else paragraph("", description.period),
                section("Impact on writes", impact),
                section("What to do", steps(description.steps, short)) if is_open else "",
                section("What happened", numbered(marks)),
                section("Graphs that explain it", lines(graphs, 48)),
                self._connectivity(description, is_open=is_open),
                section("Evidence", *self._evidence(description.evidence), cited("", short(description.why))),
                "" if is_open else section("What to do", steps(description.steps, short)),
                self._others(description) + self._blind_spot() if view.is_present else "",
            )
        )

    def copy_text(self) -> None:
        """Copy the shown incident's description to the clipboard, with the full names of the nodes.

        If no incident is shown, copy the cluster's health and the text of this page.
        """
        view = self._view
        text = f"{view.health.text}\n{self.text.plain_text}" if view.description is None else view.description.text
        copy_to_clipboard(plain_numbers(text))

    def _present(self) -> str:
        view = self._view
        if view.missing:
            self.title = view.missing
            return ""
        level = view.health.level
        verb = "is" if view.is_present else "was"
        self.title = f"Why the {'health' if level is Health.UNKNOWN else 'cluster'} {verb} {level.value}"
        advice = [] if level is Health.HEALTHY or not view.is_present else cluster_steps(view.state, self.clock_text)
        return "".join(
            (
                section("What to do", steps(advice, view.names.shorten)),
                self._others(None) if view.is_present else "",
                self._blind_spot(),
                section("Evidence", *self._evidence(list(self._reports()))),
            )
        )

    def _reports(self) -> Iterator[EvidenceLine]:
        view = self._view
        for reason in view.health.reasons[:MAX_REASONS]:
            texts = ("", reason.text) if reason.level is Health.HEALTHY else (reason.text, "")
            if (message := reason.evidence) is None:
                yield EvidenceLine(*texts)
            else:
                at = short_time(message.received_ns, view.now_ns, view.times)
                yield EvidenceLine(*texts, f"{node_name_of(message.observer, view.state)}, {at}", message)

    def _evidence(self, evidence: Sequence[EvidenceLine]) -> Iterator[str]:
        short = self._view.names.shorten
        for number, line in enumerate(evidence):
            # What is kept of a log line is not its original text.
            raw = None if line.quote else line.message
            link, below = ("", "") if raw is None else self.message(f"{number}", raw.text)
            yield (
                cited(
                    emphasis=short(line.what),
                    text=short(line.more),
                    source=short(line.source),
                    link=link,
                    quote=line.quote,
                )
                + below
            )

    def _blind_spot(self) -> str:
        text = self._view.names.shorten(self._view.health.blind_spot)
        return section("Blind spots", paragraph("", text) if text else "")

    def _others(self, description: IncidentDescription | None) -> str:
        view = self._view
        found = [
            DetailLine(
                self.clock_text(incident.since_ns),
                view.names.shorten(incident.sentence),
                "" if incident.back_ns is None else "Recovering.",
                link=f"incident:{place}",
            )
            for place, incident in enumerate(view.state.open_incidents)
            if description is None or incident.key != description.incident.key
        ]
        return section("Open incidents" if description is None else "Other open incidents", lines(found))

    def _open_link(self, link: str) -> None:
        (kind, _colon, name) = link.partition(":")
        incidents = self._view.state.open_incidents
        if kind == "graph":
            self.graph_chosen.emit(name)
        elif int(name) < len(incidents):
            self._view.navigator.open_incident(incidents[int(name)])

    # Connectivity

    def _connectivity(self, description: IncidentDescription, *, is_open: bool) -> str:
        if not description.is_about_network:
            return ""
        view = self._view
        state = view.state if is_open else self._state_during(description)
        if state is None or not _has_failed_link(state):
            return ""  # the links that work would say that all is well
        width = max(200, self.text.viewport().width() - 2 * MARGIN)
        links = peer_links(state)
        image = draw_connectivity(links, state.health, view.theme, width, self.devicePixelRatioF())
        if image is None:
            return ""
        self.text.setAccessibleDescription(" ".join(link.text for link in links))
        if image != self._picture:
            # Under another name, so that the text is laid out again.
            self._picture, self._picture_number = image, self._picture_number + 1
        name = f"connectivity{self._picture_number}"
        size = image.deviceIndependentSize().toSize()
        self.text.images = {name: image}
        return section(
            "Connectivity" if is_open else f"Connectivity at {time_text(state.now_ns, clock_style(view.times))}",
            f'<div class="picture"><img src="{name}" width="{size.width()}" height="{size.height()}"></div>',
        )

    def _state_during(self, description: IncidentDescription) -> ClusterState | None:
        """Return a state in which links failed, once it has been read from the recording."""
        source = self._view.source
        wanted = (
            None if source is None or source.recording_path is None else (source.recording_path, description.span_ns)
        )
        if wanted != self._loaded:
            self._loaded = wanted
            self._during = None
            self._loading.cancel()
            if wanted is not None:
                self._loading.start(self._load(*wanted))
        return self._during

    async def _load(self, path: Path, span_ns: tuple[int, int]) -> None:
        self._during = await in_thread(partial(_read_state, path, *span_ns))
        self.redraw()


def _has_failed_link(state: ClusterState) -> bool:
    return not all(link.works for link in peer_links(state))


def _read_state(path: Path, since_ns: int, until_ns: int) -> ClusterState | None:
    try:
        with JournalReader(path) as reader:
            states = (state_at_time(reader, since_ns + round(share * (until_ns - since_ns))) for share in _SHARES)
            return next(
                (state for state in states if since_ns <= state.now_ns <= until_ns and _has_failed_link(state)), None
            )
    except (*FAILURES, EmptyError):
        return None
