"""Natural sort order for node names."""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

_MAX_DIGITS: Final = 20


@lru_cache(maxsize=1_024)
def natural_sort_key(name: str) -> tuple[str, str]:
    """Return a natural sort key, so that `node10` comes after `node9`."""
    return re.sub(r"[0-9]+", lambda number: number[0].zfill(_MAX_DIGITS), name), name


def sorted_names(names: Iterable[str]) -> list[str]:
    """Return the names in natural order, so that `node10` comes after `node9`."""
    return sorted(names, key=natural_sort_key)
