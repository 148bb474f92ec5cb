"""A recovered gateway is reconnected within the maximum backoff, whatever responded during its outage."""

from collections import deque

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.model.observation import Cause, Diagnosis, Phase
from helios_desktop.core.sources.helios.connection import SOCKET_RETRY_S
from helios_desktop.core.sources.helios.effects import (
    CloseSocket,
    Connect,
    Effect,
    FirstFrame,
    Input,
    LogIn,
    LoginFailed,
    OpenSocket,
    ReadEnded,
    Refresh,
    SocketClosed,
    SocketOpened,
    StartRead,
    TokenReceived,
    Wake,
)
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S, MAX_LOGIN_RETRY_S, MAX_RETRY_AFTER_S, RetryScheduler
from helios_protocol.endpoints import LoginResponse
from helios_protocol.timestamps import NS
from tests.core.sources.helios.connection_driver import live

LOCAL_CAUSES = (Cause.NONE, Cause.ASKED, Cause.UNSUPPORTED, Cause.UNAPPROVED)
CAUSES = [cause for cause in Cause if cause not in LOCAL_CAUSES]
LOGIN_PAGE = Failure(Cause.BAD_CREDENTIALS, diagnosis=Diagnosis.LOGIN_INTERCEPTED)
FAILURES = st.builds(Failure, st.sampled_from(CAUSES), retry_after_s=st.sampled_from([0, 0, 86_400])) | st.just(
    LOGIN_PAGE
)


class Network:
    """Fake network for an established connection. Returns scripted results, then acts as a healthy gateway."""

    def __init__(self, answers: list[Failure | None], token: str) -> None:
        self.driver = live(token=token)
        self.answers = deque(answers)
        self.refused_passwords = 0
        self._retries = RetryScheduler(has_user=True)

    def pass_second(self) -> None:
        """Advance one second and run the timers, closing an open socket if the next scripted result is a failure."""
        driver = self.driver
        connection = self.driver.connection
        driver.now_ns += NS
        if connection.accept_frame(connection.epoch, driver.now_ns) and (failure := self._next()):
            self._give(SocketClosed(connection.epoch, failure))
        self._give(Connect() if self._retries.take_due(driver.now_ns) else Wake())

    def _next(self) -> Failure | None:
        return self.answers.popleft() if self.answers else None

    def _give(self, event: Input) -> None:
        effects = self.driver.give(event)
        while self.driver.changes:
            self._retries.on_change("gateway", self.driver.changes.pop(0), self.driver.now_ns)
        for effect in effects:
            for answer in self._answer(effect):
                self._give(answer)

    def _answer(self, effect: Effect) -> list[Input]:
        match effect:
            case LogIn(number) | Refresh(number):
                if (failure := self._next()) is None:
                    return [TokenReceived(number, LoginResponse("token"))]
                is_refusal = failure.cause is Cause.BAD_CREDENTIALS and not failure.diagnosis
                self.refused_passwords += is_refusal and isinstance(effect, LogIn)
                return [LoginFailed(number, failure)]
            case OpenSocket(epoch):
                failure = self._next()
                return [SocketClosed(epoch, failure)] if failure else [SocketOpened(epoch), FirstFrame(epoch)]
            case StartRead(number):
                failure = self._next()
                return [ReadEnded(number, None if failure else 200, failure)]
            case CloseSocket(epoch):
                return [SocketClosed(epoch, Failure(Cause.NONE))]
        return []


@pytest.mark.slow
@given(st.lists(st.none() | FAILURES, max_size=12), st.sampled_from(["", "given"]))
def test_recovered_gateway_is_reconnected(answers: list[Failure | None], token: str) -> None:
    network = Network(answers, token)
    failures = list(filter(None, answers))
    pause_s = max(SOCKET_RETRY_S, MAX_BACKOFF_S + MAX_RETRY_AFTER_S)
    if LOGIN_PAGE in failures or any(failure.cause is Cause.TOO_MANY_LOGINS for failure in failures):
        pause_s += MAX_LOGIN_RETRY_S
    waited_s = 0
    while not network.refused_passwords and (network.answers or network.driver.connection.phase is not Phase.LIVE):
        left = len(network.answers)
        network.pass_second()
        waited_s = waited_s + 1 if left == len(network.answers) else 0
        assert waited_s <= pause_s + 1


def test_short_connections_are_followed_by_short_pauses() -> None:
    driver = live(token="given")
    for _connection in range(10):
        driver.lose()
        assert NS <= (driver.last.retry_at_ns or 0) - driver.now_ns <= 2 * NS
        driver.wake()
        driver.open()
