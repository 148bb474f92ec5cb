"""`tail` with a scripted monitor: lines, filters and exit codes."""

import asyncio
import errno
import json
import os
import signal
from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.cli.commands.tail import TailOptions, tail
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.live_cluster import EventCounters
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, tick
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.monitor.first_connection import FIRST_STATUS_TIMEOUT_S
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.failures import explain
from helios_protocol.message_types import PERIODIC_TYPES
from helios_protocol.timestamps import NS
from tests.support.scripted_monitor import OBSERVER, START_NS, STATUS, OutputStream, monitor_of, phase

WRONG_PASSWORD = explain(Cause.BAD_CREDENTIALS, "").summary[:-1]
PONG = '{"type":"pong","timestamp":"2024-01-15T10:30:01Z"}\n'


async def run(
    monitor: Monitor, out: OutputStream, err: OutputStream, *, for_s: float | None = 0.3, **options: Any
) -> int:
    return await tail(monitor, TailOptions(for_s=for_s, **options), out=out, err=err, colour=False)


@pytest.mark.slow
async def test_tail_prints_one_line_per_event(out: OutputStream, err: OutputStream) -> None:
    code = await run(monitor_of(phase(Phase.LIVE), STATUS, PONG, "nonsense"), out, err)
    assert code == ExitCode.SUCCESS
    lines = out.getvalue().splitlines()
    assert [kind in line for line, kind in zip(lines, ("  connection  ", "  status  "), strict=False)] == [True, True]
    assert sum("  pong  " in line for line in lines) == 1
    assert "nonsense" in out.getvalue()
    assert "3 messages" in err.getvalue()
    assert "1 malformed" in err.getvalue()
    assert "node1 is leader in term 5" in err.getvalue()


@pytest.mark.slow
async def test_summary_names_last_leader_after_disconnect(out: OutputStream, err: OutputStream) -> None:
    later = [tick(START_NS + second * NS) for second in range(1, 40)]
    disconnect = replace(phase(Phase.BACKOFF, Cause.SERVER_CLOSED), received_ns=START_NS + NS)
    await run(monitor_of(phase(Phase.LIVE), STATUS, disconnect, *later), out, err)
    assert "node1 was leader in term 5" in err.getvalue()
    assert "is leader" not in err.getvalue()


@pytest.mark.parametrize("ended_s", [-60, 1])
def test_summary_omits_earlier_outage(ended_s: int) -> None:
    monitor = monitor_of()
    began_ns = START_NS - 90 * NS
    outage = Outage(TimeBounds(began_ns, began_ns), START_NS + ended_s * NS, START_NS + ended_s * NS)
    monitor._projection.state = replace(monitor.state, outages=(outage,))
    assert ("writes were stopped" in EventCounters(monitor).summary()) is (ended_s > 0)


@pytest.mark.slow
async def test_tail_says_once_that_it_leaves_out_periodic_messages(out: OutputStream, err: OutputStream) -> None:
    monitor = monitor_of(phase(Phase.LIVE), STATUS, PONG, STATUS)
    await run(monitor, out, err, events=EventFilter(hidden_types=PERIODIC_TYPES))
    assert "pong" not in out.getvalue()
    assert err.getvalue().count("are omitted. To see them, add --periodic.") == 1


@pytest.mark.slow
async def test_tail_json_has_one_object_per_line(out: OutputStream, err: OutputStream) -> None:
    await run(monitor_of(phase(Phase.LIVE), STATUS), out, err, as_json=True)
    records = [json.loads(line) for line in out.getvalue().splitlines()]
    assert [record["type"] for record in records][:2] == ["connection", "status"]
    assert all(
        {"type", "severity", "node", "received_at", "reported_by", "data"} <= record.keys() for record in records
    )
    assert any(record.get("derived") for record in records)


@pytest.mark.slow
async def test_raw_tail_prints_messages_unchanged(out: OutputStream, err: OutputStream) -> None:
    await run(monitor_of(phase(Phase.LIVE), STATUS, PONG), out, err, is_raw=True)
    assert out.getvalue() == STATUS + "\n" + PONG


@pytest.mark.slow
async def test_raw_tail_prints_the_responses_of_etcd(out: OutputStream, err: OutputStream) -> None:
    text = '{"header":{"member_id":"1"},"leader":"1","raftTerm":"2","raftIndex":"5","raftAppliedIndex":"5"}'
    response = Observation(OBSERVER, 1, START_NS, Kind.REST, text, "POST /v3/maintenance/status", 200)
    await run(monitor_of(phase(Phase.LIVE), response), out, err, is_raw=True)
    assert out.getvalue() == text + "\n"


@pytest.mark.slow
@pytest.mark.parametrize("is_raw", [True, False])
async def test_tail_filters_by_type(out: OutputStream, err: OutputStream, is_raw: bool) -> None:
    await run(
        monitor_of(phase(Phase.LIVE), STATUS, PONG),
        out,
        err,
        is_raw=is_raw,
        events=EventFilter(types=frozenset({"pong"})),
    )
    assert out.getvalue().count("\n") == 1
    assert "pong" in out.getvalue()
    (_summary, quality) = err.getvalue().splitlines()
    assert quality.startswith("  gw:8080 (node1): 2 messages")


@pytest.mark.slow
async def test_tail_filters_by_node(out: OutputStream, err: OutputStream) -> None:
    other = OutputStream()
    await run(monitor_of(phase(Phase.LIVE), STATUS, PONG), out, err, events=EventFilter(nodes=frozenset({"node1"})))
    await run(monitor_of(phase(Phase.LIVE), STATUS, PONG), other, err, events=EventFilter(nodes=frozenset({"node2"})))
    assert "  status  " in out.getvalue()
    assert "  status  " not in other.getvalue()


@pytest.mark.slow
async def test_tail_filters_by_severity_and_hides_periodic_messages(out: OutputStream, err: OutputStream) -> None:
    for events in (
        EventFilter(severities=frozenset({Severity.WARNING, Severity.CRITICAL})),
        EventFilter(hidden_types=PERIODIC_TYPES),
    ):
        output = OutputStream()
        await run(monitor_of(phase(Phase.LIVE), STATUS, PONG, "nonsense"), output, err, events=events)
        assert "  malformed  " in output.getvalue()
        assert "  status  " not in output.getvalue()


@pytest.mark.slow
async def test_unknown_event_type_gets_a_suggestion(out: OutputStream, err: OutputStream) -> None:
    await run(monitor_of(phase(Phase.LIVE), STATUS), out, err, events=EventFilter(types=frozenset({"statechange"})))
    assert "did you mean state_change?" in err.getvalue()


@pytest.mark.parametrize(
    ("new_phase", "cause", "code"),
    [
        (Phase.BACKOFF, Cause.REFUSED, ExitCode.CANNOT_CONNECT),
        (Phase.REJECTED, Cause.BAD_CREDENTIALS, ExitCode.CREDENTIALS_REFUSED),
        (Phase.REJECTED, Cause.NOT_ADMIN, ExitCode.NOT_ADMIN),
    ],
)
async def test_tail_exits_if_the_first_connection_fails(
    out: OutputStream, err: OutputStream, new_phase: Phase, cause: Cause, code: ExitCode
) -> None:
    assert await run(monitor_of(phase(new_phase, cause, "the reason")), out, err, for_s=None) == code
    (sentence,) = err.getvalue().splitlines()
    assert sentence.startswith("helios-desktop: gw:8080: ")
    assert "the reason" in sentence


@pytest.mark.slow
async def test_tail_continues_if_only_one_gateway_fails(out: OutputStream, err: OutputStream) -> None:
    rejection = phase(Phase.REJECTED, Cause.NOT_ADMIN, observer="other:1")
    monitor = monitor_of(rejection, phase(Phase.LIVE), STATUS, gateways="gw:8080,other:1")
    assert await run(monitor, out, err) == ExitCode.SUCCESS
    assert "connection_rejected" in out.getvalue()


async def test_tail_reports_each_failed_gateway_on_a_line(out: OutputStream, err: OutputStream) -> None:
    rejection = phase(Phase.REJECTED, Cause.NOT_ADMIN, observer="other:1")
    monitor = monitor_of(phase(Phase.BACKOFF, Cause.REFUSED), rejection, gateways="gw:8080,other:1")
    assert await run(monitor, out, err, for_s=None) == ExitCode.NOT_ADMIN
    assert [line.partition(": ")[0].strip() for line in err.getvalue().splitlines()] == [
        "helios-desktop",
        "gw:8080",
        "other:1",
    ]


async def test_tail_without_status_has_its_own_exit_code(out: OutputStream, err: OutputStream) -> None:
    sync_change = phase(Phase.SYNCING)
    later = tick(sync_change.received_ns + round(FIRST_STATUS_TIMEOUT_S * 1e9))
    assert await run(monitor_of(sync_change, PONG, later), out, err, for_s=None) == ExitCode.NO_STATUS
    assert "no valid status received" in err.getvalue()


async def test_tail_fails_if_time_is_over_before_the_first_status(out: OutputStream, err: OutputStream) -> None:
    assert await run(monitor_of(phase(Phase.CONNECTING)), out, err, for_s=0.01) == ExitCode.CANNOT_CONNECT


@pytest.mark.slow
@pytest.mark.parametrize("cause", [Cause.NOT_ADMIN, Cause.BAD_CREDENTIALS])
async def test_rejection_is_reported_once_and_retried(out: OutputStream, err: OutputStream, cause: Cause) -> None:
    disconnect = phase(Phase.BACKOFF, Cause.SERVER_CLOSED)
    rejection = phase(Phase.BACKOFF, cause)
    monitor = monitor_of(phase(Phase.LIVE), STATUS, disconnect, rejection, phase(Phase.CONNECTING), rejection)
    assert await run(monitor, out, err) == ExitCode.SUCCESS
    assert "connection_lost" in out.getvalue()
    assert err.getvalue().count(f"gw:8080: {explain(cause, '').summary[:-1]}") == 1
    assert "1 connection lost" in err.getvalue()


async def test_refused_password_stops_tail(out: OutputStream, err: OutputStream) -> None:
    monitor = monitor_of(phase(Phase.LIVE), STATUS, phase(Phase.REJECTED, Cause.BAD_CREDENTIALS))
    assert await run(monitor, out, err, for_s=None) == ExitCode.CREDENTIALS_REFUSED


async def test_refused_login_stops_tail(out: OutputStream, err: OutputStream) -> None:
    monitor = monitor_of(phase(Phase.LIVE), STATUS, phase(Phase.REJECTED, Cause.BAD_CREDENTIALS))
    assert await run(monitor, out, err, for_s=None) == ExitCode.CREDENTIALS_REFUSED
    assert "gw:8080: Login failed" in err.getvalue()


@pytest.mark.slow
@pytest.mark.parametrize("is_refused_first", [True, False])
async def test_one_refused_password_keeps_other_gateways(
    out: OutputStream, err: OutputStream, is_refused_first: bool
) -> None:
    rejection = phase(Phase.REJECTED, Cause.BAD_CREDENTIALS, observer="other:1")
    live: list[Observation | str] = [phase(Phase.LIVE), STATUS]
    script = [rejection, *live] if is_refused_first else [*live, rejection]
    monitor = monitor_of(*script, PONG, gateways="gw:8080,other:1")
    assert await run(monitor, out, err) == ExitCode.SUCCESS
    assert f"other:1: {WRONG_PASSWORD}" in err.getvalue()
    assert "2 messages" in err.getvalue()


@pytest.mark.slow
async def test_refused_rest_request_is_an_event(out: OutputStream, err: OutputStream) -> None:
    rejection = phase(Phase.LIVE, Cause.REST_REFUSED, "latency, uptime")
    assert await run(monitor_of(phase(Phase.LIVE), STATUS, rejection), out, err) == ExitCode.SUCCESS
    [line] = [line for line in out.getvalue().splitlines() if "connection_rejected" in line]
    assert line.endswith("live: rest refused (latency, uptime)")


@pytest.mark.slow
async def test_rate_limit_line_has_advice(out: OutputStream, err: OutputStream) -> None:
    limited = phase(Phase.LIVE, Cause.RATE_LIMITED)
    assert await run(monitor_of(phase(Phase.LIVE), STATUS, limited), out, err) == ExitCode.SUCCESS
    assert out.getvalue().count("give each monitor its own account") == 1
    assert "connection_rejected" not in out.getvalue()


@pytest.mark.parametrize(
    ("number", "code"), [(signal.SIGINT, ExitCode.INTERRUPTED), (signal.SIGTERM, ExitCode.TERMINATED)]
)
async def test_signal_stops_tail_with_a_summary(
    out: OutputStream, err: OutputStream, number: signal.Signals, code: ExitCode
) -> None:
    before = signal.getsignal(number)
    monitor = monitor_of(phase(Phase.LIVE), STATUS)
    running = asyncio.create_task(run(monitor, out, err, for_s=None))
    await monitor.has_played.wait()
    signal.raise_signal(number)
    assert await running == code
    assert "1 message" in err.getvalue()
    assert signal.getsignal(number) is before


async def test_closed_pipe_is_not_an_error(err: OutputStream) -> None:
    assert (
        await run(monitor_of(phase(Phase.LIVE), STATUS), OutputStream(breaks_with=errno.EPIPE), err, for_s=None)
        == ExitCode.SUCCESS
    )
    assert err.getvalue() == ""


async def test_output_on_full_disk_is_an_error(err: OutputStream) -> None:
    assert (
        await run(monitor_of(phase(Phase.LIVE), STATUS), OutputStream(breaks_with=errno.ENOSPC), err, for_s=None)
        == ExitCode.FAILURE
    )
    assert os.strerror(errno.ENOSPC) in err.getvalue()


@pytest.mark.slow
async def test_output_without_unicode_has_all_lines(err: OutputStream) -> None:
    class Ascii(OutputStream):
        encoding = "ascii"

    for as_json in (True, False):
        out = Ascii()
        await run(
            monitor_of(phase(Phase.LIVE), STATUS, '{"type":"error","data":{"error":"→"}}'), out, err, as_json=as_json
        )
        assert out.getvalue().isascii()
        if as_json:
            errors = [json.loads(line)["data"] for line in out.getvalue().splitlines() if '"error"' in line]
            assert {"error": "→"} in errors


async def test_exceptions_of_the_monitor_are_raised(
    out: OutputStream, err: OutputStream, monkeypatch: pytest.MonkeyPatch
) -> None:
    monitor = monitor_of(phase(Phase.LIVE))

    async def fail() -> None:
        raise LookupError("a bug")

    monkeypatch.setattr(monitor, "run", fail)
    with pytest.raises(LookupError):
        await run(monitor, out, err, for_s=None)
