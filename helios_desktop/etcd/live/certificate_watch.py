"""Decides when the certificate of a member is read: rarely, but in time to see it expire, or be renewed."""

import logging
from collections.abc import Callable
from typing import Final

from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.connector import Connector
from helios_protocol.timestamps import NS

CERTIFICATE_PERIOD_NS: Final = 3_600 * NS
RETRY_CERTIFICATE_NS: Final = 60 * NS
EXPIRED_CERTIFICATE_PERIOD_NS: Final = 4 * NS
"""An expired certificate is critical, so its renewal must be noticed soon."""

_log = logging.getLogger(__name__)


class CertificateWatch:
    """Reads when the certificate of one member expires."""

    def __init__(self, name: str, now_ns: Callable[[], int]) -> None:
        """`name` is for the log."""
        self._name = name
        self._now_ns = now_ns
        self._due_ns = 0

    def make_due(self) -> None:
        """Read the certificate at the next call, since a new connection can have another certificate."""
        self._due_ns = 0

    async def read_if_due(self, connector: Connector) -> str:
        """Return the text of the observation; "" if none is due, or the expiry is unknown."""
        now_ns = self._now_ns()
        if now_ns < self._due_ns:
            return ""
        try:
            expires_s = await connector.read_certificate_expiry()
        except CallError as error:
            _log.info("%s: no certificate (%s)", self._name, error)
            self._due_ns = now_ns + RETRY_CERTIFICATE_NS
            return ""
        if expires_s is None:
            self._due_ns = now_ns + CERTIFICATE_PERIOD_NS
        elif expires_s * NS < now_ns:
            self._due_ns = now_ns + EXPIRED_CERTIFICATE_PERIOD_NS
        else:
            # It may be renewed just before it expires.
            self._due_ns = min(now_ns + CERTIFICATE_PERIOD_NS, max(now_ns + NS, (expires_s - 2) * NS))
        return str(expires_s or "")
