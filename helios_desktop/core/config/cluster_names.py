"""Match the table names in `[alerts.thresholds]`, which are IDs or addresses, with clusters."""

from collections.abc import Collection, Sequence
from functools import lru_cache

from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.address import Address, AddressError


def cluster_keys(addresses: Sequence[Address], saved_id: str) -> tuple[str, ...]:
    """Return the names that refer to a cluster, in rising precedence: its ID or else its first address comes last."""
    places = [address.place for address in reversed(addresses)]
    return (*places, saved_id) if saved_id else tuple(places)


@lru_cache(1024)
def places_in(name: str) -> tuple[str, ...]:
    """Return the normalized addresses in a table's name, or nothing if the name is not an address."""
    if ":" not in name and "." not in name:
        return ()  # an ID would also pass for a host name
    try:
        return tuple(address.place for address in parse_addresses(name))
    except AddressError:
        return ()


def matching_tables(names: Collection[str], keys: Sequence[str]) -> list[str]:
    """Return the table names that refer to the cluster with these `cluster_keys`, in rising precedence."""
    matches = [name for key in keys for name in names if name == key or key in places_in(name)]
    return list(dict.fromkeys(matches))
