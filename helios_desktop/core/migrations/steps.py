"""Versioned migration steps for upgrading stored data to the current format."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

import msgspec

JsonObject = dict[str, Any]


@dataclass(frozen=True)
class MigrationStep[T]:
    """One change to a stored format.

    Attributes:
        version: The first reducer version (`REDUCER_VERSION`) that always wrote the new format, or None if any
            version may need the step.
        upgrade: Converts decoded data in place. Must be a no-op for data that is already in this or a later format.
    """

    version: int | None
    upgrade: Callable[[T], None]

    def applies_to(self, reducer_version: int | None) -> bool:
        """Return whether data from `reducer_version` may need this step. None means that the version is unknown."""
        return self.version is None or reducer_version is None or reducer_version < self.version


def apply_steps[T](steps: Iterable[MigrationStep[T]], data: T, reducer_version: int | None) -> None:
    """Upgrade decoded data in place.

    Args:
        steps: The steps for this kind of data, oldest first.
        data: Untrusted input, which has not been validated yet.
        reducer_version: Version of the reducer that wrote the data. If it is None, every step runs.

    Raises:
        msgspec.ValidationError: The data does not have the structure that a step expects.
    """
    try:
        for step in steps:
            if step.applies_to(reducer_version):
                step.upgrade(data)
    except (AttributeError, LookupError, TypeError) as error:
        raise msgspec.ValidationError(f"unexpected structure: {error!r}") from error
