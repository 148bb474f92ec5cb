"""Extension point for troubleshooting advice that depends on the cluster type."""

from collections.abc import Iterable, Sequence
from typing import Final

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.rules.commands import address_arguments, fill, on_host
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Step
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.text.sentences import members_text


class Adviser:
    """Provider of the troubleshooting advice that is specific to a cluster type, such as commands and links.

    Plugins subclass this and pass an instance as `Plugin.adviser`. The base class suits clusters such as Helios that
    have no CLI tool, runbooks or measurements.
    """

    def complete(self, steps: Sequence[Step], state: ClusterState, nodes: Sequence[str], period: str) -> list[Step]:
        """Return the steps with their commands and links filled in. An unknown command or link becomes "".

        Args:
            steps: Steps whose commands are still templates.
            state: Supplies the addresses of the members.
            nodes: The affected members, if any. Commands target the first one.
            period: The journalctl options that select the incident's time range. Substituted verbatim for `{period}`,
                so they must already be shell-quoted.
        """
        node = nodes[0] if nodes else ""
        arguments = address_arguments(state, node) | {"period": period}

        def command(template: str) -> str:
            line = fill(template, arguments)
            return on_host(line, state, node) if template.startswith(ON_HOST) else line

        return [step._replace(command=command(step.command), link=self.url(step.link)) for step in steps]

    def url(self, _link: str, /) -> str:
        """Return the documentation URL for an advice step, or "" if there is none (the default).

        Args:
            _link: The step's `link`: a maintenance `Procedure` to look up, a URL from a plugin's rule, or "".
        """
        return ""

    def blind_spot(self, evidence: Evidence, /) -> str:
        """Return a user-facing note on what the monitor cannot observe in this cluster, or "" if nothing is missing.

        If servers do not report on their peers, an unmonitored member can fail unnoticed. The base implementation lists
        such members, as in "Not monitored: n3. No connected gateway reports on its peers, …".
        """
        if evidence.has_peer_reports:
            return ""
        named = {observer.node for observer in evidence.state.observers.values()}
        unwatched = [node for node in evidence.state.members if node not in named]
        if not unwatched or None in named:
            return ""
        return (
            f"Not monitored: {members_text(unwatched)}. No connected gateway reports on its peers, "
            "so an unmonitored node can fail undetected."
        )

    def missing_metrics(self) -> str:
        """Return advice for a server that reports its status but no metrics. The default, "", means no advice."""
        return ""

    def missing_status(self, _report: MemberReport, /) -> str:
        """Return a diagnosis and advice for a server that reports metrics but no status.

        Return "" if the report shows no cause. The base implementation always returns "".
        """
        return ""

    def forecast(self, _report: MemberReport, /) -> str:
        """Forecast when the database will be full, such as `full in 3 h`. Return "" if it is not growing steadily."""
        return ""


ADVISERS: Final[dict[str, Adviser]] = {}
"""Plugin advisers, by source name."""


def adviser_of(observers: Iterable[ObserverState]) -> Adviser:
    """Return the adviser of the first server whose type has one registered, or a default `Adviser`."""
    return next((ADVISERS[observer.source] for observer in observers if observer.source in ADVISERS), Adviser())
