"""How a period of leadership is described."""

from helios_desktop.core.cluster.history.roles import LeadershipInterval
from helios_desktop.core.model.formatting import count_text


def leadership_text(lead: LeadershipInterval) -> str:
    """Return `Leader node1 · term 7`, `Leader unknown`, or `No leader` with the duration of the outage if known."""
    if lead.leader is None:
        if lead.outage is not None:
            return f"No leader{lead.outage.for_text}"
        return "No leader" if lead.is_known else "Leader unknown"
    return f"Leader {lead.leader} · term {count_text(lead.term)}"
