"""What to do about the problems that the reports of members show, and how urgent that is."""

from collections.abc import Mapping, Sequence
from typing import Final

from helios_desktop.core.model.event import Incident, IncidentCause
from helios_desktop.core.model.event_types import Severity

URGENT_DAYS: Final = 7
"""A certificate that expires in fewer days gets a critical alert."""
_URGENT_PERCENT: Final = 95
_PLANNED: Final = frozenset({IncidentCause.DEFRAGMENTATION, IncidentCause.CAUGHT_UP})
"""These follow from maintenance, so they get no alert."""
_CRITICAL: Final = frozenset({IncidentCause.NO_SPACE, IncidentCause.DATA_DIFFERS})

_FREE_SPACE: Final = (
    ("Back up the data, then compact the history.", "That deletes the old versions of all keys for good."),
    (
        "Then defragment one member after the other, the leader last.",
        "Only that makes the file smaller. A member does not respond meanwhile.",
    ),
)
ADVICE: Final[Mapping[IncidentCause, Sequence[tuple[str, str]]]] = {
    IncidentCause.SLOW_DISK: (
        (
            "Find out what else writes to the disk of {node}.",
            "It needs a fast disk that it does not share, if possible an SSD.",
        ),
        ("If it has to share the disk, give its process a higher disk priority.", ""),
        (
            "If {node} is leader, transfer leadership until its disk is fast again.",
            "Each write waits for the disk of the leader, and so do its heartbeats.",
        ),
    ),
    IncidentCause.LOW_SPACE: (
        *_FREE_SPACE,
        ("If the data needs that much space, raise the quota.", "It is the same for all members."),
    ),
    IncidentCause.NO_SPACE: (
        *_FREE_SPACE,
        ("Finally, disarm the alarm.", "Writes are refused until then, even if there is space again."),
    ),
    IncidentCause.DATA_DIFFERS: (
        ("Back up the data of all members", "before you restart or change anything."),
        ("Compare the data of all members,", "because an alarm does not always name the one that is damaged."),
        (
            "Replace no member unless the comparison advises that.",
            "It does if a second comparison confirms that the member differs from the majority.",
        ),
        ("Finally, disarm the alarm, if there is one.", ""),
    ),
    IncidentCause.DEFRAGMENTATION: (("Wait until it is finished.", "Do not defragment another member meanwhile."),),
    IncidentCause.NOT_STARTED: (
        (
            "Start the new member, or remove it again.",
            "Unless it is a learner, the quorum counts its vote already.",
        ),
    ),
    IncidentCause.CAUGHT_UP: (
        ("Promote {node}.", "Until then it has no vote, and the cluster tolerates no more failures with it."),
    ),
    IncidentCause.CERTIFICATE: (
        (
            "Renew the certificate of {node}.",
            "When it expires, clients and other members can no longer connect. The others may be as old.",
        ),
    ),
    IncidentCause.OTHER_CLUSTER: (
        ("Remove the address from this connection.", "Each cluster needs a connection of its own."),
        (
            "If it should be the same cluster, check how its members were started.",
            "One that was started as a new cluster never joins another one.",
        ),
    ),
}
"""The steps to take, in order, each with its reason. `{node}` is filled in."""


def alert_severity(incident: Incident) -> Severity | None:
    """Return the severity of the alert for an incident whose cause is in `PROBLEMS`; None if it gets no alert."""
    if incident.cause in _PLANNED:
        return None
    value = incident.value or 0
    is_urgent = (
        incident.cause in _CRITICAL
        or (incident.cause is IncidentCause.LOW_SPACE and value >= _URGENT_PERCENT)
        or (incident.cause is IncidentCause.CERTIFICATE and value < URGENT_DAYS)
    )
    return Severity.CRITICAL if is_urgent else Severity.WARNING
