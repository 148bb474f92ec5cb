"""A server that chooses its token and its error cannot make the search for secrets slow."""

from helios_desktop.core.sources.net.redaction import Redactor


def test_error_that_matches_a_token_at_each_position_is_hidden_without_searching_all_of_it() -> None:
    redactor = Redactor("a" * 4_000 + "b")
    assert redactor.detail("a" * 3_000 + " end") == "…"
    assert redactor.detail("a" * 100 + " end") == "… end"
