"""A malicious server cannot slow down redaction with a crafted token and error message."""

from helios_desktop.core.sources.net.redaction import Redactor


def test_pathological_error_is_hidden_without_full_scan() -> None:
    redactor = Redactor("a" * 4_000 + "b")
    assert redactor.detail("a" * 3_000 + " end") == "…"
    assert redactor.detail("a" * 100 + " end") == "… end"
