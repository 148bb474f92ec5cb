"""The password or token that an edited connection already has."""

from dataclasses import dataclass

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.registry import accepts_tokens
from helios_desktop.qt.connect.config_builder import valid_addresses


@dataclass
class StoredCredentials:
    """The login that applies while the fields for the password and the token are empty.

    Attributes:
        credentials: What the open cluster uses, or else what the keyring has, with its scope.
        is_remembered: The initial state of *Remember password*.
    """

    credentials: Credentials
    is_remembered: bool = True

    def credentials_for(self, cluster: SavedCluster) -> Credentials:
        """Return the stored secrets that apply to an edited cluster. Without a username, that is only a token."""
        password = self.credentials.password if cluster.username else ""
        token = self.credentials.token if accepts_tokens(valid_addresses(cluster)) else ""
        username = "" if token and not password else cluster.username
        return Credentials(username, password, token, scope=self.credentials.scope)
