"""What happened and when. For an incident that is over, it takes the place of the headline and the cards."""

from helios_desktop.core.model.event_types import Severity
from helios_desktop.qt.style.measures import MARGIN
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.heading import Heading, Headline
from helios_desktop.qt.widgets.labels import show_tip
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour


class IncidentTitle(Heading):
    """The heading with the title, duration and period of a past incident. It is hidden in any other view."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        view.description_changed.connect(self._show_description)
        view.appearance_changed.connect(self._show_description)
        self.setContentsMargins(MARGIN, 5, MARGIN, 2)
        self.hide()

    def _show_description(self) -> None:
        view, description, theme = self._view, self._view.description, self._view.theme
        if description is not None and view.is_past_incident:
            headline = Headline(view.names.shorten(description.title), description.duration, description.period)
            symbol, is_minor = incident_symbol(description.incident), description.incident.severity < Severity.WARNING
            colour = theme.text_secondary if is_minor else lasting_colour(symbol, theme)
            self.display(headline, symbol, colour)
            self.setAccessibleName(f"{headline.text} {headline.duration}".strip())
            show_tip(self, description.title)
        self.setVisible(view.is_past_incident)
