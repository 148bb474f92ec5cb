"""Tests for shortening member names while keeping them distinct."""

import pytest

from helios_desktop.core.text.short_names import short_names

DOMAIN = "eu-west-1.compute.internal"
AWS = [f"ip-10-0-12-214.{DOMAIN}", f"ip-10-0-13-87.{DOMAIN}"]


@pytest.mark.parametrize(
    ("names", "domain", "first"),
    [
        (AWS, DOMAIN, "ip-10-0-12-214"),
        (AWS[:1], DOMAIN, "ip-10-0-12-214"),
        (["etcd.a.example.com", "etcd.b.example.com"], "example.com", "etcd.a"),
        (["a.example.com", "b"], "", "a.example.com"),
        (["10.0.1.5", "10.0.2.5"], "", "10.0.1.5"),
        (["10.0.1.5:2379", "10.0.2.5:2379"], "", "10.0.1.5:2379"),
        (["node1", "node2"], "", "node1"),
    ],
)
def test_shared_domain_is_dropped(names: list[str], domain: str, first: str) -> None:
    short = short_names(names)
    assert short.domain == domain
    assert short.of(names[0]) == first
    assert short.label == (domain and f"*.{domain}")


def test_sentence_keeps_its_punctuation_and_other_domains() -> None:
    text = f"{AWS[0]}'s disk is slow, says {AWS[1]}. Ask x.{DOMAIN}.org."
    assert short_names(AWS).shorten(text) == f"ip-10-0-12-214's disk is slow, says ip-10-0-13-87. Ask x.{DOMAIN}.org."


@pytest.mark.parametrize(
    ("width", "expected"), [(30, "production-etcd-a-primary"), (12, "…d-a-primary"), (6, "…a-pr…")]
)
def test_common_prefix_is_cut_before_the_difference(width: int, expected: str) -> None:
    names = ["production-etcd-a-primary", "production-etcd-b-primary"]
    assert short_names(names).fit(names[0], lambda text: len(text) <= width) == expected


@pytest.mark.parametrize("width", [8, 12, 20])
@pytest.mark.parametrize(
    "names",
    [
        [f"orders-eu-west-{zone}-metadata-raft-server-0{number}" for zone in ("1a", "1b") for number in (1, 2)],
        [
            "3f2a9c1e-7b4d-4e8a-9c55-0d1f6a2b8e47",
            "3f2a9c1e-7b4d-4e8a-9c55-0d1f6a2b8e48",
            "c81d4e2e-bcf2-11e6-869b-7df9",
        ],
        [f"{site}-metadata-raft-server-{number}-production" for site in ("east", "north") for number in (1, 2)],
        ["db-01-metadata-raft-server", "db-02-metadata-raft-server", "witness-of-the-other-site"],
    ],
)
def test_truncated_names_stay_distinct(names: list[str], width: int) -> None:
    labels = {short_names(names).fit(name, lambda text: len(text) <= width) for name in names}

    assert len(labels) == len(names)
    assert max(map(len, labels)) <= width
