"""A clock in seconds that only the test advances."""


class SecondsClock:
    """A callable fake clock."""

    def __init__(self, now_s: float) -> None:
        self.now_s = now_s

    def __call__(self) -> float:
        """Return the time in seconds."""
        return self.now_s
