"""Login throttling: rate limits and exponential backoff after failed attempts."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final

from aiohttp import web

from helios_gateway.accounts.account_database import MAX_ADDRESSES
from helios_gateway.accounts.accounts import MAX_USERNAME_LENGTH, Accounts, LoginFailure
from helios_gateway.admission import http_protocol
from helios_gateway.admission.addresses import rate_key
from helios_gateway.admission.limits import Limits
from helios_gateway.admission.rate_limit import BackoffPolicy, FailureBackoff, Rate, RateLimiter
from helios_gateway.admission.rejection_log import RejectionLog
from helios_protocol.endpoints import LoginResponse

_MAX_CONCURRENT_LOGINS: Final = 2
"""Maximum number of concurrent logins in each of the two queues, for known and for new addresses.

This matches the number of hashing threads. Further attempts wait, and are checked against the limits again when their
turn comes. Sending guesses in parallel therefore does not bypass the backoff.
"""
_MAX_GUESSING_ADDRESSES: Final = 20
"""Multiplier for a user's budget of failed logins from new addresses, which limits distributed password guessing.

Each address is allowed a few failures before its backoff starts (`Limits.login_free`). A user's budget is that
allowance times this multiplier. All addresses that are not known for the user (see `LoginThrottle`) share the budget.
Once it is exhausted, the user's logins from these addresses are throttled.
"""
_SUSPECT_S: Final = 86_400.0
"""Time for which an address is considered suspect after a failed login.

Suspect addresses can use up only half of the failed logins allowed per user. The other half is reserved, so that the
real user can still log in from a new address during an attack.
"""
_KNOWN_ADDRESS_RELOAD_S: Final = 1.0


@dataclass(slots=True)
class _LoginQueue:
    semaphore: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(_MAX_CONCURRENT_LOGINS))
    waiting: int = 0


class LoginThrottle:
    """Login throttle shared by all ports of a gateway.

    An address is *known* for a user once they have logged in from it, and stays known across restarts. Attackers cannot
    lock a user out of a known address: only that user's failures at that address count towards the backoff, and known
    addresses have a separate queue.

    A new address gets a few attempts before the backoff starts, counted across all usernames. Each user's total
    failures from new addresses are also limited, to prevent distributed dictionary attacks. Half of that budget is
    reserved for addresses with no failures, so an attacker needs a steady supply of fresh addresses to lock the user
    out. Even then, an administrator can mark the user's address as known.

    Args:
        limits: The login rate, backoff and queue length settings.
        rejections: Counts and logs rejections.
        accounts: Stores the known addresses. The constructor blocks while reading them.
        now_s: Returns the monotonic time in seconds.
    """

    def __init__(
        self, limits: Limits, rejections: RejectionLog, accounts: Accounts, now_s: Callable[[], float]
    ) -> None:
        self._rejections = rejections
        self._accounts = accounts
        self._now_s = now_s

        self._max_waiting = limits.logins_waiting
        self._known_address_queue = _LoginQueue()
        self._new_address_queue = _LoginQueue()

        self._login_rate: RateLimiter[str] = RateLimiter(Rate(limits.logins_per_s, limits.logins_burst), limits.keys)
        policy = BackoffPolicy(limits.login_free, limits.login_wait_s, limits.login_longest_wait_s)
        self._backoff_by_address: FailureBackoff[str] = FailureBackoff(policy, limits.keys)
        self._backoff_by_user_and_address: FailureBackoff[tuple[str, str]] = FailureBackoff(policy, limits.keys)

        # An address that pauses whenever its free attempts are used up can continue at this rate forever.
        rate_per_address = limits.login_free / limits.login_longest_wait_s
        self._new_address_failures: RateLimiter[str] = RateLimiter(
            Rate(rate_per_address, _MAX_GUESSING_ADDRESSES * limits.login_free), limits.keys
        )
        self._reserve = _MAX_GUESSING_ADDRESSES * limits.login_free / 2
        self._suspects: FailureBackoff[str] = FailureBackoff(BackoffPolicy(0, _SUSPECT_S, _SUSPECT_S), limits.keys)

        self._known: dict[str, dict[str, None]] = {}
        self._last_reload_s = -math.inf
        for username, address in accounts.logins():
            self._add_known(username, address)

    async def attempt(
        self, username: str, address: str, log_in: Callable[[], Awaitable[LoginResponse | LoginFailure]]
    ) -> LoginResponse | LoginFailure | web.Response:
        """Queue a login attempt, run it if the limits allow, and record the outcome.

        Args:
            username: The unvalidated username sent by the client.
            address: The client's IPv4 address or IPv6 /64 network.
            log_in: Checks the password. It is called at most once.

        Returns:
            The result of `log_in`. If no attempt is allowed now, the response to send: 429 or 503, with Retry-After.
        """
        # Longer names cannot have an account, so they share one entry.
        name = username if len(username) <= MAX_USERNAME_LENGTH else ""
        if not self._is_known(name, address) and self._new_address_wait_s(name, address):
            await self._reload_known_addresses()
        rejection = self._reject(name, address)
        if rejection is not None:
            return rejection

        queue = self._known_address_queue if self._is_known(name, address) else self._new_address_queue
        if queue.semaphore.locked() and queue.waiting >= self._max_waiting:
            self._rejections.count_rejected_login(
                "busy", address, f"{self._max_waiting} logins are waiting, so this one was rejected"
            )
            return http_protocol.retry_later(503, "Too many concurrent logins", 1.0)

        queue.waiting += 1
        try:
            await queue.semaphore.acquire()
        finally:
            queue.waiting -= 1
        try:
            # Earlier attempts in the queue may have failed.
            rejection = self._reject(name, address)
            if rejection is not None:
                return rejection
            self._login_rate.acquire(address, self._now_s())
            response = await log_in()
            self._count(name, address, response)
        finally:
            queue.semaphore.release()

        if isinstance(response, LoginResponse):
            await self._save_address(name, address)
        return response

    def _reject(self, name: str, address: str) -> web.Response | None:
        now_s = self._now_s()
        if self._is_known(name, address):
            wait_s = self._backoff_by_user_and_address.wait_s((name, address), now_s)
        else:
            wait_s = self._new_address_wait_s(name, address)
        if wait_s:
            self._rejections.count_rejected_login("limited", address, "a login was rejected after wrong passwords")
            return http_protocol.retry_later(429, "Too many wrong passwords", wait_s)
        wait_s = self._login_rate.wait_s(address, now_s)
        if wait_s:
            self._rejections.count_rejected_login("limited", address, "too many logins")
            return http_protocol.retry_later(429, "Too many logins", wait_s)
        return None

    def _new_address_wait_s(self, name: str, address: str) -> float:
        now_s = self._now_s()
        reserve = self._reserve if self._suspects.wait_s(address, now_s) else 0.0
        return max(
            self._backoff_by_address.wait_s(address, now_s), self._new_address_failures.wait_s(name, now_s, reserve)
        )

    async def _reload_known_addresses(self) -> None:
        """Reload the known addresses to pick up additions by `helios-gateway user allow`."""
        if self._now_s() - self._last_reload_s >= _KNOWN_ADDRESS_RELOAD_S:
            self._last_reload_s = self._now_s()
            for username, address in await asyncio.to_thread(self._accounts.logins):
                self._add_known(username, address)

    def _count(self, name: str, address: str, response: LoginResponse | LoginFailure) -> None:
        now_s = self._now_s()
        match response:
            case LoginFailure.BUSY:
                pass
            case LoginFailure():
                self._rejections.log_wrong_login(address)
                self._backoff_by_address.add_failure(address, now_s)
                self._backoff_by_user_and_address.add_failure((name, address), now_s)
                if not self._is_known(name, address):
                    self._new_address_failures.acquire(name, now_s)
                    self._suspects.add_failure(address, now_s)
            case _:
                # Wrong passwords for other users still count, because an attacker may have an account too.
                self._backoff_by_address.forget_failures(
                    address, self._backoff_by_user_and_address.forget_failures((name, address))
                )

    def _is_known(self, name: str, address: str) -> bool:
        return address in self._known.get(name, ())

    def _add_known(self, name: str, address: str) -> None:
        addresses = self._known.setdefault(name, {})
        key = rate_key(address)
        addresses.pop(key, None)
        addresses[key] = None
        if len(addresses) > MAX_ADDRESSES:
            del addresses[next(iter(addresses))]

    async def _save_address(self, name: str, address: str) -> None:
        if address != next(reversed(self._known.get(name, {})), None):
            self._add_known(name, address)
            await self._accounts.save_login(name, address)
