"""Neither what surrounds the lines of real logs, nor what other programs write between them, changes the answer."""

import csv
import io
import json
import random
from collections.abc import Callable, Iterable
from datetime import datetime
from itertools import groupby
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.history import LogHistory
from helios_desktop.etcd.logs.parse import exports, parser
from helios_desktop.etcd.logs.parse.line import LogFile
from tests.support.etcd.log_format import LEADER, parsed, written
from tests.support.etcd.real_logs import real_lines, whole_history


class _Row(NamedTuple):
    time: str
    host: str
    program: str
    text: str

    @property
    def pod(self) -> str:
        return f"{self.program}-{self.host}"

    @property
    def at(self) -> datetime:
        return datetime.fromisoformat(self.time)

    @property
    def us(self) -> int:
        return round(self.at.timestamp() * 1e6)


Form = Callable[[list[_Row]], str]
SYSLOG = "{0.at:%b %d %H:%M:%S} {0.host} {0.program}[7]: {0.text}"


def prefixed(template: str) -> Form:
    return lambda rows: "".join(f"{template.format(row)}\n" for row in rows)


def json_lines(record: Callable[[_Row], object], indent: int | None = None) -> Form:
    return lambda rows: "".join(f"{json.dumps(record(row), indent=indent)}\n" for row in rows)


def document(record: Callable[[_Row], object], around: str = "%s", indent: int | None = None) -> Form:
    return lambda rows: around % json.dumps(list(map(record, rows)), indent=indent)


def table(header: str, cells: Callable[[_Row], Iterable[object]], comma: str = ",") -> Form:
    def write(rows: list[_Row]) -> str:
        text = io.StringIO()
        csv.writer(text, delimiter=comma, lineterminator="\n").writerows([header.split(","), *map(cells, rows)])
        return text.getvalue()

    return write


def grouped(rows: list[_Row], key: Callable[[_Row], str] = lambda row: row.pod) -> list[list[_Row]]:
    return [list(own) for _, own in groupby(sorted(rows, key=key), key)]


def sections(heading: str, before: str) -> Form:
    return lambda rows: (
        before + "".join(f"{heading.format(own[0])}\n{prefixed('{0.text}')(own)}" for own in grouped(rows))
    )


def loki(rows: list[_Row]) -> str:
    streams = [
        {
            "stream": {"pod": own[0].pod, "container": own[0].program},
            "values": [[f"{row.us}000", row.text] for row in own],
        }
        for own in grouped(rows, lambda row: row.pod + row.text[:14])
    ]
    return json.dumps({"status": "success", "data": {"resultType": "streams", "result": streams}})


def journal(row: _Row) -> object:
    return {
        "__REALTIME_TIMESTAMP": str(row.us),
        "_HOSTNAME": row.host,
        "SYSLOG_IDENTIFIER": row.program,
        "MESSAGE": row.text,
    }


def cloud_logging(row: _Row) -> object:
    payload = {"jsonPayload": json.loads(row.text)} if row.text.startswith("{") else {"textPayload": row.text}
    return {
        **payload,
        "resource": {"labels": {"pod_name": row.pod, "container_name": row.program}},
        "timestamp": row.time,
    }


def datadog(row: _Row) -> object:
    fields = json.loads(row.text) if row.text.startswith("{") else {}
    message = fields.pop("msg", row.text)
    return {"attributes": {"host": row.host, "service": row.program, "message": message, "attributes": fields}}


def elastic(row: _Row) -> object:
    writer = {"pod": {"name": row.pod}, "container": {"name": row.program}}
    return {"_source": {"@timestamp": row.time, "host": {"name": "node"}, "kubernetes": writer, "message": row.text}}


FORMS = {
    "syslog": prefixed(SYSLOG),
    "short-iso": prefixed("{0.time} {0.host} {0.program}[7]: {0.text}"),
    "RFC 5424": prefixed("<30>1 {0.time} {0.host} {0.program} 7 - - {0.text}"),
    "journal as JSON": json_lines(journal),
    "json-pretty": json_lines(journal, 2),
    "kubectl": prefixed("[pod/{0.pod}/{0.program}] {0.time} {0.text}"),
    "Compose": prefixed("\x1b[36m{0.pod}  | \x1b[0m{0.text}"),
    "Compose in syslog": prefixed("{0.time} node docker[7]: {0.pod} | {0.text}"),
    "stern": prefixed("\x1b[32m{0.pod}\x1b[0m \x1b[92m{0.program}\x1b[0m {0.text}"),
    "stern, namespaces": prefixed("kube-system {0.pod} {0.program} {0.time} {0.text}"),
    "columns": prefixed("{0.at:%b %d, %Y @ %H:%M:%S.%f}\t{0.pod}\t{0.text}"),
    "dump": sections("==== START logs for container {0.program} of pod a/{0.pod} ====", '{\n "kind": "NodeList"\n}\n'),
    "minikube": sections("==> {0.program} [{0.host}] <==", "─" * 2000 + "\n"),
    "Loki": loki,
    "logcli": prefixed('{0.time} {{container="{0.program}", pod="{0.pod}"}}   {0.text}'),
    "CSV": table("pod,line", lambda row: (row.pod, row.text)),
    "Datadog as JSON": document(datadog, '{"data":%s}'),
    "Grafana, CRI": document(
        lambda row: {"line": f"{row.time} stderr F {row.text}", "fields": {"pod": row.pod, "container": row.program}}
    ),
    "Grafana as CSV": table(
        "labels,Time,Line",
        lambda row: (json.dumps({"pod": row.pod, "container": row.program}), row.us // 1000, row.text),
    ),
    "Elastic": document(elastic, '{"took":1,"hits":{"hits":%s}}'),
    "Kibana": table("message,host.name,process.name", lambda row: (f"{row.text}\n", row.host, row.program), ";"),
    "Datadog": table("Date,Host,Service,Content", tuple),
    "Cloud Logging": document(cloud_logging, indent=2),
    "CloudWatch": document(
        lambda row: {"logStreamName": row.pod, "message": json.dumps({"log": row.text, "container_name": row.program})},
        '{\n"events":%s}',
        4,
    ),
    "Logs Insights": document(lambda row: [{"field": "@message", "value": SYSLOG.format(row)}], '{"results":%s}'),
    "Splunk": json_lines(lambda row: {"result": {"_raw": SYSLOG.format(row), "host": "relay"}}),
}
CASES = ["paused-leader", "replace-member", "followers-cut", "power-off-two", "snapshot-restore", "rolling-upgrade"]


def merged(case: str) -> list[_Row]:
    rows = [
        _Row(json.loads(line)["ts"], name.partition(".")[0], "etcd", line.decode().strip())
        for name, lines in real_lines(case).items()
        for line in lines
    ]
    return sorted(rows, key=lambda row: row.at)


def strangers(row: _Row) -> list[_Row]:
    old = f"{row.at:%Y-%m-%d %H:%M:%S.%f} C | etcdserver: walpb: crc mismatch"
    fatal = written("walpb: crc mismatch", 0, "fatal", {"ts": row.time})
    texts = ["panic: no database", f'error: invalid identifier "{old}"', f"Invalid user {fatal}", fatal, old]
    texts += [SYSLOG.format(row._replace(text=fatal)), "etcd.service: Main process exited, code=killed, status=9/KILL"]
    return [row._replace(program="shop", text=text) for text in texts]


def read(data: bytes) -> list[LogFile]:
    return parser.parse_log("all", (data[start : start + 4099] for start in range(0, len(data), 4099)))


def answer(history: LogHistory) -> object:
    steps = [(step.at_ns, step.member, step.role, step.term, step.leader) for step in history.steps]
    return [replace(fault, lines=()) for fault in history.faults], history.outages, steps


@pytest.mark.slow
@pytest.mark.parametrize("order", [1, -1], ids=["oldest first", "newest first"])
@pytest.mark.parametrize("form", FORMS)
def test_envelope_merging_and_other_programs_do_not_change_the_answer(form: str, order: int) -> None:
    rng = random.Random(f"{form}{order}")
    for case in rng.sample(CASES, 2):
        rows = merged(case)
        total = len(rows)
        for index in rng.sample(range(total), 2):
            rows[index:index] = strangers(rows[index])
        text = FORMS[form](rows[::order]).replace("\n", rng.choice(["\n", "\r\n"]))
        files = read(text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16"])))
        assert sum(file.total for file in files) == total
        assert sum(file.unreadable for file in files) == 0
        assert list(map(answer, read_history(files))) == [answer(whole_history(case))]


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_text_format_of_3_4_keeps_its_messages_in_every_envelope(form: str) -> None:
    lines = [line.decode().strip() for line in real_lines("one-way-cut-3.4")["n1.log"]]
    (file,) = read(FORMS[form]([_Row("2026-12-26T09:34:15Z", "n1", "etcd", line) for line in lines]).encode())
    assert file.total == parsed(*lines).total
    assert {line.msg for line in file.lines} == {line.msg for line in parsed(*lines).lines}


def test_export_that_exceeds_the_buffers_is_read_in_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exports, "_DOCUMENT_CHUNKS", 3)
    monkeypatch.setattr(parser, "_REVERSED_SIZE", 50_000)
    rows = merged("paused-leader")
    assert sum(file.total for file in read(FORMS["Cloud Logging"](rows[::-1]).encode())) == len(rows)


@pytest.mark.parametrize("form", ["syslog", "stern", "Datadog", "dump"])
def test_log_that_only_quotes_etcd_is_refused(form: str) -> None:
    assert [file.total for file in read(FORMS[form](strangers(merged(CASES[0])[0])).encode())] == [0]


@pytest.mark.parametrize("form", FORMS)
def test_panic_of_etcd_itself_is_kept(form: str) -> None:
    row = _Row("2026-01-01T00:00:01.000000Z", "n1", "etcd", written(LEADER, 1))
    (file,) = read(FORMS[form]([row, row, row._replace(time="2026-01-01T00:00:02Z", text="panic: ours")]).encode())
    assert file.lines[-1].msg == "panic: ours"


@pytest.mark.parametrize("heading", ["==> shop.log <==", "--- shop ---", "$ docker logs shop", "root@cp1:~# cat shop"])
def test_panic_under_another_heading_is_not_etcds(heading: str) -> None:
    assert [line.msg for line in parsed(written(LEADER), heading, "panic: no database").lines] == [LEADER]


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_damaged_envelope_raises_nothing(form: str) -> None:
    rng = random.Random(1)
    whole = FORMS[form](merged(CASES[0])[-3:])
    for _ in range(60):
        at = rng.randrange(len(whole))
        damage = rng.choice([*'"\\\n,{[', "\\ud800", "\\u001b", "[" * 2000])
        for file in read((whole[:at] + damage + whole[at + rng.randrange(3) :]).encode()):
            assert f"{file.host}{file.remark}{file.found}".isprintable()


@pytest.mark.parametrize(("frame", "last"), [("shop/db.Open()", LEADER), ("go.etcd.io/bbolt.Open()", "panic: odd")])
def test_stack_trace_shows_who_wrote_a_bare_panic(frame: str, last: str) -> None:
    assert parsed(written(LEADER), "panic: odd", "goroutine 1 [running]:", frame, "main.main()").lines[-1].msg == last


def test_member_whose_program_has_another_name_is_kept() -> None:
    rows = merged(CASES[0])
    for host in {row.host for row in rows}:
        text = FORMS["syslog"]([row._replace(program="bash") if row.host == host else row for row in rows])
        assert sum(file.total for file in read(text.encode())) == len(rows)
