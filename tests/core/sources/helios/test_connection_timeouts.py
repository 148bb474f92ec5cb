"""Timeouts of an open connection, and their causes."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.helios.connection_io import CloseSocket, Connect, FirstFrame, Send, SocketOpened, Wake
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from helios_desktop.core.sources.helios.timers import BUFFERED_S, PING_INTERVAL_S, RECEIVE_TIMEOUT_S, SUSPENDED_S
from helios_desktop.core.sources.net.retry import FIRST_BACKOFF_S
from tests.core.sources.helios.connection_driver import ConnectionBench


def test_live_connection_sends_pings_at_their_interval() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    for _ in range(5):
        before_ns = bench.now_ns
        bench.connection.accept_frame(1, bench.now_ns)
        assert bench.wake() == [Send(1, PING_FRAME)]
        assert bench.now_ns - before_ns == PING_INTERVAL_S * NS


def test_receive_timeout_closes_the_socket_after_unanswered_pings() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    last_report_ns = bench.now_ns
    pings = 0
    while (effects := bench.wake()) == [Send(1, PING_FRAME)]:
        pings += 1
    assert effects == [CloseSocket(1)]
    assert pings == 2
    assert bench.now_ns - last_report_ns == RECEIVE_TIMEOUT_S * NS
    assert (bench.last.phase, bench.last.cause) == (Phase.BACKOFF, Cause.SILENT)


def test_any_frame_restarts_the_receive_timeout() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    for _ in range(20):
        bench.now_ns += int(PING_INTERVAL_S * NS)
        assert bench.connection.accept_frame(1, bench.now_ns)
        assert bench.give(Wake()) == [Send(1, PING_FRAME)]


def test_socket_without_any_frame_times_out() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.give(SocketOpened(1))
    while bench.connection.phase is Phase.SYNCING:
        bench.wake()
    assert bench.last.cause is Cause.HUB_NOT_RUNNING


def test_timeout_after_the_first_frame_is_not_a_stopped_hub() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.give(SocketOpened(1))
    bench.give(FirstFrame(1), after_s=3)
    while bench.connection.phase is Phase.LIVE:
        bench.wake()
    assert bench.last.cause is Cause.SILENT


def test_timeout_after_a_suspension_has_its_own_cause() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.live_for(7)
    assert bench.give(Wake(), after_s=SUSPENDED_S) == [CloseSocket(1)]
    assert (bench.last.phase, bench.last.cause) == (Phase.BACKOFF, Cause.SLEPT)


def test_timeout_after_a_suspension_is_not_a_stopped_hub() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.give(SocketOpened(1))
    bench.give(Wake(), after_s=3600)
    assert bench.last.cause is Cause.SLEPT


def test_short_pause_is_not_a_suspension() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.give(Wake(), after_s=SUSPENDED_S - 1)
    assert bench.last.cause is Cause.SILENT


def test_suspension_is_retried_soon_and_is_not_a_failed_attempt() -> None:
    for seed in range(50):
        bench = ConnectionBench(token="given", seed=seed)
        bench.give(Connect())
        for _ in range(6):
            bench.lose(Cause.REFUSED)
            bench.wake()
        bench.open()
        bench.give(Wake(), after_s=SUSPENDED_S)
        assert bench.last.attempt == 6
        assert bench.last.retry_at_ns is not None
        assert FIRST_BACKOFF_S <= (bench.last.retry_at_ns - bench.now_ns) / NS <= 2


def test_buffered_frames_keep_the_socket_after_a_suspension() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.now_ns += int(SUSPENDED_S * NS)
    assert bench.connection.accept_frame(1, bench.now_ns)
    assert bench.give(Wake()) == [Send(1, PING_FRAME)]
    assert bench.connection.phase is Phase.LIVE


def test_timeout_after_buffered_frames_is_still_caused_by_the_suspension() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.now_ns += 3600 * NS
    assert bench.connection.accept_frame(1, bench.now_ns)
    while bench.connection.phase is Phase.LIVE:
        bench.wake()
    assert bench.last.cause is Cause.SLEPT


def test_later_timeout_is_not_caused_by_an_earlier_suspension() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    for pause_s in (3600, BUFFERED_S):
        bench.now_ns += int(pause_s * NS)
        assert bench.connection.accept_frame(1, bench.now_ns)
    while bench.connection.phase is Phase.LIVE:
        bench.wake()
    assert bench.last.cause is Cause.SILENT


@pytest.mark.parametrize("cause", [Cause.SERVER_CLOSED, Cause.TLS])
def test_socket_closed_during_a_suspension_has_that_cause(cause: Cause) -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.now_ns += 3600 * NS
    bench.lose(cause, "closed without a word")
    assert (bench.last.cause, bench.last.detail) == (Cause.SLEPT, "closed without a word")


def test_slow_websocket_handshake_is_not_a_suspension() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.give(SocketOpened(1), after_s=SUSPENDED_S)
    bench.lose()
    assert bench.last.cause is Cause.SERVER_CLOSED
