"""etcd's lines are found in every envelope and format, and damaged ones are counted."""

import json
import random

import pytest

from helios_desktop.etcd.logs.parse.messages import duration_ns
from helios_desktop.etcd.logs.parse.parser import parse_log
from tests.support.etcd.log_format import LEADER, START_S, after_start_s, parsed, written

LINE = written(LEADER, 1.5)
STAMP = "2026-01-01T00:00:01.500000123Z"
ENVELOPES = {
    "plain": ("", [LINE]),
    "Windows": ("", [f"{LINE}\r"]),
    "zeros": ("", ["\0" * 5000 + LINE]),
    "short": ("cp1", [f"Jan 01 01:00:01 cp1 etcd[800]: {LINE}"]),
    "syslog": ("cp1", [f"Jan  1 01:00:01 cp1 etcd: {LINE}"]),
    "French": ("cp1", [f"janv. 01 01:00:01 cp1 etcd[800]: {LINE}"]),
    "short-precise": ("cp1.example.org", [f"Jan 01 01:00:01.500100 cp1.example.org k3s[800]: {LINE}"]),
    "short-iso": ("cp1", [f"2026-01-01T01:00:01+0100 cp1 etcd[800]: {LINE}"]),
    "short-full": ("cp1", [f"Thu 2026-01-01 01:00:01 CET cp1 etcd[800]: {LINE}"]),
    "json": (
        "cp1",
        [json.dumps({"__REALTIME_TIMESTAMP": f"{START_S}000000", "_HOSTNAME": "cp1", "MESSAGE": LINE})],
    ),
    "CRI": ("", [f"{STAMP} stderr F {LINE}"]),
    "CRI, split": (
        "",
        [f"{STAMP} stderr P {LINE[:5]}", f"{STAMP} stderr P {LINE[5:70]}", f"{STAMP} stderr F {LINE[70:]}"],
    ),
    "Docker, split": ("", [json.dumps({"log": part, "time": STAMP}) for part in (LINE[:70], f"{LINE[70:]}\n")]),
    "kubectl": ("etcd-cp1", [f"[pod/etcd-cp1/etcd] {STAMP} {LINE}"]),
    "compose": ("etcd1", [f"etcd1  | {LINE}"]),
    "k0s": (
        "cp1",
        [f'Jan 01 00:00:01 cp1 k0s[8]: time="2026-01-01 00:00:01" level=info msg={json.dumps(LINE)} component=etcd'],
    ),
    "sorted": ("", [json.dumps(json.loads(LINE), sort_keys=True)]),
    "time zone": ("", [LINE.replace("00:00:01.500000Z", "01:00:01.500+0100")]),
    "console": ("", [f"2026-01-01T00:00:01.500000Z\tinfo\traft\tetcdserver/zap_raft.go:77\t{LEADER}"]),
    "collector": ("", [json.dumps({"@timestamp": STAMP, "message": LINE})]),
    "collector, indented": ("", [f'  "message" : {json.dumps(LINE)},']),
    "unknown field": ("", [json.dumps({"time": STAMP, "entry": LINE})]),
    "CSV without header": ("cp1", ['cp1,"{}"'.format(LINE.replace('"', '""'))]),
    "talosctl": ("10.0.0.1", [f"10.0.0.1: {LINE}"]),
    "jq": ("", [json.dumps(json.loads(LINE), indent=2)]),
    "array of lines": ("", [json.dumps([LINE])]),
    "3.4 in a pod": ("", [f"{STAMP} stderr F raft2026/01/01 03:00:01 INFO: {LEADER}"]),
}


@pytest.mark.parametrize(("host", "lines"), ENVELOPES.values(), ids=ENVELOPES)
def test_line_is_found_in_its_envelope(host: str, lines: list[str]) -> None:
    file = parsed(*lines)
    assert file.host == host
    assert file.total == 1
    assert file.unreadable == 0
    assert file.remark == ""
    assert [(line.msg, after_start_s(line.at_ns), line.number) for line in file.lines] == [(LEADER, 1.5, len(lines))]


def test_host_of_a_pod_is_taken_from_its_folder() -> None:
    name = "var/log/pods/kube-system_etcd-cp1_0123456789abcdef0123456789abcdef/etcd/3.log.20260101-000000.gz"
    assert [file.host for file in parse_log(name, [f"{STAMP} stderr F {LINE}\n".encode()])] == ["etcd-cp1"]


def test_each_host_of_a_journal_is_a_file_of_its_own() -> None:
    text = "".join(f"Jan 01 00:00:01 {host} etcd[1]: {LINE}\n" for host in ("a", "b", "a"))
    assert [(file.host, file.total) for file in parse_log("all", [text.encode()])] == [("a", 2), ("b", 1)]


def test_output_of_other_programs_is_neither_counted_nor_unreadable() -> None:
    other = '{"level":"fatal","ts":"2026-01-01T00:01:00Z","caller":"main.go:1","msg":"server error"}'
    client = written("retrying of unary invoker failed", 30, "warn")
    file = parsed(
        "-- Boot 0123 --",
        'Jan 01 00:00:00 cp1 k3s[1]: time="2026-01-01T00:00:00Z" level=info msg="Starting k3s"',
        f"Jan 01 00:00:01 cp1 k3s[1]: {LINE}",
        'Jan 01 00:00:02 cp1 k3s[1]: I0101 00:00:02.000000 1 event.go:1] "Event" object={"a":1}',
        f"Jan 01 00:00:30 cp1 k3s[1]: {client}",
        f"Jan 01 00:01:00 cp1 caddy[2]: {other}",
        "Jan 01 00:01:00 cp1 caddy[2]: panic: not ours",
        "Jan 01 00:01:00 cp1 systemd[1]: caddy.service: Main process exited, code=exited, status=2/INVALIDARGUMENT",
    )
    assert file.total == 1
    assert file.unreadable == 0
    assert len(file.lines) == 1
    assert file.seconds == ((START_S + 1, START_S + 1),)
    assert parsed(other).total == 0


@pytest.mark.parametrize("envelope", ["", "Jan 01 00:00:01 cp1 etcd[1]: ", f"{STAMP} stderr F "])
def test_first_and_last_line_that_are_cut_off_are_unreadable(envelope: str) -> None:
    data = (f"{envelope}{LINE}\n" * 4).encode()[60:-20]
    (file,) = parse_log("cut", (data[index : index + 7] for index in range(0, len(data), 7)))
    assert file.total == 2
    assert file.unreadable == 2


def test_first_line_that_has_lost_its_envelope_is_no_other_member() -> None:
    text = f"Jan 01 00:00:01 cp1 etcd[1]: {LINE}\n" * 3
    for start in range(40):
        assert [file.host for file in parse_log("cut", [text[start:].encode()])] == ["cp1"]


def test_line_that_continues_a_torn_one_is_read() -> None:
    file = parsed(LINE[:50] + LINE)
    assert file.total == 1
    assert file.unreadable == 1


def test_seconds_include_lines_that_are_not_kept() -> None:
    file = parsed(*(written("saved snapshot", at_s) for at_s in (0, 1.9, 2, 9, 3)))
    assert not file.lines
    assert file.seconds == ((START_S, START_S + 3), (START_S + 9, START_S + 9))


def test_crash_and_systemd_are_timed_relative_to_the_last_line() -> None:
    file = parsed(
        f"Dec 31 19:00:01 cp1 etcd[1]: {written('never seen before', 1.5, 'fatal')}",
        "Dec 31 19:00:01 cp1 etcd[1]: panic: freepages: failed to get all reachable pages",
        "Dec 31 19:00:01 cp1 etcd[1]: goroutine 1 [running]:",
        "Jan 01 19:00:04 cp1 kernel: Out of memory: Killed process 1 (etcd) total-vm:1kB",
        "Jan 01 19:00:05 cp1 systemd[1]: etcd.service: Main process exited, code=killed, status=9/KILL",
    )
    assert [(line.level, after_start_s(line.at_ns), line.msg) for line in file.lines] == [
        ("fatal", 1.5, "never seen before"),
        ("panic", 1.5, "panic: freepages: failed to get all reachable pages"),
        ("systemd", 86_404, "Out of memory: Killed process 1 (etcd)"),
        ("systemd", 86_405, "etcd.service: Main process exited, code=killed, status=9/KILL"),
    ]


def test_text_format_of_3_4_has_todays_messages() -> None:
    file = parsed(
        "2026-01-01 00:00:00.100000 I | etcdmain: etcd Version: 3.4.16",
        "2026-01-01 00:00:00.110000 I | embed: name = n1",
        "2026-01-01 00:00:00.120000 I | embed: election = 1000ms",
        "2026-01-01 00:00:00.200000 I | etcdserver: restarting member ab in cluster cd at commit index 9",
        f"raft2026/01/01 00:00:00 INFO: {LEADER}",
        r'2026-01-01 00:00:02.000000 W | etcdserver: read-only range request "key:\"/registry/pods/a/b\" " with '
        'result "range_response_count:3 size:77" took too long (1.5s) to execute',
    )
    start, member, leader, slow = file.lines
    assert start.fields == {"etcd-version": "3.4.16", "name": "n1", "election-timeout": "1000ms"}
    assert member.msg == "restarting local member"
    assert member.fields == {"local-member-id": "ab", "cluster-id": "cd"}
    assert leader.msg == LEADER
    assert leader.at_ns == member.at_ns
    assert slow.fields["key"] == "/registry/pods"
    assert slow.fields["took"] == "1.5s"
    assert slow.fields["response size"] == 77
    assert "read as UTC" in file.remark
    assert "whole seconds" in file.remark


def test_text_format_of_3_4_has_the_reason_why_a_peer_became_inactive() -> None:
    reason = "failed to read ab on stream Message (unexpected EOF)"
    (line,) = parsed(
        f"2026-01-01 00:00:00.100000 E | rafthttp: {reason}",
        "2026-01-01 00:00:00.100010 I | rafthttp: peer ab became inactive (message send to peer failed)",
    ).lines
    assert line.msg.startswith("peer became inactive")
    assert line.fields == {"peer-id": "ab", "error": reason}


def test_text_format_of_3_4_is_found_behind_the_columns_of_a_log_viewer() -> None:
    file = parsed(f"node-7\tetcd-0\traft2026/01/01 00:00:00 INFO: {LEADER} ")
    assert [line.msg for line in file.lines] == [LEADER]


def test_sentence_with_a_comma_is_no_header_of_csv() -> None:
    slow = "2026-01-01 00:00:00.100000 W | wal: sync duration of 2s, expected less than 1s"
    assert parsed("Hello, this is the log", slow).total == 1


def test_journal_of_3_4_gets_its_year_from_a_later_line_of_raft() -> None:
    file = parsed(
        "Dec 31 23:59:58 cp1 etcd[1]: name = n1", f"Jan 01 00:00:01 cp1 etcd[1]: raft2026/01/01 00:00:01 INFO: {LEADER}"
    )
    assert [(line.number, after_start_s(line.at_ns)) for line in file.lines] == [(1, -2), (2, 1)]
    assert file.unreadable == 0
    assert ("no year" in file.remark) is False


def test_journal_without_any_year_is_from_the_last_twelve_months() -> None:
    text = "".join(f"{at} cp1 etcd[1]: peer ab became active\n" for at in ("Dec 31 23:59:58", "Jan 01 00:00:05"))
    (file,) = parse_log("journal", [text.encode()], now_s=START_S + 30 * 86_400)
    assert [after_start_s(line.at_ns) for line in file.lines] == [-2, 5]
    assert "no year" in file.remark


def test_fatal_error_of_3_4_is_known_by_its_text_in_a_journal() -> None:
    (line,) = parsed("2026-01-01T00:00:01+0000 cp1 etcd[1]: member ab has already been bootstrapped").lines
    assert line.level == "fatal"


def test_pager_leaves_the_whole_fields_and_the_beginning_of_a_fatal_error() -> None:
    slow = written("slow fdatasync", 0, "warn", {"took": "2.5s", "expected-duration": "1000ms"})
    file = parsed(f"{slow[:-5]}>", f"{LINE[:-3]}>", f"{written('cannot go on', 2, 'panic')[:-5]}>")
    assert [(line.msg, line.fields) for line in file.lines] == [
        ("slow fdatasync", {"took": "2.5s"}),
        ("cannot go…", {}),
    ]
    assert file.unreadable == 1
    assert ("--no-pager" in file.remark) is True


def test_term_that_may_be_cut_off_is_not_read() -> None:
    line = f"raft2026/01/01 00:00:00 INFO: {LEADER}"
    (file,) = parse_log("cut", [f"{line}\n{line[:-1]}".encode()])
    assert [line.msg for line in file.lines] == [LEADER]
    assert file.unreadable == 1


@pytest.mark.parametrize(("text", "expected_ns"), [("1m2.5s", 62_500_000_000), ("8.1µs", 8100), ("soon", 0), (None, 0)])
def test_duration_is_read_as_go_writes_it(text: str | None, expected_ns: int) -> None:
    assert duration_ns(text) == expected_ns


def test_damaged_and_hostile_lines_raise_nothing() -> None:
    rng = random.Random(1)
    values: list[object] = [None, [], {"a": [1]}, 1e308, -1, 10**30, "", "infms", "\x1b[2J", "\ud800", True]
    names = ["level", "ts", "msg", "caller", "took", "prefix", "response size", "remote", "request", "response"]
    messages = ["request stats", "apply request took too long", "rejected connection", LEADER]
    lines = [written(message, 1, "warn", {name: value}) for message in messages for name in names for value in values]
    lines += ['{"level":' + "[" * 100_000, '{"log":' + "[" * 100_000, '{"MESSAGE":"{\\"MESSAGE\\":1}"}']
    whole = [line for _, its in ENVELOPES.values() for line in its]
    for _ in range(3000):
        line = rng.choice(whole)
        at = rng.randrange(80)
        lines.append(line[:at] + rng.choice(["", "9", "99", " ", "\\", '"', "é"]) + line[at + rng.randrange(3) :])
    files = parse_log("hostile", ["\n".join(lines).encode()])
    kept = [line for file in files for line in file.lines]
    assert kept
    assert all(f"{line.level}{line.msg}{list(line.fields.values())}".isprintable() for line in kept)
