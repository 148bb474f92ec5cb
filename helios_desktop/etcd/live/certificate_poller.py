"""Check a member's TLS certificate periodically, and more often around its expiry."""

import logging
from collections.abc import Callable
from typing import Final

from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.connector import Connector
from helios_protocol.timestamps import NS

CERTIFICATE_PERIOD_NS: Final = 3_600 * NS
RETRY_CERTIFICATE_NS: Final = 60 * NS
EXPIRED_CERTIFICATE_PERIOD_NS: Final = 4 * NS
"""Interval between checks while a certificate is expired.

An expired certificate is reported as a critical fault. Frequent checks clear the fault soon after a renewal.
"""

_log = logging.getLogger(__name__)


class CertificatePoller:
    """Poller for the expiry time of one member's certificate."""

    def __init__(self, name: str, now_ns: Callable[[], int]) -> None:
        """Initialize the poller. `name` identifies the member in log messages."""
        self._name = name
        self._now_ns = now_ns
        self._due_ns = 0

    def make_due(self) -> None:
        """Force a check at the next poll, since the certificate may have changed after a reconnect."""
        self._due_ns = 0

    async def read_if_due(self, connector: Connector) -> str:
        """Read the certificate's expiry time if a check is due, and return it as a string of epoch seconds.

        Return "" if no check is due or the expiry time is unknown.
        """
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
            # Check again just before expiry, in case of a last-minute renewal.
            self._due_ns = min(now_ns + CERTIFICATE_PERIOD_NS, max(now_ns + NS, (expires_s - 2) * NS))
        return str(expires_s or "")
