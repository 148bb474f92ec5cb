"""The first connection decides whether a command fails, and with which exit kind."""

import json

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Diagnosis,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.monitor.first_connection import FIRST_STATUS_TIMEOUT_S, FailureKind, FirstConnection
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.core.sources.net.failures import explain
from helios_desktop.core.system.terminal import printable

A, B = "a:8080", "b:8080"
START_NS = 1_705_314_600_000_000_000
REFUSED = explain(Cause.REFUSED, "").summary[:-1]
BODY = {"node_id": "node1", "state": "Leader", "term": 5, "commit_index": 1, "last_applied": 1, "leader": "node1"}
STATUS = json.dumps({"type": "status", "timestamp": "2024-01-15T10:30:00Z", "data": {**BODY, "peers": []}})
PONG = '{"type":"pong","timestamp":"2024-01-15T10:30:00Z"}'
LATENCY = '{"type":"latency","timestamp":"2024-01-15T10:30:00Z","data":{}}'
STOPPED = '{"type":"error","timestamp":"2024-01-15T10:30:00Z","data":{"error":"node1 is\\u001bstopped"}}'


class Play:
    """Test driver that feeds observations to a `FirstConnection`."""

    def __init__(self, gateways: int = 1, *, source: str = "", is_known: bool = False) -> None:
        self.connection = FirstConnection(gateways=gateways, is_known=is_known)
        self._source = source
        self._state = ClusterState()
        self._now_ns = START_NS

    def phase(
        self,
        phase: Phase,
        cause: Cause = Cause.NONE,
        detail: str = "detail",
        *,
        of: str = A,
        diagnosis: Diagnosis = Diagnosis.NONE,
    ) -> Play:
        """Enter a phase."""
        change = ConnectionChange(phase, cause, detail, source=self._source, diagnosis=diagnosis)
        return self._apply(connection_observation(of, 1, self._now_ns, change))

    def frame(self, text: str, *, of: str = A) -> Play:
        """Receive a message."""
        return self._apply(Observation(of, 1, self._now_ns, Kind.FRAME, text))

    def rest(self, text: str, status: int = 200, *, of: str = A) -> Play:
        """Receive a response to a status request over REST."""
        return self._apply(Observation(of, 1, self._now_ns, Kind.REST, text, "GET /admin/cluster/status", status))

    def wait(self, seconds: float) -> Play:
        """Advance the clock."""
        self._now_ns += round(seconds * 1e9)
        return self._apply(tick(self._now_ns))

    @property
    def sentence(self) -> str:
        """The failure message."""
        assert self.connection.failure is not None
        return self.connection.failure.summary

    @property
    def kind(self) -> FailureKind | None:
        """The failure kind, or None if there was no failure."""
        return None if self.connection.failure is None else self.connection.failure.kind

    def _apply(self, observation: Observation) -> Play:
        self._state, events = apply_observation(self._state, observation)
        self.connection.update(self._state, events)
        return self


def test_errors_after_first_status_are_ignored() -> None:
    play = Play().phase(Phase.SYNCING).phase(Phase.LIVE).frame(STATUS)
    play.phase(Phase.BACKOFF, Cause.REFUSED).phase(Phase.REJECTED, Cause.NOT_ADMIN)
    assert play.connection.is_established
    assert play.connection.failure is None


@pytest.mark.parametrize(
    ("phase", "cause", "kind"),
    [
        (Phase.BACKOFF, Cause.UNKNOWN_HOST, FailureKind.CANNOT_CONNECT),
        (Phase.BACKOFF, Cause.REFUSED, FailureKind.CANNOT_CONNECT),
        (Phase.BACKOFF, Cause.UNREACHABLE, FailureKind.CANNOT_CONNECT),
        (Phase.BACKOFF, Cause.TIMEOUT, FailureKind.CANNOT_CONNECT),
        (Phase.BACKOFF, Cause.SERVER_ERROR, FailureKind.CANNOT_CONNECT),
        (Phase.REJECTED, Cause.TLS, FailureKind.CANNOT_CONNECT),
        (Phase.REJECTED, Cause.NOT_FOUND, FailureKind.CANNOT_CONNECT),
        (Phase.REJECTED, Cause.NOT_HELIOS, FailureKind.CANNOT_CONNECT),
        (Phase.REJECTED, Cause.PLAIN_TEXT, FailureKind.PLAIN_TEXT),
        (Phase.REJECTED, Cause.BAD_CREDENTIALS, FailureKind.CREDENTIALS_REFUSED),
        (Phase.REJECTED, Cause.NOT_ADMIN, FailureKind.NOT_ADMIN),
        (Phase.BACKOFF, Cause.HUB_NOT_RUNNING, FailureKind.NO_STATUS),
    ],
)
def test_kind_of_each_connection_error(phase: Phase, cause: Cause, kind: FailureKind) -> None:
    play = Play().phase(Phase.CONNECTING).phase(phase, cause)
    assert play.kind is kind
    assert play.sentence.startswith(f"{A}: ")


def test_connection_error_contains_the_address_once() -> None:
    failure = Play().phase(Phase.BACKOFF, Cause.REFUSED, f"{A}: Connection refused").connection.failure
    assert failure is not None
    assert failure.summary.count(A) == failure.summary.count("Connection refused") == 1


@pytest.mark.parametrize("cause", [Cause.SERVER_CLOSED, Cause.SILENT, Cause.UNREACHABLE])
def test_connection_closed_without_status_is_a_missing_status(cause: Cause) -> None:
    assert Play().phase(Phase.SYNCING).phase(Phase.BACKOFF, cause).kind is FailureKind.NO_STATUS


def test_first_connection_is_not_retried() -> None:
    play = Play().phase(Phase.BACKOFF, Cause.REFUSED).phase(Phase.SYNCING).frame(STATUS)
    assert play.kind is FailureKind.CANNOT_CONNECT
    assert not play.connection.is_established


# During an outage


@pytest.mark.parametrize(
    ("source", "is_known", "cause", "diagnosis", "waits"),
    [
        ("etcd", False, Cause.REFUSED, Diagnosis.NONE, True),
        ("etcd", False, Cause.TIMEOUT, Diagnosis.NONE, True),
        ("etcd", False, Cause.NO_RESPONSE, Diagnosis.NONE, True),
        ("etcd", False, Cause.TLS, Diagnosis.SERVER_CERTIFICATE_EXPIRED, True),
        ("etcd", False, Cause.TLS, Diagnosis.UNKNOWN_ISSUER, False),
        ("etcd", False, Cause.UNKNOWN_HOST, Diagnosis.NONE, False),
        ("etcd", True, Cause.UNKNOWN_HOST, Diagnosis.NONE, True),
        ("etcd", True, Cause.UNSUPPORTED, Diagnosis.ETCD_EXTRA_MISSING, False),
        ("", False, Cause.REFUSED, Diagnosis.NONE, False),
        ("", True, Cause.REFUSED, Diagnosis.NONE, True),
    ],
)
def test_outage_is_no_failure(source: str, is_known: bool, cause: Cause, diagnosis: Diagnosis, waits: bool) -> None:
    first = Play(source=source, is_known=is_known).phase(Phase.BACKOFF, cause, diagnosis=diagnosis).wait(60).connection
    assert (first.outage is not None) == waits
    assert (first.failure is None) == waits


def test_wrong_password_is_a_failure_also_during_an_outage() -> None:
    play = Play(2, source="etcd").phase(Phase.BACKOFF, Cause.REFUSED).phase(Phase.BACKOFF, Cause.REFUSED, of=B)
    assert play.kind is None
    assert play.phase(Phase.REJECTED, Cause.BAD_CREDENTIALS, of=B).kind is FailureKind.CREDENTIALS_REFUSED


# Without a status


@pytest.mark.parametrize("text", [PONG, STOPPED, "{", LATENCY])
def test_other_messages_do_not_replace_the_status(text: str) -> None:
    play = Play().phase(Phase.SYNCING).phase(Phase.LIVE).frame(text).wait(FIRST_STATUS_TIMEOUT_S - 1)
    assert not play.connection.is_established
    assert play.connection.failure is None
    assert play.wait(1).kind is FailureKind.NO_STATUS


def test_error_message_of_the_gateway_is_shown() -> None:
    connection = Play().phase(Phase.SYNCING).phase(Phase.LIVE).frame(STOPPED).connection
    assert "(the gateway sent: node1 is stopped)" in connection.timeout_failure().summary
    assert connection.timeout_failure().kind is FailureKind.NO_STATUS


def test_timeout_without_socket_is_cannot_connect() -> None:
    assert FirstConnection().timeout_failure().kind is FailureKind.CANNOT_CONNECT
    assert (
        Play().phase(Phase.AUTHENTICATING, Cause.ASKED).connection.timeout_failure().kind is FailureKind.CANNOT_CONNECT
    )


def test_status_timeout_starts_when_connected() -> None:
    assert Play().phase(Phase.CONNECTING).wait(FIRST_STATUS_TIMEOUT_S + 1).connection.failure is None


def test_disabled_raft_is_reported() -> None:
    play = Play().phase(Phase.SYNCING).phase(Phase.LIVE).frame(PONG).wait(7).rest("Raft not enabled\n", 503)
    assert play.connection.failure is None
    assert play.wait(FIRST_STATUS_TIMEOUT_S - 7).kind is FailureKind.NO_STATUS
    assert explain(Cause.RAFT_NOT_ENABLED, "").summary[:-1] in play.sentence


def test_pongs_without_status_are_reported() -> None:
    play = Play().phase(Phase.SYNCING).phase(Phase.LIVE).frame(PONG).wait(FIRST_STATUS_TIMEOUT_S)
    assert play.kind is FailureKind.NO_STATUS
    assert explain(Cause.NO_STATUS, "").summary[:-1] in play.sentence


# REST


def test_status_over_rest_is_enough_if_websocket_is_blocked() -> None:
    play = Play().phase(Phase.POLLING, Cause.SOCKET_BLOCKED)
    assert not play.connection.is_established
    assert play.rest(json.dumps({**BODY, "peers": []})).connection.is_established


def test_polling_without_status_is_a_missing_status() -> None:
    play = Play().phase(Phase.POLLING, Cause.SOCKET_BLOCKED).rest("Internal error", 500).wait(FIRST_STATUS_TIMEOUT_S)
    assert play.kind is FailureKind.NO_STATUS


# Several gateways


def test_one_of_several_gateways_is_enough() -> None:
    play = Play(2).phase(Phase.REJECTED, Cause.BAD_CREDENTIALS)
    assert play.connection.failure is None
    assert play.phase(Phase.SYNCING, of=B).frame(STATUS, of=B).connection.is_established


def test_failure_of_all_gateways_has_a_line_per_gateway() -> None:
    play = Play(2).phase(Phase.CONNECTING).phase(Phase.SYNCING, of=B).phase(Phase.BACKOFF, Cause.SERVER_CLOSED, of=B)
    assert play.connection.failure is None
    failure = play.phase(Phase.BACKOFF, Cause.REFUSED).connection.failure
    assert failure is not None
    head, first, second = failure.summary.splitlines()
    assert head == "No status from any of 2 gateways:"
    assert first.startswith(f"  {A}: {REFUSED}")
    assert second.startswith(f"  {B}: Connected, but")


@pytest.mark.parametrize(
    ("causes", "kind"),
    [
        ((Cause.REFUSED, Cause.NOT_ADMIN), FailureKind.NOT_ADMIN),
        ((Cause.NOT_ADMIN, Cause.BAD_CREDENTIALS), FailureKind.CREDENTIALS_REFUSED),
        ((Cause.HUB_NOT_RUNNING, Cause.BAD_CREDENTIALS), FailureKind.CREDENTIALS_REFUSED),
        ((Cause.REFUSED, Cause.HUB_NOT_RUNNING), FailureKind.NO_STATUS),
        ((Cause.REFUSED, Cause.TIMEOUT), FailureKind.CANNOT_CONNECT),
    ],
)
def test_kind_is_for_the_failure_that_the_user_can_fix(causes: tuple[Cause, Cause], kind: FailureKind) -> None:
    first, second = causes
    assert Play(2).phase(Phase.REJECTED, first).phase(Phase.REJECTED, second, of=B).kind is kind


def test_gateway_without_status_counts_as_failed() -> None:
    play = Play(2).phase(Phase.SYNCING).wait(5).phase(Phase.SYNCING, of=B).wait(FIRST_STATUS_TIMEOUT_S - 5)
    assert play.connection.failure is None
    assert play.wait(5).kind is FailureKind.NO_STATUS


def test_timeout_lists_the_state_of_each_gateway() -> None:
    play = Play(2).phase(Phase.BACKOFF, Cause.REFUSED).phase(Phase.CONNECTING, of=B)
    error = play.connection.timeout_failure().summary
    assert f"{A}: {REFUSED}" in error
    assert f"{B}: Connection timed out." in error


def test_printable_removes_escape_sequences() -> None:
    assert printable("a\x1b[31mb\u202ec\n") == "a [31mb c"
