"""Describes what scripts depend on: the JSON that the program prints, and the Python API.

A description maps each path, such as `info.range.from`, to its type. It has no values and no wording.
"""

import inspect
import io
import json
import types
import typing
from collections.abc import Iterator, Mapping
from contextlib import redirect_stderr, redirect_stdout
from enum import Enum
from pathlib import Path
from typing import Any, Final

from helios_desktop import api
from helios_desktop.cli.main import main
from helios_desktop.core.alerts.channels import Notification, notification_record
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity

Description = dict[str, list[str]]
NULL: Final = "null"
_MAX_FIXED_UNION: Final = 5
"""A larger one, such as the body of an event, can get more types."""
_JSON_TYPES: Final = {type(None): NULL, bool: "boolean", int: "number", float: "number", str: "text"}
_READERS: Final = (
    ("info", "--json"),
    ("incidents", "--json"),
    ("tail", "--json", "--periodic"),
)


def printed(*arguments: str) -> str:
    """Run `helios-desktop` in this process, and return its standard output."""
    with redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err:
        code = main(arguments)
    assert code == 0, err.getvalue()
    return out.getvalue()


def describe_json(recordings: list[Path]) -> Description:
    """Return the keys of an alert, and of what the commands print about these recordings."""
    found: dict[str, set[str]] = {}
    alert = Notification("orders", "PROD", "1", Severity.WARNING, "A member is stopped.", 1, 2)
    records: list[tuple[str, object]] = [("alert", notification_record(alert))]
    for recording in recordings:
        for command, *options in _READERS:
            lines = map(json.loads, printed(command, *options, str(recording)).splitlines())
            records += ((f"tail {line['type']}" if command == "tail" else command, line) for line in lines)
    for name, record in records:
        for path, kind in _paths(name, record):
            found.setdefault(path, set()).add(kind)
    return {path: sorted(kinds) for path, kinds in sorted(found.items())}


def _paths(path: str, value: object) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        yield path, "object"
        for key, item in value.items():
            yield from _paths(f"{path}.{key.replace('.', '_')}", item)
    elif isinstance(value, list):
        yield path, "list"
        for item in value:
            yield from _paths(f"{path}.[]", item)
    else:
        yield path, _JSON_TYPES[type(value)]


def broken_keys(promised: Description, now: Description) -> list[str]:
    """Return the keys that are missing or have another type. A changed rule can make a value null, or a list empty."""
    broken = []
    for path, kinds in promised.items():
        parent, _dot, key = path.rpartition(".")
        if path not in now:
            if not parent or (key != "[]" and "object" in now.get(parent, ())):
                broken.append(f"{path} is missing")
        elif kinds != [NULL] and not set(now[path]) <= {*kinds, NULL}:
            broken.append(f"{path} was {kinds}, and is {now[path]}")
    return broken


def describe_api() -> dict[str, str]:
    """Return the names in `api.__all__` with their attributes and parameters, and the types of events."""
    found = {f"event {name}": "type" for name in EVENT_TYPES}
    for name in api.__all__:
        found |= _describe(name, getattr(api, name))
    return found


def _describe(path: str, value: Any) -> Iterator[tuple[str, str]]:
    if inspect.isfunction(value):
        hints, parameters = typing.get_type_hints(value), inspect.signature(value).parameters.values()
        required = [one.name for one in parameters if one.default is one.empty]
        yield path, f"({', '.join(required)}) -> {_type_text(hints['return'])}"
        for position, one in enumerate(parameters):
            place = "keyword" if one.kind is one.KEYWORD_ONLY else position
            if one.name != "self":
                yield f"{path}({one.name})", f"{place}: {_type_text(hints[one.name])}"
    elif not inspect.isclass(value):
        yield path, _type_text(value)
    elif issubclass(value, Enum):
        yield path, "enumeration"
        yield from ((f"{path}.{member.name}", repr(member.value)) for member in value)
    else:
        yield path, "exception" if issubclass(value, Exception) else "class"
        yield from _attributes(path, value)


def _attributes(path: str, owner: type) -> Iterator[tuple[str, str]]:
    for name, hint in typing.get_type_hints(owner).items():
        yield f"{path}.{name}", _type_text(hint)
    for name, member in inspect.getmembers(owner):
        if isinstance(member, property):
            yield f"{path}.{name}", _type_text(typing.get_type_hints(member.fget)["return"])
        elif inspect.isfunction(member) and not name.startswith("_"):
            yield from _describe(f"{path}.{name}", member)


def _type_text(hint: object) -> str:
    """Return a type without its module, and the same in each version of Python."""
    origin = typing.get_origin(hint)
    parts = [_type_text(one) for one in (hint if isinstance(hint, list) else typing.get_args(hint))]
    if origin in {typing.Union, types.UnionType}:
        return " | ".join(sorted(parts)) if len(parts) <= _MAX_FIXED_UNION else "one of many types"
    if origin is not None or isinstance(hint, list):
        return f"{getattr(origin, '__name__', '')}[{', '.join(parts)}]"
    return "None" if hint is type(None) else getattr(hint, "__name__", "...")


def broken_names(promised: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Return the names that are missing or have another type."""
    return [
        f"{path} was {kind}, and is {now.get(path, 'missing')}"
        for path, kind in promised.items()
        if now.get(path) != kind
    ]
