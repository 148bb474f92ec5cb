"""Unusual values in real responses break neither the session, reader, reducer, health evaluation nor checkpoints."""

import json
from collections.abc import Iterable, Iterator
from contextlib import aclosing
from itertools import count
from typing import Any, Final
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster import checkpoint
from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import summary
from helios_desktop.core.model.member_report import Certificate
from helios_desktop.core.model.observation import Cause, Kind, Observation, tick
from helios_desktop.core.monitor.clock import shifted
from helios_desktop.core.projection.history.series_store import new_samples, restore_series
from helios_desktop.core.projection.projection import blank_projection
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.live import metrics as metrics_of
from helios_desktop.etcd.live import session as etcd_session
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.responses import CERTIFICATE, DATA_HASH, MEMBER_LIST, METRICS, STATUS
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from helios_desktop.etcd.live.scraper import MetricsResponse, Scraper
from helios_desktop.service.overview import Overview
from helios_protocol.messages import LAST_TIME_S
from helios_protocol.timestamps import NS, format_timestamp
from tests.core.cluster.captures import CAPTURES, capture_observations
from tests.core.journal.life import without_completed
from tests.support.etcd.captures import START_NS
from tests.support.examples import examples

_DEEP: Final = "deep JSON"
ODD_VALUES: Final[tuple[Any, ...]] = (
    *("", " ", "-1", "1.5", "²", "٣", "1_0", "1\n", "a\r\nb", "\0", "\ud800", "x" * 1_001, _DEEP),
    *("0", "2", str(2**63 - 1), str(2**63), str(2**64 - 1), "9" * 5_000, "alarm:" + "X" * 2_000),
    *("http://[127.0.0.1]:1", "http://[", "http://a:99999", "http://a\u2100b", "unix://a:0", "http://" + "a" * 2_000),
    *("9999-12-31T23:59:59Z", "0001-01-02T00:00:00Z", "2562047h", "999999h", "memberID:2 alarm:NOSPACE"),
    *(0, -1, 2**63 - 1, -(2**63 - 1), 2**64, 10**400, 1.7e308, -1.7e308, 5e-324, None, True, [], {}),
)
ETCD: Final[dict[Call, Any]] = {
    Call.STATUS: {
        "header": {"member_id": "1", "cluster_id": "9", "revision": "3"},
        "leader": "1",
        "raftTerm": "2",
        "raftIndex": "5",
        "raftAppliedIndex": "5",
        "version": "3.5.16",
        "errors": ["x"],
    },
    Call.MEMBER_LIST: {
        "header": {"member_id": "1", "cluster_id": "9"},
        "members": [
            {"ID": str(n), "name": f"n{n}", "clientURLs": [f"http://127.0.0.1:{n}"], "peerURLs": ["http://a:1"]}
            for n in (1, 2)
        ],
    },
}
_BUCKET: Final = 'etcd_disk_wal_fsync_duration_seconds_bucket{{le="{}"}}'
_LIMITS: Final = ("0.001", "0.256", "+Inf", "0", ".", "1.2.3", "9" * 400)
_GAUGES: Final = ("etcd_server_quota_backend_bytes", "etcd_mvcc_db_total_size_in_bytes", "etcd_disk_defrag_inflight")
metrics = st.dictionaries(
    st.sampled_from([*map(_BUCKET.format, _LIMITS), *_GAUGES]),
    st.sampled_from(["0", "1", "7", "1000", "9e18", "5e-324", "NaN", "-1", "٣"]),
    max_size=4,
).map(lambda values: "\n".join(f"{name} {value}" for name, value in values.items()))


def places(value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield every `(container, key)` pair in a JSON value."""
    for key in value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        yield value, key
        yield from places(value[key])


@st.composite
def odd(draw: st.DrawFn, text: str) -> str:
    """Return the JSON text with up to two values replaced."""
    value = json.loads(text)
    for container, key in draw(st.lists(st.sampled_from(list(places(value))), max_size=2)):
        container[key] = draw(st.sampled_from(ODD_VALUES))
    return json.dumps(value).replace(f'"{_DEEP}"', "[" * 20_000 + "]" * 20_000)


def check(observations: Iterable[Observation]) -> ClusterState:
    """Assert that all data derived from the observations can be displayed and restored. Return the state."""
    projection = blank_projection(START_NS)
    overview = Overview("orders", "")
    for observation in observations:
        events = projection.apply(observation).events
        overview.add(events)
        assert all(summary(event) is not None for event in events)
        assert projection.state.health.text
    projection.apply(tick(projection.state.now_ns + NS))
    state = projection.state
    json.dumps(overview.describe(state, state.now_ns), allow_nan=False)
    assert restore(store(state)) == without_completed(state)
    restore_series([new_samples(projection.series, {})])
    return state


async def observe(rounds: list[dict[Any, str]]) -> tuple[list[Observation], dict[str, Address]]:
    """Run a session against scripted responses, and return its observations and the addresses it discovered."""
    observations: list[Observation] = []
    clock = count(START_NS, NS // 100)
    waiting = list(rounds)

    async def read(_client: EtcdClient, call: Call, *_timeout: float) -> str:
        return waiting[0][call]

    async def scrape(_scraper: Scraper, _member_id: str) -> MetricsResponse:
        try:
            text = f'etcd_server_id{{server_id="1"}} 1\n{waiting[0][METRICS]}'
            return MetricsResponse(metrics_of.read_metrics(text), 0.001, None, metrics_of.leaderless_member(text))
        except ValueError:
            raise CallError(Failure(Cause.NOT_FOUND)) from None

    endpoint = Endpoint(parse_address("etcd://127.0.0.1:1"), Credentials())
    options = SessionOptions("127.0.0.1:1", observations.append, lambda: next(clock))
    session = etcd_session.EtcdSession(endpoint, options)
    with (
        patch.object(EtcdClient, "read", read),
        patch.object(Scraper, "read", scrape),
        patch.object(Connector, "measure_connect", return_value=0.001),
    ):
        async with aclosing(etcd_session._Link(endpoint, options)) as link:
            while waiting:
                try:
                    await session._poll_status(link)
                except CallError as error:
                    session._on_failure(error.failure)
                await session._read_metrics(link)
                addresses = await link.finder.find(session._members, "1", is_balancer=False)
                del waiting[0]
    return observations, {f"n{member_id}": address for member_id, address in addresses.items()}


USUAL: Final[dict[Any, str]] = {METRICS: "", **{call: json.dumps(body) for call, body in ETCD.items()}}
responses = st.fixed_dictionaries({key: metrics if key == METRICS else odd(text) for key, text in USUAL.items()})


@pytest.mark.slow
@examples(50)
@given(st.lists(responses, min_size=1, max_size=5), st.booleans())
async def test_odd_responses_of_etcd_raise_no_exception(rounds: list[dict[Any, str]], has_worked: bool) -> None:
    observations, _members = await observe([USUAL] * has_worked + rounds)
    check(observations)


@pytest.mark.slow
async def test_odd_values_in_member_list_or_status() -> None:
    (*baseline, _status), _members = await observe([USUAL])
    for request in (Call.STATUS, Call.MEMBER_LIST):
        body = json.loads(USUAL[request])
        for container, key in list(places(body)):
            before = container[key]
            for container[key] in ODD_VALUES:
                texts = USUAL | {request: json.dumps(body)}
                timed_response = f'{{"took_ms":1,"response":{texts[Call.STATUS]}}}'
                check([*baseline, rest(MEMBER_LIST, texts[Call.MEMBER_LIST]), rest(STATUS, timed_response)])
            container[key] = before


@pytest.mark.slow
async def test_odd_numbers_in_recorded_scrape_or_status() -> None:
    baseline, _members = await observe([USUAL])
    names = (*_GAUGES, *map(_BUCKET.format, _LIMITS[:3]), metrics_of.SYNCS, metrics_of.PENDING, metrics_of.USED)
    scrape = {"took_ms": 1, "interval_ms": 2000, "uptime_s": 9, "values": dict.fromkeys(names, 1)}
    timed_response = {"took_ms": 1, "connect_ms": 1, "response": ETCD[Call.STATUS]}
    for source, body in ((METRICS, scrape), (STATUS, timed_response)):
        for container, key in list(places(body)):
            before = container[key]
            if isinstance(before, int):
                for container[key] in (0, 5e-324, 9e18, 2**63 - 1):
                    check([*baseline, *[rest(source, json.dumps(body))] * 3])
            container[key] = before


def rest(source: str, text: str) -> Observation:
    return Observation("127.0.0.1:1", 1, START_NS + 20 * NS, Kind.REST, text, source, 200)


async def test_ipv4_address_in_brackets_is_watched() -> None:
    member_list = USUAL[Call.MEMBER_LIST].replace("127.0.0.1:2", "[127.0.0.1]:2")
    observations, members = await observe([USUAL | {Call.MEMBER_LIST: member_list}] * 2)
    assert check(observations).nodes["n2"].address == members["n2"].name == "127.0.0.1:2"


@pytest.mark.slow
@pytest.mark.parametrize("source", [STATUS, MEMBER_LIST, METRICS, CERTIFICATE, DATA_HASH])
async def test_reader_accepts_any_text(source: str) -> None:
    baseline, _members = await observe([USUAL])
    for value in ODD_VALUES:
        hashes = ({"hash": value}, {"hash": 1, "compact_revision": value}, {"hash": 1, "header": {"revision": value}})
        for body in (value, *({"response": item, "revision": int("header" not in item)} for item in hashes)):
            check([*baseline, rest(source, json.dumps(body).strip('"'))])


async def test_year_9999_expiry_survives_checkpoint_and_clock_change() -> None:
    baseline, _members = await observe([USUAL])
    state = restore(store(shifted(check([*baseline, rest(CERTIFICATE, str(LAST_TIME_S))]), 3_600 * NS)))
    certificate = state.observers["127.0.0.1:1"].report.certificate
    assert certificate is not None
    assert certificate.value == Certificate(LAST_TIME_S)
    assert format_timestamp(LAST_TIME_S * NS, 0) == "9999-12-31T23:59:59Z"


async def test_state_with_huge_responses_is_restored(monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in ("MAX_STATE_BYTES", "_TRUNCATE_AT_BYTES"):
        monkeypatch.setattr(checkpoint, limit, 1_000_000)
    observations, _members = await observe([USUAL | {Call.STATUS: USUAL[Call.STATUS] + " " * 10**6}])
    projection = blank_projection(START_NS)
    for observation in observations:
        projection.apply(observation)
    assert restore(store(projection.state)).health.leader == "n1"


HELIOS: Final = [list(capture_observations(capture))[:20] for capture in CAPTURES]


@pytest.mark.slow
@examples(40)
@given(st.sampled_from(HELIOS), st.data())
def test_odd_frames_of_helios_raise_no_exception(capture: list[Observation], data: st.DataObject) -> None:
    check(
        Observation(item.observer, item.epoch, item.received_ns, item.kind, data.draw(odd(item.text)))
        if item.kind is Kind.FRAME
        else item
        for item in capture
    )


def test_wrong_clock_and_huge_uptime_survive_checkpoint() -> None:
    uptime = {"type": "uptime", "data": {"node_id": "n1", "current_uptime": "2562047h"}}
    status = {"type": "status", "data": {"node_id": "n1", "state": "Leader", "term": 1, "peers": []}}
    pong = {"type": "pong", "timestamp": "9999-01-01T00:00:00Z"}
    ping = Observation("n1", 1, START_NS, Kind.SENT, '{"type":"ping"}')
    frames = (Observation("n1", 1, START_NS + 1, Kind.FRAME, json.dumps(item)) for item in (status, uptime, pong))
    assert (check([ping, *frames]).observers["n1"].traffic.clock_offset_ns or 0) > 2**64
