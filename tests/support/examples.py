"""How many random examples a test tries: few in the suite, a hundred times as many with `HELIOS_FUZZ=1`."""

import os
from typing import Final

from hypothesis import settings

IS_FUZZING: Final = bool(os.environ.get("HELIOS_FUZZ"))


def examples(count: int) -> settings:
    """Try so many in `make test`: for tests whose examples take long."""
    return settings(max_examples=count * 100 if IS_FUZZING else count)
