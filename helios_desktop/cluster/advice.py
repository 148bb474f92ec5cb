"""What to do about the problems that the reports of members show, and how urgent that is."""

from collections.abc import Mapping, Sequence
from typing import Final

from helios_desktop.events.event import Incident, IncidentCause
from helios_desktop.events.event_types import Severity
from helios_desktop.i18n import _

URGENT_DAYS: Final = 7
"""A certificate that expires earlier is urgent."""
_URGENT_PERCENT: Final = 95
_PLANNED: Final = frozenset({IncidentCause.DEFRAGMENTATION, IncidentCause.CAUGHT_UP})
"""Someone is working on the cluster, and needs no alert about it."""
_CRITICAL: Final = frozenset({IncidentCause.NO_SPACE, IncidentCause.DATA_DIFFERS})

_FREE_SPACE: Final = (
    (_("Back up the data, then compact the history."), _("That deletes the old versions of all keys for good.")),
    (
        _("Then defragment one member after the other, the leader last."),
        _("Only that makes the file smaller. A member does not respond meanwhile."),
    ),
)
ADVICE: Final[Mapping[IncidentCause, Sequence[tuple[str, str]]]] = {
    IncidentCause.SLOW_DISK: (
        (
            _("Find out what else writes to the disk of {node}."),
            _("It needs a fast disk that it does not share, if possible an SSD."),
        ),
        (_("If it has to share the disk, give its process a higher disk priority."), ""),
        (
            _("If {node} is leader, transfer leadership until its disk is fast again."),
            _("Each write waits for the disk of the leader, and so do its heartbeats."),
        ),
    ),
    IncidentCause.LOW_SPACE: (
        *_FREE_SPACE,
        (_("If the data needs that much space, raise the quota."), _("It is the same for all members.")),
    ),
    IncidentCause.NO_SPACE: (
        *_FREE_SPACE,
        (_("Finally, disarm the alarm."), _("Writes are refused until then, even if there is space again.")),
    ),
    IncidentCause.DATA_DIFFERS: (
        (_("Back up the data of all members"), _("before you restart or change anything.")),
        (_("Compare the data of all members,"), _("because an alarm does not always name the one that is damaged.")),
        (
            _("Replace no member unless the comparison advises that."),
            _("It does if a second comparison confirms that the member differs from the majority."),
        ),
        (_("Finally, disarm the alarm, if there is one."), ""),
    ),
    IncidentCause.DEFRAGMENTATION: (
        (_("Wait until it is finished."), _("Do not defragment another member meanwhile.")),
    ),
    IncidentCause.NOT_STARTED: (
        (
            _("Start the new member, or remove it again."),
            _("Unless it is a learner, the quorum counts its vote already."),
        ),
    ),
    IncidentCause.CAUGHT_UP: (
        (_("Promote {node}."), _("Until then it has no vote, and the cluster tolerates no more failures with it.")),
    ),
    IncidentCause.CERTIFICATE: (
        (
            _("Renew the certificate of {node}."),
            _("When it expires, clients and other members can no longer connect. The others may be as old."),
        ),
    ),
    IncidentCause.OTHER_CLUSTER: (
        (_("Remove the address from this connection."), _("Each cluster needs a connection of its own.")),
        (
            _("If it should be the same cluster, check how its members were started."),
            _("One that was started as a new cluster never joins another one."),
        ),
    ),
}
"""Steps in their order, each with its reason."""


def alert_severity(incident: Incident) -> Severity | None:
    """Return how severe the alert for such an incident is; None if there is none."""
    if incident.cause in _PLANNED:
        return None
    value = incident.value or 0
    is_urgent = (
        incident.cause in _CRITICAL
        or (incident.cause is IncidentCause.LOW_SPACE and value >= _URGENT_PERCENT)
        or (incident.cause is IncidentCause.CERTIFICATE and value < URGENT_DAYS)
    )
    return Severity.CRITICAL if is_urgent else Severity.WARNING
