"""No key, value, password or token of a log is kept."""

import pytest

from helios_desktop.etcd.logs.parse.redaction import MAX_TEXT, key_prefix, scrubbed
from tests.support.etcd.log_format import LEADER, parsed, written

SECRET = "hunter2x"
KEY = f"/registry/secrets/{SECRET}/{SECRET}"
URL = f"https://{SECRET}:{SECRET}@10.0.0.1:2380"
PLANTED = [
    written("Running: ", fields={"args": ["etcd", f"--discovery-password={SECRET}"]}),
    written("recognized and used environment variable", fields={"variable-value": SECRET}),
    written(
        "starting an etcd server",
        fields={
            "initial-cluster-token": SECRET,
            "discovery-url": f"https://discovery.example/{SECRET}",
            "initial-cluster": f"a={URL},b={URL}",
            "advertise-client-urls": [URL, f"https://a/?token={SECRET}"],
        },
    ),
    *(
        written("request stats", index, "warn", {"request content": content})
        for index, content in enumerate(
            [
                f'key:"{KEY}" range_end:"{KEY}0" ',
                f'key:"{SECRET}" value:"{SECRET}"',
                f'key:"/users/{SECRET}"',
                f'key:"{SECRET}9f3/a"',
                f'compare:<target:VALUE key:"{KEY}" value:"{SECRET}" > success:<request_put:<key:"{KEY}" > >',
                f'name:"{SECRET}" password:"{SECRET}"',
            ]
        )
    ),
    written(
        "apply request took too long",
        fields={
            "request": f'header:<ID:1 username:"{SECRET}" > authenticate:<name:"{SECRET}" simple_token:"{SECRET}" >',
            "response": f'token:"{SECRET}"',
        },
    ),
    written("failed to apply request", fields={"request": f'put:<key:"{KEY}" >', "error": f"no key {KEY}"}),
    written("trace[1] put", fields={"detail": f"{{key:{KEY}; }}"}),
    written("invalid auth token", 0, "warn", {"token": SECRET}),
    written("failed to parse a JWT token", 0, "error", {"token": SECRET, "user-name": SECRET}),
    written("failed to reach the peer URL", fields={"address": URL, "error": f'Get "{URL}/version": refused'}),
    written("discovery failed", 0, "fatal", {"error": f"Get https://discovery.example/{SECRET}: refused"}),
    written("failed to get a key", 0, "panic", {"key": SECRET, "value": SECRET, "stacktrace": SECRET}),
    written(f'cannot decode "{SECRET}" with password={SECRET}', 0, "error"),
    written("failed", 1, "error", {"error": "x" * (MAX_TEXT - 30) + f" {URL}"}),
    f"panic: the first key[0]=(hex){SECRET.encode().hex()} on leaf page(7) needs to be >= the key",
    f"panic: unexpected key {list(SECRET.encode())}".replace(",", ""),
    written(f"102: Not a file (/{SECRET}) [4]", 0, "warn"),
    written(f"User {SECRET} does not exist.", 0, "warn"),
    written(f"Authorization: Basic {SECRET}", 0, "warn"),
    written(f"shadowed ETCD_PW={SECRET}", 0, "warn"),
    written("odd", 0, "warn", {"error": {"password": SECRET}}),
    written(f'request "put:<key:"{SECRET}" value:"{SECRET}" >" took too long', 0, "warn"),
    f'panic: value:"cut off {SECRET}',
    f'panic: put:<key:"{KEY}" value:"{SECRET}',
    f"2026-01-01 00:00:00.000000 I | pkg/flags: recognized and used environment variable ETCD_PASSWORD={SECRET}",
    f"2026-01-01 00:00:00.000000 E | auth: invalid user name {SECRET} for permission checking",
    f"2026-01-01 00:00:00.000000 E | etcdmain: member has registered with discovery service token(https://d/{SECRET}).",
    f"2026-01-01 00:00:00.000000 C | mvcc: cannot tombstone an existing key ({SECRET}): revision not found",
    f"2026-01-01 00:00:00.000000 W | etcdserver/api/v2http: auth: incorrect password for user: {SECRET}",
    f"2026-01-01 00:00:00.000000 W | pkg/flags: unrecognized environment variable ETCD_PW={SECRET}",
    f"2026-01-01 00:00:00.000000 W | auth: invalid auth token: {SECRET}",
    written(f"cannot get {KEY}", 0, "warn", {"error": f"Get {URL}: refused"}),
    f"panic: store.keyindex: unexpected get on empty keyIndex {SECRET}",
    (
        f'2026-01-01 00:00:09.000000 W | etcdserver: request "put:<key:\\"{KEY}\\" value:\\"{SECRET}\\" >" with result '
        f'"{SECRET}" took too long (1s) to execute'
    ),
]


@pytest.mark.parametrize("line", PLANTED)
def test_planted_secret_is_not_kept(line: str) -> None:
    file = parsed(written(LEADER), line)
    assert not file.unreadable
    for secret in (SECRET[:6], SECRET.encode().hex(), " ".join(map(str, SECRET.encode()))):
        assert secret not in repr(file)


@pytest.mark.parametrize(
    ("key", "prefix"),
    [
        ("/registry/secrets/ns/name", "/registry/secrets"),
        ("/registry/cert-manager.io/certificates/ns/name", "/registry/cert-manager.io"),
        ("/sessions/alice", "/sessions"),
        ("load/35", "load"),
        ("/alice", ""),
        ("alice", ""),
        ("/9f86d081884c7d65/a", ""),
    ],
)
def test_only_a_prefix_that_is_a_word_is_left_of_a_key(key: str, prefix: str) -> None:
    assert key_prefix(key) == prefix


@pytest.mark.parametrize(
    "text",
    [
        "tocommit(425) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?",
        "6bb8b4366d462ced switched to configuration voters=(7762152103627599085 13549010012973237614)",
        "open /var/lib/etcd/member/wal/0000000000000000-0000000000000000.wal: no space left on device",
        'tls: "10.0.0.5" does not match any of DNSNames',
        "n1=https://10.0.0.1:2380,n2=https://[fd00::2]:2380",
        "{Name:n3 ClientURLs:[https://10.0.0.3:2379]}",
    ],
)
def test_what_explains_a_fault_is_left(text: str) -> None:
    assert scrubbed(text) == text


def test_text_is_bounded_and_cannot_control_a_terminal() -> None:
    text = scrubbed("a \x1b[2J\n\u202e b " * 1000)
    assert text.isprintable()
    assert len(text) <= MAX_TEXT + 1
