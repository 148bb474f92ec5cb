"""Splits a file into lines, or into the records of a log service's export as JSON or CSV. Pure."""

import codecs
import csv
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import chain, islice
from typing import Any, Final

from msgspec import Struct

MAX_LINE: Final = 256 * 1024
"""A longer line is cut off."""
NO_END: Final = "\r"
"""This ends the last line of a file if it has no line break, and so may be cut off."""
_DOCUMENT_CHUNKS: Final = 256
"""One value of JSON must fit into so many chunks, which are 16 MiB of a file. An outermost array can have any size."""
_MAX_CELL_LINES: Final = 200
_MAX_DEPTH: Final = 8
_MAX_NAME: Final = 253
_MAX_NAMES: Final = 10_000

_FIELDS: Final = {
    "text": "^line _raw log textpayload message logmessage logentry content body line",
    "time": "ns realtime_timestamp timestamp time timegenerated date",
    "scope": "^scope namespace namespace.?name podnamespace log.file.path filename source container.?id",
    "host": "host.?name host node.?name computer log.?stream(name)? instance(_id)? node",
    "pod": "(k8s_|kubernetes_|kube_)?pod(.?name)?",
    "program": "syslog.identifier ident app.?name program process.name comm unit service app",
    "container": "(k8s_|kubernetes_|kube_)?container(.?name)?",
}
"""The names of a record's fields have these endings. The preferred ending comes first."""
_ENDINGS: Final = [(role, re.compile(rf"(?i)(^|\.)[_@]*{end}$")) for role in _FIELDS for end in _FIELDS[role].split()]
_OWN_FIELDS: Final = dict.fromkeys(("level", "ts", "caller", "msg"))
_NESTED: Final = frozenset({dict, list})
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*[mK]")
# An array, or an object that is indented or long. Those of Kubernetes are the beginning of a dump.
_DOCUMENT: Final = re.compile(r'\s*+(?:\[\s*+[{"]|\{(?!\s*+"(?:kind|apiVersion)"|"level"|"log")(?:\n|.{4000}))')
_LABEL: Final = re.compile(r'\b(\w++)"?[:=] ?"([^"]*)"')
_BETWEEN: Final = re.compile(r"[^\s,\[\]]")


class Record(Struct, frozen=True, gc=False):
    """An entry of an export. Its `time` is "" if it has none, and `names` holds its other `_FIELDS`."""

    text: str
    time: str
    names: dict[str, str]


def split(chunks: Iterable[bytes]) -> Iterator[Any]:
    """Return the decoded values of JSON if a file begins as a document, and then its lines without colours."""
    chunks = iter(chunks)
    head = b"".join(islice(chunks, 2))
    encoding = "utf-16" if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8"
    decoded = codecs.iterdecode(chain([head], chunks), encoding, "replace")
    # A power failure and logrotate's copytruncate leave runs of zeros.
    texts = (text.replace("\0", "").replace("\r", "").replace("\ufeff", "") for text in decoded)

    first = next(texts, "")
    all_texts = chain([first], texts)
    return _values(all_texts) if _DOCUMENT.match(first) else _lines(all_texts)


def _lines(texts: Iterator[str]) -> Iterator[str]:
    rest = ""
    for text in texts:
        *lines, rest = _without_colours(rest[:MAX_LINE] + text).split("\n")
        yield from lines
    if rest:
        yield rest[:MAX_LINE] + NO_END


def _without_colours(text: str) -> str:
    return _COLOUR.sub("", text) if "\x1b" in text else text


def _values(texts: Iterator[str]) -> Iterator[Any]:
    """Yield the values of JSON for as long as they can be decoded, and then the remaining lines."""
    decode = json.JSONDecoder().raw_decode
    text = ""
    while True:
        text += "".join(islice(texts, _DOCUMENT_CHUNKS))
        end = 0
        with suppress(ValueError, RecursionError):
            while (opening := _BETWEEN.search(text, end)) and opening[0] in '{"':
                value, end = decode(text, opening.start())
                yield value
        if end == 0:
            break
        text = text[end:]
    yield from _lines(chain([text], texts))


def csv_row(line: str, following: Iterator[str], delimiter: str) -> list[str]:
    """Return the cells of a row, none if it is damaged. A cell with line breaks takes some of the following lines."""
    lines = chain([line], islice(following, _MAX_CELL_LINES))
    try:
        return next(csv.reader((f"{text}\n" for text in lines), delimiter=delimiter))
    except csv.Error:
        return []


def records(value: Any, outer: dict[str, Any], depth: int = 0) -> list[Record]:
    """Return the records in a value of JSON or a row of CSV. They inherit the fields in `outer`."""
    match value:
        case dict():
            fields = outer | _flat(value, 0)
        case [str(time), str(line), *_]:  # Loki
            fields = outer | {"ns": time, "line": line}
        case [{"field": _, "value": _}, *_]:  # CloudWatch Logs Insights
            fields = {str(cell.get("field")): cell.get("value") for cell in value if isinstance(cell, dict)}
        case _:
            fields = outer | {"": value}

    names = {}
    for role, key in _keys("\0".join(fields)[:_MAX_NAMES]):
        field = fields.get(key)
        if field and not isinstance(field, list):
            names[role] = str(field)
    text = names.pop("text", "")
    time = names.pop("time", "")[:_MAX_NAME]
    names = {role: name[:_MAX_NAME] for role, name in names.items()}
    if text:
        if time[10:].isdigit():  # milliseconds or a finer unit since the epoch
            time = f"{time[:10]}.{time[10:]}"
        return [Record(_without_colours(text).replace("\r", ""), time, names)]
    if depth >= _MAX_DEPTH:
        return []

    items = chain.from_iterable(field for field in fields.values() if isinstance(field, list))
    inner_records = [record for item in items for record in records(item, names, depth + 1)]
    if "data.resultType" in fields:
        # Loki has a stream for each set of labels, and the level can be one of them.
        inner_records.sort(key=lambda record: record.time)
    return inner_records


def _flat(value: dict[str, Any], depth: int) -> dict[str, Any]:
    """Return the fields by their paths. If a service has parsed one of etcd's lines, `_raw` is that line again."""
    if _OWN_FIELDS.keys() <= value.keys() and value["msg"]:
        filled_fields = {name: field for name, field in value.items() if field != ""}
        value = {"_raw": json.dumps(_OWN_FIELDS | filled_fields, separators=(",", ":"))} | value
    match value:
        case {"labels": str(labels)}:  # Grafana's CSV
            value = dict(_LABEL.findall(labels)) | value
        case {"message": message, "attributes": dict(parsed)}:  # Datadog
            value = value | {"attributes": {"msg": message, "level": value.get("status")} | parsed}

    if _NESTED.isdisjoint(map(type, value.values())):
        return value
    flat: dict[str, Any] = {}
    for name, field in value.items():
        if isinstance(field, dict) and depth < _MAX_DEPTH:
            flat |= {f"{name[:_MAX_NAME]}.{path}": inner for path, inner in _flat(field, depth + 1).items()}
        else:
            flat[name] = field
    return flat


@lru_cache(maxsize=256)
def _keys(names: str) -> list[tuple[str, str]]:
    """Return pairs of one of `_FIELDS` and a name that can have it, the best last. Zeros separate the `names`."""
    shortest_first = sorted(names.split("\0"), key=len)
    return [(role, name) for role, pattern in _ENDINGS for name in filter(pattern.search, shortest_first)][::-1]
