"""Tests for the member colour palette."""

from helios_desktop.core.model.member_colours import member_colours


def test_nine_members_differ_in_colour_or_stroke() -> None:
    names = [f"node{number}" for number in range(1, 10)]
    colours = member_colours({}, names)
    assert len(set(colours.values())) == len(names)
    assert len({colour.dark for colour in colours.values()}) == len({colour.light for colour in colours.values()}) == 7
    assert [colours[name].stroke for name in ("node3", "node4", "node7")] == ["solid", "dashed", "dotted"]


def test_no_colour_is_grey_like_text() -> None:
    for colour in member_colours({}, "abcdefg").values():
        for variant in (colour.dark, colour.light):
            channels = bytes.fromhex(variant.removeprefix("#"))
            assert max(channels) - min(channels) >= 60
