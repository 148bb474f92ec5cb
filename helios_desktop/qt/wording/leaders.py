"""How a period of leadership is described."""

from helios_desktop.core.cluster.history.roles import LeadershipInterval
from helios_desktop.core.model.formatting import UNKNOWN, count_text


def leadership_text(lead: LeadershipInterval) -> str:
    """Return `Leader node1 · term 7`, `Leader unknown`, or `No leader` with the duration of the outage if known."""
    if lead.leader is None:
        if lead.outage is not None:
            return f"No leader{lead.outage.for_text}"
        return "No leader" if lead.is_known else "Leader unknown"
    term = UNKNOWN if lead.term is None else count_text(lead.term)
    return f"Leader {lead.leader} · term {term}"
