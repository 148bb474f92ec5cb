"""The failure modes of the stub."""

from enum import StrEnum


class Mode(StrEnum):
    """REST works in all modes, except where stated."""

    SUCCESS = "well"
    HUB_OFF = "hub-off"  # 101, but no messages: `Gateway.Start` was not called
    RAFT_OFF = "raft-off"  # 101, pings answered, no data; REST says 503
    RAFT_DISABLED = "raft-disabled"  # the same, but REST's status says 500
    PLUGIN = "plugin"  # `http_access` wraps the response, so the upgrade fails with 500
    PROXY = "proxy"  # a proxy does not forward the Upgrade header: 400
    PROXY_502 = "proxy-502"  # the proxy responds with 502
    PROXY_HANGS = "proxy-hangs"  # the proxy does not respond

    @property
    def has_status(self) -> bool:
        """Return whether the gateway sends statuses."""
        return self not in {Mode.RAFT_OFF, Mode.RAFT_DISABLED}
