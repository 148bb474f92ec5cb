"""Fast password hashing for tests."""

import threading

from argon2 import PasswordHasher

from helios_gateway.accounts.accounts import (
    Passwords,
)

CHEAP = PasswordHasher(time_cost=1, memory_cost=8, parallelism=1)
SECRET = "correct horse"


class WatchedPasswords(Passwords):
    """Fast password hashing that records its calls and their threads, and blocks while `may_go` is not set."""

    def __init__(self) -> None:
        super().__init__(CHEAP)
        self.checked: list[bool] = []
        self.threads: set[int] = set()
        self.is_asked = threading.Event()
        self.may_go = threading.Event()
        self.may_go.set()

    def is_correct(self, password: str, hashed: str | None) -> bool:
        """Verify the password, and record whether there was a hash to check against."""
        self.threads.add(threading.get_ident())
        self.is_asked.set()
        assert self.may_go.wait(60)
        self.checked.append(hashed is not None)
        return super().is_correct(password, hashed)
