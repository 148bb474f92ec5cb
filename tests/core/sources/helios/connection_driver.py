"""A connection under test, with a clock that the test controls."""

import random
from typing import Any

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase
from helios_desktop.core.sources.helios.connection import Connection
from helios_desktop.core.sources.helios.effects import (
    Announce,
    Connect,
    Effect,
    FirstFrame,
    Input,
    LogIn,
    OpenSocket,
    ReadEnded,
    SocketClosed,
    SocketOpened,
    StartRead,
    TokenReceived,
    Wake,
)
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import LoginResponse, RestCall
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS

START_NS = 1_800_000_000 * NS


class ConnectionDriver:
    """Test driver that controls a connection's clock and records its changes. A `token` disables login by default."""

    def __init__(
        self,
        *,
        token: str = "",
        has_login: bool | None = None,
        login_path: str = "",
        may_send_secrets: bool = True,
        seed: int = 1,
    ) -> None:
        self.connection = Connection(
            rng=random.Random(seed),
            topics=ALL_TOPICS,
            token=token,
            has_login=not token if has_login is None else has_login,
            opaque_token_life_s=900,
            may_send_secrets=may_send_secrets,
            login_path=login_path,
        )
        self.now_ns = START_NS
        self.changes: list[ConnectionChange] = []

    def give(self, event: Input, *, after_s: float = 0) -> list[Effect]:
        """Feed an input to the connection and return the effects. `Announce` effects go to `changes` instead."""
        self.now_ns += int(after_s * NS)
        effects = self.connection.step(event, self.now_ns)
        self.changes += [effect.change for effect in effects if isinstance(effect, Announce)]
        return [effect for effect in effects if not isinstance(effect, Announce)]

    def wake(self) -> list[Effect]:
        """Advance the time to the deadline, and wake the connection."""
        assert self.connection.deadline_ns is not None
        self.now_ns = max(self.now_ns, self.connection.deadline_ns)
        return self.give(Wake())

    def go_live(self) -> None:
        """Answer each effect with success until the connection is live."""
        effects = self.give(Connect())
        if self.connection.phase is Phase.AUTHENTICATING:
            [call] = effects
            assert isinstance(call, LogIn)
            self.give(TokenReceived(call.number, LoginResponse("token", expires_in=900, refresh_token="refresh")))
        self.open()

    def open(self) -> None:
        """Open the socket, and receive the first frame."""
        self.give(SocketOpened(self.connection.epoch))
        self.give(FirstFrame(self.connection.epoch))
        assert self.connection.phase is Phase.LIVE

    def live_for(self, seconds: float) -> list[Effect]:
        """Receive frames for `seconds`, waking the connection at its deadlines. Return all effects."""
        effects: list[Effect] = []
        until_ns = self.now_ns + int(seconds * NS)
        while (deadline_ns := self.connection.deadline_ns) is not None and deadline_ns <= until_ns:
            self.now_ns = max(self.now_ns, deadline_ns)
            assert self.connection.accept_frame(self.connection.epoch, self.now_ns)
            effects += self.give(Wake())
        self.now_ns = until_ns
        assert self.connection.accept_frame(self.connection.epoch, self.now_ns)
        return effects

    def lose(self, cause: Cause = Cause.SERVER_CLOSED, text: str = "said so") -> list[Effect]:
        """Close the socket, or fail to open it."""
        return self.give(SocketClosed(self.connection.epoch, Failure(cause, text)))

    def lose_for_good(self, cause: Cause) -> list[Effect]:
        """Fail to open the socket, and also the REST request that may follow."""
        effects = self.lose(cause)
        if len(effects) == 1 and isinstance(effects[0], StartRead):
            return self.give(ReadEnded(effects[0].number, None, Failure(Cause.REFUSED)))
        return effects

    def block(self) -> None:
        """Block only the WebSocket, so that the connection falls back to REST polling."""
        [request] = self.lose(Cause.NOT_HELIOS, "400 Bad Request") or self.wake()
        assert isinstance(request, StartRead)
        self.give(ReadEnded(request.number, 200))
        assert self.last.phase is Phase.POLLING

    def until_read(self) -> StartRead:
        """Advance the time until a REST request starts, while the WebSocket remains blocked."""
        for _ in range(20):
            for effect in self.wake():
                if isinstance(effect, StartRead):
                    return effect
                if isinstance(effect, OpenSocket):
                    self.lose(Cause.NOT_HELIOS)
        raise AssertionError("nothing is read")

    def poll_status(self, status: int | None, failure: Failure | None = None) -> list[Effect]:
        """Complete the next status request with the given result."""
        request = self.until_read()
        assert request.call is RestCall.STATUS
        return self.give(ReadEnded(request.number, status, failure))

    @property
    def last(self) -> ConnectionChange:
        """Return the last announced change."""
        return self.changes[-1]


def connecting(**options: Any) -> ConnectionDriver:
    """Return a connection that the user has just started."""
    driver = ConnectionDriver(**options)
    driver.give(Connect())
    return driver


def live(**options: Any) -> ConnectionDriver:
    """Return a connection that has received its first frame."""
    driver = ConnectionDriver(**options)
    driver.go_live()
    return driver
