"""The order of migration steps."""

from collections.abc import Sequence
from typing import Any

import pytest

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.migrations import incidents, samples, state
from helios_desktop.core.migrations.steps import Step


@pytest.mark.parametrize("steps", [incidents.STEPS, samples.STEPS, state.STEPS], ids=["incidents", "samples", "state"])
def test_steps_are_ordered(steps: Sequence[Step[Any]]) -> None:
    versions = [step.version or FOLD_VERSION for step in steps]

    assert versions == sorted(versions)
    assert versions[-1] <= FOLD_VERSION
