"""The saved filters of the timeline: `filters.toml`, which people may edit, too.

[filters."Only elections"]
types = ["leader_change", "term_change"]
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct

from helios_desktop.core.config.saved_clusters import place_of
from helios_desktop.core.config.text_file import (
    EditError,
    FileError,
    TomlSyntaxError,
    file_lock,
    parse,
    read_whole,
    with_entry,
    with_tables,
    write_whole,
)
from helios_desktop.core.model.event_filter import EventFilter, Finder, PatternError
from helios_desktop.core.model.event_types import Severity, current_name

FILE: Final = "filters.toml"
_SECTION: Final = "filters"
_SEVERITY_NAMES: Final = {severity.name.lower(): severity for severity in Severity}
_STORED_SEVERITIES: Final = {**_SEVERITY_NAMES, "problem": Severity.CRITICAL}
"""Also with the name that version 0.1 wrote."""


class FiltersError(Exception):
    """The file cannot be read or written. The message is a sentence with what to do next."""


class _FilterEntry(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    types: tuple[str, ...] | None = None
    hidden_types: tuple[str, ...] = ()
    text: str = ""
    pattern: str = ""
    severities: tuple[str, ...] | None = None
    nodes: tuple[str, ...] | None = None
    hidden_nodes: tuple[str, ...] = ()
    observers: tuple[str, ...] | None = None
    hidden_observers: tuple[str, ...] = ()
    since_ns: int | None = None
    until_ns: int | None = None


class _File(Struct, frozen=True, forbid_unknown_fields=True):
    filters: dict[str, _FilterEntry] = {}


class SavedFilters:
    """The saved filters in one folder. Each call reads the file again, since people can edit it at any time.

    Each call raises `FiltersError` if the file has a mistake or cannot be written. The file is unchanged then.
    """

    def __init__(self, folder: Path | None = None) -> None:
        self.path = place_of(FILE, folder)

    def list(self) -> Mapping[str, EventFilter]:
        """Return the filters by name, in the order of the file."""
        return {name: self._filter(name, entry) for name, entry in self._read(self._text()).items()}

    def save(self, name: str, selected: EventFilter) -> None:
        """Add a filter, or replace the one with this name."""
        with file_lock(self.path, self._not_written):
            text = self._text()
            self._read(text)
            try:
                changed = with_entry(text, (_SECTION, name), msgspec.to_builtins(_entry(selected)))
            except EditError as error:
                raise self._error(str(error)) from None
            self._write(changed)

    def remove(self, name: str) -> None:
        """Delete the filter with this name, if there is one."""
        with file_lock(self.path, self._not_written):
            text = self._text()
            remaining = [other for other in self._read(text) if other != name]
            try:
                changed = with_tables(text, _SECTION, remaining)
            except EditError as error:
                raise self._error(str(error)) from None
            self._write(changed)

    def _filter(self, name: str, entry: _FilterEntry) -> EventFilter:
        unknown = set(entry.severities or ()) - _STORED_SEVERITIES.keys()
        if unknown:
            known = ", ".join(_SEVERITY_NAMES)
            reason = f"unknown severity “{min(unknown)}”; known severities: {known}"
            raise self._error(f"[filters.{name}]: {reason}")
        severities = (
            None
            if entry.severities is None
            else frozenset(_STORED_SEVERITIES[severity] for severity in entry.severities)
        )
        selected = EventFilter(
            types=None if entry.types is None else frozenset(map(current_name, entry.types)),
            hidden_types=frozenset(map(current_name, entry.hidden_types)),
            text=entry.text,
            severities=severities,
            nodes=_set(entry.nodes),
            hidden_nodes=frozenset(entry.hidden_nodes),
            observers=_set(entry.observers),
            hidden_observers=frozenset(entry.hidden_observers),
            pattern=entry.pattern,
            since_ns=entry.since_ns,
            until_ns=entry.until_ns,
        )
        try:
            Finder(selected)
        except PatternError as error:
            raise self._error(f"[filters.{name}]: {error}") from None
        return selected

    def _text(self) -> str:
        try:
            return read_whole(self.path)
        except FileError as error:
            raise FiltersError(str(error)) from None

    def _read(self, text: str) -> dict[str, _FilterEntry]:
        try:
            return msgspec.convert(parse(text), _File).filters
        except TomlSyntaxError as error:
            raise self._error(f"line {error.line}: {error}") from None
        except msgspec.ValidationError as error:
            raise self._error(str(error)) from None

    def _write(self, text: str) -> None:
        self._read(text)
        write_whole(self.path, text)

    def _not_written(self, reason: str) -> FiltersError:
        return FiltersError(f"Cannot write {self.path}: {reason}. The filters were not changed; check the permissions.")

    def _error(self, reason: str) -> FiltersError:
        return FiltersError(f"{self.path}: {reason.removesuffix('.')}. Fix it in an editor; the file was not changed.")


def _entry(selected: EventFilter) -> _FilterEntry:
    severities = (
        None
        if selected.severities is None
        else tuple(severity.name.lower() for severity in sorted(selected.severities))
    )
    return _FilterEntry(
        types=_tuple(selected.types),
        hidden_types=tuple(sorted(selected.hidden_types)),
        text=selected.text,
        pattern=selected.pattern,
        severities=severities,
        nodes=_tuple(selected.nodes),
        hidden_nodes=tuple(sorted(selected.hidden_nodes)),
        observers=_tuple(selected.observers),
        hidden_observers=tuple(sorted(selected.hidden_observers)),
        since_ns=selected.since_ns,
        until_ns=selected.until_ns,
    )


def _tuple(names: frozenset[str] | None) -> tuple[str, ...] | None:
    return None if names is None else tuple(sorted(names))


def _set(names: tuple[str, ...] | None) -> frozenset[str] | None:
    return None if names is None else frozenset(names)
