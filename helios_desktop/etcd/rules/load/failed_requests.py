"""As for slow requests, but some of them end with an error, mostly a timeout."""

from dataclasses import replace

from helios_desktop.etcd.rules.load import slow_requests

RULE = replace(
    slow_requests.RULE,
    name="failed_requests",
    rank=88,
    label="Requests fail",
    active="requests to {nodes} are failing",
    resolved="requests to {nodes} failed{duration}",
    why="failed requests return errors to clients. No cause was found",
)
