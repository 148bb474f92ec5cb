"""Failure modes of the fake Go gateway."""

from enum import StrEnum


class Mode(StrEnum):
    """A simulated gateway or proxy failure. REST keeps working unless noted."""

    SUCCESS = "well"
    HUB_OFF = "hub-off"  # 101, but no messages: `Gateway.Start` was not called
    RAFT_OFF = "raft-off"  # 101, pings answered, no data; REST returns 503
    RAFT_DISABLED = "raft-disabled"  # like RAFT_OFF, but the REST status endpoint returns 500
    PLUGIN = "plugin"  # `http_access` wraps the response, so the upgrade fails with 500
    PROXY = "proxy"  # a proxy does not forward the Upgrade header: 400
    PROXY_502 = "proxy-502"  # the proxy responds with 502
    PROXY_HANGS = "proxy-hangs"  # the proxy does not respond

    @property
    def has_status(self) -> bool:
        """Whether the gateway sends status messages in this mode."""
        return self not in {Mode.RAFT_OFF, Mode.RAFT_DISABLED}
