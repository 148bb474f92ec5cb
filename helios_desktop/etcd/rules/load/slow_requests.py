"""The log of a member shows a request that waited for 2 s, or waits of 0.5 s that last, and no line shows why."""

from typing import Final

from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step

_STEPS: Final = (
    Step(
        "Check the disk{pl} and the load of {nodes} from {at} on.",
        "etcd logs a slow disk only once a sync has ended, and only if that took more than a second.",
        ON_HOST + "journalctl -t kernel {period}",
    ),
    Step("Check the network between {ends}.", "Each write needs a round trip to the leader.", "ping -c 20 {host}"),
    Step("If it happens again, watch the cluster live.", "Its metrics show what the log does not."),
)

RULE = Rule(
    name="slow_requests",
    condition=lambda _facts: (),
    reads="only recordings that version 0.2.0 made of logs",
    rank=89,
    label="Requests wait",
    active="requests to {nodes} are slow ({detail})",
    resolved="requests to {nodes} were slow{duration} ({detail})",
    why="slow requests make clients wait. No cause was found",
    advice=_STEPS,
    review=None,
    disturbs=True,
    is_slowness=True,
)
