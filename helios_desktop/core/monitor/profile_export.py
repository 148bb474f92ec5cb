"""Exports saved clusters to a file for other users, and imports such a file.

The file contains no secrets, and an import never sends a saved password to another gateway. CA file, login path and the
permission to connect unencrypted are settings of one machine, so they are neither exported nor imported.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import asdict, replace

from helios_desktop.core.config.saved_clusters import Profile, ProfileError, new_id, read_profiles, table_of
from helios_desktop.core.config.text_file import FileError, read_whole, with_entry
from helios_desktop.core.sources.address import AddressError
from helios_desktop.core.sources.address_parser import parse_addresses

_LOCAL_SETTINGS: Final = {"ca_file": "", "cert_file": "", "key_file": "", "allows_plain_text": False, "login_path": ""}


@dataclass(frozen=True)
class Incoming:
    """One cluster of an import.

    profile: as it will be saved; without an ID if it is new
    before:  the saved cluster of the same name that it replaces; None if it is new
    """

    profile: Profile
    before: Profile | None

    @property
    def differing(self) -> tuple[str, ...]:
        """Return the names of the settings that change."""
        before = {} if self.before is None else asdict(self.before)
        return tuple(key for key, value in asdict(self.profile).items() if value != before.get(key, value))

    @property
    def keeps_secrets(self) -> bool:
        """Return whether the saved password and token remain: only if the cluster has no new gateways.

        With another TLS server name, the same address can be another gateway.
        """
        before = self.before
        return (
            before is not None
            and set(self.profile.addresses) <= set(before.addresses)
            and self.profile.tls_server_name == before.tls_server_name
        )


def exported(profiles: Iterable[Profile]) -> str:
    """Return the text of the file. Raises `ProfileError` for an invalid address, since it may contain a password."""
    text = "# Clusters of Helios Desktop, without passwords and tokens. Import them under “Saved clusters”." + "\n"
    for profile in profiles:
        try:
            parse_addresses("\n".join(profile.addresses))
        except AddressError as error:
            raise ProfileError(f"“{profile.name}” cannot be exported: {error}") from None
        text = with_entry(text, ("profiles", profile.id), table_of(replace(profile, **_LOCAL_SETTINGS)))
    return text


def read_incoming(path: Path, known: Sequence[Profile]) -> tuple[Incoming, ...]:
    """Return what an import of the file would do. Raises `ProfileError`, with the line of an error in the file."""
    try:
        text = read_whole(path)
    except FileError as error:
        raise ProfileError(str(error)) from None
    by_name = {profile.name.casefold(): profile for profile in known}
    return tuple(_incoming(profile, by_name.get(profile.name.casefold())) for profile in read_profiles(text, path))


def merged(known: Iterable[Profile], chosen: Iterable[Incoming]) -> tuple[Profile, ...]:
    """Return all saved clusters, with the selected ones added or replaced, for `Profiles.bring`."""
    profiles = {profile.id: profile for profile in known}
    for incoming in chosen:
        profile_id = incoming.profile.id or new_id(incoming.profile.name, profiles)
        profiles[profile_id] = replace(incoming.profile, id=profile_id)
    return tuple(profiles.values())


def _incoming(profile: Profile, before: Profile | None) -> Incoming:
    incoming = Incoming(replace(profile, id="" if before is None else before.id, **_LOCAL_SETTINGS), before)
    if before is None or not incoming.keeps_secrets:
        return incoming
    local = {key: getattr(before, key) for key in _LOCAL_SETTINGS}
    return Incoming(replace(incoming.profile, **local), before)
