"""Invariants of a connection, checked on long random walks through its inputs.

Hypothesis's state machines do not reach the interesting states, such as a token renewal in progress while the socket
closes. `HELIOS_FUZZ` increases the number of walks.
"""

import random
from collections.abc import Callable
from typing import Final

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.helios.connection import STABLE_S, Connection
from helios_desktop.core.sources.helios.effects import (
    Announce,
    CancelLogin,
    CancelRead,
    CloseSocket,
    Connect,
    Disconnect,
    Effect,
    FirstFrame,
    Input,
    LogIn,
    LoginFailed,
    OpenSocket,
    Poll,
    ReadEnded,
    Refresh,
    ResumeCursor,
    Send,
    SetSubscription,
    SocketClosed,
    SocketOpened,
    StartRead,
    TokenReceived,
    Wake,
)
from helios_desktop.core.sources.helios.timers import FIRST_LIMIT_PAUSE_S, MIN_INTERVAL_S, MIN_SOCKET_AGE_S
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S
from helios_protocol.endpoints import LOGIN_PATHS, LoginResponse, RestCall
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.examples import IS_FUZZING

pytestmark = pytest.mark.slow

ENDS: Final = frozenset({Phase.IDLE, Phase.REJECTED, Phase.CLOSED})
CLOSED: Final = [Cause.SERVER_CLOSED, Cause.LOGIN_EXPIRED, Cause.REVOKED, Cause.TOO_SLOW, Cause.TOO_MANY]
"""Possible close causes for an open socket."""
CAUSES: Final = [cause for cause in Cause if cause not in {Cause.NONE, Cause.ASKED, *CLOSED[1:]}]
LIVES_S: Final = [None, -1.0, 0.5, 5.0, 20.0, 900.0]
CAUSES_BY_STATUS: Final = {
    200: None, 401: Cause.BAD_CREDENTIALS, 403: Cause.NOT_ADMIN, 404: Cause.NOT_FOUND, 405: Cause.NOT_FOUND,
    429: Cause.SERVER_ERROR, 500: Cause.SERVER_ERROR, 503: Cause.RAFT_NOT_ENABLED, None: Cause.TIMEOUT,
}  # fmt: skip
WALKS: Final = 20_000 if IS_FUZZING else 400
STEPS: Final = 300


class _Simulation:
    """Simulates the driver and the gateway: one login, REST request and socket at a time, with random results."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        self.has_login = self.rng.random() < 0.8
        self.now_ns = 1_800_000_000 * NS
        self.connection = Connection(
            rng=random.Random(seed),
            topics=ALL_TOPICS,
            token=self.rng.choice(["", "given"]),
            has_login=self.has_login,
            opaque_token_life_s=900,
            may_send_secrets=self.rng.random() < 0.95,
            login_path=self.rng.choice(["", LOGIN_PATHS[1], "/sso"]),
        )
        self.login: int | None = None
        self.socket: int | None = None
        self.opened_ns: int | None = None
        self.has_message = False
        self.has_accepted = False  # whether a message of this socket was accepted
        self.is_closing = False
        self.read: int | None = None
        self.polled: frozenset[RestCall] = frozenset()
        self.read_ns = self.limit_pause_ns = 0
        self.topics: frozenset[Topic] = ALL_TOPICS
        self.requests = 0
        self.boot = 0
        self.seq = 0
        self.cursor: ResumeCursor | None = None  # of the last accepted message on any socket
        self.live_ns = 0
        self.has_renewed_expired_login = False
        self.phases: set[Phase] = set()
        self.resumed = 0

    def walk(self) -> None:
        """Perform a random action that is valid in the current state."""
        self.rng.choice(self.possible_actions())()
        self.check()

    def possible_actions(self) -> list[Callable[[], None]]:
        """Return the currently valid actions, repeating likely ones to weight them."""
        things = [self.user_connects, self.user_subscribes, self.user_polls, self.time_passes]
        things += [self.deadline_has_not_passed, self.late_input_arrives]
        if self.rng.random() < 0.3:
            things.append(self.user_disconnects)
        if self.connection.deadline_ns is not None:
            things += [self.deadline_comes] * 3
        if self.login is not None:
            things += [self.login_succeeds] * 3 + [self.login_fails] * 2
        if self.read is not None:
            things += [self.read_ends] * 3
        if self.socket is not None:
            things.append(self.socket_ends)
            if self.opened_ns is None:
                things += [self.socket_opens] * 3
            elif not self.has_message:
                things += [self.first_frame_comes] * 3
            else:
                things += [self.frame_comes, self.lives_for_a_while, self.lives_for_a_while]
        return things

    def step(self, event: Input) -> None:
        """Feed an input to the connection and execute the effects."""
        effects = self.connection.step(event, self.now_ns)
        assert len(effects) <= 6
        for effect in effects:
            self.carry_out(effect)

    def carry_out(self, effect: Effect) -> None:
        """Assert that the effect is allowed, and track in-flight operations."""
        match effect:
            case LogIn(call) | Refresh(call):
                assert self.login is None, "two logins at once"
                self.login = call
                self.count_request()
            case CancelLogin(call):
                assert call == self.login
                self.login = None
            case StartRead(number, call, token):
                assert self.read is None, "two reads at once"
                assert self.now_ns - self.read_ns >= MIN_INTERVAL_S * NS, "a burst of reads"
                assert self.now_ns >= self.limit_pause_ns, "a read during the rate limit pause"
                phase = self.connection.phase
                assert phase in {Phase.LIVE, Phase.POLLING, Phase.CONNECTING}
                assert call in self.polled or (call is RestCall.STATUS and phase is not Phase.LIVE)
                assert token or phase is Phase.LIVE, "polling without a token"
                self.read, self.read_ns = number, self.now_ns
                self.count_request()
            case CancelRead(number):
                assert number == self.read
                self.read = None
            case OpenSocket(epoch, since=since):
                assert self.socket is None, "two sockets at once"
                assert since == self.cursor, "it does not resume at the last message"
                self.resumed += since is not None
                assert epoch == self.connection.epoch
                self.socket = epoch
                self.opened_ns = None
                self.has_message = False
                self.is_closing = False
                self.count_request()
            case CloseSocket(epoch):
                assert epoch == self.socket
                assert not self.is_closing, "closed twice"
                assert self.opened_ns is not None, "closed before it was open"
                assert self.has_message or self.now_ns - self.opened_ns >= MIN_SOCKET_AGE_S * NS, "closed too early"
                self.is_closing = True
            case Send(epoch, text):
                assert epoch == self.socket
                assert self.opened_ns is not None
                assert not self.is_closing
                assert text in {PING_FRAME, subscribe_frame(self.topics)}
            case Announce(change):
                self.phases.add(change.phase)
                assert change.phase is self.connection.phase
                if change.phase is Phase.BACKOFF:
                    assert change.retry_at_ns is not None
                    least_s = MAX_BACKOFF_S / 2 if change.cause is Cause.TOO_MANY else 1
                    most_s = MAX_BACKOFF_S + (60 if change.cause is Cause.TOO_MANY_LOGINS else 0)
                    assert least_s * NS <= change.retry_at_ns - self.now_ns <= most_s * NS

    def count_request(self) -> None:
        """Count a request, and assert that only a few occur in a row without a command or deadline."""
        self.requests += 1
        assert self.requests <= 10, "too many requests in a row"

    def pass_time(self, until_ns: int) -> None:
        """Wake the connection at its deadline, as the driver does. A deadline in the past would cause a busy loop."""
        if until_ns > self.now_ns:
            self.now_ns = until_ns
            self.requests = 0
        for _ in range(4):
            deadline_ns = self.connection.deadline_ns
            if deadline_ns is None or deadline_ns > self.now_ns:
                return
            self.step(Wake())
        raise AssertionError("a busy loop")

    def user_connects(self) -> None:
        self.requests = 0
        if self.connection.phase in ENDS:
            self.has_renewed_expired_login = False
        self.step(Connect())

    def user_disconnects(self) -> None:
        self.step(Disconnect())
        assert self.connection.phase is Phase.CLOSED

    def user_polls(self) -> None:
        self.polled = frozenset(call for call in RestCall if self.rng.random() < 0.5)
        self.step(Poll(self.polled))

    def user_subscribes(self) -> None:
        topics = self.rng.choice([self.topics, frozenset(topic for topic in Topic if self.rng.random() < 0.5)])
        if topics != self.topics:
            self.topics = topics
            self.cursor = None
        self.step(SetSubscription(self.topics))

    def time_passes(self) -> None:
        self.pass_time(self.now_ns + int(self.rng.choice([0, 0.01, 0.3, 1, 10, 60, 3600]) * NS))

    def deadline_comes(self) -> None:
        assert self.connection.deadline_ns is not None
        self.pass_time(self.connection.deadline_ns)

    def deadline_has_not_passed(self) -> None:
        self.step(Wake())

    def login_succeeds(self) -> None:
        assert self.login is not None
        call, self.login = self.login, None
        answer = LoginResponse("token", self.rng.choice(LIVES_S), self.rng.choice([None, "refresh"]))
        self.step(TokenReceived(call, answer))

    def login_fails(self) -> None:
        assert self.login is not None
        call, self.login = self.login, None
        self.step(LoginFailed(call, Failure(self.rng.choice(CAUSES))))

    def read_ends(self) -> None:
        assert self.read is not None
        number, self.read = self.read, None
        status = self.rng.choice([200, 200, 200, *CAUSES_BY_STATUS])
        cause = CAUSES_BY_STATUS[status]
        if status == 429:
            self.limit_pause_ns = self.now_ns + int(FIRST_LIMIT_PAUSE_S * NS)
        self.step(ReadEnded(number, status, None if cause is None else Failure(cause)))

    def socket_opens(self) -> None:
        assert self.socket is not None
        self.opened_ns = self.now_ns
        if self.rng.random() < 0.3:
            self.boot = self.boot + 1
            self.seq = 0
        self.step(SocketOpened(self.socket))

    def first_frame_comes(self) -> None:
        assert self.socket is not None
        self.has_message = True
        self.has_accepted = self.connection.is_current(self.socket)
        self.live_ns = self.now_ns
        self.step(FirstFrame(self.socket))

    def frame_comes(self) -> None:
        assert self.socket is not None
        is_ours = self.connection.accept_frame(self.socket, self.now_ns)
        assert is_ours == (self.connection.phase is Phase.LIVE)

    def lives_for_a_while(self) -> None:
        for _ in range(self.rng.randrange(10)):
            if self.connection.phase is not Phase.LIVE or self.socket is None:
                return
            assert self.connection.deadline_ns is not None
            assert self.connection.accept_frame(self.socket, max(self.now_ns, self.connection.deadline_ns))
            self.deadline_comes()
            assert self.connection.phase is Phase.LIVE

    def socket_ends(self) -> None:
        assert self.socket is not None
        was_wanted = self.connection.is_current(self.socket)
        was_open = self.opened_ns is not None
        was_live = self.connection.phase is Phase.LIVE
        cause = self.rng.choice(CLOSED if was_open else CAUSES)
        last = self.last_of_the_socket()
        if self.has_accepted:
            self.cursor = last
        elif cause is Cause.NOT_HELIOS:
            self.cursor = None
        epoch, self.socket = self.socket, None
        self.opened_ns = None
        self.has_message = False
        self.has_accepted = False
        is_stable = was_live and self.now_ns - self.live_ns >= STABLE_S * NS
        is_first = is_stable or not self.has_renewed_expired_login
        self.step(SocketClosed(epoch, Failure(cause), last))
        if was_open and was_wanted:
            assert self.connection.phase is self.phase_after(cause, is_first=is_first)

    def last_of_the_socket(self) -> ResumeCursor | None:
        """Return the last message's resume cursor, or None if the gateway sends no sequence numbers."""
        if not self.has_accepted or self.rng.random() < 0.3:
            return None
        self.seq += self.rng.randrange(1, 9)
        return ResumeCursor(str(self.boot), self.seq)

    def phase_after(self, cause: Cause, *, is_first: bool) -> Phase:
        """Return the expected phase after an open socket was closed with this cause."""
        match cause:
            case Cause.REVOKED:
                return Phase.REJECTED
            case Cause.LOGIN_EXPIRED if not self.has_login:
                return Phase.REJECTED
            case Cause.LOGIN_EXPIRED if is_first:
                self.has_renewed_expired_login = True
                return Phase.AUTHENTICATING
            case _:
                return Phase.BACKOFF

    def late_input_arrives(self) -> None:
        age = self.rng.randrange(1, 4)
        epoch = self.connection.epoch - age
        number = -age if self.login is None else self.login - age
        failure = Failure(self.rng.choice(CAUSES))
        stale_inputs: list[Input] = [
            SocketOpened(epoch), FirstFrame(epoch), SocketClosed(epoch, failure, ResumeCursor("late", 1)),
            LoginFailed(number, failure),
            TokenReceived(number, LoginResponse("late")),
            ReadEnded(-age if self.read is None else self.read - age, 200),
        ]  # fmt: skip
        phase = self.connection.phase
        assert self.connection.step(self.rng.choice(stale_inputs), self.now_ns) == ()
        assert self.connection.phase is phase
        assert not self.connection.accept_frame(epoch, self.now_ns)

    def check(self) -> None:
        """Assert that the connection has either ended or can make progress, and that its phase is consistent."""
        phase = self.connection.phase
        in_progress = (self.login, self.read, self.socket)
        is_waiting = self.connection.deadline_ns is not None or any(item is not None for item in in_progress)
        assert is_waiting or phase in ENDS
        if phase in {Phase.SYNCING, Phase.LIVE}:
            assert self.opened_ns is not None
            assert not self.is_closing
            assert self.has_message == (phase is Phase.LIVE)
        if phase is Phase.AUTHENTICATING:
            assert self.login is not None
        if phase is Phase.POLLING:
            assert self.opened_ns is None
            assert self.read is not None or self.connection.deadline_ns is not None
        if phase in ENDS or phase is Phase.BACKOFF:
            assert self.read is None
        if phase in ENDS:
            assert self.login is None


@pytest.mark.fuzz
@pytest.mark.parametrize("block", [0, 1, *(pytest.param(block, marks=pytest.mark.slow) for block in range(2, 8))])
def test_connection_invariants_hold_on_random_walks(block: int) -> None:
    phases: set[Phase] = set()
    resume_count = 0
    for seed in range(block, WALKS, 8):
        simulation = _Simulation(seed)
        for _ in range(STEPS):
            simulation.walk()
        phases |= simulation.phases
        resume_count += simulation.resumed
    assert phases == set(Phase) - {Phase.IDLE}
    assert resume_count
