"""Match text that users copy into a filter: a line of a raw message, or a number with digit grouping."""

import json
import re
from typing import Final

JSON_STRING: Final = r'"(?:[^"\\]|\\.)*"'
_JSON_VALUE: Final = rf"{JSON_STRING}|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?|true|false|null|\{{\}}?|\[\]?"
JSON_MEMBER: Final = re.compile(rf"(?P<name>{JSON_STRING})\s*:\s*(?P<value>{_JSON_VALUE})")
"""A line of indented JSON without its comma, such as `"term": 5` or `"peers": [`."""
_GROUPED_NUMBER: Final = re.compile(r"\u2212?(?P<digits>[1-9][0-9]{0,2}(?:,[0-9]{3})+(?:\.[0-9]+)?)[.,]?")
_JSON_ESCAPES: Final = re.compile(r"(?<!\\)(?:\\u[0-9a-fA-F]{4})+")


def unescaped(raw: str) -> str:
    """Decode the Unicode escapes in a raw message. Many servers escape non-ASCII characters, as `json.dumps` does."""
    if "\\u" not in raw:
        return raw
    return _JSON_ESCAPES.sub(lambda escapes: json.loads(f'"{escapes[0]}"'), raw)


def spellings_of(text: str) -> list[str]:
    """Return quoted text as it is, and in each other form that it can have in an `unescaped` message."""
    decoded = unescaped(text)
    return list(dict.fromkeys((text, decoded, json.dumps(decoded, ensure_ascii=False)[1:-1])))


def member_pattern(text: str) -> re.Pattern[str]:
    """Return a pattern that finds a `JSON_MEMBER` in an `unescaped` message.

    The name and the value must match in full. Case and the whitespace around the colon are ignored.
    """
    ((name, value),) = JSON_MEMBER.findall(text)
    if value in ("{}", "[]"):
        value_pattern = rf"\{value[0]}\s*\{value[1]}"
    elif value in ("{", "["):
        value_pattern = re.escape(value)
    else:
        value_pattern = re.escape(unescaped(value)) + r"(?![\w.])"
    return re.compile(rf"{re.escape(unescaped(name))}\s*:\s*{value_pattern}", re.IGNORECASE)


def grouped_number(term: str) -> str | None:
    """Return the unsigned number if a search term is a number with digit grouping, such as `500,729`."""
    number = _GROUPED_NUMBER.fullmatch(term)
    return None if number is None else number["digits"]


def number_pattern(number: str) -> re.Pattern[str]:
    """Return a pattern that finds a `grouped_number` with or without its commas, but not inside a longer number."""
    grouped = rf"(?<!\d,){re.escape(number)}(?!,\d{{3}})"
    plain = re.escape(number.replace(",", ""))
    return re.compile(rf"(?<![^\W_])(?<!\d\.)(?:{grouped}|{plain})(?!\d)")
