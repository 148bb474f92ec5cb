"""Hypothesis example counts: low by default, and 100 times higher with `HELIOS_FUZZ=1`."""

import os
from typing import Final

from hypothesis import settings

IS_FUZZING: Final = bool(os.environ.get("HELIOS_FUZZ"))


def examples(count: int) -> settings:
    """Return settings that limit an expensive test to `count` examples, or 100 times as many when fuzzing."""
    return settings(max_examples=count * 100 if IS_FUZZING else count)
