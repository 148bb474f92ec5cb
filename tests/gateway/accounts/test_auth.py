"""Access tokens, refresh tokens and the revocation of sessions, with a fake clock."""

import asyncio
import logging
from dataclasses import dataclass, field
from typing import Any

import jwt
import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, invariant, multiple, precondition, rule

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, Account, AccountRole, LoginFailure
from helios_gateway.accounts.auth import MAX_CLOCK_SKEW_S, AuthService, SessionState, TokenLifetimes
from helios_gateway.metrics.counters import Metrics
from helios_protocol.endpoints import LoginResponse
from helios_system.tasks import in_background
from tests.gateway.seconds_clock import SecondsClock
from tests.support.tokens import encode_segment

LIFETIMES = TokenLifetimes(life_s=10, refresh_life_s=30, key_life_s=15)


class Changing:
    """A mutable account store in which each password equals the username."""

    def __init__(self, *names: str) -> None:
        self.accounts = {name: Account(name, AccountRole.ADMIN) for name in names}
        self.reloads = 0
        self.third_reload = asyncio.Event()

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Check a password."""
        return self.accounts[username] if username in self.accounts and username == password else LoginFailure.WRONG

    def find(self, username: str) -> Account | None:
        """Return the current version of the account."""
        return self.accounts.get(username)

    async def reload(self) -> None:
        """Count the reload."""
        self.reloads += 1
        if self.reloads == 3:
            self.third_reload.set()

    def logins(self) -> tuple[()]:
        """Return no saved logins."""
        return ()

    async def save_login(self, username: str, address: str) -> None:
        """Discard the login."""


@pytest.fixture
def clock() -> SecondsClock:
    return SecondsClock(1_800_000_000.5)


@pytest.fixture
def auth(clock: SecondsClock) -> AuthService:
    return AuthService(DEMO_ACCOUNTS, now_s=clock)


async def log_in(auth: AuthService, username: str = "admin", password: str = "admin123") -> LoginResponse:  # noqa: S107 - the guide's demo login
    answer = await auth.log_in(username, password)
    assert isinstance(answer, LoginResponse)
    return answer


def sid_of(answer: LoginResponse) -> str:
    return str(jwt.decode(answer.token, options={"verify_signature": False})["sid"])


def refreshed(auth: AuthService, answer: LoginResponse) -> LoginResponse | None:
    assert answer.refresh_token is not None
    return auth.refresh(answer.refresh_token)


async def test_access_token_has_user_session_and_expiry(auth: AuthService) -> None:
    answer = await log_in(auth)
    claims = jwt.decode(answer.token, options={"verify_signature": False})
    assert set(claims) == {"iss", "aud", "exp", "iat", "nbf", "sub", "jti", "sid"}
    assert claims["sub"] == "admin"
    assert claims["exp"] - claims["iat"] == 900 == answer.expires_in
    grant = auth.check(answer.token)
    assert grant is not None
    assert grant.username == "admin"
    assert grant.role == AccountRole.ADMIN
    assert grant.is_admin is True
    assert grant.sid == claims["sid"]


@pytest.mark.parametrize(
    ("username", "password"), [("admin", "admin12"), ("nobody", "admin123"), ("", ""), ("é", "\ud800")]
)
async def test_failed_login_returns_no_token(auth: AuthService, username: str, password: str) -> None:
    assert await auth.log_in(username, password) is LoginFailure.WRONG


async def test_readonly_user_is_not_an_admin(auth: AuthService) -> None:
    grant = auth.check((await log_in(auth, "viewer", "viewer123")).token)
    assert grant is not None
    assert grant.role == AccountRole.READONLY
    assert grant.is_admin is False


async def test_logins_are_counted_by_outcome(clock: SecondsClock) -> None:
    metrics = Metrics()
    auth = AuthService(DEMO_ACCOUNTS, now_s=clock, metrics=metrics)
    await log_in(auth)
    await auth.log_in("admin", "x")
    answer = await log_in(auth)
    refreshed(auth, answer)
    refreshed(auth, answer)
    assert metrics.logins == {"ok": 2, "wrong": 1, "reused": 1}


async def test_access_token_expires_with_its_session(auth: AuthService, clock: SecondsClock) -> None:
    answer = await log_in(auth)
    grant = auth.check(answer.token)
    assert grant is not None
    clock.now_s += 899
    assert auth.check(answer.token) == grant
    assert auth.session_state(grant.sid) is SessionState.ALIVE
    clock.now_s += 1
    assert auth.check(answer.token) is None
    assert auth.session_state(grant.sid) is SessionState.EXPIRED


async def test_refresh_token_works_once_and_keeps_the_session(auth: AuthService, clock: SecondsClock) -> None:
    first = await log_in(auth)
    before = auth.check(first.token)
    clock.now_s += 800
    second = refreshed(auth, first)
    assert second is not None
    clock.now_s += 200
    after = auth.check(second.token)
    assert after == before
    assert after is not None
    assert auth.session_state(after.sid) is SessionState.ALIVE
    assert auth.check(first.token) is None
    assert refreshed(auth, first) is None


async def test_refresh_token_reuse_revokes_the_session(auth: AuthService, caplog: pytest.LogCaptureFixture) -> None:
    revocations: list[Any] = []
    auth.listen(revocations.append)
    first = await log_in(auth)
    other = await log_in(auth)
    second = refreshed(auth, first)
    assert second is not None
    third = refreshed(auth, second)
    assert third is not None
    assert refreshed(auth, first) is None
    assert revocations == [{sid_of(first)}]
    assert [auth.check(answer.token) for answer in (first, second, third)] == [None] * 3
    assert refreshed(auth, third) is None
    assert auth.session_state(sid_of(first)) is SessionState.REVOKED
    assert auth.check(other.token) is not None
    (record,) = caplog.records
    assert record.levelno == logging.WARNING
    assert record.getMessage() == f"a refresh token of admin was used twice: session {sid_of(first)[:8]} is revoked"


async def test_forged_refresh_token_revokes_nothing(auth: AuthService) -> None:
    answer = await log_in(auth)
    token = answer.refresh_token
    assert token is not None
    sid, number, proof = token.split(".")
    for forgery in (
        "",
        ".",
        "..",
        sid,
        f"{sid}.{number}",
        f"{sid}.{number}.",
        token[:-1],
        f"{token}.",
        f"{sid}.1.{proof}",
        f"{sid}.00.{proof}",
        f"{sid}.².{proof}",
        f"{sid}.{'9' * 5000}.{proof}",
        f"{sid}.{number}.{proof[:-1]}\ud800",
    ):
        assert auth.refresh(forgery) is None, forgery
    assert auth.check(answer.token) is not None
    assert auth.refresh(token) is not None


async def test_refresh_token_expires(auth: AuthService, clock: SecondsClock) -> None:
    answer = await log_in(auth)
    clock.now_s += 12 * 3600
    assert refreshed(auth, answer) is None
    await log_in(auth)
    assert auth.check(answer.token) is None


@pytest.mark.parametrize(
    "token",
    [
        "",
        "x",
        "a.b.c",
        "é",
        "\udcff.x.y",
        "eyJhbGciOiJub25lIn0.e30.",
        f"{encode_segment(b'[' * 1400)}.e30.x",
        f"{encode_segment(b'{}')}.e30.x",
        f"{encode_segment([])}.e30.x",
        f"{encode_segment({'alg': 'HS256', 'kid': 7})}.e30.x",
        f"{encode_segment({'alg': 'HS256', 'kid': ['a']})}.e30.x",
        f"{encode_segment({'alg': 'HS256'})}.e30.x",
        "x" * 1_000_000,
    ],
    ids=range(13),
)
def test_invalid_tokens_are_rejected(auth: AuthService, token: str) -> None:
    assert auth.check(token) is None


async def test_token_of_another_gateway_is_rejected(auth: AuthService, clock: SecondsClock) -> None:
    other = await log_in(AuthService(DEMO_ACCOUNTS, now_s=clock))
    assert auth.check(other.token) is None


@pytest.mark.parametrize("cut", ["header", "claims", "signature", "end", "swapped"])
async def test_modified_token_is_rejected(auth: AuthService, cut: str) -> None:
    token = (await log_in(auth)).token
    header, claims, signature = token.split(".")
    other_claims = (await log_in(auth, "viewer", "viewer123")).token.split(".")[1]
    assert auth.check(token) is not None
    forgery = {
        "header": f".{claims}.{signature}",
        "claims": f"{header}..{signature}",
        "signature": f"{header}.{claims}.",
        "end": token[:-1],
        "swapped": f"{header}.{other_claims}.{signature}",
    }
    assert auth.check(forgery[cut]) is None


@pytest.mark.parametrize("algorithm", ["none", "None", "HS384", "HS512", "RS256", "ES256", "EdDSA", "hs256"])
async def test_other_jwt_algorithms_are_rejected(auth: AuthService, algorithm: str) -> None:
    token = (await log_in(auth)).token
    key = auth._keys.current()
    _, claims, signature = token.split(".")
    header = encode_segment({"alg": algorithm, "typ": "JWT", "kid": key.kid})
    for token_signature in ("", signature):
        assert auth.check(f"{header}.{claims}.{token_signature}") is None
    if algorithm in {"HS384", "HS512"}:
        result = jwt.decode(token, options={"verify_signature": False})
        # Even by the right key.
        signing_key = jwt.Key.from_secret(key.secret + bytes(32), algorithm)
        token_signature = jwt.encode(result, signing_key, headers={"kid": key.kid})
        assert auth.check(token_signature) is None


def forged(auth: AuthService, token: str, changes: dict[str, Any], kid: str | None = None) -> str:
    """Return a token with modified claims, signed with the gateway's own key. A value of None removes the claim."""
    key = auth._keys.current()
    claims = jwt.decode(token, options={"verify_signature": False}) | changes
    return jwt.encode(
        {name: claim for name, claim in claims.items() if claim is not None},
        jwt.Key.from_secret(key.secret),
        headers={"kid": key.kid if kid is None else kid},
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        {"iss": "another"},
        {"iss": None},
        {"aud": "another"},
        {"aud": None},
        {"exp": None},
        {"iat": None},
        {"nbf": None},
        {"sid": None},
        {"sub": None},
        {"sub": "viewer"},
        {"sid": "0" * 32},
        {"exp": "9999999999"},
        {"exp": 1e300},
        {"iat": []},
        {"iat": 1_800_000_006},
        {"nbf": 1_800_000_006},
        {"more": "x" * 2048},
    ],
    ids=lambda changes: str(changes)[:30],
)
async def test_each_jwt_claim_is_checked(auth: AuthService, changes: dict[str, Any]) -> None:
    token = (await log_in(auth)).token
    assert auth.check(forged(auth, token, {})) is not None
    assert auth.check(forged(auth, token, changes)) is None


async def test_token_of_an_unknown_key_is_rejected(auth: AuthService) -> None:
    token = (await log_in(auth)).token
    assert auth.check(forged(auth, token, {}, kid="0" * 16)) is None


async def test_clock_skew_of_five_seconds_is_tolerated(auth: AuthService, clock: SecondsClock) -> None:
    answer = await log_in(auth)
    clock.now_s -= MAX_CLOCK_SKEW_S
    assert auth.check(answer.token) is not None
    clock.now_s -= 1
    assert auth.check(answer.token) is None


async def test_rotated_keys_still_verify_old_tokens(clock: SecondsClock) -> None:
    auth = AuthService(DEMO_ACCOUNTS, now_s=clock, lifetimes=LIFETIMES)
    clock.now_s += 14.4
    old = await log_in(auth)
    clock.now_s += 1
    new = await log_in(auth)
    kids = [jwt.get_unverified_header(answer.token)["kid"] for answer in (old, new)]
    assert kids[0] != kids[1]
    clock.now_s += 8
    assert auth.check(old.token) is not None
    new_tokens = refreshed(auth, new)
    assert new_tokens is not None
    clock.now_s += 1.6
    # Both the token and its key have expired; the key for tokens with any expiry.
    assert auth._keys.find(kids[0]) is None
    assert auth._keys.find(kids[1]) is not None
    assert jwt.get_unverified_header(new_tokens.token)["kid"] == kids[1]
    assert auth.check(new_tokens.token) is not None


async def test_expired_signing_keys_are_removed(clock: SecondsClock) -> None:
    auth = AuthService(DEMO_ACCOUNTS, now_s=clock, lifetimes=LIFETIMES)
    for _ in range(50):
        clock.now_s += 20
        await log_in(auth)
    assert len(auth._keys._keys) <= 2


async def test_logout_revokes_only_its_session(auth: AuthService) -> None:
    first = await log_in(auth)
    other = await log_in(auth)
    auth.log_out(sid_of(first))
    assert auth.check(first.token) is None
    assert refreshed(auth, first) is None
    assert auth.session_state(sid_of(first)) is SessionState.REVOKED
    assert auth.check(other.token) is not None


async def test_revocation_is_reported_immediately(auth: AuthService) -> None:
    revocations: list[Any] = []
    auth.listen(revocations.append)
    admins = [await log_in(auth) for _ in range(2)]
    viewer = await log_in(auth, "viewer", "viewer123")
    assert auth.revoke_user("admin") == 2
    assert auth.revoke_user("admin") == 0
    assert auth.check(viewer.token) is not None
    assert auth.revoke_all() == 1
    assert revocations == [{sid_of(answer) for answer in admins}, {sid_of(viewer)}]


@pytest.mark.parametrize(
    "now",
    [None, Account("ada", AccountRole.USER), Account("ada", AccountRole.ADMIN, revision=1)],
    ids=["disabled", "another role", "another password"],
)
async def test_changed_account_revokes_its_sessions(clock: SecondsClock, now: Account | None) -> None:
    accounts = Changing("ada", "bob")
    auth = AuthService(accounts, now_s=clock)
    ada, also_ada, bob = [await log_in(auth, name, name) for name in ("ada", "ada", "bob")]
    revocations: list[Any] = []
    auth.listen(revocations.append)
    if now is None:
        del accounts.accounts["ada"]
    else:
        accounts.accounts["ada"] = now
    # A refresh does not wait for the periodic check of the accounts.
    assert refreshed(auth, ada) is None
    assert revocations == [{sid_of(ada)}]
    await auth.check_accounts()
    assert accounts.reloads == 1
    assert revocations == [{sid_of(ada)}, {sid_of(also_ada)}]
    assert auth.check(bob.token) is not None


async def test_accounts_are_checked_periodically(clock: SecondsClock) -> None:
    accounts = Changing("ada")
    async with in_background(AuthService(accounts, now_s=clock).run(0.001), "auth") as running, asyncio.timeout(60):
        await accounts.third_reload.wait()
    assert running.cancelled()


async def test_session_limit_evicts_oldest_of_busiest_user(clock: SecondsClock) -> None:
    auth = AuthService(Changing("ada", "eve"), now_s=clock, max_sessions=10)
    ada = await log_in(auth, "ada", "ada")
    first, second, *_ = [await log_in(auth, "eve", "eve") for _ in range(9)]
    new_tokens = refreshed(auth, first)
    assert new_tokens is not None
    await log_in(auth, "eve", "eve")
    assert auth.check(second.token) is None
    assert auth.check(new_tokens.token) is not None
    for _ in range(50):
        await log_in(auth, "eve", "eve")
    assert auth.check(ada.token) is not None
    assert len(auth._sessions) == 10


async def test_expired_sessions_are_removed_first(clock: SecondsClock) -> None:
    auth = AuthService(Changing("ada"), now_s=clock, lifetimes=LIFETIMES, max_sessions=3)
    for _ in range(3):
        await log_in(auth, "ada", "ada")
    clock.now_s += LIFETIMES.refresh_life_s + 61
    live = [await log_in(auth, "ada", "ada") for _ in range(3)]
    assert all(auth.check(answer.token) for answer in live)
    clock.now_s += LIFETIMES.refresh_life_s + 61
    await auth.check_accounts()
    assert not auth._sessions


async def test_repr_shows_no_secret(auth: AuthService) -> None:
    assert "admin123" not in repr(DEMO_ACCOUNTS)
    answer = await log_in(auth)
    assert answer.token not in repr(answer)
    assert str(auth._keys.current().secret) not in repr(auth._keys.current())


@dataclass(eq=False)
class Known:
    """The reference model's state for one session."""

    user: str
    sid: str
    tokens: list[tuple[str, float]] = field(default_factory=list)
    good_refresh: str = ""
    refresh_until_s: float = 0.0
    is_ended: bool = False

    def take(self, answer: LoginResponse, now_s: float) -> str:
        """Record new tokens, and return the refresh token."""
        assert answer.refresh_token is not None
        self.tokens.append((answer.token, int(now_s) + LIFETIMES.life_s))
        self.good_refresh = answer.refresh_token
        self.refresh_until_s = now_s + LIFETIMES.refresh_life_s
        return self.good_refresh


class Sequences(RuleBasedStateMachine):
    """Checks random sequences of logins, refreshes (including token reuse), revocations and waits against a model."""

    refreshes: Bundle[tuple[Known, str]] = Bundle("refreshes")

    def __init__(self) -> None:
        super().__init__()
        self.clock = SecondsClock(1_800_000_000.5)
        self.accounts = Changing("ada", "bob")
        self.auth = AuthService(self.accounts, now_s=self.clock, lifetimes=LIFETIMES)
        self.known: list[Known] = []
        self.result: list[str] = []
        self.auth.listen(self.result.extend)
        self.runner = asyncio.Runner()

    def teardown(self) -> None:
        """Close the event loop."""
        self.runner.close()

    @rule(target=refreshes, user=st.sampled_from(["ada", "bob"]))
    def log_in(self, user: str) -> tuple[Known, str]:
        """Log in and add the session to the model."""
        answer = self.runner.run(log_in(self.auth, user, user))
        login = Known(user, sid_of(answer))
        self.known.append(login)
        return login, login.take(answer, self.clock.now_s)

    @rule(target=refreshes, one=refreshes)
    def refresh(self, one: tuple[Known, str]) -> Any:
        """Only the newest refresh token is valid, until it expires. An older one revokes the session."""
        login, token = one
        answer = self.auth.refresh(token)
        is_over = login.is_ended or login.refresh_until_s <= self.clock.now_s
        if login.good_refresh == token and not is_over:
            assert answer is not None
            assert sid_of(answer) == login.sid
            return login, login.take(answer, self.clock.now_s)
        assert answer is None
        if login.good_refresh != token:
            login.is_ended = True
        return multiple()

    @rule(one=refreshes)
    def log_out(self, one: tuple[Known, str]) -> None:
        """Log out of one session."""
        self.auth.log_out(one[0].sid)
        one[0].is_ended = True

    @rule(user=st.sampled_from(["ada", "bob"]))
    def change_account(self, user: str) -> None:
        """Modify a user's account, which revokes their sessions."""
        account = self.accounts.accounts[user]
        self.accounts.accounts[user] = Account(user, account.role, account.revision + 1)
        self.runner.run(self.auth.check_accounts())
        self._end(user)

    @rule(user=st.sampled_from(["ada", "bob"]))
    def revoke_user(self, user: str) -> None:
        """Revoke a user's sessions."""
        self.auth.revoke_user(user)
        self._end(user)

    @precondition(lambda self: len(self.known) > 3)
    @rule()
    def revoke_all(self) -> None:
        """Revoke all sessions."""
        self.auth.revoke_all()
        self._end("ada")
        self._end("bob")

    @rule(seconds=st.floats(0, 40))
    def wait(self, seconds: float) -> None:
        """Advance the time. Expired sessions may then be removed."""
        self.clock.now_s += seconds
        self.runner.run(self.auth.check_accounts())

    @invariant()
    def each_token_is_worth_what_the_model_says(self) -> None:
        """Assert that token validity and session states match the model, and that no revocation is reported twice."""
        now_s = self.clock.now_s
        for login in self.known:
            for token, until_s in login.tokens:
                assert (self.auth.check(token) is not None) == (not login.is_ended and until_s > now_s)
            standing = self.auth.session_state(login.sid)
            if login.is_ended:
                assert standing is SessionState.REVOKED
            elif login.tokens[-1][1] > now_s:
                assert standing is SessionState.ALIVE
            elif max(login.tokens[-1][1], login.refresh_until_s) + 60 > now_s:
                assert standing is SessionState.EXPIRED
        assert len(self.result) == len(set(self.result))
        assert set(self.result) <= {login.sid for login in self.known if login.is_ended}

    def _end(self, user: str) -> None:
        for login in self.known:
            login.is_ended = login.is_ended or login.user == user


TestSequences = pytest.mark.slow(Sequences.TestCase)
TestSequences.settings = settings(stateful_step_count=40)
