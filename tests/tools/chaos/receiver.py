"""A webhook receiver with fault injection, and checks of the notifications it received.

It knows only the documented JSON and the injected faults. It must not import product code.
"""

import asyncio
import re
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from aiohttp import web

WEBHOOK_FAULTS: Final = ("webhook down", "webhook 500", "webhook 404", "webhook hangs", "webhook loses responses")
_REACTION_S: Final = 3.0
"""Grace period, since a heartbeat may be in flight when a notification is rejected."""


@dataclass
class ClusterFault:
    """A fault injected into a cluster. Times are monotonic seconds.

    Attributes:
        repaired_s: When the repair began.
        relapse: A recurrence of the fault soon after the repair.
    """

    cluster: str
    kind: str
    members: Sequence[str]
    began_s: float
    repaired_s: float = float("inf")
    relapse: ClusterFault | None = None

    def is_announced(self, arrivals: Sequence[Arrival]) -> bool:
        """Return whether an alert for this fault arrived before the repair, ignoring duplicates of earlier alerts."""
        earlier = {arrival.stage for arrival in arrivals if arrival.at_s <= self.began_s}
        timely = (arrival for arrival in arrivals if arrival.at_s < self.repaired_s)
        return any(arrival.announces(self) and arrival.stage not in earlier for arrival in timely)


@dataclass(frozen=True)
class Arrival:
    """A notification delivery attempt.

    Attributes:
        sender: Identifies one run of one gateway.
        outcome: "accepted", or the webhook fault that the attempt hit.
    """

    at_s: float
    sender: str
    outcome: str
    cluster: str
    id: str
    status: str
    severity: str
    repeat: int
    summary: str

    @property
    def is_delivered(self) -> bool:
        """Whether the notification reached its recipient, even if the sender saw a failure."""
        return self.outcome in {"accepted", "webhook loses responses"}

    @property
    def stage(self) -> tuple[str, str, str, int]:
        """The deduplication key."""
        return self.id, self.status, self.severity, self.repeat

    def announces(self, fault: ClusterFault) -> bool:
        """Return whether this is an alert for the fault.

        Only the summary's first clause counts, since later clauses name other members, such as the new leader.
        """
        words = re.findall(r"\w+", re.split(r"[.;] ", self.summary)[0])
        is_named = any(member in words for member in fault.members)
        return is_named and self.status == "active" and self.cluster == fault.cluster and self.at_s > fault.began_s


@dataclass(frozen=True)
class Verdict:
    """Notification delivery results for one fault.

    Attributes:
        alert_s: Time from the fault to its first alert, or None if missing.
        end_s: Time from the repair to its last resolution, or None if missing.
        late_duplicates: Duplicates with status "active" that arrived after the resolution.
        other_ids: Additional alerts for the same fault, which a receiver cannot deduplicate.
    """

    alert_s: float | None
    end_s: float | None
    notifications: int
    duplicates: int
    late_duplicates: int
    other_ids: int
    errors: list[str]


def judge(fault: ClusterFault, arrivals: Sequence[Arrival]) -> Verdict:
    """Check a fault against all delivery attempts for its cluster's alerts that first appeared in its round."""
    deliveries = [arrival for arrival in arrivals if arrival.is_delivered]
    alerts = [arrival for arrival in deliveries if arrival.announces(fault)]
    alert_ids = {arrival.id for arrival in alerts}
    errors = [] if alerts else [f"no alert names {' or '.join(fault.members)}"]
    if fault.relapse is not None and not fault.relapse.is_announced(deliveries):
        errors.append("the second fault was not announced")
    stages: set[tuple[str, str, str, int]] = set()
    ends: dict[str, float] = {}
    late_duplicates = 0
    for arrival in deliveries:
        if arrival.status == "resolved":
            if arrival.id not in ends and not any(stage[0] == arrival.id for stage in stages):
                errors.append(f"an end without its alert: {arrival.id}")
            ends.setdefault(arrival.id, arrival.at_s)
        elif arrival.id in ends and arrival.stage in stages:
            late_duplicates += 1
        elif arrival.id in ends:
            errors.append(f"active again after its end: {arrival.id}")
        stages.add(arrival.stage)
    errors += [f"no end: {key}" for key in sorted({arrival.id for arrival in arrivals} - ends.keys())]
    own_ends = {key: at_s for key, at_s in ends.items() if key in alert_ids}
    errors += [f"resolved while the fault lasted: {key}" for key, at_s in own_ends.items() if at_s < fault.repaired_s]
    return Verdict(
        alerts[0].at_s - fault.began_s if alerts else None,
        max(own_ends.values()) - fault.repaired_s if own_ends else None,
        len(deliveries),
        len(deliveries) - len(stages),
        late_duplicates,
        max(0, len(alert_ids) - 1),
        errors,
    )


def failing_periods(arrivals: Sequence[Arrival]) -> Iterator[tuple[str, float, float]]:
    """Yield `(sender, start, end)` for periods when a sender knew delivery was failing, so no heartbeat was due."""
    attempts = defaultdict[tuple[str, str], list[Arrival]](list)
    for arrival in arrivals:
        attempts[arrival.sender, arrival.cluster].append(arrival)
    for (sender, _cluster), series in attempts.items():
        for first, second in pairwise(series):
            # After an attempt that hangs, the sender learns of the failure only when it gives up.
            is_rejected = first.outcome not in {"accepted", "webhook hangs"}
            if is_rejected and first.stage == second.stage and first.at_s + _REACTION_S < second.at_s:
                yield sender, first.at_s + _REACTION_S, second.at_s


class Receiver:
    """Receives notifications at `http://127.0.0.1:PORT/SENDER`, and heartbeats on a second port that never fails.

    Attributes:
        heartbeats: The sender and time of each heartbeat.
    """

    def __init__(self, port: int, heartbeat_port: int) -> None:
        self.port = port
        self.heartbeat_port = heartbeat_port
        self.arrivals: list[Arrival] = []
        self.heartbeats: list[tuple[str, float]] = []
        self.fault = ""
        self._webhook = web.ServerRunner(web.Server(self._on_notification, handler_cancellation=True, access_log=None))
        self._switch = web.ServerRunner(web.Server(self._on_heartbeat, access_log=None))

    async def start(self) -> None:
        """Listen until the process ends."""
        for runner, port in ((self._webhook, self.port), (self._switch, self.heartbeat_port)):
            await runner.setup()
            await web.TCPSite(runner, "127.0.0.1", port).start()

    async def set_fault(self, fault: str) -> None:
        """Activate one of `WEBHOOK_FAULTS`, or clear the fault with an empty string."""
        before, self.fault = self.fault, fault
        if fault == "webhook down":
            for site in self._webhook.sites:
                await site.stop()
        elif before == "webhook down":
            await web.TCPSite(self._webhook, "127.0.0.1", self.port).start()

    async def _on_heartbeat(self, request: web.BaseRequest) -> web.Response:
        self.heartbeats.append((request.path[1:], time.monotonic()))
        return web.Response()

    async def _on_notification(self, request: web.BaseRequest) -> web.Response:
        body = await request.json()
        fault = self.fault
        fields = (body[name] for name in ("cluster", "id", "status", "severity", "repeat", "summary"))
        self.arrivals.append(Arrival(time.monotonic(), request.path[1:], fault or "accepted", *fields))
        if fault == "webhook hangs":
            await asyncio.Event().wait()
        if fault in {"webhook down", "webhook loses responses"} and request.transport is not None:
            request.transport.abort()
        return web.Response(status={"webhook 500": 500, "webhook 404": 404}.get(fault, 200))
