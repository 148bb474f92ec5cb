"""Creates a bug report: a zip file with everything that helps to find an error, and no private data.

No file is copied and then cleaned. Each one is built from values that are harmless by their type, such as numbers and
choices, so it never contains text that the user wrote.
"""

import sqlite3
import tempfile
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct, inspect

from helios_desktop.cli.diagnostics import DiagnosticResult, Machine
from helios_desktop.core.config.saved_clusters import Profile, ProfileError
from helios_desktop.core.config.setting_schema import Setting, declared
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.journal.recording import check_recording, copy_whole, unreadable
from helios_desktop.core.sources.address import AddressError
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.system.atomic_file import AtomicFile, ExportError, check_not_source, write_error
from helios_desktop.core.system.files import size_of
from helios_desktop.core.system.log_file import anonymous_log

RECORDING: Final = "recording.helios"
FAULTS: Final = "crash-"
_README: Final = """\
A bug report of Helios Desktop.

doctor.jsonl     results of “helios-desktop doctor” on this machine
versions.json    versions of the program, Python, the system and the packages
settings.json    settings that differ from their defaults; instead of texts and names only their number
clusters.json    how the saved clusters are connected{hosts}
crash-*.txt      crash reports: types of errors, and the lines of code that led to them
log.txt          the program's log, with a number in place of each name, host, path and message
{recording}
It contains no passwords, tokens, user names, cluster names or data from a cluster{exception}.
"""


class BundleFile(Struct, frozen=True):
    """One file in the bug report: either `text`, or a copy of the recording `source`."""

    name: str
    text: str = ""
    source: Path | None = None

    @property
    def size(self) -> int:
        """The uncompressed size in bytes."""
        return len(self.text.encode()) if self.source is None else size_of(self.source)


def entries(
    machine: Machine, results: Sequence[DiagnosticResult], *, has_hosts: bool = False, recording: Path | None = None
) -> tuple[BundleFile, ...]:
    """Return the files of the bug report, to show them before it is written.

    A `recording` is included unchanged. Raises `RecordingError` if it is not a recording.
    """
    files = [
        BundleFile("doctor.jsonl", "".join(f"{_json(result)}\n" for result in results)),
        BundleFile("versions.json", _formatted_json(machine.versions())),
        BundleFile("settings.json", _formatted_json(_changed_settings(machine.settings.read()[0]))),
        BundleFile("clusters.json", _formatted_json(list(_clusters(machine, has_hosts=has_hosts)))),
        *(
            BundleFile(f"{FAULTS}{number}.txt", path.read_text(encoding="utf-8"))
            for number, path in enumerate(machine.faults.reports(), 1)
        ),
        BundleFile("log.txt", anonymous_log(machine.faults.log)),
    ]
    if recording is not None:
        check_recording(recording)
        files.append(BundleFile(RECORDING, source=recording))
    readme = _README.format(
        hosts=", with host names" if has_hosts else ", without host names",
        recording="" if recording is None else f"{RECORDING} a complete recording\n",
        exception="" if recording is None else ", except in the recording",
    )
    return (BundleFile("README.txt", readme), *files)


def write_bundle(path: Path, files: Sequence[BundleFile]) -> None:
    """Write the zip file completely or not at all. Raises `ExportError`."""
    for entry in files:
        if entry.source is not None:
            check_not_source(path, entry.source)
    try:
        with AtomicFile(path) as file:
            with zipfile.ZipFile(file.file, "w", zipfile.ZIP_DEFLATED) as archive:
                for entry in files:
                    if entry.source is None:
                        archive.writestr(entry.name, entry.text)
                    else:
                        _add_recording(archive, entry.name, entry.source)
            file.sync()
            file.commit()
    except OSError as error:
        raise write_error(path, error) from None


def _add_recording(archive: zipfile.ZipFile, name: str, source: Path) -> None:
    """Add a copy that includes SQLite's write-ahead log, because the recording may still be open."""
    with tempfile.TemporaryDirectory(prefix="helios-") as folder:
        copy = Path(folder) / name
        try:
            copy_whole(source, copy)
        except sqlite3.Error as error:
            raise ExportError(str(unreadable(source, error))) from None
        archive.write(copy, name)


def _changed_settings(settings: Settings) -> Mapping[str, object]:
    return {
        ".".join(setting.path): _without_text(setting, setting.of(settings))
        for section in declared(Settings)
        for setting in section.settings
        if setting.of(settings) != setting.default
    }


def _without_text(setting: Setting, value: object) -> object:
    """Return a number or a choice unchanged. If the value can contain text, return only the number of its entries."""
    match setting.type:
        case inspect.BoolType() | inspect.IntType() | inspect.FloatType() | inspect.LiteralType():
            return value
        case _:
            return {"entries": len(value) if isinstance(value, Mapping) else 1}


def _clusters(machine: Machine, *, has_hosts: bool) -> Iterator[Mapping[str, object]]:
    try:
        profiles = machine.profiles.list()
    except ProfileError:
        yield {"error": f"cannot read {machine.profiles.path.name}"}
        return
    for profile in profiles:
        yield {
            "gateways": [_gateway_text(address, has_hosts=has_hosts) for address in profile.addresses],
            "topics": sorted(profile.topics),
            "has_own_certificates": bool(profile.ca_file),
            "allows_plain_text": profile.allows_plain_text,
            "opaque_token_life_s": profile.opaque_token_life_s,
            "changed": sorted(_changed_fields(profile)),
        }


def _gateway_text(text: str, *, has_hosts: bool) -> str:
    try:
        address = parse_address(text)
    except AddressError:
        return "invalid address"
    kind = "this machine" if address.is_loopback else "another host"
    return f"{address.scheme}://{address.host_and_port}" if has_hosts else f"{address.scheme}, {kind}"


def _changed_fields(profile: Profile) -> Iterator[str]:
    """Yield the names of fields that differ from their defaults, without the values."""
    for field in msgspec.structs.fields(Profile):
        if not field.required and getattr(profile, field.name) != field.default:
            yield field.name


def _formatted_json(value: object) -> str:
    return msgspec.json.format(_json(value), indent=2) + "\n"


def _json(value: object) -> str:
    return msgspec.json.encode(value, order="deterministic").decode()
