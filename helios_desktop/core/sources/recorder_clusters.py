"""The clusters behind a recorder's address."""

from dataclasses import dataclass, replace
from typing import Final

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import detail_of
from helios_protocol.endpoints import cluster_path

MAX_NAMES: Final = 200
"""Number of names to keep from a recorder's list, which is untrusted."""
_MAX_LISTED: Final = 50


@dataclass(frozen=True)
class RecorderClusters:
    """A recorder's address and the names of its clusters. The bare address serves the first one.

    `omitted` counts the clusters beyond `MAX_NAMES`, and those whose name contains a secret.
    `is_first_redacted` is set if the first name contained a secret, so that it cannot be part of an address.
    """

    root: Address
    names: tuple[str, ...]
    omitted: int = 0
    is_first_redacted: bool = False

    @property
    def has_others(self) -> bool:
        """Whether the recorder has more clusters than the first."""
        return len(self.names) + self.omitted > 1

    def address_of(self, name: str) -> Address:
        """Return a cluster's own address."""
        return replace(self.root, path=self.root.path + cluster_path(name))

    @property
    def listing(self) -> str:
        """The clusters' addresses on one line."""
        text = ", ".join(str(self.address_of(name)) for name in self.names[:_MAX_LISTED])
        omitted = len(self.names[_MAX_LISTED:]) + self.omitted
        return f"{text} and {omitted} more".removeprefix(" and ") if omitted else text

    @property
    def notice(self) -> str:
        """A warning for users of the bare address."""
        others = replace(self, names=self.names[1:])
        return f"This address shows only {detail_of(self.names[0])}. The recorder has other clusters: {others.listing}"
