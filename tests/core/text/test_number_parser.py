"""A typed number is read as it was meant, or refused with advice."""

import re

import pytest

from helios_desktop.core.text.number_parser import NumberError, parse_number, plain_number_text


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("0,5", 0.5),
        ("0,125", 0.125),
        ("1.1250", 1.125),
        (".5", 0.5),
        ("1e3", 1000),
        ("\N{MINUS SIGN}2", -2),
        (" 80\N{NO-BREAK SPACE}ms\n", 80),
    ],
)
def test_accepted(text: str, number: float) -> None:
    assert parse_number(text, -1e18, 1e18, unit="ms") == number


@pytest.mark.parametrize(
    ("text", "unit", "message"),
    [
        ("25,000", "", "Type 25000, or 25 for a decimal."),
        ("25.000", "", "a point can separate thousands or decimals. Type 25000, or 25 for a decimal."),
        ("-1.250 ms", "ms", "Type -1250 ms, or -1.25 ms for a decimal."),
        ("65.536", "", "Type 65536, or 65.5360 for a decimal."),
        ("1.204,5", "", "Type 1204,5."),
        ("1.024.001", "", "Type 1024001."),
        ("1,500 s", "ms", "Type 1500 s, or 1.5 s for a decimal."),
        ("1,204.5", "", "Type 1204.5."),
        ("1,000,000", "", "Type 1000000."),
        ("1.5 s", "ms", "this field is in ms. Type 1500, without “s”."),
        ("500 MB", "GB", "Type 0.5,"),
        ("25k", "", "Type 25000,"),
        ("5 m", "ms", "Convert it to a number in ms."),
        ("2 weeks", "days", "Type 14, without “weeks”."),
        (" ", "ms", "the field is empty"),
        ("-1", "", "at least 0."),
        ("1e999", "", "up to 1000000."),
        ("1e-999", "", "Too many digits"),
        ("0.12345678901234567891", "", "Too many digits"),
    ],
)
def test_refusal_says_what_to_type(text: str, unit: str, message: str) -> None:
    with pytest.raises(NumberError, match=re.escape(message)):
        parse_number(text, 0, 1e6, unit=unit)


@pytest.mark.parametrize("text", ["1:30", "1 000", "1_000", "1.2.3", "1\n2", ".", "nan", "inf", "٣", "5²", "0x10"])
def test_not_a_number(text: str) -> None:
    with pytest.raises(NumberError):
        parse_number(text, 0, 1e6)


@pytest.mark.parametrize("text", ["1.5", "0,5", "1.0", "1e-1"])
def test_whole_number_has_no_decimals(text: str) -> None:
    with pytest.raises(NumberError, match="Not a whole number"):
        parse_number(text, 0, 3650, is_whole=True)


@pytest.mark.parametrize("number", [0, 100, 25.0, 1.5, 12.345, 0.1, 0.1 + 0.2, 5e-15, 1e18, -1e18])
def test_displayed_number_is_read_back(number: float) -> None:
    assert parse_number(plain_number_text(number), -1e18, 1e18) == number
