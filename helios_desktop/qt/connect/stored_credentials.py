"""Existing credentials of a connection that is being edited."""

from dataclasses import dataclass

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.registry import accepts_tokens
from helios_desktop.qt.connect.config_builder import valid_addresses


@dataclass
class StoredCredentials:
    """Credentials to use when the password and token fields are left blank.

    Attributes:
        credentials: The credentials that the open cluster is using, or else those from the keyring. Their `scope` lists
            the hosts that are allowed to receive them.
        is_remembered: The initial state of *Remember password*.
    """

    credentials: Credentials
    is_remembered: bool = True

    def credentials_for(self, cluster: SavedCluster) -> Credentials:
        """Return the stored credentials that can be used with the edited settings in `cluster`.

        The password is omitted if `cluster` has no username. The token is omitted if the cluster's servers do not
        accept tokens.
        """
        password = self.credentials.password if cluster.username else ""
        token = self.credentials.token if accepts_tokens(valid_addresses(cluster)) else ""
        username = "" if token and not password else cluster.username
        return Credentials(username, password, token, scope=self.credentials.scope)
