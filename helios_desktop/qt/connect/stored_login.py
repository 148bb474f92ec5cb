"""The password or token that an edited connection already has, and the hosts that are allowed to receive it."""

from dataclasses import dataclass

from helios_desktop.core.config.cluster_config import ClusterConfig, with_tls
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.sources.registry import accepts_tokens
from helios_desktop.qt.connect.targets import valid_addresses


@dataclass
class StoredLogin:
    """The login that applies while the fields for the password and the token are empty.

    Attributes:
        credentials: What the open cluster uses, or else what the keyring has.
        approved: The connection settings with which the user has agreed to send them.
        is_remembered: The initial state of *Remember password*.
        is_locked: The keyring could not be read, so a later connection may find a secret that `credentials` lack.
    """

    credentials: Credentials
    approved: list[SavedCluster]
    is_remembered: bool = True
    is_locked: bool = False

    def credentials_for(self, cluster: SavedCluster) -> Credentials:
        """Return the stored secrets that apply to an edited cluster. Without a username, that is only a token."""
        password = self.credentials.password if cluster.username else ""
        token = self.credentials.token if accepts_tokens(valid_addresses(cluster)) else ""
        if token and not password:
            return Credentials(token=token)
        return Credentials(cluster.username, password, token)

    def unapproved_hosts(self, config: ClusterConfig) -> list[str]:
        """Return the hosts that would get a stored secret for the first time, or with weaker TLS than before."""
        may_send_secret = config.credentials.has_secret or self.is_locked
        if config.credentials.is_typed or not may_send_secret:
            return []
        return sorted({_host(address) for address in config.addresses if not self._is_approved(address, config.tls)})

    def _is_approved(self, address: Address, tls: Tls) -> bool:
        for cluster in self.approved:
            for old_address in with_tls(valid_addresses(cluster), cluster.tls):
                if _host(old_address) == _host(address) and _is_as_safe(address, tls, old_address, cluster.tls):
                    return True
        return False


def _host(address: Address) -> str:
    return address.host if address.is_socket else address.host.lower()


def _is_as_safe(address: Address, tls: Tls, old_address: Address, old_tls: Tls) -> bool:
    if not old_address.is_encrypted:
        return True
    if not address.is_encrypted:
        return False
    if old_tls.skips_verify:
        return True
    # With another CA or server name, other servers pass the verification.
    return not tls.skips_verify and tls.ca_file == old_tls.ca_file and tls.server_name == old_tls.server_name
