"""The part of advice that depends on the kind of cluster."""

from collections.abc import Iterable, Sequence
from typing import Final

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.rules.commands import address_arguments, fill, on_host
from helios_desktop.core.cluster.rules.rule import ON_HOST, Step
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.model.text_utils import members_text


class Adviser:
    """Supplies the parts of advice that depend on the kind of cluster: commands, links and hints about metrics.

    A plugin passes an instance of a subclass as `Plugin.adviser`. This base class suits a cluster without a command
    line tool, instructions or measurements, like Helios.
    """

    def complete(self, steps: Sequence[Step], state: ClusterState, nodes: Sequence[str], period: str) -> list[Step]:
        """Return the steps with their commands and links filled in. An unknown command or link becomes "".

        Args:
            steps: Steps whose commands are still templates.
            state: Supplies the addresses of the members.
            nodes: The affected members, if any. The commands are for the first.
            period: The options of journalctl that select the time of the incident. They replace `{period}` as they are,
                so they must be quoted for a shell.
        """
        node = nodes[0] if nodes else ""
        arguments = address_arguments(state, node) | {"period": period}

        def command(template: str) -> str:
            line = fill(template, arguments)
            return on_host(line, state, node) if template.startswith(ON_HOST) else line

        return [step._replace(command=command(step.command), link=self.url(step.link)) for step in steps]

    def url(self, _link: str, /) -> str:
        """Return the URL of the instructions for an advice step. The base class returns "", for no URL.

        Args:
            _link: The `Step.link`: a `Procedure`, or a URL from a plugin's rule.
        """
        return ""

    def blind_spot(self, evidence: Evidence, /) -> str:
        """Return a text for the user about what cannot be monitored, for `ClusterHealth.blind_spot`; "" for nothing."""
        if evidence.has_peer_reports:
            return ""
        named = {observer.node for observer in evidence.state.observers.values()}
        unwatched = [node for node in evidence.state.members if node not in named]
        if not unwatched or None in named:
            return ""
        return (
            f"Not watched: {members_text(unwatched)}. These servers do not report on their peers, so it is unknown "
            "whether a node that is not watched has failed, and when."
        )

    def missing_metrics(self) -> str:
        """Return advice for the user about a server that sends a status, but no measurements; "" if there is none."""
        return ""

    def missing_status(self, _report: MemberReport, /) -> str:
        """Return a diagnosis and advice for a server that sends measurements, but no status.

        The result is "" if the server's report shows no reason, and always in this base class.
        """
        return ""

    def forecast(self, _report: MemberReport, /) -> str:
        """Return when the database is full, as a phrase such as `full in 3 h`; "" if it does not keep growing."""
        return ""


ADVISERS: Final[dict[str, Adviser]] = {}
"""These are the advisers of the plugins, by the name of a source."""


def adviser_of(observers: Iterable[ObserverState]) -> Adviser:
    """Return the adviser of the first observer whose source is in `ADVISERS`; otherwise a plain `Adviser`."""
    return next((ADVISERS[observer.source] for observer in observers if observer.source in ADVISERS), Adviser())
