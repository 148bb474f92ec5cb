"""Strict parsing of the numbers that users type. Nothing is rounded, clamped or skipped."""

import re
from decimal import Decimal
from typing import Final

_AMOUNT: Final = re.compile(r"([-+]?[0-9.,]+(?:[eE][-+]?[0-9]{1,3})?)\s*([^\W\d_]*(?:/s)?|%)")
_GROUPED: Final = re.compile(r"[-+]?[1-9][0-9]{0,2}([.,])[0-9]{3}(\1[0-9]{3})*((?!\1)[.,][0-9]+)?")
"""Digits in groups of three, as in 25,000 and 1.234,5. The first group of the pattern is the separator."""
_PLAIN: Final = re.compile(r"[-+]?([0-9]+[.,]?[0-9]*|[.,][0-9]+)([eE].+)?")
_UNIT_SIZES: Final[tuple[dict[str, int], ...]] = (
    {"µs": 1, "ms": 10**3, "s": 10**6, "min": 60 * 10**6, "h": 3600 * 10**6, "days": 86_400 * 10**6},
    {"days": 1, "day": 1, "d": 1, "week": 7, "weeks": 7, "year": 365, "years": 365},
    *(
        {prefix + unit: 1000**power for power, prefix in enumerate(("", "k", "M", "G", "T"))}
        for unit in ("", "B", "B/s")
    ),
)
"""Groups of convertible units. They are used only to suggest what to type."""


class NumberError(ValueError):
    """Raised for text that is not a valid number. The message gives the cause and what to type."""


def plain_number_text(number: float | Decimal) -> str:
    """Format a number without rounding, separators or an exponent, so that `parse_number` reads it back."""
    text = f"{Decimal(str(number)).normalize():f}"
    return f"{text}0" if _GROUPED.fullmatch(text) else text  # 1.024 could mean 1024


def parse_number(text: str, minimum: float, maximum: float, *, unit: str = "", is_whole: bool = False) -> float:
    """Parse a number with a decimal point or comma, optionally followed by `unit`. Returns an `int` if `is_whole`.

    Raises:
        NumberError: The text is empty, ambiguous, in another unit, out of range, or cannot be stored exactly.
    """
    kind = "whole number" if is_whole else "number"
    advice = f"Type a {kind} in {unit}" if unit else f"Type a {kind}"
    if not text.strip():
        raise NumberError(f"Missing number: the field is empty. {advice}.")

    amount = _AMOUNT.fullmatch(text.strip().replace("\N{MINUS SIGN}", "-"))
    digits, typed_unit = amount.groups() if amount else ("", "")
    if grouped := _GROUPED.fullmatch(digits):
        suffix = f" {typed_unit}" if typed_unit else ""
        suggestion = digits.replace(grouped[1], "") + suffix
        if _PLAIN.fullmatch(digits) and not is_whole:
            suggestion += f", or {plain_number_text(Decimal(digits.replace(',', '.')))}{suffix} for a decimal"
        mark = "comma" if grouped[1] == "," else "point"
        raise NumberError(f"Ambiguous number: a {mark} can separate thousands or decimals. Type {suggestion}.")
    if not _PLAIN.fullmatch(digits):
        raise NumberError(f"Not a number: the text has unexpected characters. {advice}, in plain digits.")

    number = Decimal(digits.replace(",", "."))
    if typed_unit and typed_unit != unit:
        converted = _convert(number, typed_unit, unit)
        if converted is not None and (not is_whole or converted == int(converted)):
            advice = f"Type {plain_number_text(converted)}, without “{typed_unit}”"
        else:  # dropping the unit would give another amount
            advice = f"Convert it to a {kind} in {unit}" if unit else f"Convert it to a plain {kind}"
        cause = f"this field is in {unit}" if unit else "this field has no unit"
        raise NumberError(f"Wrong unit: {cause}. {advice}.")

    # Even a fraction of zeros is refused, because 1.000 is a thousand in many countries.
    if is_whole and (number != int(number) or re.search("[.,]", digits)):
        raise NumberError(f"Not a whole number: this field takes no decimals. {advice}, without a point or comma.")
    if float(number) < minimum:
        raise NumberError(f"Out of range: the number is too small. {advice}, at least {plain_number_text(minimum)}.")
    if float(number) > maximum:
        raise NumberError(f"Out of range: the number is too large. {advice}, up to {plain_number_text(maximum)}.")
    if Decimal(str(float(number))) != number:
        raise NumberError("Too many digits: the number would be rounded. Type at most 15 digits.")
    return int(number) if is_whole else float(number)


def _convert(number: Decimal, from_unit: str, to_unit: str) -> Decimal | None:
    for sizes in _UNIT_SIZES:
        if from_unit in sizes and to_unit in sizes:
            return number * sizes[from_unit] / sizes[to_unit]
    return None
