"""Tests for counting peer links and detecting missing links."""

import pytest

from helios_desktop.etcd.live.links import LinkBytes, count_links, raft_bytes, with_interval
from helios_desktop.etcd.live.metrics import SENT, Scrape
from helios_protocol.timestamps import NS

BEAT_NS = 5 * NS // 3


def intervals(links: int, first_ns: int, size: int, count: int = 8) -> tuple[LinkBytes, ...]:
    """Return byte counts per 2 s interval for the worst case, in which all links send heartbeats simultaneously."""
    link_bytes: tuple[LinkBytes, ...] = ()
    for since_ns in range(0, count * 2 * NS, 2 * NS):
        beats = sum(since_ns <= at_ns < since_ns + 2 * NS for at_ns in range(first_ns, 20 * NS, BEAT_NS))
        link_bytes = with_interval(link_bytes, LinkBytes(since_ns, since_ns + 2 * NS, links * beats * size))
    return link_bytes


@pytest.mark.parametrize(("version", "size"), [("3.5.16", 60), ("3.6.0-rc.1", 40), ("3.7.1", 4)])
@pytest.mark.parametrize(("peers", "window_s"), [(1, 4), (2, 4), (3, 6), (4, 8)])
def test_one_missing_link_is_found_whenever_the_beats_arrive(
    version: str, size: int, peers: int, window_s: int
) -> None:
    for first_ns in range(0, BEAT_NS, NS // 10):
        for links in (peers, peers - 1):
            assert count_links(intervals(links, first_ns, size), version, peers) == (links, (16 - window_s) * NS)


def test_links_are_unknown_for_other_versions_and_after_a_break() -> None:
    assert count_links(intervals(2, 0, 60), "3.8.0", 2) == (None, None)
    assert count_links(intervals(2, 0, 60, count=1), "3.5.16", 2) == (None, None)
    after_break = with_interval(intervals(2, 0, 60), LinkBytes(16 * NS, 60 * NS, 120))
    assert count_links(after_break, "3.5.16", 2) == (None, None)


def test_heartbeats_of_links_are_no_raft_messages() -> None:
    sent_bytes = {f'{SENT}{{To="a"}}': 120.0, f'{SENT}{{To="b"}}': 60.0}
    assert raft_bytes(Scrape(1, sent_bytes, 2000), "3.5.16") == 0
    assert raft_bytes(Scrape(1, sent_bytes | {f'{SENT}{{To="b"}}': 1120.0}, 2000), "3.5.16") == 1000
